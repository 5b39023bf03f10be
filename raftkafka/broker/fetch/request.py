"""Reads the partitions of one fetch within its limits, and decides whether it can be answered.

Records are not decoded. The checksum of each batch is verified when it is read, and a partition with damaged bytes goes
offline instead of serving them (I15). Memory is reserved before the first read. An attempt reads a few cached bytes
itself, and defers other reads until it is certain that the fetch is answered (docs/design/fetch.md).

An attempt may pause between two rows. Invariant: the entry for a partition describes one moment at which this node was
allowed to serve it, and a row stops being due only at a moment when it has nothing to report.
"""

from dataclasses import replace
from typing import Any, Final

from raftkafka.broker.fetch import remote
from raftkafka.broker.fetch.answer import MISSES_MAX, FetchAnswer
from raftkafka.broker.fetch.checks import cut_for
from raftkafka.broker.fetch.empty_batches import may_find_only_empty
from raftkafka.broker.fetch.memory import GRANT_MIN_BYTES
from raftkafka.broker.fetch.records import ON_LOOP_BYTES, keep_freed_buffers
from raftkafka.broker.fetch.watch import Subscription
from raftkafka.model import slices
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.fetch_table import FetchRow
from raftkafka.model.ids import NO_NODE
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.read.planned_read import PlannedRead, ReadResult

RESPONSE_MAX_BYTES: Final = 55 << 20
"""Kafka's broker-side `fetch.max.bytes`: the maximum response size, regardless of the request."""

ROWS_MAX: Final = 1_000
"""An incremental response to a follower has at most this many partitions, because the follower decodes it at once. One
that is full examines no more than these. The others stay due.
"""

SMALL_BYTES: Final = 16 << 10
"""An attempt always does reads up to this size itself: deferring one takes longer than the read."""

# In the unit of `Table.cost`
_ROW_COST: Final = 512
_NEWS_COST: Final = 16 << 10
"""That of a row with a session, an entry or a read, besides its bytes."""
_UNPAUSED_COST_MAX: Final = 4 << 20


class FetchRequest(FetchAnswer):
    """A fetch in progress. The public attributes describe its last attempt."""

    def begin(self) -> None:
        """Call this before the first attempt."""
        self._may_pause = False
        self._has_rack = bool(self.table.rack_id)
        self._at = 0
        self._rows: list[Any] | None = None
        """Those of the attempt, until it has examined all."""

    def attempt(self, may_read: bool, may_pause: bool) -> bool:
        """Examine the rows. False if the rest must be done where it may pause: call it again there.

        Call `discard` before the next attempt.
        """
        table, session = self.table, self.session
        if self._rows is None:
            if session is not None and session.is_behind:
                if not may_pause:
                    return False
                session.catch_up(self.checks.node.store.image)
            self._begin_attempt(may_read)
        rows: list[Any] = self._rows  # type: ignore[assignment]
        self._may_pause = may_pause
        stride = slices.FEW_ROWS * _NEWS_COST if may_pause else _UNPAUSED_COST_MAX
        until = table.cost + stride
        self.checks.forget()
        while self._at < len(rows) and not self.lacks_memory:
            if table.cost > until:
                if not may_pause:
                    return False
                slices.pause()
                self.checks.forget()
                until = table.cost + stride
            if not self.is_whole and self._at >= ROWS_MAX and self._has_enough_rows():
                self._is_urgent = True
                break
            self._at += 1
            self._examine(rows[self._at - 1])
        if self.has_long_work and not may_pause:
            return False
        self._rows = None
        if not self.lacks_memory and self.reservation.size_bytes > self.held_bytes:
            self.reservation.shrink(self.held_bytes)
        return True

    def _begin_attempt(self, may_read: bool) -> None:
        self._rows, self._at = self.table.rows if self.is_whole else list(self.session.due), 0  # type: ignore[union-attr]
        self._limit = min(self.table.max_bytes, RESPONSE_MAX_BYTES)
        self.left_bytes, self.is_first = self._limit if may_read else 0, may_read
        self.throttle = self.checks.node.throttle() if self.is_follower else None
        # As in Kafka, the readable bytes up to the limit of each partition count toward `min_bytes`.
        self._found_bytes = self.held_bytes = self._misses = self.downloads = self.offsets = self.size_bytes = 0
        self.lacks_memory = self.leaves_backlog = self.is_cut_short = self._is_urgent = False
        self.source.has_news = False

    def subscribe(self) -> None:
        """Call this before an attempt without a pause gives up the loop. Most are answered, and need no news."""
        if self.session is None and not self._may_pause:
            for index in range(self._at):
                row = self.table.rows[index]
                if row.state is not None and not self._is_still_idle(row):
                    state: Appender = row.state
                    row.subscription = self.watch.join(state.waiting_fetches)

    def _is_still_idle(self, row: FetchRow) -> bool:
        subscription: Subscription | None = row.subscription
        return row.is_idle and subscription is not None and not subscription.has_news

    def is_ready(self) -> bool:
        """Whether the attempt has found enough bytes, an error, or an update for a follower."""
        if self._is_urgent or self.is_cut_short or (self.leaves_backlog and self.is_follower):
            return True
        if self.downloads and not self._found_bytes:
            return False
        return self._found_bytes >= self.table.min_bytes or 0 < self._limit <= self._found_bytes

    def _has_enough_rows(self) -> bool:
        is_full = self.left_bytes <= 0 and not self.is_first
        return is_full or (self.is_follower and len(self.entries) + len(self.deferred) >= ROWS_MAX)

    def _examine(self, listed: Any) -> None:
        """`listed` is a row of a whole request, or a due row of the session."""
        row: FetchRow | None = listed if self.is_whole else listed.if_due()
        if row is None:
            return
        self.table.cost += _ROW_COST if row.kept is None else _NEWS_COST
        if self._is_still_idle(row) and self.checks.has_admitted_topic(row):
            return
        is_refused = row.is_idle = False
        try:
            is_refused = not self.checks.admit(row)
            has_entry = is_refused or self._serve(row)
        except ApiError as error:
            has_entry = True
            self.checks.refuse(row, error.code)
        except (CorruptionError, StorageError) as error:
            has_entry = True
            row.replica.take_offline(error)
            self.checks.refuse(row, ErrorCode.KAFKA_STORAGE_ERROR)
        if has_entry:
            self.table.cost += _NEWS_COST
            self.entries.append(row)
            self._is_urgent = self._is_urgent or is_refused or self._must_leave_now(row)

    def _must_leave_now(self, row: FetchRow) -> bool:
        if row.instead is not None:
            # Clients repeat a failed read at once, so a failure of the object store waits like an empty read.
            is_remote = row.replica.is_remote(row.fetch_offset)
            return not is_remote or row.instead.error_code is not ErrorCode.KAFKA_STORAGE_ERROR
        if not self.is_follower:
            return False
        if not self.is_whole and self.session.hurries and not len(row.records):  # type: ignore[union-attr]
            return True
        # DeleteRecords waits until the follower has the new log start. One that keeps uploaded records for long would
        # spin without a session.
        return bool(0 <= row.log_start_offset < (row.replica.earliest_offset if self.is_whole else row.start_offset))

    def _serve(self, row: FetchRow) -> bool:
        """Give an admitted row its offsets and its records. False if it has nothing to report in this response."""
        state: Appender = row.state
        if row.kept is not None:
            row.kept.subscribe(row.replica)
        elif self._may_pause:
            row.subscription = self.watch.join(state.waiting_fetches)
        end = self.checks.tell(row)
        if self.is_follower:
            if (cut := cut_for(row.replica, row, self.table)) is not None:
                row.instead = replace(row.entry(), diverging_epoch=cut)
                return True
        elif self._has_rack and (nearer := self.checks.node.nearer(row, self.table.rack_id)) != NO_NODE:
            row.instead = replace(row.entry(), preferred_read_replica=nearer)
            return True
        # An offset between the high watermark and the log end is valid, but has no visible records yet.
        if end <= row.fetch_offset <= state.log_end_offset:
            row.is_idle = not self._has_rack  # the nearest replica changes without news
            return row.kept is not None and row.kept.has_new_offsets(row, self.is_whole)
        return self._with_records(row, state, end)

    def _with_records(self, row: FetchRow, state: Appender, end: int) -> bool:
        reads = row.replica.log.reads
        tail = reads.empty_tail
        if (
            tail is not None
            and max(tail.start, state.earliest_offset()) <= row.fetch_offset < end == tail.end
            and self.goes_by_records(row)
        ):
            self.take_empty_tail(row, tail)
            return True
        max_bytes = min(row.max_bytes, self.left_bytes)
        if max_bytes <= 0 and not self.is_first:
            return False
        # A follower that is held up asks again when its wait is over.
        if (
            self.throttle is not None
            and self.table.replica_id not in state.leader.isr
            and self.throttle.holds_up(row.replica)
        ):
            return False
        self.table.cost += _NEWS_COST
        if row.fetch_offset < state.tier_end and not self.is_follower:
            if row.replica.is_remote(row.fetch_offset):
                return remote.read(self, row, max_bytes, end)
            if row.fetch_offset < state.tier_start:
                raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE)
        return self._read(row, reads, max_bytes, end)

    def _read(self, row: FetchRow, reads: Any, max_bytes: int, end: int) -> bool:
        reservation = self.reservation
        if self.is_first:
            reservation.take(self._wanted_bytes())
        room = reservation.size_bytes - self.held_bytes
        limit = max(0, min(max_bytes, room))
        planned: PlannedRead | None = reads.plan_read(row.fetch_offset, end)
        if (
            planned is not None
            and not (planned.reaches_end or self.is_follower)
            and may_find_only_empty(planned, limit)
        ):
            planned = None  # A deferred read without a plan goes on into the next segments.
        size, read = limit, None
        if planned is not None:
            size = min(limit, planned.available_bytes)
            read = self._read_cached(planned, size)
            # The first batch of a response may have any size. A read without room reports that size.
            first = (read or planned.read_cached(0)) if self.is_first else None
            if first is not None and first.unfit_bytes > size:
                size = first.unfit_bytes
                if size > room and not reservation.grow(size):
                    self.lacks_memory = True
                    return False
                room = max_bytes
                read = self._read_cached(planned, size)
        if read is not None and self.may_stall(row, read, end):
            planned, read, size = None, None, max(size, limit)
        if room < max_bytes and (planned is None or room < planned.available_bytes):
            self.lacks_memory = reservation.is_allowance
            self.is_cut_short, self.left_bytes = True, 0
        if read is None:
            self.defer(row, planned, size, max_bytes, row.fetch_offset)
            return False
        is_passed = not (read.empty_batches and read.has_only_empty and self.goes_by_records(row))
        if is_passed and not self._count_read(read, max_bytes, end):
            return False
        self.take_records(row, read, end)
        return True

    def _count_read(self, read: ReadResult, max_bytes: int, end: int) -> bool:
        """False if its first batch did not fit. The row then comes first in the next response, and gets any size."""
        size = len(read.records)
        if read.next_offset >= end:
            self._found_bytes += size
        else:
            self._found_bytes += max(max_bytes, size)
            self.leaves_backlog = True
            # A read ends with its segment, so waiting would not add to it.
            self.is_cut_short = self.is_cut_short or read.ends_segment
            if not size:
                self._misses += 1
                if self._misses >= MISSES_MAX:
                    self.is_cut_short, self.left_bytes = True, 0
                return False
        self.left_bytes -= size
        self.is_first = self.is_first and not size
        return True

    def _wanted_bytes(self) -> int:
        """A short response shows whether a new consumer is streaming. If so, its backlog needs no buffers."""
        if self.reservation.is_untried and self.allows_regions():
            return min(self.left_bytes, max(self.table.min_bytes, GRANT_MIN_BYTES))
        return self.left_bytes

    def _read_cached(self, planned: PlannedRead, size: int) -> ReadResult | None:
        """None if the read must be deferred. A fetch that waits for `min_bytes` would repeat a large one at every wake-up."""
        is_large = size > SMALL_BYTES
        if is_large:
            keep_freed_buffers()
            if self.held_bytes + size > ON_LOOP_BYTES or self._found_bytes + size < self.table.min_bytes:
                return None
        self.table.cost += size
        return planned.read_cached(size, is_large and self.takes_regions())
