"""Serves members with the classic protocol inside a consumer group, during a migration.

Pure. None of them is the leader. JoinGroup reports the owned partitions and returns the member epoch as the
generation, SyncGroup returns the assignment, and Heartbeat asks for a new join when there is something to give up or
to take. Every function raises ApiError for a request that it refuses, and then changes nothing.
"""

from __future__ import annotations

from math import inf
from typing import Final

from raftkafka.coordinators.rules.groups.consumer.heartbeats import check_room
from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.consumer.partitions import AnyPartitions, Partitions, Topics, minus
from raftkafka.coordinators.rules.groups.consumer.roster import Member
from raftkafka.coordinators.rules.groups.consumer.values import MemberState, Profile
from raftkafka.coordinators.rules.groups.effects import Client, Now
from raftkafka.coordinators.rules.groups.history import said
from raftkafka.model import consumer_protocol
from raftkafka.model.api.consumer_groups import STATIC_LEAVE_EPOCH
from raftkafka.model.api.group_members import Heartbeat, JoinGroup, LeavingMember, SyncGroup
from raftkafka.model.consumer_protocol import AssignedPartition, Assignment, Subscription
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError
from raftkafka.model.ids import NO_MEMBER, MemberId, PartitionIndex, TopicId
from raftkafka.model.slices import sliced_sparsely
from raftkafka.settings.values import ConsumerGroupSettings

_E: Final = ErrorCode


def check_join(
    group: ConsumerMembership, request: JoinGroup, member_id: MemberId, settings: ConsumerGroupSettings
) -> None:
    if settings.migration_policy == "disabled":
        raise ApiError(_E.INCONSISTENT_GROUP_PROTOCOL, "group.consumer.migration.policy is disabled")
    check_room(group, member_id, request.group_instance_id, settings.max_size)
    if request.protocol_type != group.protocol_type or not group.members.support_all(request.protocols):
        raise ApiError(_E.INCONSISTENT_GROUP_PROTOCOL, "the classic members have no protocol in common")


def subscription_of(request: JoinGroup) -> Subscription:
    """May pause."""
    try:
        return consumer_protocol.decode_subscription(request.protocols[0].metadata)
    except ProtocolError as error:
        raise ApiError(_E.INCONSISTENT_GROUP_PROTOCOL, str(error)) from None


def admit(
    group: ConsumerMembership,
    request: JoinGroup,
    subscription: Subscription,
    *,
    member_id: MemberId,
    client: Client,
    settings: ConsumerGroupSettings,
    now: Now,
) -> Member:
    """`member_id` is the request's, or a new one if that has none."""
    check_join(group, request, member_id, settings)
    instance_id = request.group_instance_id
    if instance_id is not None and request.member_id != NO_MEMBER:
        member = group.members.named(member_id, instance_id)
    elif (holder := group.members.of_instance(instance_id)) is not None:
        member = holder
        group.replace(member, member_id, now)
    else:
        member = group.members.get(member_id) or group.add(member_id)
    if member.holding.epoch == STATIC_LEAVE_EPOCH:
        group.replace(member, member_id, now)  # it has left for a restart, and returns with the same id
    timeout_ms = request.rebalance_timeout_ms
    profile = Profile(
        instance_id=instance_id or member.profile.instance_id,
        rack_id=subscription.rack_id or member.profile.rack_id,
        client_id=client.client_id,
        client_host=client.client_host,
        topics=frozenset(subscription.topics),
        rebalance_timeout_ms=request.session_timeout_ms if timeout_ms < 0 else timeout_ms,
        assignor=member.profile.assignor,
        protocols=request.protocols,
        session_timeout_ms=request.session_timeout_ms,
    )
    member.software = client.software
    group.update(member, profile, None, assignors=settings.assignors, now=now)
    group.heard(member, request.session_timeout_ms, now.loop_s)
    return member


def advance(group: ConsumerMembership, member: Member, owned: Partitions, topics: Topics, now: Now) -> None:
    """Complete a join. The member must sync within its rebalance timeout."""
    group.reconcile(member, owned, topics=topics, now=now)
    member.step_ends_s = inf
    group.expect_step(member, now)


def sync(group: ConsumerMembership, request: SyncGroup, now: Now) -> Member:
    """The member, which may have its assignment."""
    member = _current(group, request)
    protocol = member.profile.protocols[0].name
    if request.protocol_type not in (None, group.protocol_type) or request.protocol_name not in (None, protocol):
        raise ApiError(_E.INCONSISTENT_GROUP_PROTOCOL, f"the member has joined with {protocol}")
    if member.holding.epoch < group.target_epoch.epoch and member.holding.state is not MemberState.UNREVOKED:
        group.expect_step(member, now)
        raise ApiError(_E.REBALANCE_IN_PROGRESS, "the group has a new target")
    member.step_ends_s = inf
    group.heard(member, 0, now.loop_s)
    return member


def heartbeat(group: ConsumerMembership, request: Heartbeat, now: Now) -> ErrorCode:
    member = _current(group, request)
    group.heard(member, 0, now.loop_s)
    holding = member.holding
    must_join = holding.epoch < group.target_epoch.epoch or holding.state is MemberState.UNREVOKED
    if not must_join and holding.state is MemberState.UNRELEASED:
        # An eager member stops reading during a join, so it joins only when all its new partitions are free.
        missing = minus(member.target, holding.assigned)
        must_join = all(group.members.holders(topic).keys().isdisjoint(each) for topic, each in missing.items())
    if must_join:
        group.expect_step(member, now)
    return _E.REBALANCE_IN_PROGRESS if must_join else _E.NONE


def leave(group: ConsumerMembership, leaving: LeavingMember, now: Now) -> None:
    """An administrator may remove a member of either protocol, and names a static one by its instance alone."""
    by_instance = group.members.of_instance(leaving.group_instance_id) if leaving.member_id == NO_MEMBER else None
    member = by_instance or group.members.named(leaving.member_id, leaving.group_instance_id)
    group.remove(member, f"member {member.member_id} leaves: {said(leaving.reason)}", now)


def _current(group: ConsumerMembership, request: Heartbeat | SyncGroup) -> Member:
    member = group.members.named(request.member_id, request.group_instance_id)
    if not member.is_classic:
        raise ApiError(_E.UNKNOWN_MEMBER_ID, "the member does not use the classic protocol")
    if request.generation_id != member.holding.epoch:
        raise ApiError(_E.ILLEGAL_GENERATION, f"the member's epoch is {member.holding.epoch}")
    return member


def by_id(partitions: tuple[AssignedPartition, ...], topics: Topics) -> Partitions:
    """Without the topics that do not exist. May pause."""
    by_name: dict[str, list[PartitionIndex]] = {}
    for name, index in sliced_sparsely(partitions):
        by_name.setdefault(name, []).append(index)
    found: dict[TopicId, frozenset[PartitionIndex]] = {}
    for name in sliced_sparsely(list(by_name)):
        if (shape := topics.shape(name)) is not None:
            found[shape.topic_id] = frozenset(by_name[name])
    return found


def encoded_assignment(profile: Profile, partitions: AnyPartitions, topics: Topics) -> bytes:
    """In the version of the member's subscription. May pause."""
    rows: list[AssignedPartition] = []
    for topic in sliced_sparsely(sorted(partitions)):
        if (name := topics.name_of(topic)) is not None:
            rows += [(name, index) for index in sorted(partitions[topic])]
    version = int.from_bytes(profile.protocols[0].metadata[:2]) if profile.protocols else 0
    return consumer_protocol.encode_assignment(
        Assignment(partitions=tuple(rows)), min(version, consumer_protocol.VERSION_MAX)
    )
