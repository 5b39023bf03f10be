"""Reads the partitions of one fetch within its limits, and decides whether it can be answered.

Layer 3. Records are not decoded. The checksum of each batch is verified when it is read, and a partition with damaged
bytes goes offline instead of serving them (I15). Memory is reserved before the first read. An attempt reads a few
cached bytes itself, and defers other reads until it is certain that the fetch is answered (docs/design/fetch.md).

The work may pause between two partitions. Invariant: the entry for a partition describes one moment at which this node
was allowed to serve it, and a row stops being due only at a moment when it has nothing to report.
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.fetch.answer import MISSES_MAX, FetchAnswer
from raftkafka.broker.fetch.checks import (
    diverging,
    has_enough,
    is_urgent_for_follower,
    misses_tombstones,
    respond,
    start_for,
)
from raftkafka.broker.fetch.empty_batches import may_find_only_empty
from raftkafka.broker.fetch.memory import GRANT_MIN_BYTES
from raftkafka.broker.fetch.records import ON_LOOP_BYTES, Deferred, keep_freed_buffers
from raftkafka.broker.fetch.session import FetchRow
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.fetch import START_AGAIN, FetchPartitionResponse
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import NO_NODE, Offset
from raftkafka.model.slices import sliced_sparsely
from raftkafka.model.topics import absent_name
from raftkafka.replica.fetch_session import NO_SESSION
from raftkafka.storage.read.planned_read import PlannedRead, ReadResult

RESPONSE_MAX_BYTES: Final = 55 << 20
"""Kafka's broker-side `fetch.max.bytes`: the maximum response size, regardless of the request."""

ROWS_MAX: Final = 1_000
"""An incremental response to a follower has at most this many partitions, because the follower decodes it at once. One
that is full examines no more than these. The others stay due.
"""

SMALL_BYTES: Final = 16 << 10
"""An attempt always does reads up to this size itself: deferring one takes longer than the read."""

_NONE: Final = ErrorCode.NONE


class FetchRequest(FetchAnswer):
    """A fetch in progress. The public attributes describe its last attempt, and are read-only."""

    __slots__ = ("_found_bytes", "_is_cut_short", "_is_first", "_left_bytes", "_listens", "_misses", "lacks_memory")

    def attempt(self, *, may_read: bool = True) -> bool:
        """Read the due partitions. True if the response is ready: it has enough bytes, an error, or an update for a
        follower. Call `discard` before the next attempt.
        """
        session, request, answers = self.session, self._request, self._answers
        limit = min(request.max_bytes, RESPONSE_MAX_BYTES)
        self._left_bytes, self._is_first = (limit, True) if may_read else (0, False)
        self._throttle = self._checks.throttle() if self._replica else None
        self._listens = True
        # As in Kafka, the readable bytes up to the limit of each partition count toward `min_bytes`.
        self._found_bytes = self._held_bytes = self._misses = self._downloads = self.offsets = self.size_bytes = 0
        self.lacks_memory = self.leaves_backlog = self._is_cut_short = session.has_news = urgent = False
        if session.is_behind:
            session.catch_up(self._checks.store.image)
        due = session.due
        is_temporary = session.session_id == NO_SESSION
        may_stop = len(due) > ROWS_MAX and not self.is_whole
        count = 0
        for row in sliced_sparsely(list(due)):
            if may_stop and (count := count + 1) > ROWS_MAX and self._has_enough_rows():
                urgent = True
                break
            if row in due and (response := self._one(row)) is not None:
                answers[row] = response
                if self._listens and not urgent:
                    urgent = self._is_urgent(row, response)
            if self.lacks_memory:
                return False
            if is_temporary and self._found_bytes >= request.min_bytes:
                # The fetch is certain to be answered, so it needs no news of further partitions.
                self._listens = is_temporary = False
        self.reservation.shrink(self._held_bytes)
        if urgent or self._is_cut_short or (self.leaves_backlog and self._replica):
            return True
        if self._downloads and not self._found_bytes:
            return False
        return has_enough(self._found_bytes, request.min_bytes, limit)

    def _is_urgent(self, row: FetchRow, response: FetchPartitionResponse) -> bool:
        if response.error_code is not _NONE:
            # Clients repeat a failed read at once, so a failure of the object store waits like an empty read.
            is_remote = row.partition is not None and row.partition.is_remote(row.asked.fetch_offset)
            return not is_remote or response.error_code is not ErrorCode.KAFKA_STORAGE_ERROR
        if not self._replica:
            return response.preferred_read_replica != NO_NODE
        start = response.log_start_offset
        if self.is_whole and row.partition is not None:
            start = row.partition.earliest_offset  # A follower may keep uploaded records for long, and would spin.
        hurries = self.session.hurries and not self.is_whole and not len(response.records)
        return response.diverging_epoch is not None or is_urgent_for_follower(row, start, hurries)

    def _has_enough_rows(self) -> bool:
        is_full = self._left_bytes <= 0 and not self._is_first
        return is_full or (self._replica and len(self._answers) + len(self._deferred) >= ROWS_MAX)

    def _one(self, row: FetchRow) -> FetchPartitionResponse | None:
        """The entry for one partition. None if nothing changed, or if its records must wait for the next response."""
        wanted = row.asked
        why_not_read = self.context.why_not_read
        if why_not_read is not None:
            topic = self._checks.store.image.topics.get(wanted.topic_id)
            name = row.deleted_topic or absent_name(wanted.topic_id) if topic is None else topic.name
            # Without a name, `check` below refuses the id.
            if name is not None and (code := why_not_read(self.context, name)):
                return FetchPartitionResponse(topic_id=wanted.topic_id, partition=wanted.partition, error_code=code)
        try:
            partition = self._checks.check(row, self._replica, self._rack_id)
            if not row.is_subscribed and not self._listens:
                row.partition = partition
            elif not row.is_subscribed or row.partition is not partition:
                row.subscribe(partition)
            if self._replica:
                cut = diverging(partition, wanted)
                if cut is None and misses_tombstones(partition, wanted, self._request):
                    cut = START_AGAIN
                if cut is not None:
                    return replace(respond(partition, wanted, self._replica), diverging_epoch=cut)
            elif self._rack_id and self._checks.select_replica is not None and partition.leader is not None:
                nearer = self._checks.select_replica(partition, wanted, self._rack_id)
                if nearer != NO_NODE:
                    return replace(respond(partition, wanted, self._replica), preferred_read_replica=nearer)
            if self._listens or self._left_bytes > 0 or self._is_first:
                return self._with_news(row, partition)
            return respond(partition, wanted, self._replica)
        except ApiError as error:
            return self._checks.refusal(wanted, error.code, self._replica)
        except (CorruptionError, StorageError) as error:
            partition.take_offline(error)
            return self._checks.refusal(wanted, ErrorCode.KAFKA_STORAGE_ERROR, self._replica)

    def _with_news(self, row: FetchRow, partition: Partition) -> FetchPartitionResponse | None:
        wanted, end = row.asked, self._end_of(partition)
        # An offset between the high watermark and the log end is valid, but has no visible records yet.
        if end <= wanted.fetch_offset <= partition.appender.log_end_offset:
            return self._nothing_to_read(row, partition) if self._listens else respond(partition, wanted, self._replica)
        tail = partition.log.reads.empty_tail
        if (
            tail is not None
            and max(tail.start, partition.earliest_offset) <= wanted.fetch_offset < end == tail.end
            and self._goes_by_records(row)
        ):
            return self._at_empty_tail(row, partition, tail)
        max_bytes = wanted.max_bytes if wanted.max_bytes < self._left_bytes else self._left_bytes  # noqa: FURB136
        if (max_bytes <= 0 and not self._is_first) or (self._throttle is not None and self._is_held_up(partition)):
            return None
        if wanted.fetch_offset < partition.appender.tier_end and not self._replica:
            if partition.is_remote(wanted.fetch_offset):
                return self._read_remote(row, partition, max_bytes, end)
            if wanted.fetch_offset < partition.head.start:
                raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE)
        return self._read(row, partition, max_bytes, end)

    def _read_remote(
        self, row: FetchRow, partition: Partition, max_bytes: int, end: Offset
    ) -> FetchPartitionResponse | None:
        """The row stays due while its records are downloaded, and the other partitions do not wait for them (O7)."""
        keep_freed_buffers()
        remote, reservation = partition.remote_tier(), self.reservation
        wake = reservation.waker(self.session.look_again)
        read_at_most = partial(remote.read, partition, row.asked.fetch_offset, end=end, wake=wake)
        if self._is_first:
            reservation.take(self._left_bytes)
        room = max(0, reservation.size_bytes - self._held_bytes)
        had_failed, row.has_failed = row.has_failed, True
        if (read := read_at_most(max_bytes=min(max_bytes, room))) is None and had_failed:
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR)
        row.has_failed = False
        while read is not None and read.unfit_bytes and self._is_first:  # The first such batch may be empty.
            if read.unfit_bytes > room and not reservation.grow(read.unfit_bytes):
                self.lacks_memory = True
                return None
            read = read_at_most(max_bytes=read.unfit_bytes)
        if read is None:
            self._downloads += 1
            # Local records below `min_bytes` must not wait longer than their client has asked.
            if self._request.min_bytes <= 1 or self._downloads == len(self.session.rows):
                self.max_wait_s = max(self.max_wait_s, remote.fetch_wait_s)
            return None
        if read.has_only_empty and read.next_offset >= end and self._goes_by_records(row):
            return self._entry(row, partition, read)
        self._is_cut_short = self.leaves_backlog = True
        if not (size := len(read.records)):
            return None
        if read.has_only_empty and partition.appender.log_start_offset <= read.next_offset < end:
            self._defer(row, partition, None, max(size, min(max_bytes, room)), max_bytes, start=read.next_offset)
            return None
        self._left_bytes, self._is_first = self._left_bytes - size, False
        return self._entry(row, partition, read)

    def _read(self, row: FetchRow, partition: Partition, max_bytes: int, end: Offset) -> FetchPartitionResponse | None:
        wanted, reservation, is_first = row.asked, self.reservation, self._is_first
        if is_first:
            reservation.take(self._wanted_bytes())
        room = reservation.size_bytes - self._held_bytes
        limit = max_bytes if max_bytes <= room else max(0, room)
        planned = partition.log.reads.plan_read(wanted.fetch_offset, end)
        if planned is not None and not (planned.reaches_end or self._replica) and may_find_only_empty(planned, limit):
            planned = None  # A deferred read without a plan goes on into the next segments.
        size = limit if planned is None or limit < planned.available_bytes else planned.available_bytes
        read = None
        if planned is not None:
            read = planned.read_cached(size) if size <= SMALL_BYTES else self._read_large(planned, size)
            # The first batch of a response may have any size. A read without room reports that size.
            if is_first and (first := read or planned.read_cached(0)) is not None and first.unfit_bytes > size:
                size = first.unfit_bytes
                if size > room and not reservation.grow(size):
                    self.lacks_memory = True
                    return None
                room = max_bytes
                read = planned.read_cached(size) if size <= SMALL_BYTES else self._read_large(planned, size)
        if read is not None and self._may_stall(row, read, end):
            planned, read, size = None, None, max(size, limit)
        if room < max_bytes and (planned is None or room < planned.available_bytes):
            self.lacks_memory = reservation.is_allowance
            self._is_cut_short, self._left_bytes = True, 0
        if read is None:
            self._defer(row, partition, planned, size, max_bytes)
            return None
        if read.empty_batches and read.has_only_empty and self._goes_by_records(row):
            return self._entry(row, partition, read)
        size = len(read.records)
        if read.next_offset >= end:
            self._found_bytes += size
        else:
            self._found_bytes += max(max_bytes, size)
            self.leaves_backlog = True
            # A read ends with its segment, so waiting would not add to it.
            self._is_cut_short = self._is_cut_short or read.ends_segment
            if not size:
                # The row stays due and comes first in the next response, where it gets one batch of any size.
                self._misses += 1
                if self._misses >= MISSES_MAX:
                    self._is_cut_short, self._left_bytes = True, 0
                return None
        self._left_bytes -= size
        self._is_first = is_first and not size
        return self._entry(row, partition, read)

    def _wanted_bytes(self) -> int:
        """A short response shows whether a new consumer is streaming. If so, its backlog needs no buffers."""
        if self.reservation.is_untried and self._allows_regions():
            return min(self._left_bytes, max(self._request.min_bytes, GRANT_MIN_BYTES))
        return self._left_bytes

    def _defer(
        self,
        row: FetchRow,
        partition: Partition,
        planned: PlannedRead | None,
        size: int,
        max_bytes: int,
        *,
        start: Offset | None = None,
    ) -> None:
        """Count `size` bytes as read. `answer_deferred` adds the entry."""
        if planned is not None:
            planned.max_bytes = size
        self._deferred.append(
            Deferred(
                row=row,
                wanted=row.asked,
                partition=partition,
                leader=partition.leader,
                planned=planned,
                size=size,
                is_first=self._is_first,
                local_offset=row.asked.fetch_offset if start is None else start,
            )
        )
        self._held_bytes += size
        self._left_bytes -= size
        self._is_first = False
        if planned is not None and size < planned.available_bytes:
            self._found_bytes += max(max_bytes, size)
            self.leaves_backlog = True
        elif planned is not None and planned.reaches_end:
            self._found_bytes += size
        else:
            # The read ends with its segment, or the device is slower than any wait for more records.
            self._is_cut_short = True
            self.leaves_backlog = self.leaves_backlog or planned is not None

    def _read_large(self, planned: PlannedRead, size: int) -> ReadResult | None:
        """None if the read must be deferred. A fetch that still waits for `min_bytes` would repeat it at every wake-up."""
        keep_freed_buffers()
        if self._held_bytes + size > ON_LOOP_BYTES or self._found_bytes + size < self._request.min_bytes:
            return None
        return planned.read_cached(size, as_region=self._takes_regions())

    def _is_held_up(self, partition: Partition) -> bool:
        """The throttle is exceeded for this follower; it asks again when its wait is over."""
        throttle = self._throttle
        return (
            throttle is not None
            and self._replica
            and partition.leader is not None
            and self._request.replica_id not in partition.leader.isr
            and throttle.holds_up(partition)
        )

    def _nothing_to_read(self, row: FetchRow, partition: Partition) -> FetchPartitionResponse | None:
        """Without records, a session gets an entry only if the high watermark or log start has changed."""
        log_start = start_for(partition, self._replica)
        if self.is_whole:
            told = not self._replica or not 0 <= row.asked.log_start_offset < log_start
        else:
            told = (row.sent_watermark, row.sent_log_start) == (partition.appender.high_watermark, log_start)
        if not told:
            return respond(partition, row.asked, self._replica)
        self.session.due.pop(row, None)
        return None
