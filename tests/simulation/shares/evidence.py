"""Answers the checks' questions about one partition of a history."""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Iterator
from itertools import pairwise
from math import inf
from typing import NamedTuple

from raftkafka.model.api.share_fetch import AcknowledgeType
from raftkafka.model.errors import ErrorCode
from tests.simulation.shares.history import REFUSALS, Acknowledged, Call, Delivered, ShareHistory, Stored, Unfinished

A = AcknowledgeType


class Ending(NamedTuple):
    """The stored state first shows a record as finished, or as failed. `was` is None if it had never shown the record."""

    offset: int
    at: float
    was: Unfinished | None
    has_failed: bool
    is_first: bool
    """This state is the first with a start offset, which the reset policy has chosen."""


class Evidence:
    def __init__(self, history: ShareHistory, partition: int) -> None:
        self.history = history
        self.rules = history.rules
        self.partition = partition
        self.log = history.logs.get(partition, [])
        self.states = [Stored(-inf), *history.states.get(partition, ())]
        self.acks = [each for each in history.acknowledged if each.partition == partition]
        self.unanswered = [each for each in history.calls if each.at == inf and partition in each.partitions]
        self.deliveries: dict[int, list[Delivered]] = defaultdict(list)
        self.acks_of: dict[int, list[Acknowledged]] = defaultdict(list)
        self._times = [each.at for each in self.states]
        for each in history.delivered:
            if each.partition == partition:
                self.deliveries[each.offset].append(each)
        for ack in self.acks:
            for offset in ack.types:
                self.acks_of[offset].append(ack)

    def delivered(self) -> list[Delivered]:
        return [each for deliveries in self.deliveries.values() for each in deliveries]

    def confirmed(self, *kinds: AcknowledgeType) -> Iterator[tuple[Acknowledged, int]]:
        """With each offset that it acknowledges in one of these ways."""
        for ack in self.acks:
            if ack.code is ErrorCode.NONE:
                yield from [(ack, offset) for offset, kind in ack.types.items() if kind in kinds]

    def has_counted(self, delivery: Delivered, later: Call) -> bool:
        """Whether the delivery counts for certain when a later fetch is served. A reserved record must have started."""
        has_started = not delivery.call.reserves
        for ack in self.acks_of.get(delivery.offset, ()):
            if ack.call.session.member == delivery.call.session.member and delivery.call.sent_at <= ack.call.sent_at:
                kind = ack.types[delivery.offset]
                if kind is A.RETURN and ack.call.sent_at < later.at:
                    return False
                has_started |= kind is A.START and ack.code is ErrorCode.NONE and ack.call.at < later.sent_at
        return has_started

    # Stored states

    def during(self, since: float, until: float) -> list[Stored]:
        """The states that were the newest committed one at some time in this interval."""
        return self.states[bisect_right(self._times, since) - 1 : bisect_right(self._times, until)]

    def was_reset(self, since: float, until: float) -> bool:
        return any(not each.claim for each in self.during(since, until)[1:])

    def has_one_leader(self, since: float, until: float) -> bool:
        """Whether one leader epoch lasted, without a reset. Locks and back-offs last no longer than that."""
        first, *later = self.during(since, until)
        return all(each.claim and each.leader_epoch == first.leader_epoch for each in later)

    def steps(self) -> Iterator[tuple[Stored, Stored]]:
        """The changes that leaders have made."""
        return ((old, new) for old, new in pairwise(self.states) if new.claim)

    def endings(self) -> Iterator[Ending]:
        for old, new in self.steps():
            for offset in (*old.unfinished, *range(old.next_offset or 0, new.next_offset or 0)):
                was, now = old.unfinished.get(offset), new.unfinished.get(offset)
                if new.has_finished(offset) or (now and now.has_failed and not (was and was.has_failed)):
                    yield Ending(offset, new.at, was, now is not None, old.next_offset is None)

    # Reasons for an ending

    def may_hold(self, ack: Acknowledged, offset: int, until: float) -> bool:
        """Whether the member can have held the record when its acknowledgement arrived, which was before `until`."""
        session, deliveries = ack.call.session, self.deliveries.get(offset, [])
        for call in self.unanswered:
            if (call.session.member, call.session.host) == (session.member, session.host) and call.sent_at < until:
                return True
        others = [each.call for each in deliveries if each.call.session.member != session.member]
        if ack.types[offset] is A.START:  # it is not stored, so a deposed leader confirms it by what it knows itself
            others = [each for each in others if each.session.host == session.host]
        return any(
            own.call.session.member == session.member
            and own.call.sent_at < until
            and not any(own.call.at < each.sent_at and each.at < ack.call.sent_at for each in others)
            for own in deliveries
        )

    def was_acknowledged(self, ending: Ending, *kinds: AcknowledgeType) -> bool:
        return any(
            ack.types[ending.offset] in kinds
            and ack.code not in REFUSALS
            and ack.call.sent_at < ending.at
            and self.may_hold(ack, ending.offset, ending.at)
            for ack in self.acks_of.get(ending.offset, ())
        )

    def has_failed(self, ending: Ending) -> bool:
        """Whether it was rejected or exhausted. A delivery counts even if its response is lost."""
        if self.was_acknowledged(ending, A.REJECT):
            return True
        limit = self.rules.limit
        last = [each.call for each in self.deliveries.get(ending.offset, ()) if each.number >= limit]
        is_due = ending.was is not None and ending.was.deliveries >= limit - 1
        return is_due and any(each.sent_at < ending.at for each in (*last, *self.unanswered))

    def is_removable(self, offset: int, at: float) -> bool:
        """Whether the log may have deleted or compacted the record by then."""
        for each in self.history.deletions:
            if each.partition == self.partition and each.sent_at < at and offset < each.offset:
                return True
        if not self.rules.is_compacted or offset >= len(self.log):
            return False
        record, *later = self.log[offset:]
        if record.is_aborted:
            return record.decided_at <= at
        return any(each.key == record.key and each.decided_at <= at and not each.is_aborted for each in later)

    def is_void(self, offset: int, at: float) -> bool:
        """Whether the group has nothing to do at this offset."""
        if offset >= len(self.log):
            return False
        record = self.log[offset]
        is_aborted = self.rules.is_read_committed and record.is_aborted and record.decided_at <= at
        return record.is_marker or is_aborted or self.is_removable(offset, at)

    def precedes_the_group(self, ending: Ending) -> bool:
        """Whether the reset policy may put the first start offset behind the record."""
        if not ending.is_first or self.rules.reset_policy == "earliest" or ending.offset >= len(self.log):
            return False
        is_added = self.partition in self.history.added and not self.was_reset(-inf, ending.at)
        return not is_added and self.log[ending.offset].at <= ending.at

    def name(self, offset: int) -> str:
        return f"{self.partition}@{offset}"
