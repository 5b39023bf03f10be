"""The bytes of a share-partition's stored state, and how a change applies to them (docs/design/share-groups.md).

It is here because both the leader and the coordinator need them. A *snapshot* is big-endian. Its head is
`version i8 | start offset i64 | next offset i64 | unfinished records i32 | of them with a letter due i32 |
leader epoch i32`, and version 1 adds `given up i64 | expired i64 | time of the last loss i64`. Ascending ranges follow:
`first offset i64 | records i32 | state i8 | deliveries i16`. `coordinators/rules/shares/snapshot.py` gives the fields their meaning.

A *change* has the same form. Its head replaces that of a snapshot, and its ranges replace whatever the snapshot has at
their offsets. Only a change has ranges with the state FINISHED.
"""

from __future__ import annotations

import struct
from bisect import bisect_left
from typing import Final

HEADS: Final = (struct.Struct(">bqqiii"), struct.Struct(">bqqiiiqqq"))
"""By version."""
RANGE: Final = struct.Struct(">qibh")
FINISHED: Final = -1

_UNFINISHED: Final = struct.Struct(">17xi")
_NEAR: Final = 3
"""The ranges of a large change are mostly neighbours, so a search first tries so many after the previous one."""


def is_readable(snapshot: bytes) -> bool:
    if not snapshot or snapshot[0] >= len(HEADS):
        return False
    size = len(snapshot) - HEADS[snapshot[0]].size
    return size >= 0 and not size % RANGE.size


def ranges_in(snapshot: bytes) -> memoryview:
    """The bytes behind the head of a readable snapshot or change."""
    return memoryview(snapshot)[HEADS[snapshot[0]].size :]


def applied(snapshot: bytes, change: bytes) -> bytes | None:
    """The snapshot after the change. None if either is malformed, or if the result would not have as many unfinished
    records as the change says. Apart from copying bytes, the cost depends only on the change.
    """
    if not (is_readable(snapshot) and is_readable(change)):
        return None
    ranges, unfinished = bytearray(ranges_in(snapshot)), _UNFINISHED.unpack_from(snapshot)[0]
    at = previous = 0
    try:
        for first, size, state, deliveries in RANGE.iter_unpack(ranges_in(change)):
            if size <= 0:
                return None
            at, previous = _find(ranges, first, at if first >= previous else 0), first
            unfinished += _replace(ranges, at, range(first, first + size), state, deliveries)
    except struct.error:
        return None
    return change[: HEADS[change[0]].size] + ranges if unfinished == _UNFINISHED.unpack_from(change)[0] else None


def _find(ranges: bytearray, offset: int, begin: int) -> int:
    """The position of the first range from `begin` on that contains `offset`, ends just before it, or lies behind it."""

    def end_at(at: int) -> int:
        first, size, _, _ = RANGE.unpack_from(ranges, at)
        return int(first + size)

    positions = range(begin, len(ranges), RANGE.size)
    for at in positions[:_NEAR]:
        if end_at(at) >= offset:
            return at
    return begin + RANGE.size * bisect_left(positions, offset, key=end_at)


def _replace(ranges: bytearray, begin: int, offsets: range, state: int, deliveries: int) -> int:
    """Give the offsets a state, and join them with neighbours that have the same. `begin` is from `_find`. Returns how
    many records the ranges have gained.
    """
    step, unpack = RANGE.size, RANGE.unpack_from
    at, first, end = begin, offsets.start, offsets.stop
    before = after = b""
    gained = 0 if state == FINISHED else end - first
    new_first, new_end = first, end
    while at < len(ranges):
        old_first, old_size, old_state, old_deliveries = unpack(ranges, at)
        if old_first > end:
            break
        at, old_end = at + step, old_first + old_size
        gained -= min(end, old_end) - max(first, old_first)
        if old_state == state and old_deliveries == deliveries:
            new_first, new_end = min(new_first, old_first), max(new_end, old_end)
            continue
        if old_first < first:
            before = RANGE.pack(old_first, first - old_first, old_state, old_deliveries)
        if old_end > end:
            after = RANGE.pack(end, old_end - end, old_state, old_deliveries)
    new = b"" if state == FINISHED else RANGE.pack(new_first, new_end - new_first, state, deliveries)
    ranges[begin:at] = before + new + after
    return gained
