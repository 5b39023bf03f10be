"""The settings of a log: the broker's defaults, overridden by the topic's configuration."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field, fields, replace
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.queues import groups_in
from raftkafka.model.tiers import TIERED_CONFIG
from raftkafka.record.compression import target_of
from raftkafka.record.header import HEADER_BYTES
from raftkafka.settings.topics import overridden
from raftkafka.settings.topics.logs import LogValues
from raftkafka.settings.values import INT64_MAX, FlushPolicy, LogSettings
from raftkafka.storage.segment.index import TIME_ENTRY_BYTES

LOG_APPEND_TIME: Final = "LogAppendTime"
INDEX_BYTES_MAX: Final = 10 << 20
"""Kafka's default. A roll writes the indexes and a truncation reads them, each in one turn of the event loop."""
INDEX_INTERVAL_BYTES_MAX: Final = 64 << 10
"""A truncation reads the headers between two index entries in one turn."""
_DECLARED: Final = tuple(each.name for each in fields(LogValues))


@frozen
class LogConfig(LogValues):
    """The values in force for one topic's logs. Sizes are in bytes, times in milliseconds, and -1 means no limit.

    The inherited fields are the topic configs of `settings/topics/logs.py`.
    """

    # Unlike a broker, a log has these limits only if `log_config` sets them.
    timestamp_after_max_ms: int = INT64_MAX
    local_retention_ms: int = -1
    local_retention_bytes: int = -1

    repacks_by: int | None = None
    """The codec that the topic's `compression.type` names. None for "producer", which stores batches unchanged."""
    preallocate_bytes: int = 16 << 20
    is_mirror: bool = False
    """A link writes the log. Its start follows the source's, whose segments may end at other offsets."""
    is_tiered: bool = False
    """Retention then covers both tiers and is the leader's task. Each replica applies the local retention."""
    uploads: bool = False

    # Derived values, stored as attributes because every append reads them.

    compacts: bool = field(init=False, repr=False, compare=False)
    """True under `cleanup.policy=compact` and `compact,delete`, which keep the last value of each key."""
    deletes: bool = field(init=False, repr=False, compare=False)
    """True when retention by time and size applies (`delete`, `compact,delete`)."""
    roll_ms: int = field(init=False, repr=False, compare=False)
    """The age at which a segment rolls. Even an overdue compaction never touches the active segment."""
    stamps_append_time: bool = field(init=False, repr=False, compare=False)
    """True under `message.timestamp.type=LogAppendTime`: the broker's time replaces the producer's (KIP-32)."""
    limits_unsynced: bool = field(init=False, repr=False, compare=False)
    """True if `flush.messages` or `flush.ms` has a value."""
    is_schedule: bool = field(init=False, repr=False, compare=False)
    """True if each record of a client needs a due time."""
    holding_groups: tuple[str, ...] = field(init=False, repr=False, compare=False)
    """The share groups whose unfinished records stay in the log."""

    def __post_init__(self) -> None:
        compacts = "compact" in self.cleanup_policy
        roll_ms = min(self.segment_ms, self.max_compaction_lag_ms) if compacts else self.segment_ms
        object.__setattr__(self, "compacts", compacts)
        object.__setattr__(self, "deletes", "delete" in self.cleanup_policy)
        object.__setattr__(self, "roll_ms", roll_ms)
        object.__setattr__(self, "stamps_append_time", self.timestamp_type == LOG_APPEND_TIME)
        object.__setattr__(self, "is_schedule", bool(self.schedule_target))
        object.__setattr__(self, "holding_groups", groups_in(self.retention_share_groups))
        object.__setattr__(self, "limits_unsynced", min(self.flush_messages, self.flush_ms) < INT64_MAX)


def log_config(settings: LogSettings, topic: Mapping[str, str] | None = None) -> LogConfig:
    """The configuration of one topic's logs; keys of `topic` are Kafka's (`segment.bytes`, `retention.ms`, ...).

    Raises:
        ValueError: `topic` has an invalid number or codec. The controller validates configs before it accepts them.
    """
    own = topic or {}
    values = overridden(settings, own)
    # Unlike `os`, the other policies already sync every log within the broker's `flush_ms`.
    has_flush_ms = "flush.ms" in own or settings.flush_policy is FlushPolicy.OS
    config = replace(
        LogConfig(**{name: getattr(values, name) for name in _DECLARED}),
        index_interval_bytes=_bounded_interval(
            values.index_interval_bytes, segment_bytes=values.segment_bytes, index_bytes=values.index_size_max_bytes
        ),
        repacks_by=target_of(values.compression_type),
        # If both the legacy key and a newer key are set, the stricter limit applies.
        timestamp_before_max_ms=min(values.timestamp_before_max_ms, values.timestamp_difference_max_ms),
        timestamp_after_max_ms=min(values.timestamp_after_max_ms, values.timestamp_difference_max_ms),
        flush_ms=values.flush_ms if has_flush_ms else INT64_MAX,
    )
    if config.is_schedule and config.compacts:
        config = replace(config, cleanup_policy="delete")  # the broker's default policy would remove waiting records
    if config.holding_groups and config.compacts:
        # Only the broker's default policy gets here. Its compaction would remove unfinished records.
        config = replace(config, cleanup_policy="delete" if config.deletes else "")
    if own.get(TIERED_CONFIG) == "true":
        return _tiered(config, uploads=own.get("remote.log.copy.disable") != "true")
    # The configs of tiering have no effect on this topic.
    return replace(config, local_retention_ms=-1, local_retention_bytes=-1, copy_lag_ms=0, copy_lag_bytes=-1)


def _tiered(config: LogConfig, *, uploads: bool) -> LogConfig:
    """A local retention of -2 stands for the total retention, and a copy lag of -1 for the local retention."""
    local_ms = config.retention_ms if config.local_retention_ms == -2 else config.local_retention_ms
    local_bytes = config.retention_bytes if config.local_retention_bytes == -2 else config.local_retention_bytes
    longest_lag_ms = local_ms if local_ms >= 0 else INT64_MAX
    return replace(
        config,
        is_tiered=True,
        uploads=uploads,
        local_retention_ms=local_ms,
        local_retention_bytes=local_bytes,
        copy_lag_ms=longest_lag_ms if config.copy_lag_ms == -1 else config.copy_lag_ms,
        copy_lag_bytes=local_bytes if config.copy_lag_bytes == -1 else config.copy_lag_bytes,
        # A broker's default policy may change after the topic was tiered.
        cleanup_policy="delete" if config.deletes else "",
    )


def _bounded_interval(interval_bytes: int, *, segment_bytes: int, index_bytes: int) -> int:
    """The distance between index entries, moved into the limits above. The change never makes a segment roll earlier."""
    entries = max(1, min(index_bytes, INDEX_BYTES_MAX) // TIME_ENTRY_BYTES - 3)
    densest = segment_bytes // entries + 1
    if index_bytes > INDEX_BYTES_MAX and max(interval_bytes, HEADER_BYTES) < densest:
        return densest
    return min(interval_bytes, max(INDEX_INTERVAL_BYTES_MAX, densest))
