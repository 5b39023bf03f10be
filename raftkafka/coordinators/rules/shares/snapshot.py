"""What is stored of a share-partition: whole snapshots, and changes to them. `model/share_snapshots.py` has their layout.

Pure. Locks and back-offs are not stored, and neither is a delivery in progress. The epoch is that of the leader
which made the snapshot, and -1 if an operator has set the offset. The state of a range is a `State`, or 5 for available
records that have crashed. An unknown state reads as available. A head without losses has version 0.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from raftkafka.coordinators.rules.shares.losses import Losses
from raftkafka.coordinators.rules.shares.spans import Span, Spans, State
from raftkafka.model.errors import CorruptionError
from raftkafka.model.share_snapshots import FINISHED, HEADS, RANGE, ranges_in
from raftkafka.model.share_snapshots import is_readable as is_readable  # noqa: PLC0414 - readers need only this module

NO_LOSSES: Final = Losses()
FEW_SPANS: Final = 16
"""A state of up to this many spans is always sent whole."""
SPANS_PER_CHANGE: Final = 8
"""A changed span costs about as much processor time as this many spans of a whole snapshot."""

_STORED: Final = {each.value: each for each in (State.AVAILABLE, State.REJECTED, State.EXHAUSTED)}
_CRASHED: Final = 5
_AVAILABLE, _ACQUIRED, _REJECTED, _EXHAUSTED = State.AVAILABLE, State.ACQUIRED, State.REJECTED, State.EXHAUSTED
"""Looking up an enum member costs ten times as much as reading a global."""


class Summary(NamedTuple):
    start_offset: int
    next_offset: int
    unfinished: int
    letters_due: int
    leader_epoch: int
    losses: Losses = NO_LOSSES


def encode(next_offset: int, spans: Iterable[Span] = (), leader_epoch: int = -1, losses: Losses = NO_LOSSES) -> bytes:
    ranges, unfinished, letters_due = _ranges(spans)
    start = ranges[0][0] if ranges else next_offset
    return _packed((start, next_offset, unfinished, letters_due, leader_epoch), losses, ranges)


def changes_max(span_count: int) -> int:
    """How many spans of a state may change before a whole snapshot is the cheaper way to store it."""
    return span_count // SPANS_PER_CHANGE if span_count > FEW_SPANS else 0


def encode_change(
    next_offset: int, spans: Spans, changed: Iterable[tuple[int, int]], leader_epoch: int, losses: Losses
) -> bytes:
    """`changed` comes from `Spans.take_changes`."""
    ranges: list[list[int]] = []
    done = 0
    for first, last in sorted(changed):
        if (done := max(done, first)) > last:
            continue
        for each in _ranges(spans.touching(done, last))[0]:
            if done < each[0]:
                ranges.append([done, each[0] - done, FINISHED, 0])
            ranges.append(each)
            done = each[0] + each[1]
        if done <= last:
            ranges.append([done, last + 1 - done, FINISHED, 0])
            done = last + 1
    start = next((each.first for each in spans), next_offset)
    letters_due = spans.count(_REJECTED) + spans.count(_EXHAUSTED)
    return _packed((start, next_offset, spans.records, letters_due, leader_epoch), losses, ranges)


def _ranges(spans: Iterable[Span]) -> tuple[list[list[int]], int, int]:
    """The fields of the ranges, the number of their records, and how many of these have a letter due."""
    ranges: list[list[int]] = []
    unfinished = letters_due = 0
    previous = [0, 0, -1, 0]
    for span in spans:
        size = span.last - span.first + 1
        state: int = span.state
        deliveries = span.deliveries - (state is _ACQUIRED)
        unfinished += size
        if state < _REJECTED:
            state = _CRASHED if span.has_crashed else _AVAILABLE
        else:
            letters_due += size
        if previous[0] + previous[1] == span.first and previous[2] == state and previous[3] == deliveries:
            previous[1] += size
        else:
            ranges.append(previous := [span.first, size, state, deliveries])
    return ranges, unfinished, letters_due


def _packed(numbers: tuple[int, ...], losses: Losses, ranges: list[list[int]]) -> bytes:
    head = HEADS[0].pack(0, *numbers) if losses == NO_LOSSES else HEADS[1].pack(1, *numbers, *losses)
    return b"".join([head, *[RANGE.pack(*each) for each in ranges]])


def summary(snapshot: bytes) -> Summary:
    """Raises CorruptionError."""
    if not is_readable(snapshot):
        raise CorruptionError("the state of a share-partition has an unknown format")
    _, start, next_offset, unfinished, letters_due, leader_epoch, *losses = HEADS[snapshot[0]].unpack_from(snapshot)
    return Summary(start, next_offset, unfinished, letters_due, leader_epoch, Losses(*losses))


def spans_of(snapshot: bytes) -> Iterator[Span]:
    """Of a snapshot that has a `summary`."""
    for first, size, state, deliveries in RANGE.iter_unpack(ranges_in(snapshot)):
        yield Span(
            first, first + size - 1, _STORED.get(state, _AVAILABLE), deliveries, size, has_crashed=state == _CRASHED
        )


def lag(snapshot: bytes, log_start_offset: int, end_offset: int) -> int:
    """The unfinished records among those in the log (S9)."""
    start, next_offset, unfinished, *_ = summary(snapshot)
    if unfinished and (start < log_start_offset or end_offset < next_offset):
        sizes = [min(each.last + 1, end_offset) - max(each.first, log_start_offset) for each in spans_of(snapshot)]
        unfinished = sum([each for each in sizes if each > 0])
    return unfinished + max(0, end_offset - max(next_offset, log_start_offset))
