"""A partition of `__consumer_offsets` or `__transaction_state` as its coordinator uses it: read to the high watermark,
then append, and wait for the commit.

Records are appended as by a produce with acks=all. Invariants (I11): appends carry the leader epoch in which
the state was loaded, so a coordinator that was deposed appends nothing; `settle` is called once per append, in the
order of the log. Only a refusal may come before the outcomes of earlier appends. A record that cannot be encoded, or
would not be read again, fails only its own append.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import Final, Protocol

from raftkafka.broker.backlog import Backlog
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.responses.timeouts import Timeouts
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.common.awaited import Awaited
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import LeaderEpoch
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.record.build import RECORD_OVERHEAD_MAX, encode_records
from raftkafka.record.header import HEADER_BYTES, iter_headers
from raftkafka.record.iterate import decode_pairs
from raftkafka.record.layout import RecordFields
from raftkafka.record.markers import read_marker

LOAD_CHUNK_BYTES: Final = 64 << 10
LOAD_RETRIES: Final = Backoff(first_s=1.0, max_s=1.0)
SMALL_BYTES: Final = 8_000
SMALL_OVERHEAD_MAX: Final = 12
"""Of a small record with the time of its batch. A looser bound would refuse commits that fitted before offsets had topic ids."""

Settle = Callable[[ErrorCode], None]
Encoded = list[RecordFields]
"""The records of one batch; empty if they do not fit."""

_NONE: Final = ErrorCode.NONE
_UNWRITABLE: Final[Encoded] = []
"""This very list stands for records whose encoding has failed."""


class Loaded(Protocol):
    """Takes the records of the log in their order. `unreadable` counts those that are malformed."""

    unreadable: int

    def feed(self, key: bytes | None, value: bytes | None, producer_id: int = -1) -> None:
        """`producer_id` identifies the record's transaction; -1 if it has none."""
        ...

    def end_transaction(self, producer_id: int, *, commits: bool) -> None: ...


class CoordinatorLog[R]:
    """`epoch` is the leader epoch in which this broker is the coordinator. `encode` returns the key and value of a
    record, and raises if a reader would refuse them. `on_abandoned` replaces the shard after `abandon`.
    """

    def __init__(
        self,
        *,
        partition: Partition,
        epoch: LeaderEpoch,
        clock: Clock,
        has_lease: Callable[[], bool],
        encode: Callable[[R], tuple[bytes, bytes | None]],
        on_abandoned: Callable[[], None] = lambda: None,
    ) -> None:
        self._on_abandoned = on_abandoned
        self.is_abandoned = False
        self._encode = encode
        self.partition = partition
        self.epoch = epoch
        self._clock = clock
        self._has_lease = has_lease
        self.outcomes = Backlog()
        """Everything that applies committed records runs here, so that it keeps the order of the log."""
        self.timeouts = Timeouts()

    @property
    def is_led(self) -> bool:
        """True while the leadership in which the state was loaded lasts and this broker holds its lease."""
        state = self.partition.appender
        return state.leader is not None and state.leader_epoch == self.epoch and self._has_lease()

    @property
    def batch_max_bytes(self) -> int:
        return self.partition.log.config.message_max_bytes

    @property
    def append_max_bytes(self) -> int:
        return min(self.batch_max_bytes, self.partition.log.config.segment_bytes)

    def abandon(self) -> None:
        """Append and confirm nothing more, because the state in memory cannot be stored. A new shard loads the log."""
        self.is_abandoned, self._has_lease = True, lambda: False
        asyncio.get_running_loop().call_soon(self._on_abandoned)

    def when_committed(self, settle: Settle) -> None:
        """Call `settle` when everything that is in the log now is committed, or this leadership is over."""
        end = self.partition.log.log_end_offset
        if self.partition.high_watermark >= end:
            self.outcomes.add(settle, ErrorCode.NONE)
        else:
            self.partition.waiting_commits.add(end - 1, self.outcomes.add, settle)

    def awaited[T](self, respond: Callable[[ErrorCode], T], *, timeout_s: float) -> tuple[Pending[T], Settle]:
        """A response that waits for a commit, and the function that completes it. `respond` may pause."""
        wait = Awaited(respond, self.timeouts, timeout_s)
        return wait.answer, wait.settle

    async def load_or_retry[L: Loaded](self, new_state: Callable[[], L]) -> L | None:
        """Read the log into a state from `new_state`. A refused read is the job's problem, and is repeated from the start.

        Returns None if this replica is damaged. As in a fetch, it goes offline, so that an intact one becomes the
        coordinator.
        """

        async def attempt() -> L:
            state = new_state()
            await self.load(state)
            return state

        try:
            return await runner.retry(attempt, on=(ApiError,), backoff=LOAD_RETRIES)
        except (StorageError, CorruptionError) as error:
            self.partition.take_offline(error)
            return None

    async def load(self, into: Loaded) -> None:
        """Read everything below the high watermark.

        Raises:
            ApiError, CorruptionError, StorageError: as `Log.read`; the last two concern this replica's disk.
        """
        log = self.partition.log
        end = self.partition.high_watermark
        offset = log.log_start_offset
        while offset < end:
            read = log.reads.read(offset, max_bytes=LOAD_CHUNK_BYTES, end=end)
            if read is None:
                read = await log.reads.read_cold(offset, max_bytes=LOAD_CHUNK_BYTES, end=end)
            await in_slices(feed_batches, bytes(read.records), into)
            runner.progressed()
            if read.next_offset <= offset:
                return  # nothing but a gap that compaction left
            offset = read.next_offset

    def encoded(self, records: Sequence[R]) -> Encoded:
        """Encode records for `append` in advance. May pause."""
        return self._rows(sliced(records))

    def encoded_whole(self, records: Sequence[R]) -> Encoded:
        """As `encoded`, for `append_whole`. Raises what `encode` raises."""
        now_ms = self._clock.now_ms()
        return [(*self._encode(each), now_ms, ()) for each in sliced(records)]

    def append_whole(self, rows: Encoded) -> None:
        """Append one batch, even if it exceeds `max.message.bytes`: no client has chosen its size.

        Raises:
            ApiError: nothing was appended.
        """
        self._check_lease()
        batch = memoryview(encode_records(rows))
        self.partition.append(batch, epoch=self.epoch, needs_isr=True, now_ms=self._clock.now_ms(), is_checked=True)

    def _check_lease(self) -> None:
        if not self._has_lease():
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker has lost touch with the controller")

    def append(
        self,
        records: Sequence[R],
        settle: Settle,
        *,
        producer: tuple[int, int] | None = None,
        rows: Encoded | None = None,
        checks_lease: bool = True,
        is_brief: bool = False,
    ) -> None:
        """Append one batch. `settle` receives NONE once it is committed, or the error for the client. With a `producer`
        (id and epoch), the records belong to that producer's transaction. `rows` is the result of `encoded`.

        A lease that lapses may return, and the shard then goes on. A caller that must apply every committed record
        passes `checks_lease=False`, and gives its client the code from `confirmed`.

        `is_brief` says that `settle` never pauses and touches no partition. It may then run inside the commit of the log.
        """
        try:
            rows = self._rows(records) if rows is None else rows
            self._check_lease()
            if rows is _UNWRITABLE:
                raise ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, "the records cannot be encoded")
            if not rows:
                raise ApiError(ErrorCode.MESSAGE_TOO_LARGE, "the records do not fit in one batch")
            now_ms = self._clock.now_ms()
            if producer is None:
                batch = memoryview(encode_records(rows))
                appended = self.partition.append(batch, epoch=self.epoch, needs_isr=True, now_ms=now_ms)
            else:
                appended = self.partition.append_in_transaction(rows, producer, epoch=self.epoch, now_ms=now_ms)
        except ApiError as error:
            settle(told_to_clients(error.code))
            return
        waiting = settle, checks_lease, is_brief
        if self.partition.high_watermark > appended.last_offset:
            self._settled(waiting, _NONE)
        else:
            self.partition.waiting_commits.add(appended.last_offset, self._settled, waiting)

    def confirmed(self, code: ErrorCode) -> ErrorCode:
        """Without its lease, this broker acknowledges nothing: another one may already lead (I2)."""
        return ErrorCode.NOT_COORDINATOR if code is _NONE and not self._has_lease() else code

    def _settled(self, waiting: tuple[Settle, bool, bool], code: ErrorCode) -> None:
        settle, checks_lease, is_brief = waiting
        if checks_lease:
            code = self.confirmed(code)
        if is_brief and code is _NONE:
            self.outcomes.add_brief(partial(settle, code))
        else:
            self.outcomes.add_soon(settle, told_to_clients(code))

    def _rows(self, records: Iterable[R]) -> Encoded:
        now_ms = self._clock.now_ms()
        left = self.batch_max_bytes - HEADER_BYTES
        rows: list[RecordFields] = []
        for record in records:
            try:
                key, value = self._encode(record)
            except Exception as error:  # noqa: BLE001 - reported
                background.report(TaskKind.COORDINATOR_WRITE, error, of=self.partition)
                return _UNWRITABLE
            size = len(key) + (0 if value is None else len(value))
            left -= size + (SMALL_OVERHEAD_MAX if size <= SMALL_BYTES else RECORD_OVERHEAD_MAX)
            if left < 0:
                # Check before encoding the rest: a small request can repeat a long group id in many records.
                return []
            rows.append((key, value, now_ms, ()))
        return rows


def feed_batches(records: bytes, into: Loaded) -> None:
    """May pause. The caller has verified the batches."""
    for position, header in sliced(iter_headers(records)):
        try:
            if header.is_control:
                marker = read_marker(records, position)
                if marker is not None:
                    into.end_transaction(header.producer_id, commits=marker.commits)
                continue
            producer_id = header.producer_id if header.is_transactional else -1
            # The reader has compared the checksums already.
            for _, key, value in sliced(decode_pairs(records, position, check_crc=False)):
                into.feed(key, value, producer_id)
        except CorruptionError:
            # Not disk damage: the batch was written this way, and every replica has it.
            into.unreadable += 1


def told_to_clients(code: ErrorCode) -> ErrorCode:
    """Map a log error to a coordinator error, as Kafka's GroupMetadataManager does, so that the client retries or finds
    the new coordinator.
    """
    return _TOLD.get(code, code)


_TOLD: Final = {
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_ENOUGH_REPLICAS: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.REQUEST_TIMED_OUT: ErrorCode.COORDINATOR_NOT_AVAILABLE,
    ErrorCode.NOT_LEADER_OR_FOLLOWER: ErrorCode.NOT_COORDINATOR,
    ErrorCode.FENCED_LEADER_EPOCH: ErrorCode.NOT_COORDINATOR,
    ErrorCode.UNKNOWN_LEADER_EPOCH: ErrorCode.NOT_COORDINATOR,
    ErrorCode.KAFKA_STORAGE_ERROR: ErrorCode.NOT_COORDINATOR,
    ErrorCode.MESSAGE_TOO_LARGE: ErrorCode.INVALID_COMMIT_OFFSET_SIZE,
    ErrorCode.RECORD_LIST_TOO_LARGE: ErrorCode.INVALID_COMMIT_OFFSET_SIZE,
}
