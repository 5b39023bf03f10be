"""Collects the effects of one step of a classic group. Pure."""

from __future__ import annotations

from raftkafka.coordinators.rules.groups.classic.deadlines import Deadlines
from raftkafka.coordinators.rules.groups.classic.members import Member, Members
from raftkafka.coordinators.rules.groups.effects import Answer, Effect, Ticket
from raftkafka.model.api.group_members import JoinGroupResponse, SyncGroupResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_MEMBER, MemberId


class Outbox:
    """The responses and records to send. A member whose waiting request is dropped can expire again."""

    __slots__ = ("_deadlines", "_members", "effects")

    def __init__(self, members: Members, deadlines: Deadlines) -> None:
        self._members = members
        self._deadlines = deadlines
        self.effects: list[Effect] = []

    def refuse_join(self, ticket: Ticket, error: ErrorCode, member_id: MemberId) -> None:
        self.effects.append(Answer(ticket=ticket, response=JoinGroupResponse(error_code=error, member_id=member_id)))

    def drop_join(self, member: Member, error: ErrorCode) -> None:
        ticket = self._members.end_join(member)
        if ticket is not None:
            self.refuse_join(ticket, error, NO_MEMBER if error is ErrorCode.UNKNOWN_MEMBER_ID else member.member_id)
            self._deadlines.watch(member.deadline_s)

    def drop_sync(self, member: Member, error: ErrorCode) -> None:
        if member.sync is not None:
            self.effects.append(Answer(ticket=member.sync, response=SyncGroupResponse(error_code=error)))
            member.sync = None
            self._deadlines.watch(member.deadline_s)

    def drained(self) -> list[Effect]:
        out, self.effects = self.effects, []
        return out
