"""Open transactions for the tests of how operators inspect and end them."""

from __future__ import annotations

import asyncio
import time
from typing import TYPE_CHECKING, Final

from confluent_kafka import Producer

from raftkafka.client import Admin
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from tests.support.clusters import Cluster
from tests.support.waiting import PATIENCE_S, eventually

if TYPE_CHECKING:
    from raftkafka.model.api.producers import ActiveProducer


HOUR_MS: Final = 3_600_000


async def open_transaction(
    cluster: Cluster,
    transactional_id: str,
    topic: str,
    *partitions: int,
    timeout_ms: int = 60_000,
    written_ms_ago: int = 0,
) -> Producer:
    """Return a producer that has written a record to each partition. Keep a reference, or it is closed."""

    def write() -> Producer:
        made = Producer(
            {
                **cluster.librdkafka_options,
                "bootstrap.servers": cluster.bootstrap,
                "transactional.id": transactional_id,
                "transaction.timeout.ms": timeout_ms,
            }
        )
        made.init_transactions(PATIENCE_S)
        made.begin_transaction()
        for partition in partitions or (0,):
            made.produce(topic, b"one", partition=partition, timestamp=int(time.time() * 1000) - written_ms_ago)
        made.flush(PATIENCE_S)
        return made

    return await asyncio.to_thread(write)


async def leave_hanging(
    cluster: Cluster, topic: str, *, timeout_ms: int = 60_000, written_ms_ago: int = 0
) -> ActiveProducer:
    """Open a transaction in partition 0 of the topic, and let its coordinator forget it."""
    from raftkafka.client import TopicPartition

    await open_transaction(cluster, "lost", topic, timeout_ms=timeout_ms, written_ms_ago=written_ms_ago)
    async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
        await admin.delete_topics([TRANSACTIONS_TOPIC], allow_internal=True)

        async def is_forgotten() -> bool:
            return not await admin.list_transactions()

        await eventually(is_forgotten, "no coordinator knows the transaction")
        place = TopicPartition(topic, 0)
        (found,) = [
            each for each in (await admin.describe_producers([place]))[place] if each.current_txn_start_offset >= 0
        ]
        return found
