"""Ranges of unfinished records, in the order of their offsets.

Pure. Invariants: spans never overlap, and `records` and `count` describe them exactly. Spans are split, but
never joined. Only the last one is widened, by offsets that no span has had.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from enum import IntEnum
from operator import attrgetter
from typing import Final

from raftkafka.model.api.share_fetch import Failure
from raftkafka.model.ids import NO_MEMBER, MemberId

_LAST: Final = attrgetter("last")
_FAR: Final = 16
"""A search costs less than a walk past this many spans."""


class State(IntEnum):
    """A WAITING record is available after its back-off. REJECTED and EXHAUSTED ones wait for their dead letters. A
    BLOCKED one waits for its key, and is stored as available.
    """

    BLOCKED = -1
    AVAILABLE = 0
    ACQUIRED = 1
    WAITING = 2
    REJECTED = 3
    EXHAUSTED = 4


@dataclass(slots=True)
class Span:
    """Records that have the same state. `due_s` is the end of their lock or back-off. `together` counts the records of
    their first delivery. `is_reserved`: the holder has not announced their start. `has_crashed`: a holder has lost them
    with its connection or its lock, and no later one has released them. `failure` is for their dead letters, and is not
    stored.
    """

    first: int
    last: int
    state: State
    deliveries: int
    together: int
    holder: MemberId = NO_MEMBER
    due_s: float = 0.0
    is_reserved: bool = False
    has_crashed: bool = False
    failure: Failure | None = None

    @property
    def size(self) -> int:
        return self.last - self.first + 1

    def copy(self) -> Span:
        """`dataclasses.replace` takes ten times as long."""
        return self._like(self.first, self.last)

    def split_off(self, last: int) -> Span:
        """The records up to `last`. This span keeps the others."""
        first, self.first = self.first, last + 1
        return self._like(first, last)

    def _like(self, first: int, last: int) -> Span:
        marks = self.is_reserved, self.has_crashed, self.failure
        return Span(first, last, self.state, self.deliveries, self.together, self.holder, self.due_s, *marks)


class Spans:
    """Only `set_state` may change the state of a span, and a step that changes another stored field must call it too.
    `records` is read-only.
    """

    __slots__ = ("_available_from", "_changed", "_changes_max", "_counts", "_spans", "records")

    def __init__(self) -> None:
        self._spans: list[Span] = []
        self._counts = [0] * len(State)
        self._available_from = 0
        """No available record is below this offset."""
        self._changed: set[tuple[int, int]] | None = None
        self._changes_max = 0
        self.records = 0

    def __iter__(self) -> Iterator[Span]:
        return iter(self._spans)

    def __len__(self) -> int:
        return len(self._spans)

    def count(self, state: State) -> int:
        """The number of records in this state."""
        return self._counts[state]

    def take_changes(self, limit: int) -> set[tuple[int, int]] | None:
        """The first and last offsets of the spans that were added, changed or removed since the previous call. None if
        they were more than the `limit` of that call. With a limit of 0, nothing is noted.
        """
        changed, self._changed, self._changes_max = self._changed, set() if limit else None, limit
        return changed

    def _note(self, span: Span) -> None:
        if (changed := self._changed) is not None:
            changed.add((span.first, span.last))
            if len(changed) > self._changes_max:
                self._changed = None

    def append(self, span: Span) -> None:
        self._note(span)
        self._spans.append(span)
        self._counts[span.state] += span.size
        self.records += span.size

    def append_blocked(self, first: int, last: int) -> None:
        """The backlog of a key stays one span, even if its records arrive one by one."""
        tail = self._spans[-1] if self._spans else None
        if (
            tail is None
            or tail.state is not State.BLOCKED
            or tail.deliveries
            or tail.has_crashed
            or tail.last + 1 < first
        ):
            self.append(Span(first, last, State.BLOCKED, 0, 1))
            return
        tail.last = last
        self._note(tail)
        self._counts[State.BLOCKED] += last - first + 1
        self.records += last - first + 1

    def set_state(self, span: Span, state: State, due_s: float = 0.0, holder: MemberId = NO_MEMBER) -> None:
        size = span.last - span.first + 1
        self._counts[span.state] -= size
        self._counts[state] += size
        span.state, span.due_s, span.holder = state, due_s, holder
        self._note(span)
        if not state and span.first < self._available_from:
            self._available_from = span.first

    def first_available(self, first: int, last: int) -> Span | None:
        """The first available span with a record in this range."""
        if self._counts[State.AVAILABLE]:
            for span in self.touching(max(first, self._available_from), last):
                if not span.state:
                    if first <= self._available_from:
                        self._available_from = span.first
                    return span
        return None

    def touching(self, first: int, last: int) -> Iterator[Span]:
        """The spans with a record in this range. They must not be cut or removed during the iteration."""
        spans = self._spans
        for at in range(bisect_left(spans, first, key=_LAST), len(spans)):
            if spans[at].first > last:
                return
            yield spans[at]

    def cut(self, first: int, last: int) -> list[Span]:
        """The spans within this range, after splitting those that cross its ends."""
        return [span for span, _ in self.cut_all([(first, last, None)])] if first <= last else []

    def cut_all[T](self, ranges: Sequence[tuple[int, int, T]]) -> list[tuple[Span, T]]:
        """As `cut`, in one pass, for ascending ranges that do not overlap. Each span comes with the tag of its range."""
        spans, count = self._spans, len(self._spans)
        begin = at = bisect_left(spans, ranges[0][0], key=_LAST) if ranges else 0
        passed: list[Span] = []
        found: list[tuple[Span, T]] = []
        for first, last, tag in ranges:
            if at + _FAR < count and spans[at + _FAR].last < first:
                spans[begin:at], passed = passed, []
                begin = at = bisect_left(spans, first, key=_LAST)
                count = len(spans)
            while at < count and (span := spans[at]).first <= last:
                if span.first < first <= span.last:
                    passed.append(span.split_off(first - 1))
                if span.last > last:
                    span = span.split_off(last)
                else:
                    at += 1
                passed.append(span)
                if span.first >= first:
                    found.append((span, tag))
        spans[begin:at] = passed
        return found

    def remove(self, span: Span) -> None:
        self._note(span)
        del self._spans[bisect_left(self._spans, span.last, key=_LAST)]
        self._counts[span.state] -= span.size
        self.records -= span.size

    def remove_all(self, gone: Sequence[Span]) -> None:
        """As `remove`, in one pass, for ascending spans."""
        if not gone:
            return
        spans, firsts = self._spans, {span.first for span in gone}
        begin, end = bisect_left(spans, gone[0].last, key=_LAST), bisect_left(spans, gone[-1].last, key=_LAST) + 1
        if end - begin > _FAR * len(gone):
            for span in gone:
                self.remove(span)
            return
        spans[begin:end] = [span for span in spans[begin:end] if span.first not in firsts]
        for span in gone:
            self._note(span)
            self._counts[span.state] -= (size := span.last - span.first + 1)
            self.records -= size
