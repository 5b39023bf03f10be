"""Programs copy a topic in transactions while they and the nodes are killed in turn.

The copy must have every record once, in order. A program reads `SOURCE` as a member of `GROUP`, writes the values to
the same partitions of `COPY`, and commits records and offsets together. It may exit when it has nothing to read: it is
restarted until the whole source is copied.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Final

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from tests.conformance.killing import PATIENCE_S, Progress, killed_in_turn, running
from tests.support.clusters import Cluster

SOURCE: Final = "orders"
COPY: Final = "copies"
GROUP: Final = "copying"
PARTITIONS: Final = 2
_PAUSE_S: Final = 0.01
_PER_STEP: Final = 200


async def survives_kills(cluster: Cluster, directory: Path, *commands: Sequence[str]) -> None:
    """Run one program per command, logging to `directory`. They must also progress while a node is down."""
    for topic in (SOURCE, COPY):
        await cluster.create_topic(topic, partitions=PARTITIONS, replicas=3)
    progress = Progress(cluster, GROUP, SOURCE, PARTITIONS)
    source = _Source(cluster)
    async with running(directory, *commands) as programs, asyncio.TaskGroup() as group:
        writing = group.create_task(source.write())
        await killed_in_turn(cluster, programs, progress, (SOURCE, COPY), records=_PER_STEP)
        source.ending.set()
        count = await writing
        await progress.end()
    wanted = [str(number).encode() for number in range(count)]
    found = await asyncio.to_thread(_committed_values, cluster, COPY)
    for partition, values in enumerate(found):
        assert values == wanted, f"partition {partition}: {_difference(values, wanted)}"


class _Source:
    """Writes consecutive numbers from 0 to every partition."""

    def __init__(self, cluster: Cluster) -> None:
        self.ending = asyncio.Event()
        self._producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True, "linger.ms": 5})
        self._failures: list[KafkaError] = []

    async def write(self) -> int:
        """Return the final count of numbers in each partition."""
        count = 0
        while not self.ending.is_set():
            for partition in range(PARTITIONS):
                self._producer.produce(SOURCE, str(count), partition=partition, on_delivery=self._delivered)
            count += 1
            self._producer.poll(0)
            await asyncio.sleep(_PAUSE_S)
        assert await asyncio.to_thread(self._producer.flush, PATIENCE_S) == 0
        assert not self._failures
        return count

    def _delivered(self, error: KafkaError | None, _: object) -> None:
        if error is not None:
            self._failures.append(error)


def _committed_values(cluster: Cluster, topic: str) -> list[list[bytes]]:
    """What consumers with `read_committed` get, by partition, once all transactions have ended.

    A killed program's transaction may stay open until it times out, and hides the later commits of other programs.
    """
    ends = _high_watermarks(cluster, topic)
    consumer = Consumer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "group.id": "reading",
            "isolation.level": "read_committed",
            "enable.partition.eof": True,
            "enable.auto.commit": False,
        }
    )
    found: list[list[bytes]] = [[] for _ in range(PARTITIONS)]
    consumer.assign([TopicPartition(topic, partition, 0) for partition in range(PARTITIONS)])
    try:
        ended: set[int] = set()
        while len(ended) < PARTITIONS:
            message = consumer.poll(PATIENCE_S)
            assert message is not None, f"{topic} does not end within {PATIENCE_S:g} s"
            if message.error() is None:
                found[message.partition()].append(message.value())
            elif message.error().code() == KafkaError._PARTITION_EOF:
                if message.offset() >= ends[message.partition()]:
                    ended.add(message.partition())
            else:
                raise KafkaException(message.error())
    finally:
        consumer.close()
    return found


def _high_watermarks(cluster: Cluster, topic: str) -> list[int]:
    settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "reading", "isolation.level": "read_uncommitted"}
    with closing(Consumer(settings)) as consumer:
        partitions = [TopicPartition(topic, partition) for partition in range(PARTITIONS)]
        return [consumer.get_watermark_offsets(each, timeout=PATIENCE_S)[1] for each in partitions]


def _difference(found: Sequence[bytes], wanted: Sequence[bytes]) -> str:
    at = next((at for at, pair in enumerate(zip(found, wanted, strict=False)) if pair[0] != pair[1]), len(found))
    return (
        f"{len(found)} values instead of {len(wanted)}, {len(set(found))} of them different; "
        f"from the first wrong one on, number {at}: {found[at : at + 5]}"
    )
