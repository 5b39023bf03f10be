"""What a node knows about the origin of a Raft log: enough to tell two histories with one cluster id apart.

Terms and indexes repeat when a majority of the voters loses its files or goes back to older copies. A lineage
is a set of facts, and may have gaps. Invariant: the committed facts of one history never contradict each other.
See docs/design/recovery.md.

A *span* is a term, its range of indexes, and the random token in the no-op that begins the term. A *landmark* is the
index and time at which the cluster was founded, or a node became the controller. It comes from two znodes that every
release writes and no client can change. Two lineages contradict each other if their spans overlap or are out of order,
or if one term or landmark has two values.

A lineage keeps the founding and the last 512 terms, so a wiped majority is always noticed. Older copies can go
unnoticed if the fork lies further back, or in entries of a release before 0.4.0. A node that starts then sets aside the
logs that the metadata lacks, but may truncate the others to match their leaders. A node that was down for more than 512
terms, or while the others were upgraded, may keep the logs of deleted topics as `*-stray`.
"""

from __future__ import annotations

import struct
from bisect import bisect_left
from itertools import pairwise
from typing import Final, NamedTuple

from raftkafka.model.errors import CorruptionError
from raftkafka.model.frozen import frozen

FACTS_MAX: Final = 512
"""The newest spans, and as many landmarks, that a lineage keeps."""
UNKNOWN: Final = -1
"""The token of a span that may not include the first entry of its term."""
FOUNDING: Final = 0
"""The epoch of the landmark that dates the cluster id. It is never dropped."""

_COUNTS: Final = struct.Struct("<HH")
_SPAN: Final = struct.Struct("<QQQq")
_LANDMARK: Final = struct.Struct("<QQq")


class Span(NamedTuple):
    """The entries from `first` to `last` have this term. `token` is the random number in the term's first entry, or 0
    if a release before 0.4.0 wrote that entry.
    """

    term: int
    first: int
    last: int
    token: int = UNKNOWN


class Landmark(NamedTuple):
    """The entry and the time at which the controller of `epoch` took office. Unlike tokens, landmarks are part of the
    metadata of every release.
    """

    epoch: int
    entry: int
    time_ms: int


@frozen
class Lineage:
    """Both tuples are sorted, and have one item per term or epoch."""

    spans: tuple[Span, ...] = ()
    landmarks: tuple[Landmark, ...] = ()

    @property
    def last_term(self) -> int:
        return self.spans[-1].term if self.spans else 0

    @property
    def last_index(self) -> int:
        return self.spans[-1].last if self.spans else 0

    def contradicts(self, other: Lineage) -> bool:
        """Whether no single log fits both lineages."""
        spans, landmarks = _joined(self.spans, other.spans), {*self.landmarks, *other.landmarks}
        return (
            self.repeats_a_term_of(other)
            or any(earlier.last >= later.first for earlier, later in pairwise(spans))
            or len({each.epoch for each in landmarks}) < len(landmarks)
        )

    def continues(self, earlier: Lineage) -> bool:
        """Whether this lineage includes the last entry of `earlier`, and has no later gap that could hide a fork."""
        spans = [each for each in self.spans if each.last >= earlier.last_index]
        return (
            bool(spans)
            and spans[0].first <= earlier.last_index
            and all(one.last + 1 == following.first for one, following in pairwise(spans))
            and not self.contradicts(earlier)
        )

    def repeats_a_term_of(self, other: Lineage) -> bool:
        """Whether a term has begun twice. One history has one leader per term, even among uncommitted entries."""
        own = {each.term: (each.first, each.token) for each in self.spans if each.token != UNKNOWN}
        return any(
            each.token != UNKNOWN and each.term in own and own[each.term] != (each.first, each.token)
            for each in other.spans
        )

    def joined(self, other: Lineage) -> Lineage:
        """The facts of both lineages, which must not contradict each other."""
        landmarks = sorted({*self.landmarks, *other.landmarks})
        del landmarks[1 : 1 - FACTS_MAX]
        return Lineage(spans=tuple(_joined(self.spans, other.spans)[-FACTS_MAX:]), landmarks=tuple(landmarks))

    def continued(self, term: int, index: int) -> Lineage | None:
        """A quick `joined` for an entry that is known or continues the last span. None for any other entry."""
        at = bisect_left(self.spans, (term,))
        if at == len(self.spans) or (span := self.spans[at]).term != term or index < span.first:
            return None
        if index <= span.last:
            return self
        if span is not self.spans[-1]:
            return None
        return Lineage(spans=(*self.spans[:-1], span._replace(last=index)), landmarks=self.landmarks)

    def up_to(self, index: int) -> Lineage:
        """The facts about the entries up to and including `index`."""
        return Lineage(
            spans=tuple([each._replace(last=min(each.last, index)) for each in self.spans if each.first <= index]),
            landmarks=tuple([each for each in self.landmarks if each.entry <= index]),
        )

    def encode(self) -> bytes:
        rows = [*(_SPAN.pack(*each) for each in self.spans), *(_LANDMARK.pack(*each) for each in self.landmarks)]
        return _COUNTS.pack(len(self.spans), len(self.landmarks)) + b"".join(rows)

    @staticmethod
    def decode(content: bytes) -> Lineage:
        """The inverse of `encode`. Raises CorruptionError."""
        spans, landmarks = _COUNTS.unpack_from(content.ljust(_COUNTS.size))
        middle = _COUNTS.size + spans * _SPAN.size
        if max(spans, landmarks) > FACTS_MAX or len(content) != middle + landmarks * _LANDMARK.size:
            raise CorruptionError(f"a lineage of {len(content)} bytes is malformed")
        return Lineage(
            spans=tuple(map(Span._make, _SPAN.iter_unpack(content[_COUNTS.size : middle]))),
            landmarks=tuple(map(Landmark._make, _LANDMARK.iter_unpack(content[middle:]))),
        )


def _joined(ones: tuple[Span, ...], others: tuple[Span, ...]) -> list[Span]:
    by_term = {each.term: each for each in ones}
    for span in others:
        known = by_term.setdefault(span.term, span)
        if known != span:
            by_term[span.term] = Span(
                span.term, min(known.first, span.first), max(known.last, span.last), max(known.token, span.token)
            )
    return sorted(by_term.values())
