"""Verifies a run of stored batches. This is the inner loop of every fetch, and `_runs.h` is its compiled twin.

Layer 2, pure. Invariant (I15): every batch of a run is complete, has a valid checksum and continues the preceding
offsets. The checksum does not cover offset and epoch, so both are compared with their expected values.
"""

from __future__ import annotations

from struct import Struct, pack
from typing import Final

from crc32c import crc32c

from raftkafka.compiled import COMPILED, load
from raftkafka.ports.disk import Bytes, Run, RunRead
from raftkafka.record.header import CRC_START, HEADER_BYTES, LENGTH_OVERHEAD, MAGIC
from raftkafka.replica.epochs import EpochHistory

DAMAGED: Final = -1

_SHAPE: Final = Struct(">qiibI2xi").unpack_from
_RULES: Final = Struct("=4q").pack


def rules_of(base_offset: int, end: int, gaps_below: int, epochs: EpochHistory) -> bytes:
    """The rules for a run that begins at `base_offset` and ends below the offset `end`. They are bytes, so that a
    thread can use them while the log changes.

    Compaction leaves gaps between batches. A batch may follow a gap only if it ends below `gaps_below`.
    """
    epoch, start = epochs.span_at(base_offset)
    rules = _RULES(base_offset, end, gaps_below, epoch)
    while start is not None:
        epoch, following = epochs.span_at(start)
        rules += pack("=2q", start, epoch)
        start = following
    return rules


def sound_run_in_python(buffer: Bytes, rules: bytes, /) -> Run:
    """Find the longest run of valid batches at the start of `buffer`."""
    expected, end, gaps_below, epoch, *later = memoryview(rules).cast("q")
    later.reverse()
    view, limit = memoryview(buffer), len(buffer)
    position, first, empty = 0, expected, 0
    while limit - position >= HEADER_BYTES:
        base, length, leader_epoch, magic, crc, last_delta = _SHAPE(buffer, position)
        size, last = length + LENGTH_OVERHEAD, base + last_delta
        if magic != MAGIC or size < HEADER_BYTES or last_delta < 0:
            return position, first, expected, DAMAGED, empty
        if base != expected and (base < expected or last >= gaps_below):
            return position, first, expected, DAMAGED, empty
        while later and base >= later[-1]:
            later.pop()
            epoch = later.pop()
        if leader_epoch != epoch:
            return position, first, expected, DAMAGED, empty
        if size > limit - position:
            return position, first, expected, size, empty
        # The checksum comes before `end`: a damaged batch may appear to extend past it.
        if crc32c(view[position + CRC_START : position + size]) != crc:
            return position, first, expected, DAMAGED, empty
        if last >= end:
            return position, first, expected, 0, empty
        if not position:
            first = base
        position += size
        empty += size == HEADER_BYTES
        expected = last + 1
    return position, first, expected, HEADER_BYTES, empty


IS_COMPILED: Final = load("io._runs")
if IS_COMPILED:
    from raftkafka.compiled.io._runs import sound_run


def run_in(chunk: Bytes, rules: bytes) -> Run:
    return (sound_run if IS_COMPILED and COMPILED.get() else sound_run_in_python)(chunk, rules)


def verified(chunk: Bytes, rules: bytes) -> RunRead:
    """The run at the start of `chunk`, and its bytes."""
    run = run_in(chunk, rules)
    return run, bytes(chunk[: run[0]])
