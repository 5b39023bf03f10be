"""Groups as administrators see them."""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import Mapping
from typing import Final

from raftkafka.client.types import TopicPartition
from raftkafka.model.api.consumer_groups import (
    CLASSIC_MEMBER,
    DescribedConsumer,
    DescribedConsumerGroup,
    NamedPartitions,
)
from raftkafka.model.api.groups import DescribedGroup, DescribedMember, GroupEvent
from raftkafka.model.api.share_groups import DescribedShareGroup, DescribedShareMember
from raftkafka.model.consumer_protocol import PROTOCOL_TYPE, decode_assignment, decode_subscription
from raftkafka.model.errors import ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId

BYTES_PER_STEP: Final = 16 << 10
"""Members are decoded a few at a time, because a node's console runs this client on the node's event loop."""
PARTITIONS_PER_STEP: Final = 2_000

CLASSIC: Final = "classic"
CONSUMER: Final = "consumer"
SHARE: Final = "share"


@frozen
class MemberDescription:
    """`partitions` is the member's assignment, `topics` its subscription. Both are empty during a classic rebalance.

    The fields from `protocol` on are set only in a group of type `consumer`. A share group sets `protocol` and `epoch`.
    """

    member_id: str
    group_instance_id: str | None
    client_id: str
    host: str
    software: str = ""
    """Name and version of the member's client library, if known."""
    topics: tuple[str, ...]
    partitions: tuple[TopicPartition, ...]
    protocol: str = CLASSIC
    """`classic`, `consumer` or `share`. A group that migrates has members of the first two."""
    epoch: int | None = None
    """-2 for a static member that has left and keeps its partitions until its session ends."""
    regex: str | None = None
    target: tuple[TopicPartition, ...] = ()
    """The partitions that the member will have when the group is stable."""
    revoking: tuple[TopicPartition, ...] = ()
    """The part of `partitions` that it was told to release, and has not."""
    unreported: tuple[TopicPartition, ...] = ()
    """The part of `partitions` that it has not yet reported as owned."""
    removal_time_ms: int | None = None
    """When it is removed unless it releases what is not in its target; milliseconds since the epoch."""


@frozen
class GroupDescription:
    """`state`: Stable, Empty, or Dead where there is no such group. During a rebalance, a classic group is
    PreparingRebalance or CompletingRebalance, and a group of type `consumer` (KIP-848) is Assigning or Reconciling.
    """

    group_id: str
    state: str
    protocol_type: str
    assignor: str
    generation_id: int
    coordinator: NodeId
    members: tuple[MemberDescription, ...]
    history: tuple[GroupEvent, ...]
    group_type: str = CLASSIC
    assignment_epoch: int | None = None
    """The epoch of the members' targets, except in a classic group. The group epoch is `generation_id`."""

    @property
    def group_epoch(self) -> int | None:
        return None if self.group_type == CLASSIC else self.generation_id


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


async def described_consumers(
    group: DescribedConsumerGroup | DescribedShareGroup, coordinator: NodeId, software: Mapping[str, str]
) -> GroupDescription:
    """The same for a group of type `consumer` or `share`."""
    is_share = isinstance(group, DescribedShareGroup)
    members: list[MemberDescription] = []
    step = 0
    for each in group.members:
        if step >= PARTITIONS_PER_STEP:
            await sleep(0)
            step = 0
        library = software.get(each.member_id, "")
        member = _consumer(each, library) if isinstance(each, DescribedConsumer) else _share_member(each, library)
        step += 10 + len(member.partitions) + len(member.target)
        members.append(member)
    return GroupDescription(
        group_id=group.group_id,
        state=group.group_state,
        protocol_type=SHARE if is_share else PROTOCOL_TYPE,
        assignor=group.assignor_name,
        generation_id=group.group_epoch,
        coordinator=coordinator,
        members=tuple(members),
        history=group.history,
        group_type=SHARE if is_share else CONSUMER,
        assignment_epoch=group.assignment_epoch,
    )


def _share_member(member: DescribedShareMember, software: str) -> MemberDescription:
    """It gets its target at once, and other members may have the same partitions."""
    partitions = _flat(member.assignment)
    return MemberDescription(
        member_id=member.member_id,
        group_instance_id=None,
        client_id=member.client_id,
        host=member.client_host,
        software=software,
        topics=member.subscribed_topic_names,
        partitions=partitions,
        protocol=SHARE,
        epoch=member.member_epoch,
        target=partitions,
    )


def _consumer(member: DescribedConsumer, software: str) -> MemberDescription:
    return MemberDescription(
        member_id=member.member_id,
        group_instance_id=member.instance_id,
        client_id=member.client_id,
        host=member.client_host,
        software=software,
        topics=member.subscribed_topic_names,
        partitions=_flat(member.assignment),
        protocol=CLASSIC if member.member_type == CLASSIC_MEMBER else CONSUMER,
        epoch=member.member_epoch,
        regex=member.subscribed_topic_regex or None,
        target=_flat(member.target_assignment),
        revoking=_flat(member.revoking),
        unreported=_flat(member.unreported),
        removal_time_ms=member.removal_time_ms if member.removal_time_ms >= 0 else None,
    )


def _flat(topics: tuple[NamedPartitions, ...]) -> tuple[TopicPartition, ...]:
    return tuple(sorted([TopicPartition(each.topic_name, index) for each in topics for index in each.partitions]))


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
