"""Aborts the open transactions of a copy whose markers the source no longer has. `transactions_in_gaps` says why that is safe.

- If the source has deleted records, the leader aborts the transactions whose markers may have been among them. If fewer
  offsets are gone than transactions are open, it waits until later records show which go on.
- If the source has compacted its log, the leader aborts each transaction whose copied records the source no longer has.
  The topic stops if the transaction has a tombstone, or if the next gap is too small for the markers.

Such a marker has the base sequence -2, so that no later leader compares it with what another replica of the source has
at that offset.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.slices import sliced
from raftkafka.record.header import BatchHeader
from raftkafka.services.links.leader.transactions_in_gaps import (
    Search,
    Sightings,
    first_offsets,
    producers_with_tombstones,
)
from raftkafka.storage.log import Log


class UnknownOutcomeError(Exception):
    """The copy cannot go on without a marker that compaction has removed. The text says what has happened there."""


class LostMarkers:
    """The open transactions of one log, and the search for them at the source.

    `abort` appends a marker for a producer id, with at least the given epoch.

    A method that returns False needs more facts first: the end of `search`, or a run of `find_tombstones`.
    """

    def __init__(self, log: Log, abort: Callable[[int, int], object]) -> None:
        self.sightings = Sightings(log)
        self.search: Search | None = None
        self.needs_tombstones = False
        self._log = log
        self._abort_one = abort
        self._with_tombstones: set[int] | None = None

    @property
    def running_search(self) -> Search | None:
        return None if self.search is None or self.search.is_done else self.search

    def log_grows(self) -> None:
        """Forget the findings, which hold for one log end."""
        self.search = None
        self._with_tombstones = None

    async def find_tombstones(self) -> None:
        """Read the log for the open transactions that have a tombstone. Raises ApiError."""
        self.needs_tombstones = False
        end = self._log.log_end_offset
        try:
            found = await producers_with_tombstones(self._log)
        except (CorruptionError, StorageError) as error:
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, f"its log here cannot be read: {error}") from error
        if self._log.log_end_offset == end:  # Another fetcher may have taken over.
            self._with_tombstones = found

    def abort_in_deleted(self, gap_size: int) -> bool:
        """End the open transactions in the next offsets, which the source has deleted. False if they do not all fit.

        Their records are about to fall below the log start. A transaction that goes on at the source begins here again
        with its next batch.
        """
        if self.search is None:
            return self._abort(self._log.producers.open_producers(), gap_size)
        return self._abort(self.search.unseen, gap_size)

    def search_survivors(self, source_start: int, gap_size: int) -> None:
        """Look for transactions that go on at the source, until the others fit into the deleted offsets."""
        self.search = Search(source_start, dict.fromkeys(self._log.producers.open_producers(), 0), spare=gap_size)

    def new_search(self, source_start: int) -> Search:
        """A search for the copied batches of the open transactions. There must be one."""
        unseen = first_offsets(self._log)
        return Search(max(min(unseen.values()), source_start), unseen, end=self._log.log_end_offset)

    def abort_overdue(self, overdue: set[int], gap_size: int, *, source_start: int, now_ms: int) -> bool:
        """End those of these transactions that the source has no batch of. Raises UnknownOutcomeError."""
        if self.search is None:
            self.search = self.new_search(source_start)
            return False
        if not self.abort_compacted(overdue & self.search.unseen.keys(), gap_size):
            return False
        self.sightings.note(now_ms, overdue)
        return True

    def abort_compacted(self, lost: set[int], gap_size: int) -> bool:
        """End these transactions, which the source has no batch of. Raises UnknownOutcomeError."""
        if lost and not self._may_abort(lost):
            return False
        if not self._abort(lost, gap_size):
            raise UnknownOutcomeError(f"{len(lost)} transactions may have ended")
        return True

    def abort_emptied(self, marker: BatchHeader) -> bool:
        """End a transaction in the place of its emptied marker. Raises UnknownOutcomeError."""
        if not self._may_abort({marker.producer_id}):
            return False
        self._abort_one(marker.producer_id, marker.producer_epoch)
        return True

    def _may_abort(self, lost: set[int]) -> bool:
        """Whether the outcome of these transactions is known to make no difference."""
        if self._with_tombstones is None:
            self.needs_tombstones = True
            return False
        if lost & self._with_tombstones:
            raise UnknownOutcomeError("a transaction that deletes keys has ended")
        return True

    def _abort(self, producer_ids: Collection[int], gap_size: int) -> bool:
        """Each marker takes one offset of the gap. False if they do not all fit."""
        if len(producer_ids) > gap_size:
            return False
        self.search = None
        for producer_id in sliced(sorted(producer_ids)):
            self._abort_one(producer_id, 0)
        return True
