"""Groups with the consumer protocol (KIP-848): of all clients, of one member with all partitions, and their migrations."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import Any, Final

from benchmarks.members import Member, are_stable, join
from benchmarks.stalls.contents import create_topics, delete_topics, names, offsets, once_loaded
from benchmarks.stalls.links import demand
from benchmarks.stalls.row import ask, in_protocols, job
from benchmarks.stalls.rows.groups import classic_group
from benchmarks.stalls.rows.records import values
from benchmarks.stalls.rows.topics import WIDE
from benchmarks.stalls.scene import Scene, until
from raftkafka.model.api.committed_offsets import OffsetCommit
from raftkafka.model.api.configs import AlterableConfig, AlterConfigsResource, IncrementalAlterConfigs, ResourceType
from raftkafka.model.api.consumer_groups import LEAVE_EPOCH, ConsumerGroupDescribe, ConsumerGroupHeartbeat
from raftkafka.model.api.group_members import LeaveGroup, LeavingMember
from raftkafka.model.api.groups import DescribeGroups, ListGroups
from raftkafka.model.errors import ErrorCode

_ALL_TOPICS: Final = r"st-\d+|swide"
_COSTLY: Final = (
    "|".join([f"some-other-topic-{at * 7919}" for at in range(900)]),
    "(s" * 1_500 + "|)" * 1_500,
    r"(\B|[a-s])" * 800,
    r"(?i)[\pL\pN]{1,249}!",
)
_REFUSED: Final = ("s?" * 16_000, "[" + "[:" * 16_000, "((s{1000}){1000}){1000}", "s" * 1_000_000)


async def _members(scene: Scene, protocol: str = "kafka", count: int | None = None, **fields: Any) -> list[Member]:
    """They have not joined yet. Without `fields`, they subscribe to all topics with a regex."""
    group, links = scene.fresh("sg"), await scene.links(protocol, count or scene.crowd)
    return [Member(link, join(group, **(fields or {"subscribed_topic_regex": _ALL_TOPICS}))) for link in links]


async def _stabilize(scene: Scene, members: Sequence[Member]) -> None:
    """All members send their heartbeats at once, which is the worst that real ones could do."""

    async def is_stable() -> bool:
        await asyncio.gather(*[each.beat() for each in members])
        return await are_stable(members, scene.operator, scene.size)

    await until(is_stable)


async def _leave(scene: Scene, members: Sequence[Member]) -> None:
    """Members that stayed would time out during a later row."""
    leaving = [replace(each.request, member_epoch=LEAVE_EPOCH, topic_partitions=None) for each in members]
    await scene.operator.ask_all(leaving)


@asynccontextmanager
async def _stable_group(scene: Scene, count: int | None = None) -> AsyncIterator[list[Member]]:
    await _stabilize(scene, members := await _members(scene, count=count))
    yield members
    await _leave(scene, members)


async def _all_join(scene: Scene, protocol: str, **fields: Any) -> None:
    members = await _members(scene, protocol, **fields)
    async with scene.measured():
        await _stabilize(scene, members)
        await _leave(scene, members)


async def _all_differ(scene: Scene, protocol: str) -> None:
    """Each topic has ten subscribers, and no two members have the same topics."""
    members, topics = await _members(scene, protocol), [*scene.topics] * 2
    for at, each in enumerate(members):
        mine = tuple(topics[at * scene.size // len(members) :][: min(100, scene.size)])
        each.request = join(each.request.group_id, subscribed_topic_names=mine)
    async with scene.measured():
        await _stabilize(scene, members)
        await _leave(scene, members)


async def _one_has_all(scene: Scene, protocol: str) -> None:
    """A member names all topics and gets all partitions. It then gives half of them to a second one."""
    members = await _members(scene, protocol, 2, subscribed_topic_names=tuple(scene.topics))
    async with scene.measured():
        await _stabilize(scene, members[:1])
        await _stabilize(scene, members)
        await _leave(scene, members)


async def _costly_regexes(scene: Scene, protocol: str) -> None:
    [link], group = await scene.links(protocol, 1), scene.fresh("sg")
    members = [Member(link, join(group, subscribed_topic_regex=f"{each}|{group}")) for each in _COSTLY]
    requests = [each.request for each in members] + [join(group, subscribed_topic_regex=each) for each in _REFUSED]
    refusal = ErrorCode.INVALID_REGULAR_EXPRESSION
    codes = values(await scene.measure([(link, requests)], [refusal]), "error_code")
    demand(codes == [0] * len(_COSTLY) + [refusal] * len(_REFUSED), f"the regexes have the outcomes {codes}")
    await _leave(scene, members)


async def _new_topic(scene: Scene, protocol: str) -> None:
    """Each client has a group with a regex of its own, and a new topic matches them all."""
    topic, links = scene.fresh("sr"), await scene.links(protocol, scene.crowd)
    regexes = [f"{topic}|{topic}-{at}-.*" for at in range(len(links))]
    members = [
        Member(link, join(scene.fresh("sg"), subscribed_topic_regex=regex))
        for link, regex in zip(links, regexes, strict=True)
    ]

    async def all_own(count: int) -> bool:
        await asyncio.gather(*[each.beat() for each in members])
        return all(each.request.member_epoch and len(each.owned) == count for each in members)

    await until(partial(all_own, 0))
    async with scene.measured():
        await scene.operator.ask(create_topics({topic: 1}))
        await until(partial(all_own, 1))
    await _leave(scene, members)
    await scene.operator.ask(delete_topics([topic]))


async def _describe(scene: Scene, protocol: str, count: int | None = None, api: Any = ConsumerGroupDescribe) -> None:
    async with _stable_group(scene, count) as members:
        ids = (members[0].request.group_id,)
        request = DescribeGroups(groups=ids) if api is DescribeGroups else api(group_ids=ids)
        [link] = await scene.links(protocol, 1)
        described = values(await scene.measure([(link, [request])]), "member_id")
        demand(len(described) == len(members), "the description lacks members")


async def _commit(scene: Scene, protocol: str) -> None:
    async with _stable_group(scene, 1) as [member]:
        last, [link] = member.request, await scene.links(protocol, 1)
        ids = {"group_id": last.group_id, "member_id": last.member_id, "generation_id": last.member_epoch}
        await scene.measure([(link, [OffsetCommit(**ids, topics=offsets(scene.topics))])])


async def _listed(scene: Scene, group: str) -> dict[str, Any]:
    return next(each for each in (await scene.operator.ask(ListGroups()))["groups"] if each["group_id"] == group)


async def _migrate(scene: Scene, protocol: str) -> None:
    """A member with the new protocol joins a classic group of all clients, and leaves it again."""
    classic = await classic_group(scene)
    group, [link] = classic[0]["group_id"], await scene.links(protocol, 1)
    member = Member(link, join(group, subscribed_topic_names=tuple(scene.topics)[:10]))
    async with scene.measured():
        await member.beat()
        described = await scene.operator.ask(ConsumerGroupDescribe(group_ids=(group,)))
        await _leave(scene, [member])
    demand(len(values(described, "member_id")) == len(classic) + 1, "the group was not upgraded")
    demand((await _listed(scene, group))["group_type"] == "classic", "the group was not downgraded")
    leaving = tuple([LeavingMember(member_id=each["member_id"]) for each in classic])
    await scene.operator.ask(LeaveGroup(group_id=group, members=leaving))


async def _sessions_end(scene: Scene) -> None:
    await _stabilize(scene, members := await _members(scene))
    group, short = members[0].request.group_id, {"session.timeout.ms": "1000", "heartbeat.interval.ms": "100"}
    configs = tuple([AlterableConfig(name=f"consumer.{name}", value=value) for name, value in short.items()])
    resource = AlterConfigsResource(resource_type=ResourceType.GROUP, resource_name=group, configs=configs)
    await scene.operator.ask(IncrementalAlterConfigs(resources=(resource,)))

    async def is_empty() -> bool:
        return not values(await scene.operator.ask(ConsumerGroupDescribe(group_ids=(group,))), "member_id")

    await scene.measure([(each.link, [each.request]) for each in members], done=is_empty)


async def _restart(scene: Scene) -> None:
    async with _stable_group(scene) as crowd, _stable_group(scene, 1) as alone:
        scene.disconnect()
        scene.node.kill()
        async with scene.measured():
            await scene.start()
            asked = ConsumerGroupDescribe(group_ids=(crowd[0].request.group_id, alone[0].request.group_id))
            described = await once_loaded(scene, [asked])
        demand(values(described, "group_state") == ["Stable"] * 2, "the groups are not loaded as they were")


def _heartbeats(play: Callable[[Scene, str], Awaitable[object]], variant: str = "", **row: Any) -> list[Any]:
    return in_protocols(ConsumerGroupHeartbeat, play, variant, **row)


ROWS = [
    *_heartbeats(_all_join),
    *_heartbeats(partial(_all_join, subscribed_topic_regex=_ALL_TOPICS, server_assignor="range"), "range", **WIDE),
    *_heartbeats(_all_differ, "different topics", only="kafka"),
    *_heartbeats(_one_has_all, "one member"),
    *_heartbeats(_one_has_all, "one member, one topic", **WIDE),
    *_heartbeats(_costly_regexes, "costly regexes", only="kafka"),
    *_heartbeats(_new_topic, "a new topic", only="kafka"),
    *_heartbeats(_migrate, "upgrade and downgrade", **WIDE),
    *in_protocols(ConsumerGroupDescribe, _describe),
    *in_protocols(ConsumerGroupDescribe, partial(_describe, count=1), "one member"),
    *ask(
        ConsumerGroupDescribe,
        lambda s: ConsumerGroupDescribe(group_ids=names("g", s.size)),
        "classic groups",
        allowed=[ErrorCode.GROUP_ID_NOT_FOUND],
    ),
    *in_protocols(DescribeGroups, partial(_describe, api=DescribeGroups), "consumer group", only="native"),
    *in_protocols(OffsetCommit, _commit, "consumer group", only="kafka"),
    job("members of a consumer group time out", _sessions_end),
    job("start with large consumer groups", _restart),
]
