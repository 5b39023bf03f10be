"""Samples consumer group lag while a page shows it. Layer 4.

The number of groups and of samples per group is bounded, and sampling stops when requests do.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.group_lag import GroupReport, report
from raftkafka.console.clients import Clients
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.ports.clock import Clock

INTERVAL_S: Final = 5.0
UNTIL_S: Final = 120.0
"""Sampling continues this long after the last request."""
SAMPLES_MAX: Final = 360
GROUPS_MAX: Final = 50
_TIME_MAX_S: Final = 10.0


@frozen
class LagSample:
    time_ms: int
    total_lag: int
    by_topic: Mapping[str, int]


class LagSamples:
    """`told` is called with the total lag of each sampled group."""

    def __init__(self, *, clients: Clients, clock: Clock, told: Callable[[int, Mapping[str, int]], None]) -> None:
        self._clients = clients
        self._clock = clock
        self._told = told
        self._samples: dict[str, deque[LagSample]] = {}
        self._until = 0.0
        self._sampling: asyncio.Task[None] | None = None

    def look(self) -> None:
        """Start sampling if needed, and keep sampling for the next UNTIL_S seconds."""
        loop = asyncio.get_running_loop()
        self._until = loop.time() + UNTIL_S
        if self._sampling is None or self._sampling.done():
            self._sampling = loop.create_task(self._sample_on())

    def of(self, group: str, since_ms: int) -> list[LagSample]:
        return [each for each in self._samples.get(group, ()) if each.time_ms >= since_ms]

    def stop(self) -> None:
        if self._sampling is not None:
            self._sampling.cancel()
            self._sampling = None

    async def _sample_on(self) -> None:
        loop = asyncio.get_running_loop()
        while loop.time() < self._until:
            # Skip samples while a broker is unavailable.
            with suppress(RaftKafkaError, TimeoutError):
                async with asyncio.timeout(_TIME_MAX_S):
                    await self._sample()
            await asyncio.sleep(INTERVAL_S)
        self._samples.clear()

    async def _sample(self) -> None:
        admin = await self._clients.admin()
        names = [each.group_id for each in await admin.list_consumer_groups()][:GROUPS_MAX]
        for gone in self._samples.keys() - set(names):
            del self._samples[gone]
        time_ms = self._clock.now_ms()
        totals: dict[str, int] = {}
        for each in await reports_of(admin, names):
            sample = _sample_of(each, time_ms)
            totals[each.group.group_id] = sample.total_lag
            self._samples.setdefault(each.group.group_id, deque(maxlen=SAMPLES_MAX)).append(sample)
        self._told(time_ms, totals)


async def reports_of(admin: Admin, names: Sequence[str]) -> list[GroupReport]:
    """Return reports for the groups that exist."""
    described = await admin.describe_consumer_groups(names)
    return await report(admin, [each for each in described if each.state != "Dead"])


def total_lag(found: GroupReport) -> int:
    return sum(each.lag or 0 for each in found.partitions)


def _sample_of(found: GroupReport, time_ms: int) -> LagSample:
    by_topic: dict[str, int] = {}
    for each in found.partitions:
        by_topic[each.partition.topic] = by_topic.get(each.partition.topic, 0) + (each.lag or 0)
    return LagSample(time_ms=time_ms, total_lag=total_lag(found), by_topic=by_topic)
