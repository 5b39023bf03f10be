"""What is stored of a share-partition, and its format.

Layer 1, pure. Locks and back-offs are not stored, and neither is a delivery in progress. A snapshot is big-endian:
`version i8 = 0 | start offset i64 | next offset i64 | unfinished records i32 | of them with a letter due i32 |
leader epoch i32`, and then for each range `first offset i64 | records i32 | state i8 | deliveries i16`. The epoch is that
of the leader which made the snapshot, and -1 if an operator has set the offset. The state is a `State`, or 5 for available
records that have crashed. An unknown state reads as available.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from struct import Struct
from typing import Final, NamedTuple

from raftkafka.model.errors import CorruptionError
from raftkafka.share.spans import Span, State

_HEAD: Final = Struct(">bqqiii")
_RANGE: Final = Struct(">qibh")
_STORED: Final = {each.value: each for each in (State.AVAILABLE, State.REJECTED, State.EXHAUSTED)}
_CRASHED: Final = 5
_AVAILABLE, _ACQUIRED, _REJECTED = State.AVAILABLE, State.ACQUIRED, State.REJECTED
"""Looking up an enum member costs ten times as much as reading a global."""


class Summary(NamedTuple):
    start_offset: int
    next_offset: int
    unfinished: int
    letters_due: int
    leader_epoch: int


def encode(next_offset: int, spans: Iterable[Span] = (), leader_epoch: int = -1) -> bytes:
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
    head = _HEAD.pack(0, ranges[0][0] if ranges else next_offset, next_offset, unfinished, letters_due, leader_epoch)
    return b"".join([head, *[_RANGE.pack(*each) for each in ranges]])


def is_readable(snapshot: bytes) -> bool:
    return len(snapshot) >= _HEAD.size and not snapshot[0] and not (len(snapshot) - _HEAD.size) % _RANGE.size


def summary(snapshot: bytes) -> Summary:
    """Raises CorruptionError."""
    if not is_readable(snapshot):
        raise CorruptionError("the state of a share-partition has an unknown format")
    return Summary(*_HEAD.unpack_from(snapshot)[1:])


def spans_of(snapshot: bytes) -> Iterator[Span]:
    """Of a snapshot that has a `summary`."""
    for first, size, state, deliveries in _RANGE.iter_unpack(snapshot[_HEAD.size :]):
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
