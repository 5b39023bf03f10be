"""Samples the lag of one caller's groups while a page shows it.

The number of groups and of samples per group is bounded, and sampling stops when requests do.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.every_broker import OnOffline
from raftkafka.client.admin.group_descriptions import GroupDescription
from raftkafka.client.admin.group_lag import GroupReport, report
from raftkafka.client.types import TopicPartition
from raftkafka.console.clients import Clients
from raftkafka.console.own_broker import OwnBroker
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.slices import sliced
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
    """The recent lag of groups. `told` is called with the total lag of each sampled group."""

    def __init__(
        self, *, broker: OwnBroker, clients: Clients, clock: Clock, told: Callable[[int, Mapping[str, int]], None]
    ) -> None:
        self._broker = broker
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
            self._sampling = background.start(TaskKind.CONSOLE, self._sample_on, of="lag")

    def of(self, group: str, since_ms: int) -> list[LagSample]:
        return [each for each in self._samples.get(group, ()) if each.time_ms >= since_ms]

    def stop(self) -> None:
        """Stop sampling and forget the samples."""
        self._samples.clear()
        if self._sampling is not None:
            self._sampling.cancel()
            self._sampling = None

    async def _sample_on(self) -> None:
        loop = asyncio.get_running_loop()
        while loop.time() < self._until:
            # Skip samples while a broker is unavailable. The cluster's health already shows that.
            with suppress(RaftKafkaError, TimeoutError):
                async with asyncio.timeout(_TIME_MAX_S):
                    await self._sample()
            await runner.pause(INTERVAL_S)
        self._samples.clear()

    async def _sample(self) -> None:
        admin = await self._clients.admin()
        names = (await group_names(self._broker, admin))[:GROUPS_MAX]
        for gone in self._samples.keys() - set(names):
            del self._samples[gone]
        time_ms = self._clock.now_ms()
        totals: dict[str, int] = {}
        for each in await reports_of(self._broker, admin, names):
            sample = await in_slices(_sample_of, each, time_ms)
            totals[each.group.group_id] = sample.total_lag
            self._samples.setdefault(each.group.group_id, deque(maxlen=SAMPLES_MAX)).append(sample)
        self._told(time_ms, totals)


async def group_names(broker: OwnBroker, admin: Admin, on_offline: OnOffline | None = None) -> list[str]:
    """The groups that the caller may describe. A user who may describe the cluster gets a longer list from the brokers."""
    listed = [each.group_id for each in await admin.list_groups(allow_offline=True, on_offline=on_offline)]
    offers = partial(broker.view.offers, AclOperation.DESCRIBE, AclResourceType.GROUP)
    return await in_slices(lambda: [each for each in sliced(listed) if offers(each)])


async def reports_of(broker: OwnBroker, admin: Admin, names: Sequence[str]) -> list[GroupReport]:
    """Return reports for the groups that exist, without the topics that the caller may not see.

    A coordinator does not read the assignments of a classic group's members, so it cannot leave such topics out.
    """

    def shows(partition: TopicPartition) -> bool:
        return broker.view.offers(AclOperation.DESCRIBE, AclResourceType.TOPIC, partition.topic)

    def shown(partitions: tuple[TopicPartition, ...]) -> tuple[TopicPartition, ...]:
        return tuple(filter(shows, sliced(partitions)))

    def visible(group: GroupDescription) -> GroupDescription:
        members = [
            replace(
                each,
                partitions=shown(each.partitions),
                target=shown(each.target),
                revoking=shown(each.revoking),
                unreported=shown(each.unreported),
            )
            for each in sliced(group.members)
        ]
        return replace(group, members=tuple(members))

    described = await admin.describe_groups(names, omit_forbidden=True)
    groups = await in_slices(lambda: [visible(each) for each in sliced(described) if each.state != "Dead"])
    # The coordinator may learn of a withdrawn right later than this node.
    reports = await report(admin, groups)
    return await in_slices(
        lambda: [
            replace(found, partitions=tuple([each for each in sliced(found.partitions) if shows(each.partition)]))
            for found in reports
        ]
    )


def total_lag(found: GroupReport) -> int:
    """May pause."""
    return sum(each.lag or 0 for each in sliced(found.partitions))


def _sample_of(found: GroupReport, time_ms: int) -> LagSample:
    by_topic: dict[str, int] = {}
    for each in sliced(found.partitions):
        by_topic[each.partition.topic] = by_topic.get(each.partition.topic, 0) + (each.lag or 0)
    return LagSample(time_ms=time_ms, total_lag=sum(by_topic.values()), by_topic=by_topic)
