"""Samples the lag of one caller's groups while a page shows it.

The number of groups and of samples per group is bounded, and sampling stops when requests do. Any group is sampled from
the first request for its samples on.
"""

from __future__ import annotations

import asyncio
from collections import defaultdict, deque
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import suppress
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.group_lag import PartitionReport
from raftkafka.console.clients import Clients
from raftkafka.console.group_figures import Figures, figures_of, lag_of, located_groups
from raftkafka.console.own_broker import OwnBroker
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock

INTERVAL_S: Final = 5.0
UNTIL_S: Final = 120.0
"""Sampling continues this long after the last request."""
SAMPLES_MAX: Final = 360
UNASKED_MAX: Final = 50
"""The first groups by name are sampled without a request, so that the charts of a small cluster do not start empty."""
ASKED_MAX: Final = 200
"""Beyond this, the group whose last request is the oldest loses its samples."""
_TIME_MAX_S: Final = 10.0


@frozen
class LagSample:
    """A lag is null if it was unknown."""

    time_ms: int
    total_lag: int | None
    by_topic: Mapping[str, int | None]


class LagSamples:
    """The recent lag of groups. `told` is called with the total lag of each sampled group."""

    def __init__(
        self,
        *,
        broker: OwnBroker,
        clients: Clients,
        clock: Clock,
        told: Callable[[int, Mapping[str, int | None]], None],
    ) -> None:
        self._broker = broker
        self._clients = clients
        self._clock = clock
        self._told = told
        self._samples: dict[str, deque[LagSample]] = {}
        self._asked: dict[str, None] = {}  # oldest first
        self._until = 0.0
        self._sampling: asyncio.Task[None] | None = None

    def look(self) -> None:
        """Start sampling if needed, and keep sampling for the next UNTIL_S seconds."""
        loop = asyncio.get_running_loop()
        self._until = loop.time() + UNTIL_S
        if self._sampling is None or self._sampling.done():
            self._sampling = background.start(TaskKind.CONSOLE, self._sample_on, of="lag")

    async def of(self, group: str, since_ms: int) -> list[LagSample]:
        """A group that is new to the sampler gets its first sample at once."""
        is_new = group not in self._asked and group not in self._samples
        self._asked.pop(group, None)
        self._asked[group] = None
        if len(self._asked) > ASKED_MAX:
            oldest = next(iter(self._asked))
            del self._asked[oldest]
            self._samples.pop(oldest, None)
        self.look()
        if is_new:
            await self._sample(only={group})
        return [each for each in self._samples.get(group, ()) if each.time_ms >= since_ms]

    def stop(self) -> None:
        """Stop sampling and forget the samples."""
        self._samples, self._asked = {}, {}
        if self._sampling is not None:
            self._sampling.cancel()
            self._sampling = None

    async def _sample_on(self) -> None:
        loop = asyncio.get_running_loop()
        while loop.time() < self._until:
            await self._sample()
            await runner.pause(INTERVAL_S)
        self._samples, self._asked = {}, {}

    async def _sample(self, only: Collection[str] | None = None) -> None:
        samples = self._samples  # `stop` replaces them, so that a sample with withdrawn rights goes nowhere
        # Skip samples while a broker is unavailable. The cluster's health already shows that.
        with suppress(RaftKafkaError, TimeoutError):
            async with asyncio.timeout(_TIME_MAX_S):
                found = await self._figures(only)
            time_ms = self._clock.now_ms()
            taken: dict[str, LagSample] = await in_slices(
                lambda: {it.located.group.group_id: _sample_of(it.partitions or (), time_ms) for it in sliced(found)}
            )
            for name, sample in taken.items():
                samples.setdefault(name, deque(maxlen=SAMPLES_MAX)).append(sample)
            if only is None:
                # A group may have been asked for meanwhile. One that is gone has no recent sample.
                for name in samples.keys() - taken.keys():
                    if name not in self._asked or time_ms - samples[name][-1].time_ms > _TIME_MAX_S * 1000:
                        del samples[name]
                self._told(time_ms, {name: each.total_lag for name, each in taken.items()})

    async def _figures(self, only: Collection[str] | None) -> list[Figures]:
        admin = await self._clients.admin()
        groups, _ = await located_groups(self._broker, admin)
        if only is None:
            only = {*sorted([each.group.group_id for each in groups])[:UNASKED_MAX], *self._asked}
        return (await figures_of(self._broker, admin, [each for each in groups if each.group.group_id in only]))[0]


def _sample_of(partitions: Sequence[PartitionReport], time_ms: int) -> LagSample:
    by_topic: dict[str, list[PartitionReport]] = defaultdict(list)
    for each in sliced(partitions):
        by_topic[each.partition.topic].append(each)
    lags = {topic: lag_of(rows) for topic, rows in sliced(by_topic.items())}
    return LagSample(time_ms=time_ms, total_lag=lag_of(partitions), by_topic=lags)
