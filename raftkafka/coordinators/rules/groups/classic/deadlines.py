"""The timeouts of one classic group, in loop time. Pure."""

from __future__ import annotations

from raftkafka.coordinators.rules.groups.classic.members import NEVER, Member
from raftkafka.coordinators.rules.groups.effects import GroupLimits, Now
from raftkafka.model.ids import MemberId


class Deadlines:
    """When a rebalance stops waiting for joins and syncs, and when the ids in `pending` expire unused."""

    __slots__ = ("_delay_left_s", "_delay_s", "due_s", "has_newcomer", "join_ends_s", "pending", "sync_ends_s")

    def __init__(self, limits: GroupLimits) -> None:
        self.pending: dict[MemberId, float] = {}
        self.join_ends_s = self.sync_ends_s = NEVER
        self.due_s = NEVER
        """A lower bound for the next deadline that needs no scan of the members."""
        self.has_newcomer = False
        self._delay_s = limits.initial_rebalance_delay_ms / 1000
        self._delay_left_s: float | None = None

    @property
    def awaits_newcomers(self) -> bool:
        return self._delay_left_s is not None or bool(self.pending)

    def watch(self, deadline_s: float) -> float:
        self.due_s = min(self.due_s, deadline_s)
        return deadline_s

    def renew_session(self, member: Member, now: Now) -> None:
        member.deadline_s = self.watch(now.loop_s + member.session_timeout_ms / 1000)

    def begin_join(self, longest_s: float, now: Now, *, was_empty: bool = False) -> None:
        """An empty group gets time to gather members, so that it does not rebalance for each one."""
        self.sync_ends_s, self.has_newcomer = NEVER, False
        self._delay_left_s = max(0.0, longest_s - self._delay_s) if was_empty else None
        self.join_ends_s = self.watch(now.loop_s + (self._delay_s if was_empty else longest_s))

    def extend_join(self, now: Now) -> bool:
        """Repeat the initial delay if a member has arrived during it. False if the join is over."""
        if not (self._delay_left_s and self.has_newcomer):
            return False
        delay_s = min(self._delay_s, self._delay_left_s)
        self.has_newcomer = False
        self._delay_left_s -= delay_s
        self.join_ends_s = self.watch(now.loop_s + delay_s)
        return True

    def end_join(self) -> None:
        self.join_ends_s, self._delay_left_s = NEVER, None
