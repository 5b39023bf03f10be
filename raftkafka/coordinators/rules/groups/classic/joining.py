"""JoinGroup in a classic group: admits new, known and static members. Pure."""

from __future__ import annotations

from typing import Final

from raftkafka.coordinators.rules.groups.classic.members import Member
from raftkafka.coordinators.rules.groups.classic.membership import ClassicMembership
from raftkafka.coordinators.rules.groups.effects import Client, Effect, GroupState, Now, ReplacementOf, Ticket
from raftkafka.coordinators.rules.groups.history import said
from raftkafka.model.api.group_members import JoinGroup
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_MEMBER, MemberId

NEW_MEMBER_JOIN_TIMEOUT_S: Final = 300.0
"""A new member that waits for its first generation may have disconnected and rejoined under another id (KAFKA-7610)."""
PENDING_MAX: Final = 10_000
"""Maximum members that have received an id but not yet joined with it. A further one displaces the oldest,
whose client gets UNKNOWN_MEMBER_ID and asks again.
"""

_E: Final = ErrorCode
_S: Final = GroupState
_CAN_REBALANCE: Final = (_S.STABLE, _S.COMPLETING_REBALANCE, _S.EMPTY)


def join(
    group: ClassicMembership, request: JoinGroup, ticket: Ticket, *, client: Client, new_member_id: MemberId, now: Now
) -> list[Effect]:
    """`new_member_id` is assigned to a member that has no id yet."""
    error = _why_not_join(group, request)
    if error is not _E.NONE:
        if error is _E.GROUP_MAX_SIZE_REACHED:
            group.deadlines.pending.pop(request.member_id, None)
            if request.member_id in group.members:
                group.forget(request.member_id)
        group.outbox.refuse_join(ticket, error, request.member_id)
    elif request.member_id != NO_MEMBER:
        _join_known(group, request, ticket, client, now)
    elif request.group_instance_id is not None:
        old = group.members.of_instance(request.group_instance_id)
        if old is None:
            _add(group, request, ticket, client, new_member_id, now=now)
        else:
            _replace_static(group, request, ticket, client, old=old, new=new_member_id, now=now)
    elif not client.expects_id:
        _add(group, request, ticket, client, new_member_id, now=now)
    else:
        pending = group.deadlines.pending
        if len(pending) >= PENDING_MAX:
            del pending[next(iter(pending))]
        pending[new_member_id] = group.deadlines.watch(now.loop_s + request.session_timeout_ms / 1000)
        group.outbox.refuse_join(ticket, _E.MEMBER_ID_REQUIRED, new_member_id)
    group.complete_join_if_ready(now)
    return group.outbox.drained()


def _why_not_join(group: ClassicMembership, request: JoinGroup) -> ErrorCode:
    if not group.limits.allows_session(request.session_timeout_ms):
        return _E.INVALID_SESSION_TIMEOUT
    if not _has_room_for(group, request.member_id):
        return _E.GROUP_MAX_SIZE_REACHED
    if group.state is _S.DEAD:
        return _E.COORDINATOR_NOT_AVAILABLE
    if group.state is _S.EMPTY:
        supported = bool(request.protocol_type and request.protocols)
    else:
        supported = request.protocol_type == group.protocol_type and group.members.support_all(request.protocols)
        if not group.members:  # all have left while it was being prepared
            supported = request.protocol_type == group.protocol_type and bool(request.protocols)
    return _E.NONE if supported else _E.INCONSISTENT_GROUP_PROTOCOL


def _has_room_for(group: ClassicMembership, member_id: MemberId) -> bool:
    if group.state in (_S.EMPTY, _S.DEAD):
        return True
    member = group.members.get(member_id)
    if group.state is _S.PREPARING_REBALANCE:
        # Count only members that have rejoined, so that the group shrinks to a lowered limit.
        if member is not None and member.join is not None:
            return True
        return group.members.joining < group.limits.max_size
    return member is not None or len(group.members) < group.limits.max_size


def _join_known(group: ClassicMembership, request: JoinGroup, ticket: Ticket, client: Client, now: Now) -> None:
    member_id = request.member_id
    if member_id in group.deadlines.pending:
        if request.group_instance_id is None:
            _add(group, request, ticket, client, member_id, now=now)
        else:
            group.outbox.refuse_join(ticket, _E.UNKNOWN_SERVER_ERROR, NO_MEMBER)  # Kafka's code
        return
    error = group.why_not(member_id, request.group_instance_id)
    if error is not _E.NONE:
        group.outbox.refuse_join(ticket, error, member_id)
        return
    member = group.members.get(member_id)
    assert member is not None
    same = member.protocols == request.protocols
    leads = member_id == group.leader
    # Resend the response to a member that missed it. A leader that rejoins a stable group triggers a rebalance,
    # because its topics may have changed.
    repeated = same and (group.state is _S.COMPLETING_REBALANCE or (group.state is _S.STABLE and not leads))
    if repeated:
        group.deadlines.renew_session(member, now)
        group.answer_join(member, ticket)
        return
    _update(group, member, request, ticket)
    if group.state in _CAN_REBALANCE:
        why = "as its leader" if leads and same else "with other metadata"
        group.prepare_rebalance(f"member {member_id} joins again {why}: {said(request.reason)}", now)


def _add(
    group: ClassicMembership, request: JoinGroup, ticket: Ticket, client: Client, member_id: MemberId, *, now: Now
) -> None:
    group.deadlines.pending.pop(member_id, None)
    if not group.members:
        group.protocol_type = request.protocol_type
    member = Member(
        member_id=member_id,
        group_instance_id=request.group_instance_id,
        client_id=client.client_id,
        client_host=client.client_host,
        software=client.software,
        session_timeout_ms=request.session_timeout_ms,
        rebalance_timeout_ms=_rebalance_timeout_ms(request),
        protocols=request.protocols,
        join=ticket,
        is_new=True,
        deadline_s=now.loop_s + NEW_MEMBER_JOIN_TIMEOUT_S,
    )
    group.members.add(member)
    group.deadlines.watch(member.deadline_s)
    if group.leader is None:
        group.leader = member_id
    group.deadlines.has_newcomer = True
    if group.state in _CAN_REBALANCE:
        group.prepare_rebalance(f"member {member_id} joins: {said(request.reason)}", now)


def _update(group: ClassicMembership, member: Member, request: JoinGroup, ticket: Ticket) -> None:
    group.members.set_protocols(member, request.protocols)
    member.session_timeout_ms = request.session_timeout_ms
    member.rebalance_timeout_ms = _rebalance_timeout_ms(request)
    group.outbox.drop_join(member, _E.REBALANCE_IN_PROGRESS)
    group.members.begin_join(member, ticket)


def _replace_static(
    group: ClassicMembership,
    request: JoinGroup,
    ticket: Ticket,
    client: Client,
    *,
    old: MemberId,
    new: MemberId,
    now: Now,
) -> None:
    """A static member has restarted: it replaces the old member, whose id is fenced (KIP-345)."""
    was = group.members.get(old)
    assert was is not None
    group.outbox.drop_join(was, _E.FENCED_INSTANCE_ID)
    group.outbox.drop_sync(was, _E.FENCED_INSTANCE_ID)
    member = group.members.rename(old, new)
    member.client_id, member.client_host, member.software = client.client_id, client.client_host, client.software
    if group.leader == old:
        group.leader = new
    # Not a new member: its join waits for the rebalance, and its session timeout starts after that.
    member.is_new = False
    group.deadlines.renew_session(member, now)
    _update(group, member, request, ticket)
    instance = request.group_instance_id
    if group.state is _S.STABLE and group.members.elect_protocol() == group.protocol:
        # The assignment is unchanged, but the new id must be stored.
        hidden_behind = old if group.leader == new and not client.can_skip_assignment else None
        group.store(ReplacementOf(generation=group.generation, member_id=new, hidden_behind=hidden_behind))
    elif group.state in (_S.STABLE, _S.COMPLETING_REBALANCE):
        group.prepare_rebalance(f"static member {instance} is back as {new}: {said(request.reason)}", now)


def _rebalance_timeout_ms(request: JoinGroup) -> int:
    return request.session_timeout_ms if request.rebalance_timeout_ms < 0 else request.rebalance_timeout_ms
