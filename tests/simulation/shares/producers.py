"""Writes the records of the queue until the faults end. The checks take the records from the log."""

from __future__ import annotations

import asyncio
import contextlib
from itertools import count
from random import Random

from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.ids import PartitionIndex
from raftkafka.record.build import encode_records
from tests.simulation.shares.queue import SOURCE_HEADER, Queue
from tests.simulation.transactions.client import AbortableError, Client, FencedError, GaveUpError, Kind
from tests.simulation.transactions.history import TxnHistory


async def produce(queue: Queue, random: Random) -> None:
    """With `acks=1`, a leader has records that are not committed, and may never be."""
    links, numbers = queue.links(random, kafka=False), count()
    while not queue.is_calm:
        topic, now_ms = queue.topic, int(queue.world.client_clock.now_ms())
        # A new partition gets records before the group has seen it.
        empty = [each for each in range(len(topic.partitions)) if not queue.history.logs[each]]
        index = PartitionIndex(random.choice(empty or range(len(topic.partitions))))
        values = [b"job %d" % next(numbers) for _ in range(random.randint(1, 6))]
        batch = encode_records(
            [(b"%d" % random.randrange(8), each, now_ms, ((SOURCE_HEADER, each),)) for each in values]
        )
        row = ProducePartition(topic_id=topic.topic_id, partition=index, records=memoryview(batch))
        if (leader := topic.partitions[index].leader) >= 0:
            with contextlib.suppress(RaftKafkaError):
                await links.ask(leader, Produce(acks=1, timeout_ms=500, partitions=(row,)), timeout_s=0.5)
        await asyncio.sleep(random.expovariate(4))
    links.close()


async def transact(queue: Queue, random: Random) -> None:
    """A process that gives up leaves its transaction open for its successor to abort."""
    numbers = count()
    while True:
        client = Client(queue.world, TxnHistory(), random, name="shop", label="shop", kind=Kind(False, 2))
        with contextlib.suppress(FencedError, GaveUpError, AbortableError), contextlib.closing(client.links):
            await client.init()
            while not queue.is_calm:
                client.partitions = len(queue.topic.partitions)
                await client.run(
                    next(numbers), commits=random.random() < 0.6, writes=random.randint(1, 3), offset=False
                )
                await asyncio.sleep(random.uniform(0, 0.6))
            return
