"""Tracks transactions during compaction: which records are aborted, and which markers are obsolete.

Pure. Corresponds to Kafka's CleanedTransactionMetadata. Invariant (T11): a marker stays as long as the log has
a batch of its transaction, even an empty one. Otherwise the next recovery would reopen the transaction.
"""

from __future__ import annotations

from bisect import bisect_right
from typing import Final

from raftkafka.model.slices import sliced
from raftkafka.record.header import BatchHeader
from raftkafka.storage.replica.aborted import AbortedTransactions

_ROWS_AT_ONCE: Final = 500


class CleanedTransactions:
    """Must be given every batch of the log, in order from the start."""

    def __init__(self) -> None:
        self._aborted: dict[int, list[tuple[int, int]]] = {}
        """First and last offsets of aborted transactions by producer id, in ascending order."""
        self._met: set[int] = set()
        """Producers with a batch since their last marker."""

    def load(self, aborted: AbortedTransactions) -> None:
        """Call this first. It may pause, and `aborted` may grow meanwhile."""
        start = 0
        while rows := aborted.rows_from(start, _ROWS_AT_ONCE):
            for each in sliced(rows):
                self._aborted.setdefault(each.producer_id, []).append((each.first_offset, each.last_offset))
            start = rows[-1].last_offset + 1

    def is_aborted(self, header: BatchHeader) -> bool:
        """Whether this data batch belongs to an aborted transaction."""
        if not header.is_transactional or header.producer_id not in self._aborted:
            return False
        rows = self._aborted[header.producer_id]
        at = bisect_right(rows, header.base_offset, key=lambda each: each[0]) - 1
        return at >= 0 and header.base_offset < rows[at][1]

    def meet(self, header: BatchHeader) -> None:
        """Record the next data batch of the log."""
        if header.is_transactional:
            self._met.add(header.producer_id)

    def is_needed(self, marker: BatchHeader) -> bool:
        """Whether the log still has a batch of the transaction that `marker`, the next batch in the log, ends."""
        if marker.producer_id not in self._met:
            return False
        self._met.discard(marker.producer_id)
        return True
