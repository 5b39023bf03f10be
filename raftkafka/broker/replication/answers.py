"""Applies a leader's fetch response to the logs of a follower: appends, truncates, or starts again at another offset.

`storage.replica.follower` decides where. Invariants: records that the leader has not deleted are truncated only by
leader epochs, never to the high watermark (KIP-101). The exception is a log that has missed a tombstone or a marker,
which is copied again (I3). Records are applied only if the leader epoch and the log end are still those of the request.

A log that ends where the leader's begins cannot always be compared with it. If it has diverged, or if their markers
have expired, nothing would end its open transactions. So it drops them, together with the records that the leader has
deleted. It keeps its producers, which it needs to recognize retries (I8). A tiered log drops other records only once it
has found them in the store (O4).
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Any, Final

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.journal_writer import JournalWriter
from raftkafka.broker.partitions.head_rules import may_follow
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.replication.followed import BEYOND_END, Followed
from raftkafka.broker.replication.imports import compare_import, keeps_import
from raftkafka.broker.replication.tails import may_differ
from raftkafka.broker.replication.truncations import Truncations
from raftkafka.model.api.fetch import START_AGAIN, FetchPartition, FetchPartitionResponse, FetchResponse
from raftkafka.model.errors import ApiError, CorruptionError, DiskFullError, ErrorCode, StorageError
from raftkafka.model.ids import NO_EPOCH, Offset, TimestampMs, TopicIdPartition
from raftkafka.model.slices import FEW_ROWS, pause, sliced
from raftkafka.storage.batches import walk
from raftkafka.storage.replica import follower

_log = logging.getLogger("raftkafka.fetcher")

SEGMENTS_AT_ONCE: Final = 16
"""The most segments that one response removes from a log."""
APPEND_BYTES: Final = 1 << 20
APPEND_BATCHES: Final = 1_000
"""Large records of a partition are appended in pieces that end at one of these limits."""
SMALL_BYTES: Final = 32 << 10
"""So many bytes of records are appended as one piece, even without compiled code."""
_OUT_OF_RANGE: Final = (ErrorCode.OFFSET_OUT_OF_RANGE, ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE)


def is_small(answers: list[FetchResponse]) -> bool:
    """Whether the responses only continue a session with a few short appends, which need no pause."""
    answer = answers[0]
    if len(answers) > 1 or answer.error_code or not answer.session_id or len(answer.partitions) > FEW_ROWS:
        return False
    size = 0
    for row in answer.partitions:
        if row.error_code or row.diverging_epoch is not None:
            return False
        size += len(row.records)
    return size <= SMALL_BYTES


class Answers:
    """Applies the responses of one leader."""

    def __init__(
        self, followed: Followed, *, writer_of: Callable[[Partition], JournalWriter], now_ms: Callable[[], TimestampMs]
    ) -> None:
        self._followed = followed
        self._writer_of = writer_of
        self._now_ms = now_ms
        self._truncations = Truncations()

    def stop(self) -> None:
        self._truncations.stop()

    def take(self, rows: dict[TopicIdPartition, FetchPartition], answer: FetchResponse) -> int:
        """Apply a response and return the bytes appended. `rows` has all requested partitions."""
        followed, now_ms = self._followed, self._now_ms()
        partitions, touched = followed.partitions, followed.touched
        appended = 0
        for response in sliced(answer.partitions):
            key: Any = response.topic_id, response.partition  # equal to a TopicIdPartition, and faster to make
            partition, wanted = partitions.get(key), rows.get(key)
            if (
                partition is None
                or wanted is None
                or partition.appender.leader is not None
                or partition.appender.offline is not None
            ):
                continue
            touched[partition.topic_partition] = None
            if wanted.current_leader_epoch not in (partition.appender.leader_epoch, NO_EPOCH):
                continue
            is_refused = response.error_code or response.diverging_epoch is not None
            try:
                if wanted.current_leader_epoch == NO_EPOCH:
                    compare_import(followed, partition, wanted, response)
                elif followed.uncompared and key in followed.uncompared and wanted.fetch_offset != BEYOND_END:
                    continue
                elif wanted.fetch_offset != partition.appender.log_end_offset:
                    if wanted.fetch_offset == BEYOND_END:
                        self._make_room(partition, response)
                    elif not is_refused and wanted.fetch_offset < partition.appender.log_end_offset:
                        self._append(partition, replace(response, records=b""), now_ms)  # its watermark is sent once
                elif is_refused:
                    self._correct(partition, response)
                else:
                    appended += self._append(partition, response, now_ms)
            except (CorruptionError, StorageError) as error:
                self._failed(partition, error)
            except Exception as error:  # noqa: BLE001 - this log may be half changed, but the others are not
                partition.take_offline(StorageError(background.report(TaskKind.REPLICA_APPEND, error, of=partition)))
        return appended

    def _append(self, partition: Partition, response: FetchPartitionResponse, now_ms: TimestampMs) -> int:
        followed, log, records = self._followed, partition.log, response.records
        appended, size, head, start = 0, len(records), partition.head, response.log_start_offset
        # The leader has deleted all that could vouch for such a tail. A transaction in it may never end.
        is_unverified = log.appender.log_end_offset == start and not followed.is_in_sync(partition)
        may_hang = is_unverified and bool(log.producers.open_producers())
        if head.manifest and (may_hang or not may_follow(log, head, start) or may_differ(partition, response)):
            self._start_in_tier(partition, log.appender.log_end_offset)
            return 0
        awaits_upload = is_unverified and log.config.is_tiered and not head.manifest
        if may_hang or (awaits_upload and start > log.appender.high_watermark):
            _start_at_end(partition)
        if size:
            for piece in (records,) if size <= APPEND_BYTES else _pieces(records):
                if appended and not self._is_same_after_pause(partition):
                    return appended
                if followed.is_moving_in(partition) and not partition.space.takes_copy(len(piece)):
                    followed.back_off(partition, ErrorCode.KAFKA_STORAGE_ERROR)
                    return appended
                try:
                    if log.appender.log_end_offset in (log.appender.log_start_offset, start):
                        _begin_with_batch(partition, piece)
                    end = log.appender.log_end_offset
                    copied = log.append_as_follower(piece, now_ms=now_ms)
                except ApiError as error:
                    # The records do not continue this log: fetch again from the log end.
                    cause = f"the leader's response does not continue the log: {error}"
                    _log.warning("%s: %s", partition, cause)
                    followed.back_off(partition, error.code, cause=cause)
                    return appended
                if copied.records <= copied.last_offset - end:
                    log.expiry.copied_gap(end=copied.last_offset + 1, leader_watermark=response.high_watermark)
                appended += copied.bytes
                if followed.throttle is not None:
                    followed.throttle.record(partition, copied.bytes)
                if followed.reports_syncs or log.appender.has_many_unsynced_segments:
                    self._writer_of(partition).request(partition)
                if log.appender.config.limits_unsynced and partition.sync_if_due():
                    followed.owes_sync = True
            if followed.session.refused:
                # A full fetch is served in request order, so move served partitions to the end.
                followed.partitions[partition.topic_partition] = followed.partitions.pop(partition.topic_partition)
        if followed.refusals:
            followed.end_refusals(partition.topic_partition)
        partition.set_follower_watermark(response.high_watermark)
        if response.log_start_offset > log.appender.log_start_offset:
            log.cleanup.advance_log_start(response.log_start_offset)
        return appended

    def _is_same_after_pause(self, partition: Partition) -> bool:
        log = partition.log
        before = partition.appender.leader_epoch, log.appender.log_end_offset
        pause()
        is_same = partition.log is log and (partition.appender.leader_epoch, log.appender.log_end_offset) == before
        return is_same and self._followed.follows(partition)

    def _failed(self, partition: Partition, error: CorruptionError | StorageError) -> None:
        if isinstance(error, CorruptionError):
            partition.take_offline(error)
        elif not isinstance(error, DiskFullError) or partition.log.offline is not None:
            partition.device_failed(error)
        else:
            # The refused append changed nothing: the follower falls behind until there is space again.
            partition.disk_is_full(error)
            if self._followed.reports_syncs:
                self._writer_of(partition).request(partition)  # a refused truncation may have voided journal entries
            self._followed.back_off(partition, ErrorCode.KAFKA_STORAGE_ERROR)

    def _make_room(self, partition: Partition, response: FetchPartitionResponse) -> None:
        """Delete what the leader has deleted, in a replica that lacks space."""
        self._followed.await_space(partition)
        if response.error_code not in _OUT_OF_RANGE:
            return
        # The leader has not compared the logs, so they may diverge above the high watermark.
        partition.log.cleanup.advance_log_start(min(response.log_start_offset, partition.appender.high_watermark))
        if partition.appender.log_end_offset < response.log_start_offset:
            self._start_again(partition, response)

    def _correct(self, partition: Partition, response: FetchPartitionResponse) -> None:
        if response.error_code in _OUT_OF_RANGE:
            self._start_again(partition, response)
        elif response.error_code is not ErrorCode.NONE:
            cause = f"the leader refuses the fetch with {response.error_code.name}"
            self._followed.back_off(partition, response.error_code, cause=cause)
        elif response.diverging_epoch is not None and len(partition.log.epochs):
            # A log without epochs has been truncated since the request, and has nothing left to compare.
            self._truncate(partition, response)

    def _truncate(self, partition: Partition, response: FetchPartitionResponse) -> None:
        log, diverging = partition.log, response.diverging_epoch
        assert diverging is not None
        if diverging == START_AGAIN:
            cut = response.log_start_offset  # A tiered log keeps what the leader has only in the store (O4).
            if log.saved.imported_end:
                log.saved.forget_import()  # The leader has had these records too.
        else:
            cut = follower.truncation_offset(
                epochs=log.epochs, log_end_offset=log.appender.log_end_offset, diverging=diverging
            )
        if keeps_import(self._followed, partition, cut):
            return
        # After a partial truncation the logs still diverge, so the leader's next response leads here again.
        cut = log.truncation.step_towards(cut, most=SEGMENTS_AT_ONCE)
        if not self._truncations.is_ready(partition, cut):
            self._followed.back_off(partition, ErrorCode.NOT_LEADER_OR_FOLLOWER)  # asks again soon, then less often
            return
        _report_truncation(partition, cut, starts_again=diverging == START_AGAIN)
        if cut < log.appender.log_start_offset:
            log.truncation.truncate_fully_and_start_at(cut)
        else:
            log.truncation.truncate_to(cut)
        partition.truncated()
        self._followed.end_refusals(partition.topic_partition)

    def _start_again(self, partition: Partition, response: FetchPartitionResponse) -> None:
        log = partition.log
        start = follower.restart_offset(
            log_start_offset=log.appender.log_start_offset,
            log_end_offset=log.appender.log_end_offset,
            leader_log_start_offset=response.log_start_offset,
        )
        if start is None:
            cause = f"the leader refuses to continue this log at offset {log.appender.log_end_offset}"
            self._followed.back_off(partition, ErrorCode.OFFSET_OUT_OF_RANGE, cause=cause)
            return
        if keeps_import(self._followed, partition, start):
            return
        if response.error_code is ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE and self._awaits_search(partition):
            return
        if start > log.appender.log_end_offset and log.cleanup.discard_oldest(
            now_ms=self._now_ms(), most=SEGMENTS_AT_ONCE
        ):
            partition.truncated()
            self._followed.end_refusals(partition.topic_partition)
            self._followed.back_off(partition, ErrorCode.NOT_LEADER_OR_FOLLOWER)  # asks again soon
            return
        if response.error_code is ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE:
            self._start_in_tier(partition, start)
            return
        end = log.appender.log_end_offset
        log.truncation.truncate_fully_and_start_at(start)
        partition.truncated()
        _log.warning("%s: the leader no longer has offset %d, starting again at %d", partition, end, start)

    def _start_in_tier(self, partition: Partition, offset: Offset) -> None:
        """Start at the end of a chunk, with its producers. Without them, a retry would be stored twice."""
        if partition.appender.log_end_offset == offset <= partition.head.start:
            _start_at_end(partition)  # no chunk precedes it
            return
        if self._awaits_search(partition):
            return
        producers = None
        if offset > partition.head.start:
            producers = None if partition.remote is None else partition.remote.producers_after(partition, offset)
            if producers is None:
                self._followed.back_off(partition, ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE)
                return
            offset = Offset(producers.end)
        partition.log.truncation.truncate_fully_and_start_at(offset, producers)
        partition.truncated()
        self._followed.end_refusals(partition.topic_partition)
        _log.info("%s: the object store has the records below offset %d, copying from there", partition, offset)

    def _awaits_search(self, partition: Partition) -> bool:
        """True if the log must stay for now, because this node has yet to find its records in the store."""
        if partition.log.cleanup.is_in_store():
            return False
        self._followed.back_off(partition, ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE)
        return True


def _report_truncation(partition: Partition, cut: Offset, *, starts_again: bool) -> None:
    end = partition.appender.log_end_offset
    if starts_again:
        _log.info(
            "%s: the leader has compacted the log after offset %d, so this replica may have missed a tombstone or a "
            "marker: truncating to %d, to copy the log again",
            partition,
            end,
            cut,
        )
        return
    _log.info("%s: diverges from the leader, truncating from offset %d to %d", partition, end, cut)
    if cut < partition.appender.high_watermark:
        _log.warning(
            "%s: the leader lacks committed records, so offsets %d to %d are lost. This follows an unclean "
            "election, a power loss without fsyncs, or a start from an older copy of a disk",
            partition,
            cut,
            partition.appender.high_watermark - 1,
        )


def _start_at_end(partition: Partition) -> None:
    """Drop all records and open transactions. The producers stay, in a snapshot that is durable first."""
    log = partition.log
    end, dropped = log.appender.log_end_offset, len(log.producers.open_producers())
    kept = log.producers.without_transactions()
    kept.end = end
    log.truncation.truncate_fully_and_start_at(end, kept)
    partition.truncated()
    _log.info(
        "%s: the leader has deleted all records below offset %d, so the logs cannot be compared: starting again there, "
        "keeping %d producers and dropping %d open transactions",
        partition,
        end,
        len(kept.entries),
        dropped,
    )


def _pieces(records: bytes | memoryview) -> Iterator[bytes | memoryview]:
    """Split the records between batches. Bytes that are not a batch stay in the last piece, whose append rejects them."""
    view, start, batches = memoryview(records), 0, 0
    for batch in walk(view):
        if batches >= APPEND_BATCHES or batch.position - start >= APPEND_BYTES:
            yield view[start : batch.position]
            start, batches = batch.position, 0
        batches += 1
    yield view[start:]


def _begin_with_batch(partition: Partition, records: bytes | memoryview) -> None:
    """Let a log without live records begin where the first batch does: DeleteRecords may have split it (KAFKA-6975)."""
    log, first = partition.log, next(walk(records), None)
    if first is not None and first.base_offset < log.appender.log_end_offset <= first.last_offset:
        log.truncation.truncate_fully_and_start_at(Offset(first.base_offset))
        partition.truncated()
