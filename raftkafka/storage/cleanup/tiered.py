"""The local side of a tiered log: which segments are to be uploaded, and which may leave the disk.

Layer 2. Invariant (O4): a segment leaves the disk only if the head covers it, or its records are deleted.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from raftkafka.model.ids import Offset
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.cleanup.retention import newest_ms
from raftkafka.storage.config import LogConfig
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments


class Closed(NamedTuple):
    """A closed segment, or the rest of one, that is not uploaded. The `size` of a rest is an estimate."""

    end: Offset
    size: int
    last_append_ms: int
    is_due: bool
    """Whether it has waited for as long as `remote.copy.lag.*` demands."""


def _age_ms(segment: Segment, now_ms: int) -> int:
    """A timestamp in the future must not keep a segment on the disk (KAFKA-20609)."""
    newest = newest_ms(segment)
    return now_ms - (segment.last_append_ms if newest > now_ms else newest)


def _size_from(segment: Segment, offset: int) -> int:
    offsets = segment.next_offset - segment.base_offset
    return segment.size * min(offsets, segment.next_offset - offset) // offsets if segment.next_offset > offset else 0


def unsent_bytes(segments: Segments, state: Appender) -> int:
    """About how much of the log is only local."""
    offset = max(state.tier_end, state.log_start_offset)
    return sum([_size_from(each, offset) for each in segments if each.size])


def unsent(segments: Segments, state: Appender, *, stable: int, now_ms: int) -> Iterator[Closed]:
    """The closed segments between the head and the offset `stable`."""
    offset, config, later_bytes = max(state.tier_end, state.log_start_offset), state.config, segments.size_bytes
    for segment in segments:
        later_bytes -= segment.size
        if segment is segments.active or segment.next_offset > stable:
            return
        if segment.next_offset > offset:
            is_due = _has_waited(config, _age_ms(segment, now_ms), later_bytes)
            yield Closed(Offset(segment.next_offset), _size_from(segment, offset), segment.last_append_ms, is_due)


def _has_waited(config: LogConfig, age_ms: int, later_bytes: int) -> bool:
    lag_ms, lag_bytes = config.copy_lag_ms, config.copy_lag_bytes
    return 0 <= lag_ms <= max(0, age_ms) or 0 <= lag_bytes <= later_bytes


def removable(segments: Segments, state: Appender, *, now_ms: int, most: int | None) -> tuple[int, bool]:
    """How many of the oldest segments local retention removes, and whether only the active one holds it up."""
    config, count, left_bytes = state.config, 0, segments.size_bytes
    for segment in segments:
        left_bytes -= segment.size
        is_active = segment is segments.active
        if count == most or (is_active and not segment.size):
            break
        if segment.next_offset > state.log_start_offset:
            is_old = 0 <= config.local_retention_ms < _age_ms(segment, now_ms)
            if not config.uploads or not (is_old or 0 <= config.local_retention_bytes <= left_bytes):
                break
            if segment.next_offset > min(state.tier_end, state.high_watermark):
                return count, is_active
        count += 1
    return count, False
