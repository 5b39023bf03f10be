"""Ranges of unfinished records, in the order of their offsets.

Layer 1, pure. Invariants: spans never overlap, and `records` and `count` describe them exactly.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import dataclass, replace
from enum import IntEnum
from operator import attrgetter
from typing import Final

from raftkafka.model.ids import NO_MEMBER, MemberId

_LAST: Final = attrgetter("last")


class State(IntEnum):
    """A WAITING record is available after its back-off. REJECTED and EXHAUSTED ones wait for their dead letters."""

    AVAILABLE = 0
    ACQUIRED = 1
    WAITING = 2
    REJECTED = 3
    EXHAUSTED = 4


@dataclass(slots=True)
class Span:
    """Records that have the same state. `due_s` is the end of their lock or back-off. `together` counts the records of
    their first delivery.
    """

    first: int
    last: int
    state: State
    deliveries: int
    together: int
    holder: MemberId = NO_MEMBER
    due_s: float = 0.0

    @property
    def size(self) -> int:
        return self.last - self.first + 1


class Spans:
    """Only `set_state` may change the state of a span. `records` is read-only."""

    __slots__ = ("_counts", "_spans", "records")

    def __init__(self) -> None:
        self._spans: list[Span] = []
        self._counts = [0] * len(State)
        self.records = 0

    def __iter__(self) -> Iterator[Span]:
        return iter(self._spans)

    def __len__(self) -> int:
        return len(self._spans)

    def count(self, state: State) -> int:
        """The number of records in this state."""
        return self._counts[state]

    def append(self, span: Span) -> None:
        self._spans.append(span)
        self._counts[span.state] += span.size
        self.records += span.size

    def set_state(self, span: Span, state: State, due_s: float = 0.0, holder: MemberId = NO_MEMBER) -> None:
        size = span.size
        self._counts[span.state] -= size
        self._counts[state] += size
        span.state, span.due_s, span.holder = state, due_s, holder

    def touching(self, first: int, last: int) -> Iterator[Span]:
        """The spans with a record in this range. They must not be cut or removed during the iteration."""
        spans = self._spans
        for at in range(bisect_left(spans, first, key=_LAST), len(spans)):
            if spans[at].first > last:
                return
            yield spans[at]

    def cut(self, first: int, last: int) -> list[Span]:
        """The spans within this range, after splitting those that cross its ends."""
        begin = self._split(first)
        return self._spans[begin : self._split(last + 1)]

    def remove(self, span: Span) -> None:
        del self._spans[bisect_left(self._spans, span.last, key=_LAST)]
        self._counts[span.state] -= span.size
        self.records -= span.size

    def _split(self, offset: int) -> int:
        """Returns the index of the first span that begins at or after `offset`."""
        spans = self._spans
        at = bisect_left(spans, offset, key=_LAST)
        if at == len(spans) or (span := spans[at]).first >= offset:
            return at
        spans.insert(at, replace(span, last=offset - 1))
        span.first = offset
        return at + 1
