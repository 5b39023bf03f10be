"""Decides which records of a topic with `share.keys.enable` may be delivered (docs/design/share-groups.md#keys).

Pure. A record is BLOCKED until its keys are read, and then while an earlier record has its serial key. Nothing
here is stored: a new leader reads the unfinished records again. Invariant (S11): a serial record that an earlier leader
may have delivered waits for as long as that lock could last.

A record that waits for its key is blocked, and takes no lock. It is stored as available, so a contiguous backlog is one
range. The leader keeps 8 bytes for each, and reads further only when a member finds nothing to take.
"""

from __future__ import annotations

from collections.abc import Mapping
from heapq import heappop, heappush
from math import inf
from typing import Final, NamedTuple

from raftkafka.coordinators.rules.shares.lanes import Lanes
from raftkafka.coordinators.rules.shares.spans import Span, Spans, State
from raftkafka.coordinators.rules.shares.uniques import REMEMBERED_MAX, Uniques
from raftkafka.model.job_keys import JobKeys

BLOCKED_MAX: Final = 1_000_000
"""No new records are read while this many wait for their keys. Each takes 8 to 16 bytes."""
SPANS_MAX: Final = 10_000
"""Other keys stop passing once they have left this many gaps. It bounds the stored state, at 15 bytes for each."""

_BLOCKED, _AVAILABLE = State.BLOCKED, State.AVAILABLE


class Doubt(NamedTuple):
    """Until `until_s`, members may hold locks of an earlier leader on the records below the offset `below`."""

    below: float
    until_s: float


class Keys:
    """It changes the `spans` of a `Deliveries`, whose next offset is `inherited_below` at that time. `due_s` is the end of
    the waits that it has begun.
    """

    def __init__(self, spans: Spans, inherited_below: int, doubt: Doubt) -> None:
        self.lanes = Lanes()
        self.uniques = Uniques()
        self.due_s = inf
        self._spans = spans
        self._inherited_below = inherited_below
        self._doubt = doubt
        self._read_below = 0
        self._turns: list[int] = []
        """A heap of the heads that are still BLOCKED, because the state has too many spans."""
        for span in spans:
            if span.state is _AVAILABLE:
                spans.set_state(span, _BLOCKED)

    def unread(self, next_offset: int) -> int | None:
        """The first offset whose keys are unknown. None if the limits allow no further one."""
        spans = self._spans
        for span in spans.touching(self._read_below, next_offset):
            return max(span.first, self._read_below)
        is_full = spans.count(_BLOCKED) >= BLOCKED_MAX or len(spans) >= SPANS_MAX or len(self.uniques) >= REMEMBERED_MAX
        return None if is_full else next_offset

    def pass_over(self, offsets: range, next_offset: int) -> None:
        """The log has no records at these offsets, although some of them may be unfinished."""
        if (first := self.unread(next_offset)) is not None and first in offsets:
            self._read_below = offsets.stop

    def read(self, offsets: range, found: Mapping[int, JobKeys], room: int) -> list[Span]:
        """Take the keys that were `found` among unread records, until `room` of these may be delivered. Returns the needless
        ones, which it has removed.
        """
        free: list[list[int]] = []
        needless: list[list[int]] = []
        heads: list[int] = []
        for offset, state in self._unfinished(offsets):
            if room <= 0:
                break
            self._read_below, keys = offset + 1, found.get(offset)
            if state >= State.REJECTED:
                continue
            # An inherited record may be running since before the others were written.
            if keys is not None and keys.unique is not None and offset >= self._inherited_below:
                if self.uniques.is_needless(keys.unique, keys.since):
                    _add(needless, offset)
                    continue
                self.uniques.add(offset, keys.unique)
            if keys is None or keys.serial is None:
                _add(free, offset)
                room -= 1
            elif self.lanes.add(offset, keys.serial):
                heads.append(offset)
                room -= 1
        for span in self._cut(free):
            if span.state is _BLOCKED:
                self._spans.set_state(span, _AVAILABLE)
        for offset in heads:
            self._unblock(offset)
        self._spans.remove_all(gone := self._cut(needless))
        return gone

    def _unfinished(self, offsets: range) -> list[tuple[int, State]]:
        first = max(offsets.start, self._read_below)
        return [
            (offset, span.state)
            for span in self._spans.touching(first, offsets.stop - 1)
            for offset in range(max(first, span.first), min(offsets.stop, span.last + 1))
        ]

    def _cut(self, runs: list[list[int]]) -> list[Span]:
        return [span for span, _ in self._spans.cut_all([(first, last, None) for first, last in runs])]

    def pass_on(self, ended: list[range]) -> None:
        """These records are finished or have failed for good, so their keys go to the next ones."""
        for offsets in ended:
            self.uniques.remove(offsets)
            for head in self.lanes.heads(offsets):
                if (successor := self.lanes.advance(head, self._is_unfinished)) is not None:
                    heappush(self._turns, successor)
        # The lowest head always gets its turn if nothing else could make room.
        spans, turns = self._spans, self._turns
        while turns and (len(spans) < SPANS_MAX or not self._would_split(turns[0])):
            self._unblock(heappop(turns))

    def _would_split(self, offset: int) -> bool:
        return any(span.first < offset for span in self._spans.touching(offset, offset))

    def _is_unfinished(self, offset: int) -> bool:
        return any(span.state < State.REJECTED for span in self._spans.touching(offset, offset))

    def _unblock(self, head: int) -> None:
        for span in self._spans.cut(head, head):
            if span.state is _BLOCKED and head < self._doubt.below:
                self._spans.set_state(span, State.WAITING, self._doubt.until_s)
                self.due_s = self._doubt.until_s
            elif span.state is _BLOCKED:
                self._spans.set_state(span, _AVAILABLE)

    def expire(self, now_s: float) -> None:
        if now_s >= self._doubt.until_s:
            self._doubt, self.due_s = Doubt(0, 0.0), inf

    def close(self) -> None:
        """The topic has lost its config."""
        for span in self._spans:
            if span.state is _BLOCKED:
                self._spans.set_state(span, _AVAILABLE)


def _add(runs: list[list[int]], offset: int) -> None:
    if runs and runs[-1][1] == offset - 1:
        runs[-1][1] = offset
    else:
        runs.append([offset, offset])
