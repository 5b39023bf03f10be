"""Transactions: AddPartitionsToTxn (24), AddOffsetsToTxn (25), EndTxn (26), TxnOffsetCommit (28).

Version 4 of AddPartitionsToTxn is for brokers, and not announced. Version 5 of EndTxn and TxnOffsetCommit is for clients that have read
`transaction.version` 2 among the features of the cluster.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.model.api import transactions as api
from raftkafka.model.api.committed_offsets import (
    OffsetCommitPartition,
    OffsetCommitPartitionResponse,
    OffsetCommitTopic,
    OffsetCommitTopicResponse,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.wire.kafka.api import Api, TopicNames
from raftkafka.wire.kafka.commit import OVERSIZED
from raftkafka.wire.kafka.layout import (
    BOOL,
    ERROR,
    INT16,
    INT32,
    INT64,
    NEVER,
    STRING,
    THROTTLE,
    Field,
    Structure,
    array,
    rows,
)

_FENCED: Final = ((ErrorCode.PRODUCER_FENCED, ErrorCode.INVALID_PRODUCER_EPOCH, 1),)
"""Older clients do not know the code."""
VERSION_2_FROM: Final = 5
_PRODUCER: Final = (
    Field("transactional_id", STRING),
    Field("producer_id", INT64),
    Field("producer_epoch", INT16),
)


def _with_version(
    asked: api.EndTxn | api.TxnOffsetCommit, _: TopicNames, version: int
) -> api.EndTxn | api.TxnOffsetCommit:
    return replace(asked, transaction_version=EPOCH_PER_TRANSACTION) if version >= VERSION_2_FROM else asked


ADD_PARTITIONS_TO_TXN: Final = Api(
    low=0,
    high=3,
    flexible=3,
    request=Structure(
        api.AddPartitionsToTxn,
        *_PRODUCER,
        rows("topics", api.TxnTopic, Field("name", STRING), Field("partitions", array(INT32))),
    ),
    response=Structure(
        api.AddPartitionsToTxnResponse,
        THROTTLE,
        rows(
            "topics",
            api.TxnTopicResult,
            Field("name", STRING),
            rows("partitions", api.TxnPartitionResult, Field("partition", INT32), Field("error_code", ERROR)),
        ),
    ),
    errors=_FENCED,
)
ADD_OFFSETS_TO_TXN: Final = Api(
    low=0,
    high=4,
    flexible=3,
    request=Structure(api.AddOffsetsToTxn, *_PRODUCER, Field("group_id", STRING)),
    response=Structure(api.AddOffsetsToTxnResponse, THROTTLE, Field("error_code", ERROR)),
    errors=_FENCED,
)
_OFFSET: Final = Structure(
    OffsetCommitPartition,
    Field("partition", INT32),
    Field("committed_offset", INT64),
    Field("committed_leader_epoch", INT32, since=2, default=-1),
    Field("committed_metadata", STRING, nullable=0),
)
_STORED: Final = Structure(OffsetCommitPartitionResponse, Field("partition", INT32), Field("error_code", ERROR))
TXN_OFFSET_COMMIT: Final = Api(
    low=0,
    high=5,
    flexible=3,
    request=Structure(
        api.TxnOffsetCommit,
        Field("transactional_id", STRING),
        Field("group_id", STRING),
        Field("producer_id", INT64),
        Field("producer_epoch", INT16),
        Field("generation_id", INT32, since=3, default=-1),
        Field("member_id", STRING, since=3, default=""),
        Field("group_instance_id", STRING, since=3, nullable=3),
        rows("topics", OffsetCommitTopic, Field("name", STRING), Field("partitions", array(_OFFSET.kind))),
    ),
    response=Structure(
        api.TxnOffsetCommitResponse,
        THROTTLE,
        rows("topics", OffsetCommitTopicResponse, Field("name", STRING), Field("partitions", array(_STORED.kind))),
    ),
    asks=_with_version,
    errors=(
        (ErrorCode.TRANSACTION_ABORTABLE, ErrorCode.INVALID_TXN_STATE, 3),
        # Old Java producers take a loading coordinator for a fatal error (KAFKA-7296).
        (ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.COORDINATOR_NOT_AVAILABLE, 1),
        (*OVERSIZED, NEVER),
    ),
)
END_TXN: Final = Api(
    low=0,
    high=5,
    flexible=3,
    request=Structure(api.EndTxn, *_PRODUCER, Field("committed", BOOL)),
    response=Structure(
        api.EndTxnResponse,
        THROTTLE,
        Field("error_code", ERROR),
        Field("producer_id", INT64, since=5),
        Field("producer_epoch", INT16, since=5),
    ),
    asks=_with_version,
    errors=_FENCED,
)
