"""The local side of a tiered log: which segments are to be uploaded, and which may leave the disk.

It changes nothing. `state.tier_end` is the offset up to which the object store has the log, as committed in the
metadata. Invariant (O4): local retention asks for a segment only if it ends by that offset, or its records are deleted.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice, takewhile
from typing import NamedTuple

from raftkafka.model.ids import Offset
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.cleanup.retention import newest_ms
from raftkafka.storage.config import LogConfig
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments


class Closed(NamedTuple):
    """A closed segment that is not uploaded, or the rest of one. An earlier leader's segments may have ended elsewhere."""

    end: Offset
    size: int
    """The bytes to upload. For the rest of a segment, this is an estimate."""
    last_append_ms: int
    is_due: bool
    """Whether it has waited for as long as `remote.copy.lag.*` demands."""


def unsent_bytes(segments: Segments, state: Appender) -> int:
    """About how much of the log is only local, including the active segment."""
    offset = _first_unsent_offset(state)
    return sum([_size_from(each, offset) for each in segments if each.size])


def unsent(segments: Segments, state: Appender, *, stable: int, now_ms: int) -> Iterator[Closed]:
    """The closed segments that the store lacks, oldest first, as far as they end by the last stable offset `stable`."""
    offset = _first_unsent_offset(state)
    config = state.config
    later_bytes = segments.size_bytes
    for segment in segments:
        later_bytes -= segment.size
        if segment is segments.active or segment.next_offset > stable:
            return
        if segment.next_offset > offset:
            yield Closed(
                end=Offset(segment.next_offset),
                size=_size_from(segment, offset),
                last_append_ms=segment.last_append_ms,
                is_due=_has_waited(config, age_ms=_age_ms(segment, now_ms), later_bytes=later_bytes),
            )


def between(segments: Segments, start: Offset, end: Offset) -> list[Closed]:
    """The pieces of the segments that have these offsets, for another upload of them."""
    return [
        Closed(
            end=Offset(min(each.next_offset, end)),
            size=_size_from(each, start),
            last_append_ms=each.last_append_ms,
            is_due=True,
        )
        for each in segments
        if each.next_offset > start and each.base_offset < end
    ]


def passed(segments: Segments, state: Appender, *, most: int | None) -> int:
    """The number of segments that lie below the log start, up to `most`. An empty active one does not count."""
    below = takewhile(lambda each: each.next_offset <= state.log_start_offset, islice(segments, most))
    return sum([each is not segments.active or each.size > 0 for each in below])


def removable(segments: Segments, state: Appender, *, now_ms: int, most: int | None) -> tuple[int, bool]:
    """How many of the oldest segments local retention removes, up to `most`, and whether the active one holds it up.

    In that case the caller should close the active segment, so that it is uploaded and can go later.
    """
    count = 0
    later_bytes = segments.size_bytes
    for segment in segments:
        later_bytes -= segment.size
        is_active = segment is segments.active
        if count == most or (is_active and not segment.size):
            break
        is_deleted = segment.next_offset <= state.log_start_offset
        if not is_deleted:
            if not _has_expired_locally(state.config, age_ms=_age_ms(segment, now_ms), later_bytes=later_bytes):
                break
            is_uploaded = segment.next_offset <= min(state.tier_end, state.high_watermark)
            if not is_uploaded:
                return count, is_active
        count += 1
    return count, False


def _first_unsent_offset(state: Appender) -> int:
    return max(state.tier_end, state.log_start_offset)


def _has_waited(config: LogConfig, *, age_ms: int, later_bytes: int) -> bool:
    """Whether a segment has reached the lag of uploads, by its age or by the log after it. A negative lag never applies."""
    return 0 <= config.copy_lag_ms <= max(0, age_ms) or 0 <= config.copy_lag_bytes <= later_bytes


def _has_expired_locally(config: LogConfig, *, age_ms: int, later_bytes: int) -> bool:
    """Whether a segment is beyond `local.retention.*`. A negative limit never applies, nor any while uploads are off."""
    if not config.uploads:
        return False
    return 0 <= config.local_retention_ms < age_ms or 0 <= config.local_retention_bytes <= later_bytes


def _age_ms(segment: Segment, now_ms: int) -> int:
    """The age of the segment's newest record."""
    newest = newest_ms(segment)
    if newest > now_ms:
        # A timestamp in the future must not keep a segment on the disk (KAFKA-20609).
        return now_ms - segment.last_append_ms
    return now_ms - newest


def _size_from(segment: Segment, offset: int) -> int:
    """The segment's bytes from `offset` on, as if all its records had the same size."""
    if segment.next_offset <= offset or not segment.size:
        return 0
    all_offsets = segment.next_offset - segment.base_offset
    later_offsets = min(all_offsets, segment.next_offset - offset)
    return segment.size * later_offsets // all_offsets
