"""Builds the response to one fetch from the entries that an attempt has found and the reads that it has deferred.

Layer 3. Invariant: records that a thread has read are served only if the checks that came before the read still hold.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from raftkafka.broker.fetch.checks import FetchChecks, aborted_in, misses_tombstones, respond
from raftkafka.broker.fetch.empty_batches import (
    IsLive,
    Reader,
    RecordSearch,
    last_as_placeholder,
    reader_of,
    with_end_marked,
    without_needless,
)
from raftkafka.broker.fetch.memory import Reservation
from raftkafka.broker.fetch.records import GROUP_READS, Deferred
from raftkafka.broker.fetch.session import FetchRow, FetchSession
from raftkafka.broker.fetch.throttle import ReplicaThrottle
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.fetch import READ_COMMITTED, Fetch, FetchPartitionResponse, FetchResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.file_region import FileRegion
from raftkafka.model.ids import NO_OFFSET, Offset
from raftkafka.model.slices import sliced_sparsely
from raftkafka.storage.read.log_reads import EmptyTail
from raftkafka.storage.read.planned_read import ReadResult, read_off_loop

MISSES_MAX: Final = 16
"""A response counts as full after this many batches were too large for the rest of it. Each has cost a read."""

_NONE: Final = ErrorCode.NONE


class FetchAnswer:
    """The part of a `FetchRequest` that outlasts its attempt. The public attributes are read-only."""

    __slots__ = (
        "_answers",
        "_checks",
        "_committed",
        "_deferred",
        "_deferred_misses",
        "_downloads",
        "_held_bytes",
        "_rack_id",
        "_replica",
        "_request",
        "_throttle",
        "_version",
        "_with_empty",
        "context",
        "is_whole",
        "leaves_backlog",
        "max_wait_s",
        "offsets",
        "reservation",
        "session",
        "size_bytes",
    )

    def __init__(
        self,
        checks: FetchChecks,
        context: RequestContext,
        request: Fetch,
        session: FetchSession,
        reservation: Reservation,
    ) -> None:
        self._checks = checks
        self._request = request
        self._version = context.kafka_version
        self._rack_id = request.rack_id
        self._replica = session.is_follower
        self._committed = request.isolation_level == READ_COMMITTED and not session.is_follower
        self._throttle: ReplicaThrottle | None = None
        self._answers: dict[FetchRow, FetchPartitionResponse] = {}
        self._deferred: list[Deferred] = []
        self._with_empty: dict[FetchRow, Partition] = {}
        """The rows of a consumer whose entries have empty batches."""
        self._held_bytes = self._deferred_misses = self._downloads = self.offsets = self.size_bytes = 0
        self.leaves_backlog = False
        self.context = context
        self.session = session
        self.reservation = reservation
        self.is_whole = request.session_epoch <= 0
        self.max_wait_s = request.max_wait_ms / 1000

    def needs_threads(self) -> bool:
        """Whether `answer_deferred` must give the response, instead of `answer`."""
        return bool(self._deferred)

    def discard(self) -> None:
        """Forget what the attempt has read."""
        self._answers, self._deferred, self._with_empty = {}, [], {}
        self.reservation.shrink(0)

    def abandon(self) -> None:
        """End the fetch without a response."""
        self.reservation.release()
        if not self.session.is_kept:
            self.session.clear()

    def _entry(self, row: FetchRow, partition: Partition, read: ReadResult) -> FetchPartitionResponse:
        wanted, records = row.asked, read.records
        if read.empty_batches and not self._replica:
            if read.has_only_empty and self._goes_by_records(row):
                return self._without_record(row, partition, read)
            self._with_empty[row] = partition
        size = len(records)
        if read.first_offset < wanted.fetch_offset and size and self._reader(row) is Reader.RECORDS_ONLY:
            records = with_end_marked(records)
        self._held_bytes += size
        self.offsets += read.next_offset - read.first_offset
        self.size_bytes += size
        if self._committed:
            return respond(partition, wanted, False, records, aborted_in(partition, wanted.fetch_offset, read))
        return respond(partition, wanted, self._replica, records)

    def _reader(self, row: FetchRow) -> Reader:
        return reader_of(self._version, row.asked)

    def _goes_by_records(self, row: FetchRow) -> bool:
        return self._reader(row) is not Reader.BY_BATCHES

    def _may_stall(self, row: FetchRow, read: ReadResult, end: Offset) -> bool:
        """Whether a consumer's read may not move it on, and `_read_again` must replace it."""
        records: object = read.records
        if read.first_offset < row.asked.fetch_offset and type(records) is FileRegion:
            return self._reader(row) is Reader.RECORDS_ONLY  # `with_end_marked` needs the bytes of a region.
        return read.next_offset < end and read.has_only_empty and not self._replica

    def _without_record(self, row: FetchRow, partition: Partition, read: ReadResult) -> FetchPartitionResponse:
        """The entry for empty batches that the consumer may not pass. If the log ends with them, its next fetches wait."""
        if read.next_offset < self._end_of(partition):
            return respond(partition, row.asked, False)
        tail = EmptyTail(start=row.asked.fetch_offset, end=read.next_offset, last_batch=last_as_placeholder(read))
        partition.log.reads.empty_tail = tail
        return self._at_empty_tail(row, partition, tail)

    def _at_empty_tail(self, row: FetchRow, partition: Partition, tail: EmptyTail) -> FetchPartitionResponse:
        """This entry counts neither toward `min_bytes` nor as the first batch, because KafkaJS asks for it again and again."""
        is_withheld = self._reader(row) is Reader.RECORDS_ONLY
        return respond(partition, row.asked, False, b"" if is_withheld else tail.last_batch)

    def _is_live(self, row: FetchRow, partition: Partition) -> IsLive:
        if self._goes_by_records(row):
            return lambda producer_id, epoch: False
        # A table that was rebuilt or copied has all producers of the log until their next expiry check.
        producers, cutoff_ms = partition.log.producers, self._checks.expiry_cutoff_ms()
        return lambda producer_id, epoch: producers.is_active(producer_id, epoch, cutoff_ms)

    def _end_of(self, partition: Partition) -> Offset:
        if self._replica:
            return partition.appender.log_end_offset
        return partition.last_stable_offset if self._committed else partition.appender.high_watermark

    def answer(self) -> FetchResponse:
        """Build the response, and record in the session what it tells the client."""
        if self._with_empty:
            self._drop_empty_batches()
        session = self.session
        rows = list(session.rows.values() if self.is_whole else self._answers)
        entries = [self._settle(row) for row in sliced_sparsely(rows)]
        self._answers, session.last_bytes = {}, self.size_bytes
        if not session.is_kept:
            session.clear()
        return self.response(entries)

    def _drop_empty_batches(self) -> None:
        while self._with_empty:
            row, partition = self._with_empty.popitem()
            entry = self._answers[row]
            self._answers[row] = replace(entry, records=without_needless(entry.records, self._is_live(row, partition)))

    def response(self, entries: Iterable[FetchPartitionResponse]) -> FetchResponse:
        return FetchResponse(
            partitions=tuple(entries), session_id=self.session.session_id, reserved=self.reservation.answered()
        )

    def _settle(self, row: FetchRow) -> FetchPartitionResponse:
        response = self._answers.get(row) or self._without_records(row)
        if response.error_code is not _NONE:
            row.sent_watermark = NO_OFFSET  # the row stays due until its request changes
            return response
        if size := len(response.records):
            self.session.move_to_end(row)
            if (partition := row.partition) is not None:
                partition.counters.bytes_out += size
                if self._throttle is not None and self._replica:
                    self._throttle.record(partition, size)
        # The row stays due: the next attempt sees whether its partition has changed since it was read.
        # A follower that is told to truncate ignores the watermark, so it must get that again.
        row.sent_watermark = response.high_watermark if response.diverging_epoch is None else NO_OFFSET
        row.sent_log_start = response.log_start_offset
        if self._replica:
            self._checks.told(row, self._request.replica_id)
        return response

    def _without_records(self, row: FetchRow) -> FetchPartitionResponse:
        """A full response lists every partition, even one that is not due or did not fit."""
        try:
            if row.partition is None:
                raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            if not row.is_subscribed:
                # Its role may have changed since the attempt.
                self._checks.check(row, self._replica, self._rack_id)
            return respond(row.partition, row.asked, self._replica)
        except ApiError as error:
            return self._checks.refusal(row.asked, error.code, self._replica)

    async def answer_deferred(self) -> FetchResponse:
        """Let threads read and verify the deferred records, so that other requests do not wait for that."""
        for start in range(0, len(self._deferred), GROUP_READS):
            if self.reservation.is_released:
                break
            group = self._deferred[start : start + GROUP_READS]
            await read_off_loop(
                [each.planned for each in group if each.planned is not None], as_regions=self._takes_regions()
            )
            for deferred in group:
                if not self._accept(deferred):
                    await self._complete(deferred)
        self._deferred = []
        self.reservation.shrink(self._held_bytes)
        return await in_slices(self.answer)

    def _takes_regions(self) -> bool:
        return self.reservation.is_streaming and self._allows_regions()

    def _allows_regions(self) -> bool:
        # A socket reads a region later, when a new leader may have replaced records that were not committed.
        if self._replica or not self.context.takes_regions:
            return False
        # The native codec removes aborted records, so it needs the bytes.
        return not self._committed or self.context.kafka_version >= 0

    def _accept(self, deferred: Deferred) -> bool:
        """Add the entry of a read if it has succeeded, and the checks that came before its plan still hold."""
        planned, partition, wanted = deferred.planned, deferred.partition, deferred.wanted
        if (
            planned is None
            or deferred.leader is None
            or partition.appender.leader is not deferred.leader
            or deferred.row.asked is not wanted
            or wanted.fetch_offset < partition.appender.log_start_offset
        ):
            return False
        try:
            read = planned.outcome()
        except CorruptionError, StorageError:
            return False  # `_complete` meets the error again, and deals with it
        if read is None or (read.unfit_bytes and deferred.is_first):
            return False
        if self._may_stall(deferred.row, read, self._end_of(partition)):
            return False
        self._held_bytes -= deferred.size
        self._answers[deferred.row] = self._entry(deferred.row, partition, read)
        return True

    async def _complete(self, deferred: Deferred) -> None:
        """Finish a read that has failed, has no valid plan, has found a large batch or has seen its partition change."""
        self._held_bytes -= deferred.size
        row, wanted, partition = deferred.row, deferred.wanted, deferred.partition
        try:
            # Leadership may have moved during a read, and the log may have been truncated and extended. Batches of a
            # later epoch would hide from a follower that its log diverges below them.
            if not self._may_serve(deferred):
                return
            end = self._end_of(partition)
            read = None if deferred.planned is None else deferred.planned.outcome()
            if read is None or (read.unfit_bytes and deferred.is_first) or self._may_stall(row, read, end):
                if self._deferred_misses >= MISSES_MAX:
                    return
                read = await self._read_again(deferred, end)
                self._deferred_misses += not len(read.records)
                if not self._may_serve(deferred):
                    return
            self._answers[row] = self._entry(row, partition, read)
            self.leaves_backlog = self.leaves_backlog or read.next_offset < end
        except ApiError as error:
            self._answers[row] = self._checks.refusal(wanted, error.code, self._replica)
        except (CorruptionError, StorageError) as error:
            partition.take_offline(error)
            self._answers[row] = self._checks.refusal(wanted, ErrorCode.KAFKA_STORAGE_ERROR, self._replica)

    async def _read_again(self, deferred: Deferred, end: Offset) -> ReadResult:
        """Read without a plan. Raises as `_may_serve` and `LogReads.read_cold`."""
        row, offset, reads = deferred.row, deferred.local_offset, deferred.partition.log.reads

        def make_room(size_bytes: int) -> bool:
            return deferred.is_first and self.reservation.grow(self._held_bytes + size_bytes)

        if not self._replica:
            search = RecordSearch(
                reads=reads,
                end=end,
                is_live=self._is_live(row, deferred.partition),
                make_room=make_room,
                may_go_on=lambda: self._may_serve(deferred),
            )
            return await search.read(offset, deferred.size)
        read = await reads.read_cold(offset, max_bytes=deferred.size, end=end, min_one=False)
        if read.unfit_bytes and self._may_serve(deferred) and make_room(read.unfit_bytes):
            return await reads.read_cold(offset, max_bytes=read.unfit_bytes, end=end, min_one=False)
        return read

    def _may_serve(self, deferred: Deferred) -> bool:
        """False if the client has gone or has asked for something else, or if a follower has to start again now.

        Raises:
            ApiError: as `FetchChecks.check`, OFFSET_OUT_OF_RANGE.
        """
        row = deferred.row
        if row.asked is not deferred.wanted or self.reservation.is_released:
            return False
        partition = self._checks.check(row, self._replica, self._rack_id)
        if partition is deferred.partition and deferred.local_offset < partition.appender.log_start_offset:
            # The log has forgotten which of the deleted records were aborted.
            raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE)
        if self._replica and misses_tombstones(partition, row.asked, self._request):
            return False
        return partition is deferred.partition
