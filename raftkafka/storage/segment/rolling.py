"""Decides when the active segment rolls, and how far it can grow until then."""

from __future__ import annotations

from crc32c import crc32c

from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.append.appended import Appended
from raftkafka.storage.config import LogConfig
from raftkafka.storage.read import lookup
from raftkafka.storage.segment.index import RELATIVE_MAX
from raftkafka.storage.segment.segment import Segment


def is_due(active: Segment, config: LogConfig, batches: Appended, now_ms: int) -> bool:
    """Whether `batches` must begin a new segment."""
    return (
        active.size + batches.bytes > config.segment_bytes
        or _span_ms(active, batches.max_timestamp, now_ms) > _span_max_ms(active, config)
        or batches.last_offset - active.base_offset > RELATIVE_MAX
        or active.index_is_full(config.index_size_max_bytes)
    )


def is_overdue(active: Segment, config: LogConfig) -> bool:
    """Whether `active` would have rolled by time if its batches had been appended one by one."""
    return bool(active.size) and 0 <= lookup.first_timestamp(active) < active.max_timestamp - config.roll_ms


def set_room(active: Segment, config: LogConfig, reserved_bytes: int) -> None:
    """Note the limits within which `is_due` is false. A segment that ages by the broker's clock gets no room."""
    if active.first_timestamp is not None and active.first_timestamp >= 0:
        indexed = active.size + active.index_room_bytes(config.index_size_max_bytes)
        active.room_size = min(config.segment_bytes, reserved_bytes, indexed)
        active.room_timestamp = min(active.first_timestamp + _span_max_ms(active, config), INT64_MAX)
        active.room_offset = min(active.base_offset + RELATIVE_MAX, INT64_MAX - 1)
        active.write = active.opened().append


def _span_max_ms(segment: Segment, config: LogConfig) -> int:
    """The jitter is below its limit, and constant for each segment."""
    limit = min(config.segment_jitter_ms, config.roll_ms)
    return config.roll_ms - (crc32c(segment.path.encode()) % limit if limit else 0)


def _span_ms(active: Segment, newest_ms: int, now_ms: int) -> int:
    """The time between the first batch of `active` and `newest_ms`, by record timestamps (KIP-33).

    This keeps old and new records in separate segments, regardless of send times and restarts. If the first batch has
    no timestamp, the broker's clock is used.
    """
    first = active.first_timestamp
    if first is None:
        first = lookup.first_timestamp(active)
    if first < 0:
        return now_ms - active.created_ms
    return newest_ms - first
