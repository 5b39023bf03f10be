"""Selects the part of a log that may be compacted, and measures how dirty it is.

Pure. Only closed, synced segments below the high watermark qualify. An uncommitted record may still be
truncated, so it must not supersede a committed one.
"""

from __future__ import annotations

from itertools import pairwise

from raftkafka.model.frozen import frozen
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.cleanup.retention import newest_ms
from raftkafka.storage.config import LogConfig
from raftkafka.storage.producers import abort_index
from raftkafka.storage.read import lookup
from raftkafka.storage.replica.aborted import AbortedTransactions
from raftkafka.storage.segment.index import RELATIVE_MAX
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments

GROUP_SEGMENTS_MAX = 32
"""The most segments merged into one. They are removed in a single step, which must not block the event loop."""


@frozen
class Cleanable:
    """Offsets from `first_dirty` to `end` are dirty. Sizes are in bytes. `overdue`: `max.compaction.lag.ms` has passed."""

    first_dirty: int
    end: int
    clean_bytes: int
    dirty_bytes: int
    overdue: bool

    @property
    def ratio(self) -> float:
        """Kafka's dirty ratio: the share of the bytes to read that has not been compacted yet."""
        return self.dirty_bytes / max(1, self.clean_bytes + self.dirty_bytes)


def cleanable_part(
    segments: Segments, config: LogConfig, *, cleaned_until: int, limit: int, now_ms: int
) -> Cleanable | None:
    """The range to clean in the closed segments below the offset `limit`, or None if nothing is dirty.

    Records younger than `min.compaction.lag.ms` are excluded, so a consumer within that lag sees every record.
    """
    first_dirty = max(cleaned_until, segments.first.base_offset)
    clean_bytes = dirty_bytes = 0
    end = first_dirty
    earliest: Segment | None = None
    for segment, following in pairwise(segments):
        if following.base_offset > limit or segment.is_dirty:
            break
        if following.base_offset <= first_dirty:
            clean_bytes += segment.size
            continue
        if config.min_compaction_lag_ms and newest_ms(segment) > now_ms - config.min_compaction_lag_ms:
            break
        earliest = earliest or segment
        dirty_bytes += segment.size
        end = following.base_offset
    if earliest is None or dirty_bytes == 0:
        return None
    return Cleanable(
        first_dirty=first_dirty,
        end=end,
        clean_bytes=clean_bytes,
        dirty_bytes=dirty_bytes,
        overdue=config.max_compaction_lag_ms < INT64_MAX
        and _first_ms(earliest) < now_ms - config.max_compaction_lag_ms,
    )


def _first_ms(segment: Segment) -> int:
    first = lookup.first_timestamp(segment)
    return first if first >= 0 else segment.created_ms


def groups(segments: list[Segment], config: LogConfig, aborted: AbortedTransactions) -> list[list[Segment]]:
    """Group adjacent segments that together fit into one segment."""
    made: list[list[Segment]] = []
    size = entries = 0
    for segment in segments:
        index_bytes = 8 * (segment.size // max(1, config.index_interval_bytes) + 1)
        fits = (
            made
            and len(made[-1]) < GROUP_SEGMENTS_MAX
            and size + segment.size <= config.segment_bytes
            and entries + index_bytes <= config.index_size_max_bytes
            and segment.next_offset - made[-1][0].base_offset <= RELATIVE_MAX
            and aborted.count(made[-1][0].base_offset, segment.next_offset) <= abort_index.ROWS_MAX
        )
        if fits:
            made[-1].append(segment)
            size += segment.size
            entries += index_bytes
        else:
            made.append([segment])
            size, entries = segment.size, index_bytes
    return made
