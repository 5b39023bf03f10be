"""A node resumes the transactions of a Kafka broker from its logs, its groups and its coordinator state.

The log directory in tests/support/golden/kafka-transactions is made by tests/conformance/kafka_transactions.py.
"""

from __future__ import annotations

import asyncio
import shutil
from pathlib import Path
from typing import TYPE_CHECKING

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from raftkafka.coordinators.rules.transactions.records import TransactionRecord, encode
from raftkafka.coordinators.rules.transactions.transaction import Transaction, TransactionState
from raftkafka.model.ids import PartitionIndex, ProducerId, TimestampMs
from raftkafka.record.build import encode_records
from raftkafka.record.header import stamp
from tests.support.partitions.adopted_cluster import (
    KAFKA,
    committed,
    migrated,
    seen_in_kafka,
)
from tests.support.waiting import PATIENCE_S, eventually

if TYPE_CHECKING:
    from collections.abc import Callable

    from tests.support.clusters import Cluster


def position(cluster: Cluster, group: str) -> int:
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group})
    try:
        (place,) = consumer.committed([TopicPartition("source", 0)], PATIENCE_S)
        return int(place.offset)
    finally:
        consumer.close()


@pytest.mark.parametrize("nodes", [1, pytest.param(3, marks=pytest.mark.release)])
@pytest.mark.release
async def test_what_was_open_in_kafka_is_aborted(new_cluster: Callable[..., Cluster], nodes: int) -> None:
    cluster = await migrated(new_cluster, KAFKA, nodes=nodes)

    def story() -> None:
        for topic in ("orders", "stock"):
            # Later records appear once the open transaction is aborted, by a timeout or by its producer's return.
            seen = seen_in_kafka(topic)
            assert committed(cluster, topic)[: len(seen)] == seen
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "transactional.id": "open"})
        producer.init_transactions(PATIENCE_S)
        assert position(cluster, "billing") == 11
        producer.begin_transaction()
        producer.produce("orders", b"ours", b"new", partition=0)
        producer.commit_transaction(PATIENCE_S)
        for topic in ("orders", "stock"):
            values = [line.rpartition(" ")[2] for line in committed(cluster, topic)]
            before = [line.rpartition(" ")[2] for line in seen_in_kafka(topic)]
            assert values == [*before, "behind-0", *(["ours"] if topic == "orders" else [])]

    await asyncio.to_thread(story)


@pytest.mark.release
async def test_what_kafka_had_decided_is_committed(new_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    """The coordinator was stopped before it could write the markers."""
    kafka = tmp_path / "kafka"
    shutil.copytree(KAFKA, kafka)
    places = frozenset([(topic, PartitionIndex(0)) for topic in ("orders", "stock", "__consumer_offsets")])
    decided = Transaction(
        transactional_id="open",
        producer_id=ProducerId(3),
        producer_epoch=1,
        client_version=2,
        timeout_ms=900_000,
        state=TransactionState.PREPARE_COMMIT,
        partitions=places,
        updated_ms=TimestampMs(1_797_889_614_000),
    )
    batch = encode_records(
        [(*encode(TransactionRecord(transactional_id="open", value=decided)), 1_797_889_614_000, ())]
    )
    stamp(batch, 0, 70, leader_epoch=0)
    with (kafka / "__transaction_state-0" / f"{0:020}.log").open("ab") as segment:
        segment.write(batch)
    cluster = await migrated(new_cluster, kafka)

    async def is_committed() -> bool:
        return len(await asyncio.to_thread(committed, cluster, "stock")) == len(seen_in_kafka("stock")) + 3

    await eventually(is_committed, "the transaction has its markers")
    for topic in ("orders", "stock"):
        behind = (await asyncio.to_thread(committed, cluster, topic))[len(seen_in_kafka(topic)) :]
        assert [line.rpartition(" ")[2] for line in behind] == ["open-0", "behind-0", "open-1"]
    assert await asyncio.to_thread(position, cluster, "billing") == 7
