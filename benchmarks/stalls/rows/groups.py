"""The APIs of consumer groups: for all groups, for a group that reads all partitions, and for a group of all clients."""

from __future__ import annotations

import asyncio
from typing import Any

from benchmarks.stalls.contents import names, offsets
from benchmarks.stalls.links import checked, demand
from benchmarks.stalls.row import all_but_one, ask, in_protocols
from benchmarks.stalls.rows.records import values
from benchmarks.stalls.rows.topics import WIDE, by_topic, within_limit
from benchmarks.stalls.scene import PATIENCE_MS, Scene
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetDelete,
    OffsetDeleteTopic,
    OffsetFetch,
    OffsetFetchGroup,
    OffsetFetchTopic,
)
from raftkafka.model.api.group_members import (
    Heartbeat,
    JoinGroup,
    JoinGroupProtocol,
    LeaveGroup,
    LeavingMember,
    SyncGroup,
    SyncGroupAssignment,
)
from raftkafka.model.api.groups import DeleteGroups, DescribeGroups, FindCoordinator, ListGroups
from raftkafka.model.api.member_software import DescribeMemberSoftware
from raftkafka.model.consumer_protocol import Assignment, encode_assignment
from raftkafka.model.encoding.kafka_types import Writer


def _commit(scene: Scene) -> OffsetCommit:
    return OffsetCommit(group_id=scene.fresh("sg"), topics=offsets(scene.topics))


async def reader_of_all(scene: Scene) -> str:
    await scene.operator.ask(request := _commit(scene))
    return request.group_id


async def _fetch_offsets(scene: Scene) -> OffsetFetch:
    group = OffsetFetchGroup(
        group_id=await reader_of_all(scene), topics=within_limit(by_topic(scene, OffsetFetchTopic))
    )
    return OffsetFetch(groups=(group,))


async def _delete_offsets(scene: Scene) -> OffsetDelete:
    return OffsetDelete(group_id=await reader_of_all(scene), topics=by_topic(scene, OffsetDeleteTopic))


def _are_committed(scene: Scene, responses: Any) -> bool:
    return values(responses, "committed_offset").count(1) >= all_but_one(scene)


def _join(scene: Scene, group: str, instance: str, member_id: str = "") -> JoinGroup:
    subscription = Writer()
    subscription.int16(0)
    subscription.count(len(topics := [*scene.topics][:10]))
    for topic in topics:
        subscription.string(topic)
    subscription.byte_string(None)
    return JoinGroup(
        group_id=group,
        session_timeout_ms=1_800_000,
        rebalance_timeout_ms=PATIENCE_MS,
        member_id=member_id,
        group_instance_id=instance,
        protocol_type="consumer",
        protocols=(JoinGroupProtocol(name="range", metadata=subscription.done()),),
    )


async def _rebalance(scene: Scene, protocol: str = "kafka") -> list[dict[str, Any]]:
    """Measure how every connection joins a new group. Returns the fields that name each member, the leader first."""
    group = scene.fresh("sg")
    leader, *others = await scene.links(protocol, scene.crowd)
    again = _join(scene, group, "leader", (await leader.ask(_join(scene, group, "leader")))["member_id"])
    frames = [link.encode(_join(scene, group, f"member-{at}")) for at, link in enumerate(others)]

    async def all_wait() -> bool:
        return len((await scene.operator.ask(DescribeMemberSoftware(group_id=group)))["members"]) == scene.crowd

    async with scene.measured():
        waiting = asyncio.gather(*[link.exchange([frame]) for link, frame in zip(others, frames, strict=True)])
        await scene.until_idle_and(all_wait)
        received = [await leader.exchange([leader.encode(again)]), *await waiting]
    joined = [checked(leader.decode(again, frame)) for [frame] in received]
    demand(len(joined[0]["members"]) == scene.crowd, "the leader does not learn of all members")
    return [{"group_id": group, "generation_id": at["generation_id"], "member_id": at["member_id"]} for at in joined]


async def classic_group(scene: Scene, protocol: str = "kafka") -> list[dict[str, Any]]:
    """Measure how the members of a new group get their assignments. Returns the fields that name each member."""
    leader, *others = members = await _rebalance(scene)
    partitions = [(name, at) for name, count in [*scene.topics.items()][:10] for at in range(count)]
    encoded = [
        encode_assignment(Assignment(partitions=tuple(partitions[at :: len(members)]))) for at in range(len(members))
    ]
    shares = tuple(
        [
            SyncGroupAssignment(member_id=each["member_id"], assignment=share)
            for each, share in zip(members, encoded, strict=True)
        ]
    )
    kind = {"protocol_type": "consumer", "protocol_name": "range"}
    requests = [*[SyncGroup(**each, **kind) for each in others], SyncGroup(**leader, **kind, assignments=shares)]
    links = await scene.links(protocol, scene.crowd)
    responses = await scene.measure([(link, [request]) for link, request in zip(links, requests, strict=True)])
    demand(all(values(responses, "assignment")), "a member has no assignment")
    return members


async def _heartbeats(scene: Scene) -> list[Heartbeat]:
    return [Heartbeat(**each) for each in await classic_group(scene)]


async def _leave(scene: Scene) -> LeaveGroup:
    members = await classic_group(scene)
    leaving = tuple([LeavingMember(member_id=each["member_id"]) for each in members])
    return LeaveGroup(group_id=members[0]["group_id"], members=leaving)


async def _software(scene: Scene) -> DescribeMemberSoftware:
    return DescribeMemberSoftware(group_id=(await classic_group(scene))[0]["group_id"])


def _crowd(scene: Scene) -> int:
    return scene.crowd


def _groups(scene: Scene) -> tuple[str, ...]:
    return names("g", scene.size)


ROWS = [
    *ask(FindCoordinator, lambda s: FindCoordinator(coordinator_keys=_groups(s))),
    *ask(ListGroups, lambda s: ListGroups()),
    *ask(DescribeGroups, lambda s: DescribeGroups(groups=_groups(s))),
    *ask(OffsetCommit, _commit),
    *ask(OffsetFetch, _fetch_offsets, items=all_but_one, check=_are_committed),
    *ask(
        OffsetFetch,
        lambda s: OffsetFetch(groups=tuple([OffsetFetchGroup(group_id=name) for name in _groups(s)])),
        "all groups",
        check=_are_committed,
    ),
    *ask(OffsetDelete, _delete_offsets),
    *in_protocols(JoinGroup, _rebalance),
    *in_protocols(SyncGroup, classic_group),
    *ask(Heartbeat, _heartbeats, items=_crowd),
    *ask(DescribeMemberSoftware, _software, items=_crowd),
    *ask(LeaveGroup, _leave, items=_crowd),
    *ask(DeleteGroups, lambda s: DeleteGroups(groups_names=_groups(s)), spends=("groups",)),
    *ask(OffsetCommit, _commit, "one topic", **WIDE),
    *ask(OffsetFetch, _fetch_offsets, "one topic", check=_are_committed, **WIDE),
]
