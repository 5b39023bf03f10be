"""Builds a classic group that already has members: from the log, or from a consumer group. Pure."""

from __future__ import annotations

from collections import deque

from raftkafka.coordinators.rules.groups.classic.members import Member
from raftkafka.coordinators.rules.groups.classic.membership import ClassicMembership
from raftkafka.coordinators.rules.groups.effects import GroupLimits, GroupState, Now
from raftkafka.coordinators.rules.groups.records import StoredGroup
from raftkafka.model import consumer_protocol
from raftkafka.model.api.group_members import JoinGroupProtocol
from raftkafka.model.api.groups import GroupEvent
from raftkafka.model.ids import GenerationId


def restored(limits: GroupLimits, stored: StoredGroup, now: Now) -> ClassicMembership:
    """Restore a group from the log: the members of the last assigned generation, each with a fresh session."""
    group = ClassicMembership(limits)
    group.generation = stored.generation
    group.protocol_type = stored.protocol_type or None
    group.state_since_ms = stored.current_state_timestamp_ms
    if not stored.members:
        return group
    group.state = GroupState.STABLE
    group.protocol = stored.protocol
    group.leader = stored.leader
    for each in stored.members:
        member = Member(
            member_id=each.member_id,
            group_instance_id=each.group_instance_id,
            client_id=each.client_id,
            client_host=each.client_host,
            session_timeout_ms=each.session_timeout_ms,
            rebalance_timeout_ms=each.rebalance_timeout_ms,
            protocols=(JoinGroupProtocol(name=stored.protocol or "", metadata=each.subscription),),
            assignment=each.assignment,
        )
        group.members.add(member)
        group.deadlines.renew_session(member, now)
    group.read_subscriptions()
    group.note("loaded from the log by a new coordinator", now)
    if stored.leader is None:
        _elect_after_downgrade(group, now)
    return group


def taking_over(
    limits: GroupLimits, generation: GenerationId, members: list[Member], history: deque[GroupEvent], now: Now
) -> ClassicMembership:
    """The group that the classic members of a consumer group form. They have a protocol in common."""
    group = ClassicMembership(limits)
    group.state, group.generation, group.history = GroupState.STABLE, generation, history
    group.protocol_type = consumer_protocol.PROTOCOL_TYPE
    for member in members:
        group.members.add(member)
        group.deadlines.renew_session(member, now)
    group.protocol = group.members.elect_protocol()
    group.read_subscriptions()
    _elect_after_downgrade(group, now)
    return group


def _elect_after_downgrade(group: ClassicMembership, now: Now) -> None:
    group.leader = group.members.first
    group.prepare_rebalance("the consumer group has become a classic group", now)
