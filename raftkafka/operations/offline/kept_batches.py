"""Selects the batches of a Kafka log to adopt.

Reads only. Invariant: every record that Kafka's consumers see at either isolation level is kept; deleted
records are not.
"""

from __future__ import annotations

from collections.abc import Iterator

from raftkafka.model.errors import ApiError, CorruptionError, StartupError
from raftkafka.model.ids import PartitionIndex
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from raftkafka.operations.offline.kafka_batches import Found, batches
from raftkafka.operations.offline.kafka_coordinators import UnfinishedTransactions
from raftkafka.operations.offline.kafka_files import KafkaLog, KafkaSegment
from raftkafka.operations.offline.kafka_transactions import (
    Outcome,
    Transactions,
    of_any_coordinator,
    without_transaction,
)
from raftkafka.record.header import BatchHeader
from raftkafka.record.iterate import decode_records
from raftkafka.storage.directory.checkpoint import LOG_START_FILE
from raftkafka.storage.epoch_file import EPOCHS_FILE


class KeptBatches:
    """Iterates in order over the transaction markers and the batches with records that are not deleted.

    After the iteration, `end_offset` is the offset that Kafka would have assigned next, and `hidden_records` counts the
    deleted records in the batch at the log start. `aborted_records` and `open_records` count the records that
    `read_committed` consumers do not see.
    """

    def __init__(self, log: KafkaLog, unfinished: UnfinishedTransactions) -> None:
        """`unfinished` has the transactions that this cluster's coordinators will end."""
        self.log = log
        self._unfinished = unfinished
        self.end_offset = log.segments[0].base_offset
        self.hidden_records = self.aborted_records = self.open_records = self.markers = 0
        self.hanging: dict[int, int] = {}
        """The first offsets of open transactions that no coordinator knows, by producer id."""
        self._is_compacted = False
        self._hole: tuple[int, int] | None = None

    def __iter__(self) -> Iterator[Found]:
        """Raises StartupError if records are missing, or if `batches` or `Transactions` raises it."""
        log, transactions = self.log, Transactions(self.log)
        for found in batches(log.segments):
            header = found.header
            self._note_gaps(header, log.segments[found.segment])
            if not header.records_count or header.next_offset <= log.log_start_offset:
                continue
            if header.is_control:
                if header.base_offset >= log.doubtful_below:
                    self.markers += 1
                    yield of_any_coordinator(found)
                continue
            if header.base_offset < log.doubtful_below:
                raise StartupError(
                    f"{log.segments[0].path}: records below offset {log.doubtful_below} seem to be deleted, as {EPOCHS_FILE} begins "
                    f"there: copy {LOG_START_FILE} as well, which Kafka keeps beside the directories of the partitions"
                )
            visible = header.records_count
            if header.base_offset < log.log_start_offset:
                self.hidden_records = _records_below(found, log.log_start_offset)
                visible -= self.hidden_records
            if header.is_transactional:
                outcome = transactions.outcome(found)
                if outcome is Outcome.ABORTED_UNMARKED:
                    continue
                if outcome is Outcome.COMMITTED_UNMARKED:
                    yield without_transaction(found)
                    continue
                if outcome is Outcome.OPEN:
                    self._note_open(found)
                    self.open_records += visible
                elif outcome is Outcome.ABORTED:
                    self.aborted_records += visible
            yield found
        self.end_offset = max(self.end_offset, log.segments[-1].base_offset)
        self._check_whole()

    def _note_open(self, found: Found) -> None:
        log, header = self.log, found.header
        if self._unfinished.has(header.producer_id, (log.topic, PartitionIndex(log.partition))):
            return
        if not self._unfinished.are_all:
            raise StartupError(
                f"{log.segments[found.segment].path}: at {found.position}: offset {header.base_offset} was written in a "
                f"transaction that is still open: take over all partitions of {TRANSACTIONS_TOPIC} in the same call, and it ends here; or start "
                "Kafka, let the transaction end (kafka-transactions.sh abort), stop Kafka cleanly and try again"
            )
        self.hanging.setdefault(header.producer_id, header.base_offset)

    def _note_gaps(self, header: BatchHeader, segment: KafkaSegment) -> None:
        """Compaction leaves gaps all over a log, and batches with fewer records than offsets; a lost segment leaves neither."""
        if segment.base_offset > self.end_offset:
            self._hole = self._hole or (self.end_offset, segment.base_offset)
        if (
            header.base_offset > max(self.end_offset, segment.base_offset)
            or header.records_count <= header.last_offset_delta
        ):
            self._is_compacted = True
        self.end_offset = header.next_offset

    def _check_whole(self) -> None:
        log = self.log
        if self.end_offset < log.end_min:
            raise StartupError(
                f"{log.segments[-1].path}: the log ends at offset {self.end_offset}, and Kafka has noted that it reaches offset "
                f"{log.end_min}: segments are missing or cut, take the log of another replica"
            )
        if self._hole is not None and not self._is_compacted and log.was_cleaned is False:
            raise StartupError(
                f"{log.segments[0].path}: the segments with offsets {self._hole[0]} to {self._hole[1] - 1} are missing, and the log "
                "was never compacted: take the log of another replica"
            )


def _records_below(found: Found, offset: int) -> int:
    try:
        return sum([record.offset < offset for record in decode_records(found.content, check_crc=False)])
    except ApiError, CorruptionError:
        # The checksum is right: Kafka has stored the batch like this, and so do we.
        return min(offset - found.header.base_offset, found.header.records_count)
