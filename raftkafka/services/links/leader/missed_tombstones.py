"""Tells whether a copy of a compacted partition may miss a tombstone.

A copy is *complete since* the latest time at which the source had an end that the copy has reached. Every offset that it
lacks was written later, and a tombstone lasts for `delete.retention.ms`, so until then no gap can hide one. Neither can a
gap while the log here has no record: a tombstone outlasts the values that it deletes by the same time.

A copy that is not interrupted may be 3 seconds behind, and a first copy without a throttle 60 seconds. A shorter
`delete.retention.ms` can hide a tombstone in that time. A new leader judges by the last batch's timestamp, so it may
report a missed tombstone in a copy that is complete.
"""

from __future__ import annotations

from collections import deque
from math import inf
from typing import Final, NamedTuple

from raftkafka.metadata.links import Mirror
from raftkafka.record.copying import is_stand_in
from raftkafka.record.header import BatchHeader, iter_headers
from raftkafka.storage.log import Log

STEADY_MS: Final = 3_000
"""A copy that is not interrupted keeps up if it is this far behind, whatever `delete.retention.ms` is."""
BACKLOG_MS: Final = 60_000
"""The same for the offsets that the source had when the first copy began, unless the link has a throttle. Most of their
gaps are older than a copy at full speed."""
CONFIGS_MS: Final = 30_000
"""After an interruption, the topic's configs here may be those from before it for this long."""
SAMPLES: Final = 16
"""The source's end is noted this many times within `delete.retention.ms`."""
REFRESH_MAX_MS: Final = 60_000


class _Sample(NamedTuple):
    """An end that the source had at `asked_ms` or later."""

    source_end: int
    asked_ms: int


class _Crossing(NamedTuple):
    """A copy that was `behind_ms` behind has resumed across a gap at `at_ms`."""

    behind_ms: float
    at_ms: int


class Completeness:
    """What a leader knows about the completeness of one log. It outlasts a `Copy`."""

    def __init__(self, log: Log) -> None:
        self.is_doubted = False
        """Whether a gap may have hidden a tombstone. It never becomes false again."""
        self.has_throttle = False
        self._log = log
        self._since_ms: float = -inf
        """The copy is complete since this time."""
        self._unreached: deque[_Sample] = deque(maxlen=2 * SAMPLES)
        """Ends of the source that the copy has not reached, the oldest first."""
        self._source_start = 0
        self._backlog_end = 0
        """The source's end while the log here had no record."""
        self._is_steady = False
        """Whether the copy has reached an end of the source since its last interruption."""
        self._is_resuming = False
        """Whether the next batches are the first after an interruption."""
        self._crossing: _Crossing | None = None

    def begin(self, mirror: Mirror, last: BatchHeader | None) -> None:
        """The copy starts, or goes on after an interruption. `last` is the last batch of the log."""
        self._is_steady = False
        self._is_resuming = True
        self._backlog_end = 0
        if self._since_ms != -inf:
            return
        # A new leader has only the log to judge by.
        self._since_ms = mirror.created_ms
        if last is not None and not is_stand_in(last):
            # A follower may have appended it late, and its timestamp may lie in the future.
            appended_ms = self._log.last_append_ms if self._log.last_append_ms >= 0 else inf
            self._since_ms = max(self._since_ms, min(appended_ms, last.max_timestamp))

    def note(self, source_start: int, source_end: int, asked_ms: int) -> None:
        """The source has told these offsets, in answer to a request from `asked_ms` or later."""
        self._source_start = source_start
        if not self._has_records:
            self._backlog_end = source_end
        if source_end <= self._log.log_end_offset or not self._has_records:
            self._reach(asked_ms)
        elif not self._unreached or asked_ms - self._unreached[-1].asked_ms >= self._sample_interval_ms:
            self._unreached.append(_Sample(source_end=source_end, asked_ms=asked_ms))
        while self._unreached and self._unreached[0].source_end <= self._log.log_end_offset:
            self._reach(self._unreached.popleft().asked_ms)

    def is_stale(self, now_ms: int) -> bool:
        """Whether the source should be asked for its end. A fetch session tells nothing about an idle partition."""
        return self._log.config.compacts and now_ms - self._since_ms > min(self._sample_interval_ms, REFRESH_MAX_MS)

    def examine(self, batches: memoryview, now_ms: int) -> None:
        """Set `is_doubted` if a tombstone may have been before or among these batches, which the log lacks."""
        behind_ms = now_ms - self._since_ms
        is_resuming = self._is_resuming
        self._is_resuming = False
        if self.is_doubted or not self._has_records:
            return
        keeps_up = self._is_steady and behind_ms <= STEADY_MS
        if self._is_too_long(behind_ms) and not keeps_up:
            trusts_backlog = behind_ms <= BACKLOG_MS and not self.has_throttle
            self.is_doubted = self._has_gap(batches, beyond=self._backlog_end if trusts_backlog else 0)
        elif is_resuming and not self._is_steady and self._has_gap(batches, beyond=0):
            self._crossing = _Crossing(behind_ms=behind_ms, at_ms=now_ms)

    def review(self, now_ms: int) -> None:
        """Judge the first gap after an interruption again, by the configs that have followed since."""
        if self._crossing is None:
            return
        if self._is_too_long(self._crossing.behind_ms):
            self.is_doubted = True
        if now_ms - self._crossing.at_ms > CONFIGS_MS:
            self._crossing = None

    @property
    def _sample_interval_ms(self) -> float:
        return self._log.config.delete_retention_ms / SAMPLES

    @property
    def _has_records(self) -> bool:
        """Whether any will be left once the log start has followed the source's."""
        return self._log.log_end_offset > max(self._log.log_start_offset, self._source_start)

    def _reach(self, time_ms: int) -> None:
        self._since_ms = max(self._since_ms, time_ms)
        self._is_steady = True

    def _is_too_long(self, behind_ms: float) -> bool:
        return self._log.config.compacts and behind_ms > self._log.config.delete_retention_ms

    def _has_gap(self, batches: memoryview, *, beyond: int) -> bool:
        """Whether an offset above `beyond` is missing before these batches, between them or within one."""
        expected: int = self._log.log_end_offset
        for _, header in iter_headers(batches):
            if header.base_offset > max(expected, beyond):
                return True
            expected = header.next_offset
            lacks_records = header.records_count <= header.last_offset_delta and not header.is_control
            if lacks_records and expected > beyond:
                return True
        return False
