"""The coordinator of share groups (KIP-932): members, start offsets, and the states that leaders store."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import Any, Final

from benchmarks.stalls.contents import names, once_loaded
from benchmarks.stalls.links import Link, demand
from benchmarks.stalls.row import ask, in_protocols, job
from benchmarks.stalls.rows.records import values
from benchmarks.stalls.rows.topics import WIDE
from benchmarks.stalls.scene import Scene
from benchmarks.stalls.workers import joining, leaving, share_group
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.model.api.share_groups import (
    AlterShareGroupOffsets,
    DeleteShareGroupOffsets,
    DescribeShareGroupOffsets,
    NewStartOffset,
    NewStartOffsetsTopic,
    ShareGroupDescribe,
    ShareGroupHeartbeat,
    ShareOffsetsGroup,
)
from raftkafka.model.api.share_state import ExchangeShareState, ShareStateRow
from raftkafka.model.errors import ErrorCode

MEMBERS_MAX: Final = 1_000
"""The largest `group.share.max.size`."""

_Work = list[tuple[Link, list[ShareGroupHeartbeat]]]


def _all_topics(scene: Scene, at: int) -> Iterable[str]:
    return scene.topics


def _own_topics(scene: Scene, at: int) -> Iterable[str]:
    """Each topic has ten subscribers, and no two members have the same topics."""
    return ([*scene.topics] * 2)[at * scene.size // scene.crowd :][: min(100, scene.size)]


@asynccontextmanager
async def _joins(
    scene: Scene, protocol: str, count: int | None, topics_of: Callable[[Scene, int], Iterable[str]] = _all_topics
) -> AsyncIterator[tuple[str, _Work]]:
    """The row sends the joins. The members leave after it."""
    links = await scene.links(protocol, count or min(scene.crowd, MEMBERS_MAX))
    async with share_group(scene, [*scene.topics][:1]) as group:
        yield group, [(link, [joining(group, f"m{at}", topics_of(scene, at))]) for at, link in enumerate(links)]
        await scene.operator.ask_all([leaving(group, f"m{at}") for at in range(len(links))])


async def _join(scene: Scene, protocol: str, count: int | None = None, **topics_of: Any) -> None:
    """Each member joins twice, so that it gets its part of the final assignment. Like a client, it repeats a join whose
    commit times out.
    """
    async with _joins(scene, protocol, count, **topics_of) as (_, work), scene.measured():
        for _ in range(2):
            told = await asyncio.gather(*[once_loaded(scene, requests, link) for link, requests in work])
    demand(sum(map(len, values(told, "partitions"))) >= scene.size, "some partitions have no member")


async def _describe(scene: Scene, protocol: str, count: int | None = None) -> None:
    async with _joins(scene, "kafka", count) as (group, work):
        await once_loaded(scene, [request for _, [request] in work])
        [link] = await scene.links(protocol, 1)
        described = await scene.measure([(link, [ShareGroupDescribe(group_ids=(group,))])])
    demand(len(values(described, "member_id")) == len(work), "the description lacks members")


async def _sessions_end(scene: Scene) -> None:
    short = ("share.session.timeout.ms", "1000"), ("share.heartbeat.interval.ms", "100")
    links = await scene.links("kafka", min(scene.crowd, MEMBERS_MAX))
    async with share_group(scene, scene.topics, *short) as group:

        async def is_empty() -> bool:
            return not values(await scene.operator.ask(ShareGroupDescribe(group_ids=(group,))), "member_id")

        work = [(link, [joining(group, f"m{at}", scene.topics)]) for at, link in enumerate(links)]
        await scene.measure(work, done=is_empty)


def _reset(scene: Scene, group: str) -> AlterShareGroupOffsets:
    rows = [NewStartOffset(partition=index, start_offset=0) for index in range(max(scene.topics.values()))]
    topics = [NewStartOffsetsTopic(topic_name=name, partitions=tuple(rows[:n])) for name, n in scene.topics.items()]
    return AlterShareGroupOffsets(group_id=group, topics=tuple(topics))


def _start_offsets(scene: Scene, group: str) -> DescribeShareGroupOffsets:
    return DescribeShareGroupOffsets(groups=(ShareOffsetsGroup(group_id=group),))


def _forget(scene: Scene, group: str) -> DeleteShareGroupOffsets:
    return DeleteShareGroupOffsets(group_id=group, topic_names=tuple(scene.topics))


async def _offsets(build: Callable[[Scene, str], Any], scene: Scene, protocol: str) -> None:
    """The group has a start offset in every partition, and the leader has loaded them."""
    async with share_group(scene, scene.topics) as group:
        await scene.operator.ask(_reset(scene, group))
        [link] = await scene.links(protocol, 1)
        told = await scene.measure([(link, [build(scene, group)])])
    demand(len(values(told, "topic_name")) == len(scene.topics), "the response lacks topics")


async def _exchange(scene: Scene, protocol: str) -> None:
    """A leader claims the states of all partitions, and stores each."""
    link, [(epoch, _)] = await scene.as_node(1), (await scene.node.order("epochs", min(scene.topics)))[:1]
    async with share_group(scene, scene.topics) as group, scene.measured():
        rows = [ShareStateRow(group_id=group, leader_epoch=epoch, **each) for each in scene.partitions()]
        claims = values(await link.ask(ExchangeShareState(broker_id=1, rows=tuple(rows))), "claim")
        state = snapshot.encode(1)
        rows = [replace(row, claim=claim, number=1, snapshot=state) for row, claim in zip(rows, claims, strict=True)]
        await link.ask(ExchangeShareState(broker_id=1, rows=tuple(rows)))


def _offset_rows(api: type, build: Callable[[Scene, str], Any]) -> list[Any]:
    play = partial(_offsets, build)
    return [*in_protocols(api, play), *in_protocols(api, play, "one topic", **WIDE)]


ROWS = [
    *in_protocols(ShareGroupHeartbeat, _join, needs=("wide",)),
    *in_protocols(ShareGroupHeartbeat, partial(_join, count=1), "one member"),
    *in_protocols(ShareGroupHeartbeat, partial(_join, topics_of=_own_topics), "different topics", only="kafka"),
    *in_protocols(ShareGroupDescribe, _describe, needs=("wide",)),
    *in_protocols(ShareGroupDescribe, partial(_describe, count=1), "one member"),
    *ask(
        ShareGroupDescribe,
        lambda s: ShareGroupDescribe(group_ids=names("g", s.size)),
        "classic groups",
        allowed=[ErrorCode.GROUP_ID_NOT_FOUND],
    ),
    *_offset_rows(AlterShareGroupOffsets, _reset),
    *_offset_rows(DescribeShareGroupOffsets, _start_offsets),
    *_offset_rows(DeleteShareGroupOffsets, _forget),
    *ask(
        DescribeShareGroupOffsets,
        lambda s: DescribeShareGroupOffsets(groups=tuple([ShareOffsetsGroup(group_id=g) for g in names("g", s.size)])),
        "all groups",
    ),
    *in_protocols(ExchangeShareState, _exchange),
    job("members of a share group time out", _sessions_end, needs=("wide",)),
]
