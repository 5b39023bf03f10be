"""Decides which of the oldest segments may be deleted.

Only whole segments below the high watermark are deleted, oldest first. A segment qualifies by age, by
the size of the log, or because the log start has passed it (DeleteRecords). As in Kafka, the log start does not remove
the active segment, except in a mirror.
"""

from __future__ import annotations

from itertools import islice, pairwise

from raftkafka.storage.config import LogConfig
from raftkafka.storage.read import times
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments


def removable(
    segments: Segments,
    config: LogConfig,
    *,
    now_ms: int,
    high_watermark: int,
    log_start_offset: int,
    most: int | None = None,
) -> int:
    """The number of oldest segments that retention may delete at `now_ms`, up to `most`.

    If that is all of them, the caller must roll the active segment first. An empty active segment never counts.
    """
    count = 0
    left_bytes = segments.size_bytes if config.retention_bytes >= 0 else 0
    for oldest, following in pairwise(segments):
        if following.base_offset > high_watermark or count == most:
            return count
        left_bytes -= oldest.size
        passed = following.base_offset <= log_start_offset
        if not (passed or _exceeds_size(config, left_bytes) or _is_too_old(segments, oldest, config, now_ms)):
            return count
        count += 1
    active = segments.active
    if active.size and active.next_offset <= high_watermark and count != most:
        passed = config.is_mirror and active.next_offset <= log_start_offset
        count += passed or _exceeds_size(config, 0) or _is_too_old(segments, active, config, now_ms)
    return count


def is_due(segments: Segments, config: LogConfig, now_ms: int) -> bool:
    """Whether age or size lets the oldest segment go, by what is known without a read."""
    size_bytes, oldest = segments.size_bytes, segments.first
    return size_bytes > 0 and (_exceeds_size(config, size_bytes - oldest.size) or is_expired(oldest, config, now_ms))


def to_verify(segments: Segments, config: LogConfig, *, now_ms: int, most: int) -> list[Segment]:
    """Those of the `most` oldest segments whose largest timestamp retention will compare with the batches."""
    return [
        each
        for each in islice(segments, most)
        if each.size and (is_expired(each, config, now_ms) or (each is segments.first and each.max_timestamp > now_ms))
    ]


def _exceeds_size(config: LogConfig, left_bytes: int) -> bool:
    """Whether the log still holds `retention.bytes` after the candidate segment is deleted."""
    return config.deletes and 0 <= config.retention_bytes <= left_bytes


def _is_too_old(segments: Segments, segment: Segment, config: LogConfig, now_ms: int) -> bool:
    """A batch that an earlier release stored may be newer than its header says."""
    return is_expired(segment, config, now_ms) and not times.hides_record(
        segments, segment, since_ms=now_ms - config.retention_ms, until_ms=now_ms
    )


def is_expired(segment: Segment, config: LogConfig, now_ms: int) -> bool:
    """Whether the newest record of `segment` is older than `retention.ms`. Future timestamps delay expiry."""
    return config.deletes and 0 <= config.retention_ms < now_ms - newest_ms(segment)


def newest_ms(segment: Segment) -> int:
    """The timestamp of the newest record, or the time of the last append if records have no timestamps."""
    return segment.max_timestamp if segment.max_timestamp >= 0 else segment.last_append_ms
