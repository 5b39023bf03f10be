"""Transactions for operators: WriteTxnMarkers (27), DescribeProducers (61), DescribeTransactions (65), ListTransactions
(66).

Apache Kafka used version 0 of WriteTxnMarkers only between brokers.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import chain
from typing import Any, Final

from raftkafka.model.api import producers, transactions
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced_rows
from raftkafka.model.topics import absent_name
from raftkafka.wire.kafka.api import Api, TopicNames, regroup, resolve, without_rows
from raftkafka.wire.kafka.layout import (
    BOOL,
    ERROR,
    INT8,
    INT16,
    INT32,
    INT64,
    STRING,
    THROTTLE,
    Field,
    Structure,
    array,
    rows,
)

_NAMED: Final = Structure(dict, Field("name", STRING), Field("indexes", array(INT32)))

LIST_TRANSACTIONS: Final = Api(
    low=0,
    high=1,
    flexible=0,
    request=Structure(
        transactions.ListTransactions,
        Field("state_filters", array(STRING)),
        Field("producer_id_filters", array(INT64)),
        Field("duration_filter_ms", INT64, since=1, default=-1),
    ),
    response=Structure(
        transactions.ListTransactionsResponse,
        THROTTLE,
        Field("error_code", ERROR),
        Field("unknown_state_filters", array(STRING)),
        rows(
            "transactions",
            transactions.ListedTransaction,
            Field("transactional_id", STRING),
            Field("producer_id", INT64),
            Field("transaction_state", STRING),
        ),
    ),
)
_PARTITIONS: Final = Structure(transactions.TxnTopic, Field("name", STRING), Field("partitions", array(INT32)))
DESCRIBE_TRANSACTIONS: Final = Api(
    low=0,
    high=0,
    flexible=0,
    request=Structure(transactions.DescribeTransactions, Field("transactional_ids", array(STRING))),
    response=Structure(
        transactions.DescribeTransactionsResponse,
        THROTTLE,
        rows(
            "transactions",
            transactions.DescribedTransaction,
            Field("error_code", ERROR),
            Field("transactional_id", STRING),
            Field("transaction_state", STRING),
            Field("transaction_timeout_ms", INT32),
            Field("transaction_start_time_ms", INT64),
            Field("producer_id", INT64),
            Field("producer_epoch", INT16),
            Field("topics", array(_PARTITIONS.kind)),
        ),
    ),
)


def _markers(asked: dict[str, Any], names: TopicNames, version: int) -> transactions.WriteTxnMarkers:
    for marker in asked["markers"]:
        resolve(marker["topics"], names)
    return transactions.WriteTxnMarkers(
        markers=tuple(
            [
                transactions.TxnMarker(
                    producer_id=marker["producer_id"],
                    producer_epoch=marker["producer_epoch"],
                    committed=marker["committed"],
                    coordinator_epoch=marker["coordinator_epoch"],
                    transaction_version=marker["transaction_version"],
                    partitions=tuple(
                        [
                            transactions.MarkedPartition(topic_id=topic["topic_id"], partition=each)
                            for topic in marker["topics"]
                            if absent_name(topic["topic_id"]) is None
                            for each in topic["indexes"]
                        ]
                    ),
                )
                for marker in asked["markers"]
            ]
        )
    )


def _results(marker: dict[str, Any], code_of: Callable[[dict[str, Any]], ErrorCode]) -> dict[str, Any]:
    """`code_of` takes the topic, and is called for each of its partitions in order."""
    topics = [
        {**topic, "partitions": [{"partition": each, "error_code": code_of(topic)} for each in topic["indexes"]]}
        for topic in marker["topics"]
    ]
    return {"producer_id": marker["producer_id"], "topics": topics}


def _marked(
    asked: dict[str, Any], response: transactions.WriteTxnMarkersResponse, names: TopicNames, version: int
) -> dict[str, Any]:
    codes = chain.from_iterable([each.error_codes for each in response.markers])

    def code_of(topic: dict[str, Any]) -> ErrorCode:
        return next(codes) if absent_name(topic["topic_id"]) is None else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION

    return {"markers": [_results(each, code_of) for each in asked["markers"]]}


WRITE_TXN_MARKERS: Final = Api(
    low=1,
    high=2,
    flexible=1,
    request=Structure(
        dict,
        rows(
            "markers",
            dict,
            Field("producer_id", INT64),
            Field("producer_epoch", INT16),
            Field("committed", BOOL),
            Field("topics", array(_NAMED.kind)),
            Field("coordinator_epoch", INT32),
            Field("transaction_version", INT8, since=2, default=0),
        ),
    ),
    response=Structure(
        dict,
        rows(
            "markers",
            dict,
            Field("producer_id", INT64),
            rows(
                "topics",
                dict,
                Field("name", STRING),
                rows("partitions", dict, Field("partition", INT32), Field("error_code", ERROR)),
            ),
        ),
    ),
    asks=_markers,
    answers=_marked,
    refuse=lambda asked, error: {"markers": [_results(each, lambda _: error.code) for each in asked["markers"]]},
)


def _producers(asked: dict[str, Any], names: TopicNames, version: int) -> producers.DescribeProducers:
    resolve(asked["topics"], names)
    return producers.DescribeProducers(
        partitions=tuple(
            [
                producers.ProducersPartition(topic_id=topic["topic_id"], partition=each)
                for topic in sliced_rows(asked["topics"])
                for each in sliced_rows(topic["indexes"])
            ]
        )
    )


def _described(
    asked: dict[str, Any], response: producers.DescribeProducersResponse, names: TopicNames, version: int
) -> dict[str, Any]:
    topics = [{**topic, "partitions": topic["indexes"]} for topic in sliced_rows(asked["topics"])]
    return {"throttle_time_ms": response.throttle_time_ms, "topics": regroup(topics, response.partitions)}


DESCRIBE_PRODUCERS: Final = Api(
    low=0,
    high=0,
    flexible=0,
    request=Structure(dict, Field("topics", array(_NAMED.kind))),
    response=Structure(
        dict,
        THROTTLE,
        rows(
            "topics",
            dict,
            Field("name", STRING),
            rows(
                "partitions",
                producers.PartitionProducers,
                Field("partition", INT32),
                Field("error_code", ERROR),
                Field("error_message", STRING, nullable=0, default=None),
                rows(
                    "active_producers",
                    producers.ActiveProducer,
                    Field("producer_id", INT64),
                    Field("producer_epoch", INT32),
                    Field("last_sequence", INT32),
                    Field("last_timestamp", INT64),
                    Field("coordinator_epoch", INT32),
                    Field("current_txn_start_offset", INT64),
                ),
            ),
        ),
    ),
    asks=_producers,
    answers=_described,
    refuse=without_rows,
)
