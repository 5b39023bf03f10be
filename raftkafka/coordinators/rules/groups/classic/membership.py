"""The membership of one classic group: its members, generation and pending requests.

Pure. Kafka's protocol (KIP-62, 134, 345, 394, 559, 800, 814) as a state machine: a request and the time go in,
effects come out. Invariants: a generation has one leader and one assignment, and is Stable only once that is stored
(I12). Once a generation is decided, commits and heartbeats of older ones are rejected (I11). Every ticket is answered
exactly once.
"""

from __future__ import annotations

from typing import Final

from raftkafka.coordinators.rules.groups.classic.deadlines import Deadlines
from raftkafka.coordinators.rules.groups.classic.members import NEVER, Member, Members
from raftkafka.coordinators.rules.groups.classic.outbox import Outbox
from raftkafka.coordinators.rules.groups.effects import (
    Answer,
    AssignmentOf,
    Effect,
    EmptinessOf,
    GroupLimits,
    GroupState,
    Now,
    Purpose,
    ReplacementOf,
    Store,
    Ticket,
)
from raftkafka.coordinators.rules.groups.history import event, new_history, said
from raftkafka.coordinators.rules.groups.records import StoredGroup
from raftkafka.coordinators.rules.groups.subscriptions import Subscriptions
from raftkafka.model import consumer_protocol
from raftkafka.model.api.group_members import JoinGroupResponse, SyncGroup, SyncGroupResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_GENERATION, NO_MEMBER, NO_TIMESTAMP, GenerationId, MemberId, TimestampMs

_E: Final = ErrorCode
_S: Final = GroupState


class ClassicMembership:
    """The state machine of a classic group. Only this package changes its attributes; `joining` handles JoinGroup."""

    def __init__(self, limits: GroupLimits) -> None:
        self.state = _S.EMPTY
        self.generation = GenerationId(0)
        self.protocol_type: str | None = None
        self.protocol: str | None = None
        self.leader: MemberId | None = None
        self.members = Members()
        self.state_since_ms: TimestampMs = NO_TIMESTAMP
        self.subscriptions = Subscriptions()
        self.history = new_history()
        self._rebalances = 0
        self._stored_generation = NO_GENERATION
        self.limits = limits
        self.deadlines = Deadlines(limits)
        self.outbox = Outbox(self.members, self.deadlines)

    # Requests

    def sync(self, request: SyncGroup, ticket: Ticket, *, now: Now) -> list[Effect]:
        error = self._why_not_sync(request)
        member = self.members.get(request.member_id)
        if error is not _E.NONE or member is None:
            self.outbox.effects.append(Answer(ticket=ticket, response=SyncGroupResponse(error_code=error)))
            return self.outbox.drained()
        member.must_sync = False
        if self.state is _S.STABLE:
            self.deadlines.renew_session(member, now)
            self._answer_sync(ticket, member.assignment)
            return self.outbox.drained()
        self.outbox.drop_sync(member, _E.REBALANCE_IN_PROGRESS)
        member.sync = ticket
        if member.member_id == self.leader and self._stored_generation != self.generation:
            # Once only: a leader that asks twice must not leave two assignments of one generation in the log (I12).
            self._stored_generation = self.generation
            given = {each.member_id: each.assignment for each in request.assignments}
            self._store_assignment({each.member_id: given.get(each.member_id, b"") for each in self.members})
        return self.outbox.drained()

    def heartbeat(
        self, member_id: MemberId, group_instance_id: str | None, generation: GenerationId, *, now: Now
    ) -> ErrorCode:
        error = self.why_not(member_id, group_instance_id)
        if error is not _E.NONE:
            return error
        if generation != self.generation:
            return _E.ILLEGAL_GENERATION
        member = self.members.get(member_id)
        assert member is not None
        self.deadlines.renew_session(member, now)
        return _E.REBALANCE_IN_PROGRESS if self.state is _S.PREPARING_REBALANCE else _E.NONE

    def leave(
        self, member_id: MemberId, group_instance_id: str | None, reason: str | None, *, now: Now
    ) -> tuple[ErrorCode, list[Effect]]:
        """An administrator names a static member by its instance alone."""
        if member_id == NO_MEMBER:
            found = None if group_instance_id is None else self.members.of_instance(group_instance_id)
            if found is None:
                return _E.UNKNOWN_MEMBER_ID, []
            member_id = found
        elif self.deadlines.pending.pop(member_id, None) is not None:
            if self.state in (_S.STABLE, _S.COMPLETING_REBALANCE):
                self.prepare_rebalance(f"{member_id} leaves before it has joined: {said(reason)}", now)
            self.complete_join_if_ready(now)
            return _E.NONE, self.outbox.drained()
        else:
            error = self.why_not(member_id, group_instance_id)
            if error is not _E.NONE:
                return error, []
        self._remove(member_id, f"member {member_id} leaves: {said(reason)}", now)
        self.complete_join_if_ready(now)
        return _E.NONE, self.outbox.drained()

    def may_commit(
        self,
        member_id: MemberId,
        group_instance_id: str | None,
        generation: GenerationId,
        *,
        now: Now,
        in_transaction: bool = False,
    ) -> ErrorCode:
        """Whether this commit is allowed. A commit outside of a transaction also renews the member's session."""
        if self.state is _S.DEAD:
            return _E.COORDINATOR_NOT_AVAILABLE
        if generation < 0 and self.state is _S.EMPTY:
            return _E.NONE  # an administrator, or a consumer with manual assignment
        if generation < 0 and member_id == NO_MEMBER and group_instance_id is None:
            # A transactional producer older than KIP-447 sends no member id.
            return _E.NONE if in_transaction else _E.UNKNOWN_MEMBER_ID
        error = self.why_not(member_id, group_instance_id)
        if error is not _E.NONE:
            return error
        if generation != self.generation:
            return _E.ILLEGAL_GENERATION
        if in_transaction:
            return _E.NONE  # also during a rebalance: the next owner's OffsetFetch waits for the transaction's end
        if self.state is _S.COMPLETING_REBALANCE:
            # The new generation owns no partitions yet, and a commit for the old assignment could land after the new
            # owner reads the offset.
            return _E.REBALANCE_IN_PROGRESS
        member = self.members.get(member_id)
        assert member is not None
        self.deadlines.renew_session(member, now)
        return _E.NONE

    def why_not(self, member_id: MemberId, group_instance_id: str | None) -> ErrorCode:
        """NONE for a current member, otherwise the error to return."""
        if self.state is _S.DEAD:
            return _E.COORDINATOR_NOT_AVAILABLE
        if group_instance_id is not None:
            current = self.members.of_instance(group_instance_id)
            if current is None:
                return _E.UNKNOWN_MEMBER_ID
            if current != member_id:
                return _E.FENCED_INSTANCE_ID
        return _E.NONE if member_id in self.members else _E.UNKNOWN_MEMBER_ID

    # Timeouts and log results

    @property
    def is_idle(self) -> bool:
        """No members, and none about to join."""
        return self.state is _S.EMPTY and not self.deadlines.pending

    @property
    def due_s(self) -> float:
        return self.deadlines.due_s

    @property
    def next_deadline_s(self) -> float:
        """The earliest loop time at which `expire` has work. Scans all members."""
        return min(
            self.deadlines.join_ends_s,
            self.deadlines.sync_ends_s,
            min((each.expires_s for each in self.members), default=NEVER),
            min(self.deadlines.pending.values(), default=NEVER),
        )

    def expire(self, now: Now, *, gap_s: float = 0.0) -> list[Effect]:
        """Handle expired sessions, and joins and syncs that have timed out. `due_s` is then at least `gap_s` away."""
        for member_id in [each for each, deadline_s in self.deadlines.pending.items() if deadline_s <= now.loop_s]:
            del self.deadlines.pending[member_id]
        for member in self.members:
            if member.expires_s <= now.loop_s:
                self._remove(member.member_id, f"member {member.member_id}: its session has expired", now)
        if self.deadlines.sync_ends_s <= now.loop_s:
            self._sync_is_over(now)
        if self.deadlines.join_ends_s <= now.loop_s and not self.deadlines.extend_join(now):
            self._complete_join(now)
        self.complete_join_if_ready(now)
        self.deadlines.due_s = max(self.next_deadline_s, now.loop_s + gap_s)
        return self.outbox.drained()

    def stored(self, purpose: Purpose, error: ErrorCode, *, now: Now) -> list[Effect]:
        """Handle the result of a `Store`. A failed one may still be committed; the next generation supersedes it."""
        if purpose.generation != self.generation:
            return []
        if isinstance(purpose, AssignmentOf) and self.state is _S.COMPLETING_REBALANCE:
            if error is _E.NONE:
                self._assign(purpose.assignments, now)
            else:
                self._reset_assignment(error)
                self.prepare_rebalance(f"the assignment could not be stored: {error.name}", now)
        elif isinstance(purpose, ReplacementOf):
            self._replaced(purpose, error, now)
        return self.outbox.drained()

    def abandon(self, error: ErrorCode) -> list[Effect]:
        """Answer all pending requests, because the coordinator moves or an upgrade begins."""
        for member in self.members:
            self.outbox.drop_join(member, error)
            self.outbox.drop_sync(member, error)
        return self.outbox.drained()

    def take_rebalances(self) -> int:
        """The number of generations with members that have begun since the last call."""
        count, self._rebalances = self._rebalances, 0
        return count

    def die(self) -> None:
        """Mark the group as being deleted. New requests get a retriable error."""
        assert not self.members
        self.state = _S.DEAD

    def revive(self) -> None:
        """Restore the group after its deletion was refused."""
        self.state = _S.EMPTY

    def snapshot(self, assignments: dict[MemberId, bytes] | None = None) -> StoredGroup:
        """The generation as it is to be stored."""
        protocol = self.protocol or ""
        return StoredGroup(
            protocol_type=self.protocol_type or "",
            generation=self.generation,
            protocol=self.protocol,
            leader=self.leader,
            current_state_timestamp_ms=self.state_since_ms,
            members=tuple(
                [
                    each.stored(protocol, each.assignment if assignments is None else assignments[each.member_id])
                    for each in self.members
                ]
            ),
        )

    def _replaced(self, replacement: ReplacementOf, error: ErrorCode, now: Now) -> None:
        member_id = replacement.member_id
        member = self.members.get(member_id)
        if member is None or member.join is None or self.state is not _S.STABLE:
            return  # it waits for a rebalance by now, and is answered when that ends
        ticket = self.members.end_join(member)
        assert ticket is not None
        self.deadlines.renew_session(member, now)
        if error is not _E.NONE:
            # A rebalance could not be stored either, and would stop the other members. The client must not learn an
            # id that the next coordinator may fence, so it joins again without one.
            self.outbox.refuse_join(ticket, error, NO_MEMBER)
            self.note(f"the return of {member_id} could not be stored: {error.name}", now)
            return
        leader = replacement.hidden_behind or self.leader
        self.answer_join(member, ticket, leader=leader, skip_assignment=member_id == leader)

    # The rebalance

    def prepare_rebalance(self, reason: str, now: Now) -> None:
        if self.state is _S.COMPLETING_REBALANCE:
            self._reset_assignment(_E.REBALANCE_IN_PROGRESS)
        self.deadlines.begin_join(self._longest_rebalance_s(), now, was_empty=self.state is _S.EMPTY)
        self._become(_S.PREPARING_REBALANCE, reason, now)

    def _longest_rebalance_s(self) -> float:
        return max((each.rebalance_timeout_ms for each in self.members), default=0) / 1000

    def complete_join_if_ready(self, now: Now) -> None:
        if (
            self.state is _S.PREPARING_REBALANCE
            and not self.deadlines.awaits_newcomers
            and self.members.joining == len(self.members)
        ):
            self._complete_join(now)

    def _complete_join(self, now: Now) -> None:
        """Form the next generation from the members that have joined; static members keep their place until their
        session ends.
        """
        late = [each for each in self.members if each.join is None and each.group_instance_id is None]
        for member in late:
            self.forget(member.member_id)
        here = [each for each in self.members if each.join is not None]
        if self.members and not here:
            self.deadlines.begin_join(self._longest_rebalance_s(), now)
            return  # only absent static members remain: wait for their sessions
        self.deadlines.end_join()
        leader = None if self.leader is None else self.members.get(self.leader)
        if here and (leader is None or leader.join is None):
            self.leader = here[0].member_id
        self.generation = GenerationId(self.generation + 1)
        without = "".join(f", without {each.member_id}, which did not join in time" for each in late)
        if not self.members:
            self.leader = None
            self.protocol = None
            self.subscriptions = Subscriptions()
            self._become(_S.EMPTY, f"no members are left{without}", now)
            self.store(EmptinessOf(generation=self.generation))
            return
        self.protocol = self.members.elect_protocol()
        self.read_subscriptions()
        self._rebalances += 1
        self._become(_S.COMPLETING_REBALANCE, f"{_members(len(here))} joined{without}", now)
        self.deadlines.sync_ends_s = self.deadlines.watch(now.loop_s + self._longest_rebalance_s())
        for member in self.members:
            member.is_new = False
            ticket = self.members.end_join(member)
            if ticket is not None:
                member.must_sync = True
                self.deadlines.renew_session(member, now)
                self.answer_join(member, ticket)

    def _store_assignment(self, assignments: dict[MemberId, bytes]) -> None:
        purpose = AssignmentOf(generation=self.generation, assignments=assignments)
        self.outbox.effects.append(Store(value=self.snapshot(assignments), purpose=purpose))

    def store(self, purpose: Purpose) -> None:
        self.outbox.effects.append(Store(value=self.snapshot(), purpose=purpose))

    def _assign(self, assignments: dict[MemberId, bytes], now: Now) -> None:
        for member in self.members:
            member.assignment = assignments.get(member.member_id, b"")
            if member.sync is not None:
                ticket, member.sync = member.sync, None
                self.deadlines.renew_session(member, now)
                self._answer_sync(ticket, member.assignment)
        self._become(_S.STABLE, f"assigned by {self.leader}", now)

    def _reset_assignment(self, error: ErrorCode) -> None:
        for member in self.members:
            member.assignment = b""
            member.must_sync = False
            self.outbox.drop_sync(member, error)

    def _sync_is_over(self, now: Now) -> None:
        """Remove members that joined the generation but never requested their assignment."""
        self.deadlines.sync_ends_s = NEVER
        silent = [each.member_id for each in self.members if each.must_sync]
        if not silent or self.state not in (_S.COMPLETING_REBALANCE, _S.STABLE):
            return
        for member_id in silent:
            self.forget(member_id)
        self.prepare_rebalance(f"{', '.join(silent)} did not ask for their assignment in time", now)

    # Member removal

    def _remove(self, member_id: MemberId, reason: str, now: Now) -> None:
        self.forget(member_id)
        if self.state in (_S.STABLE, _S.COMPLETING_REBALANCE):
            self.prepare_rebalance(reason, now)
        else:
            self.note(reason, now)

    def forget(self, member_id: MemberId) -> None:
        member = self.members.get(member_id)
        assert member is not None
        self.outbox.drop_join(member, _E.UNKNOWN_MEMBER_ID)
        self.outbox.drop_sync(member, _E.UNKNOWN_MEMBER_ID)
        self.members.remove(member_id)
        if self.leader == member_id:
            self.leader = self.members.first

    # Answers

    def _why_not_sync(self, request: SyncGroup) -> ErrorCode:
        error = self.why_not(request.member_id, request.group_instance_id)
        if error is not _E.NONE:
            return error
        if request.generation_id != self.generation:
            return _E.ILLEGAL_GENERATION
        if request.protocol_type is not None and request.protocol_type != self.protocol_type:
            return _E.INCONSISTENT_GROUP_PROTOCOL
        if request.protocol_name is not None and request.protocol_name != self.protocol:
            return _E.INCONSISTENT_GROUP_PROTOCOL
        return _E.REBALANCE_IN_PROGRESS if self.state is _S.PREPARING_REBALANCE else _E.NONE

    def answer_join(
        self, member: Member, ticket: Ticket, *, leader: MemberId | None = None, skip_assignment: bool = False
    ) -> None:
        leader = leader or self.leader
        assert leader is not None
        leads = member.member_id == leader
        response = JoinGroupResponse(
            generation_id=self.generation,
            protocol_type=self.protocol_type,
            protocol_name=self.protocol,
            leader=leader,
            skip_assignment=skip_assignment,
            member_id=member.member_id,
            members=self.members.described(self.protocol or "") if leads else (),
        )
        self.outbox.effects.append(Answer(ticket=ticket, response=response))

    def _answer_sync(self, ticket: Ticket, assignment: bytes) -> None:
        response = SyncGroupResponse(
            protocol_type=self.protocol_type, protocol_name=self.protocol, assignment=assignment
        )
        self.outbox.effects.append(Answer(ticket=ticket, response=response))

    # State and history

    def _become(self, state: GroupState, reason: str, now: Now) -> None:
        self.state = state
        self.state_since_ms = now.wall_ms
        self.note(reason, now)

    def note(self, reason: str, now: Now) -> None:
        found = event(reason, generation=self.generation, state=self.state, members=len(self.members), now=now)
        self.history.append(found)

    def read_subscriptions(self) -> None:
        self.subscriptions = Subscriptions()
        if self.protocol_type == consumer_protocol.PROTOCOL_TYPE and self.protocol is not None:
            self.subscriptions = Subscriptions([each.metadata(self.protocol) for each in self.members])


def _members(count: int) -> str:
    return "1 member has" if count == 1 else f"{count} members have"
