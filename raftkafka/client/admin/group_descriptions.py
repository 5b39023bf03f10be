"""Groups as administrators see them. Layer 3."""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import Mapping
from typing import Final

from raftkafka.client.types import TopicPartition
from raftkafka.group.consumer_protocol import PROTOCOL_TYPE, decode_assignment, decode_subscription
from raftkafka.model.api.groups import DescribedGroup, DescribedMember, GroupEvent
from raftkafka.model.errors import ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId

BYTES_PER_STEP: Final = 16 << 10
"""Members are decoded a few at a time, because a node's console runs this client on the node's event loop."""


@frozen
class MemberDescription:
    """`partitions` is the member's assignment, `topics` its subscription. Both are empty during a rebalance."""

    member_id: str
    group_instance_id: str | None
    client_id: str
    host: str
    software: str = ""
    """Name and version of the member's client library, if known."""
    topics: tuple[str, ...]
    partitions: tuple[TopicPartition, ...]


@frozen
class GroupDescription:
    """`state`: Stable, PreparingRebalance, CompletingRebalance, Empty, or Dead where there is no such group."""

    group_id: str
    state: str
    protocol_type: str
    assignor: str
    generation_id: int
    coordinator: NodeId
    members: tuple[MemberDescription, ...]
    history: tuple[GroupEvent, ...]


async def described(group: DescribedGroup, coordinator: NodeId, software: Mapping[str, str]) -> GroupDescription:
    """`software` is keyed by member."""
    consumers = group.protocol_type == PROTOCOL_TYPE
    members: list[MemberDescription] = []
    step_bytes = 0
    for each in group.members:
        if step_bytes >= BYTES_PER_STEP:
            await sleep(0)
            step_bytes = 0
        step_bytes += len(each.member_metadata) + len(each.member_assignment)
        members.append(_member(each, software.get(each.member_id, ""), consumers=consumers))
    return GroupDescription(
        group_id=group.group_id,
        state=group.group_state,
        protocol_type=group.protocol_type,
        assignor=group.protocol_data,
        generation_id=group.generation_id,
        coordinator=coordinator,
        members=tuple(members),
        history=group.history,
    )


def _member(member: DescribedMember, software: str, *, consumers: bool) -> MemberDescription:
    return MemberDescription(
        member_id=member.member_id,
        group_instance_id=member.group_instance_id,
        client_id=member.client_id,
        host=member.client_host,
        software=software,
        topics=_topics(member.member_metadata) if consumers else (),
        partitions=_partitions(member.member_assignment) if consumers else (),
    )


def _topics(metadata: bytes) -> tuple[str, ...]:
    """A subscription that cannot be decoded is shown as empty."""
    try:
        return decode_subscription(metadata).topics if metadata else ()
    except ProtocolError:
        return ()


def _partitions(assignment: bytes) -> tuple[TopicPartition, ...]:
    try:
        return tuple(TopicPartition(*each) for each in decode_assignment(assignment).partitions) if assignment else ()
    except ProtocolError:
        return ()
