"""Extends the log of a copy across the offsets that its source no longer has, with fillers and abort markers."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from raftkafka.model.slices import pause
from raftkafka.record.copying import SPAN_MAX, filler
from raftkafka.record.header import read_header
from raftkafka.services.links.leader.lost_markers import LostMarkers
from raftkafka.services.links.leader.transactions_in_gaps import (
    before_gap,
    first_offsets,
    is_emptied_marker,
    may_replace_marker,
)
from raftkafka.storage.log import Log

FILLERS_AT_ONCE: Final = 16


class LogExtension:
    """Appends a source's batches to a log, and fills the offsets between them. A filler is a batch without records.

    It holds for one leader of the source. `abort` is that of `LostMarkers`. The methods may pause, and raise
    UnknownOutcomeError and what `append` raises.
    """

    def __init__(
        self,
        log: Log,
        leader_epoch: int,
        *,
        append: Callable[[memoryview | bytes], object],
        abort: Callable[[int, int], object],
    ) -> None:
        self.markers = LostMarkers(log, abort)
        self.is_bridging = False
        """Whether the next batch is so far away that the fillers before it take several rounds."""
        self._log = log
        self._leader_epoch = leader_epoch
        self._append = append

    def add(self, new: memoryview, *, source_start: int, now_ms: int) -> bool:
        """Append batches that the log lacks. False if the rest of the response has to be fetched again."""
        log = self._log
        markers = self.markers
        deleted = min(read_header(new).base_offset, source_start) - log.log_end_offset
        if deleted > 0 and not markers.abort_in_deleted(deleted):
            markers.search_survivors(source_start, deleted)
            return False
        while new:
            first = read_header(new)
            overdue = markers.sightings.overdue(now_ms)
            gap_size = first.base_offset - log.log_end_offset + may_replace_marker(first)
            if is_emptied_marker(first) and not gap_size and first.producer_id in first_offsets(log):
                if not markers.abort_emptied(first):
                    return False
                new = new[first.batch_size :]
                continue
            if overdue and gap_size > 0 and source_start <= log.log_end_offset:
                if not markers.abort_overdue(overdue, gap_size, source_start=source_start, now_ms=now_ms):
                    return False
                if log.log_end_offset > first.base_offset:
                    new = new[first.batch_size :]  # A marker has taken the offset of the placeholder.
                    continue
                overdue.clear()
            if not self._bridge_to(first.base_offset):
                return False
            # The next gap may hide the marker of an overdue transaction, so it needs a round of this loop.
            run = before_gap(new) if overdue else new
            self._append(run)
            new = new[len(run) :]
            pause()
        return True

    def fill(self, end: int, *, source_start: int) -> None:
        """Move the log end to `end`, unless something has to happen first. The source has no batch before that offset
        that the log lacks, and none of a transaction that is open here.
        """
        log = self._log
        if log.log_end_offset <= source_start:
            is_free = self.markers.abort_in_deleted(end - log.log_end_offset)
        else:
            is_free = self.markers.abort_compacted(set(first_offsets(log)), end - log.log_end_offset)
        if is_free and log.log_end_offset < end and self._bridge_to(end - 1):
            # It begins where the last batch ends, so that `log_ends` finds that batch.
            first = log.log_end_offset if log.log_end_offset > source_start else end - 1
            self._append(filler(end - 1, self._leader_epoch, first=first))

    def _bridge_to(self, offset: int) -> bool:
        """Bring the log end near enough to `offset` for an append there. False if that takes more rounds."""
        for _ in range(FILLERS_AT_ONCE):
            self.is_bridging = offset - self._log.log_end_offset > SPAN_MAX
            if not self.is_bridging:
                return True
            self._append(filler(self._log.log_end_offset + SPAN_MAX // 2, self._leader_epoch))
            pause()
        return False
