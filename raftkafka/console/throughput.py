"""Measures the write rates of one caller's topics while a page shows the overview or the topic list.

A node counts only the partitions that it leads, so the rates come from two samples of all log end offsets and sizes.
Measuring stops `UNTIL_S` after the last request.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.client.types import TopicPartition
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.slices import sliced

FIRST_S: Final = 1.0
"""The interval between the first two samples, which a newly opened page waits for."""
INTERVAL_S: Final = 5.0
UNTIL_S: Final = 30.0
PER_PARTITION_S: Final = 0.001
"""A large cluster is measured less often. A sample's duration is no guide: it may only have waited for a dead broker."""


class LogSize(NamedTuple):
    """An offset range (`latest` is exclusive) and a size, which is None if the leader does not report it."""

    earliest: int
    latest: int
    bytes: int | None


class Rate(NamedTuple):
    records_per_s: float
    bytes_per_s: float


Ask = Callable[[], Awaitable[Mapping[TopicPartition, LogSize]]]
"""Returns the sizes of all partitions whose leaders respond."""


class Throughput:
    def __init__(self) -> None:
        self.by_topic: Mapping[str, Rate] = {}
        """Empty before there are two measurements."""
        self._until = 0.0
        self._measuring: asyncio.Task[None] | None = None

    @property
    def total(self) -> Rate | None:
        """The cluster-wide rate; None until there are two samples."""
        rates = self.by_topic.values()
        return Rate(*map(sum, zip(*rates, strict=True))) if rates else None

    def look(self, ask: Ask) -> None:
        """Keep measuring for a while."""
        loop = asyncio.get_running_loop()
        self._until = loop.time() + UNTIL_S
        if self._measuring is None or self._measuring.done():
            self._measuring = background.start(TaskKind.CONSOLE, partial(self._measure, ask), of="throughput")

    def stop(self) -> None:
        """Stop measuring and forget the rates."""
        self.by_topic = {}
        if self._measuring is not None:
            self._measuring.cancel()
            self._measuring = None

    async def _measure(self, ask: Ask) -> None:
        loop = asyncio.get_running_loop()
        before: Mapping[TopicPartition, LogSize] = {}
        before_at = 0.0
        while loop.time() < self._until:
            began = loop.time()
            try:
                now = await ask()
            except RaftKafkaError, TimeoutError:
                now = {}
            # The leaders that answer do so at once, however long the sample then waits for the others.
            self.by_topic = await in_slices(rates, before, now, began - before_at)
            before, before_at = now, began
            await runner.pause(max(INTERVAL_S if self.by_topic else FIRST_S, PER_PARTITION_S * len(now)))
        self.by_topic = {}


def rates(
    before: Mapping[TopicPartition, LogSize], now: Mapping[TopicPartition, LogSize], seconds: float
) -> dict[str, Rate]:
    """The rates by topic, from the partitions present in both samples."""
    found: dict[str, Rate] = {}
    for partition, after in sliced(now.items()):
        earlier = before.get(partition)
        if earlier is not None:
            records = max(0, after.latest - earlier.latest)
            rate = found.get(partition.topic, Rate(0.0, 0.0))
            found[partition.topic] = Rate(
                rate.records_per_s + records / seconds, rate.bytes_per_s + _grown(earlier, after, records) / seconds
            )
    return found


def _grown(before: LogSize, now: LogSize, records: int) -> float:
    """The bytes written between two samples. If the log was cleaned, estimate them from the average record size."""
    if not records or now.bytes is None:
        return 0.0
    if before.bytes is not None and before.earliest == now.earliest and now.bytes > before.bytes:
        return now.bytes - before.bytes
    return records * now.bytes / max(records, now.latest - now.earliest)
