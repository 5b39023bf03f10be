"""Collects the entries of one fetch, and records in its session what they tell the client."""

from typing import Final

from raftkafka.broker.fetch.checks import FetchChecks, aborted_in
from raftkafka.broker.fetch.empty_batches import (
    IsLive,
    Reader,
    last_as_placeholder,
    liveness,
    reader_of,
    with_end_marked,
    without_needless,
)
from raftkafka.broker.fetch.memory import Reservation
from raftkafka.broker.fetch.row_checks import RowChecks
from raftkafka.broker.fetch.session import FetchSession
from raftkafka.broker.fetch.throttle import ReplicaThrottle
from raftkafka.broker.fetch.watch import ConnectionWatch, Watch
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.fetch import READ_COMMITTED
from raftkafka.model.context import RequestContext
from raftkafka.model.fetch_table import FetchRow, FetchTable
from raftkafka.model.file_region import FileRegion
from raftkafka.model.ids import Offset
from raftkafka.model.slices import FEW_ROWS, sliced_sparsely
from raftkafka.storage.read.log_reads import EmptyTail
from raftkafka.storage.read.planned_read import PlannedRead, ReadResult

MISSES_MAX: Final = 16
"""A response counts as full after this many batches were too large for the rest of it. Each has cost a read."""


class Deferred:
    """A read of at most `size` bytes. `planned` is None if even finding the first batch needs the device, or if the read
    may have to pass batches without records.
    """

    __slots__ = ("asked", "is_first", "leader", "local_offset", "partition", "planned", "row", "size")

    def __init__(self, row: FetchRow, planned: PlannedRead | None, size: int, is_first: bool, start: int) -> None:
        self.row, self.planned, self.size, self.is_first = row, planned, size, is_first
        self.partition: Partition = row.replica
        self.leader = row.state.leader
        """A partition gets a new one whenever its role or its epoch changes."""
        self.asked = None if row.kept is None else row.kept.asked
        self.local_offset = Offset(start)
        """The fetch offset, or the offset after the empty batches with which the store's part of the log ends."""

    def is_outdated(self) -> bool:
        """Whether a later request of the session has asked for something else."""
        return self.asked is not None and self.row.kept.asked is not self.asked


class FetchAnswer:
    """What the attempt of a `FetchRequest` has found, and the room that is left. `session` is None for a consumer that wants none."""

    def __init__(  # noqa: PLR0917 - compiled calls are positional
        self,
        node: FetchChecks,
        context: RequestContext,
        table: FetchTable,
        session: FetchSession | None,
        reservation: Reservation,
        watch: ConnectionWatch,
    ) -> None:
        self.checks = RowChecks(node, context, table)
        self.context = context
        self.table = table
        self.session = session
        self.reservation = reservation
        self.watch = watch
        self.source: Watch = watch if session is None else session
        """It learns of the changes of the partitions."""
        self.is_follower = table.replica_id >= 0
        self.is_committed = table.isolation_level == READ_COMMITTED and not self.is_follower
        self.is_whole = table.session_epoch <= 0
        self.throttle: ReplicaThrottle | None = None
        self.entries: list[FetchRow] = []
        """The rows that have something to report."""
        self.deferred: list[Deferred] = []
        """The reads that threads must do before the fetch is answered."""
        self.max_wait_s = table.max_wait_ms / 1000
        self.left_bytes = self._found_bytes = self.held_bytes = self.offsets = self.size_bytes = self.downloads = 0
        self.is_first = self.is_cut_short = self.lacks_memory = self.leaves_backlog = False
        self.has_long_work = False
        """Whether the records must be rewritten, which needs a place that may pause."""
        self._with_empty: list[FetchRow] = []

    def discard(self) -> None:
        """Forget what the attempt has read."""
        for row in self.entries:
            row.discard()
        self.entries, self.deferred, self._with_empty, self.has_long_work = [], [], [], False
        if self.reservation.size_bytes:
            self.reservation.shrink(0)

    def take_records(self, row: FetchRow, read: ReadResult, end: int) -> None:
        """Put a read into a row that has its offsets. The client may read below `end`."""
        records = read.records
        if read.empty_batches and not self.is_follower:
            if read.has_only_empty and self.goes_by_records(row):
                self._take_only_empty(row, read, end)
                return
            self._with_empty.append(row)
            self.has_long_work = True
        size = len(records)
        if read.first_offset < row.fetch_offset and size and self._reader(row) is Reader.RECORDS_ONLY:
            records = with_end_marked(records)
        row.records = records
        self.held_bytes += size
        self.offsets += read.next_offset - read.first_offset
        self.size_bytes += size
        if self.is_committed:
            row.aborted = aborted_in(row.replica, row.fetch_offset, read)
            # The native codec removes aborted records.
            self.has_long_work = self.has_long_work or (self.table.kafka_version < 0 and len(row.aborted) > 0)

    def defer(self, row: FetchRow, planned: PlannedRead | None, size: int, max_bytes: int, start: int) -> None:
        """Count `size` bytes as read. `deferred.read_all` adds the entry."""
        if planned is not None:
            planned.max_bytes = size
        self.deferred.append(Deferred(row, planned, size, self.is_first, start))
        self.held_bytes += size
        self.left_bytes -= size
        self.is_first = False
        if planned is not None and size < planned.available_bytes:
            self._found_bytes += max(max_bytes, size)
            self.leaves_backlog = True
        elif planned is not None and planned.reaches_end:
            self._found_bytes += size
        else:
            # The read ends with its segment, or the device is slower than any wait for more records.
            self.is_cut_short = True
            self.leaves_backlog = self.leaves_backlog or planned is not None

    def _take_only_empty(self, row: FetchRow, read: ReadResult, end: int) -> None:
        """The consumer may not pass these batches. If the log ends with them, its next fetches wait."""
        if read.next_offset >= end:
            tail = EmptyTail(start=row.fetch_offset, end=read.next_offset, last_batch=last_as_placeholder(read))
            row.replica.log.reads.empty_tail = tail
            self.take_empty_tail(row, tail)

    def take_empty_tail(self, row: FetchRow, tail: EmptyTail) -> None:
        """It counts neither toward `min_bytes` nor as the first batch, because KafkaJS asks for it again and again."""
        row.records = b"" if self._reader(row) is Reader.RECORDS_ONLY else tail.last_batch

    def _reader(self, row: FetchRow) -> Reader:
        return reader_of(self.table.kafka_version, row.current_leader_epoch)

    def goes_by_records(self, row: FetchRow) -> bool:
        return self._reader(row) is not Reader.BY_BATCHES

    def is_live(self, row: FetchRow) -> IsLive:
        return liveness(self._reader(row), row.replica.log.producers, self.checks.node.expiry_cutoff_ms())

    def may_stall(self, row: FetchRow, read: ReadResult, end: int) -> bool:
        """Whether a consumer's read may not move it on, and must be repeated without a plan."""
        records: object = read.records
        if type(records) is FileRegion and read.first_offset < row.fetch_offset:
            return self._reader(row) is Reader.RECORDS_ONLY  # `with_end_marked` needs the bytes of a region.
        return read.empty_batches > 0 and read.next_offset < end and read.has_only_empty and not self.is_follower

    def takes_regions(self) -> bool:
        return self.reservation.is_streaming and self.allows_regions()

    def allows_regions(self) -> bool:
        # A socket reads a region later, when a new leader may have replaced records that were not committed.
        if self.is_follower or not self.context.takes_regions:
            return False
        # The native codec removes aborted records, so it needs the bytes.
        return not self.is_committed or self.table.kafka_version >= 0

    def settle(self) -> None:
        """Make the entries the response. May pause."""
        while self._with_empty:
            row = self._with_empty.pop()
            row.records = without_needless(row.records, self.is_live(row))
        table = self.table
        table.entries = table.rows if self.is_whole else self.entries
        if self.is_whole and self.source.has_news:
            self._renew_rows_without_records()
        rows = self.entries if self.session is None else table.entries
        for row in rows if len(rows) <= FEW_ROWS else sliced_sparsely(rows):
            if size := len(row.records):
                row.replica.counters.bytes_out += size
                if self.throttle is not None:
                    self.throttle.record(row.replica, size)
            if row.kept is not None:
                row.kept.note_sent(row)
        self.entries = []

    def _renew_rows_without_records(self) -> None:
        """The role of a partition may have changed during a pause. May pause."""
        for row in sliced_sparsely(self.table.rows):
            if row.instead is None and not len(row.records):
                if code := self.checks.check_again(row):
                    self.checks.refuse(row, code)
                else:
                    self.checks.tell(row)
