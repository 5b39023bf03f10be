"""One replica on this node: its log, its role, and its delayed requests.

Its role and its offsets are stored in the log's append state (docs/design/produce.md). The
high watermark moves by `storage.replica.append_rules` on a leader, and by the leader's fetch
responses on a follower. `roles` has the steps of a role change, `fitness` decides when a replica should give up its
role, and `replication.progress` records how far a leader's followers are.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol

from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.broker.partitions.follower_starts import FollowerStarts
from raftkafka.broker.partitions.mirror_rules import append_stand_in_marker, write_refusal
from raftkafka.broker.partitions.remote import RemoteTier
from raftkafka.broker.partitions.roles import Roles, apply_min_insync_replicas, set_head
from raftkafka.metadata.image import PartitionState
from raftkafka.metadata.links import Mirror
from raftkafka.model.errors import ApiError, CorruptionError, DiskFullError, ErrorCode, StorageError
from raftkafka.model.escaping import shell_command
from raftkafka.model.ids import (
    NO_EPOCH,
    NO_NODE,
    NO_OFFSET,
    LeaderEpoch,
    NodeId,
    Offset,
    TimestampMs,
    TopicIdPartition,
)
from raftkafka.model.tiers import NO_HEAD, Head
from raftkafka.ports.disk import File
from raftkafka.record.layout import RecordFields
from raftkafka.record.markers import Marker
from raftkafka.settings.values import INT64_MAX, FlushPolicy
from raftkafka.storage.config import LogConfig
from raftkafka.storage.log import Appended, Log
from raftkafka.storage.replica import append_rules
from raftkafka.storage.replica.disk_errors import disk_refusal
from raftkafka.storage.replica.leader import LeaderState
from raftkafka.storage.replica.uncommitted import Backlog
from raftkafka.storage.replica.waiters import CommitQueue, OnDone

_log = logging.getLogger("raftkafka.partition")


class RequestsFlush(Protocol):
    """The journal writer of the log directory, as a partition sees it."""

    def request(self, partition: Partition) -> None: ...

    def request_files(self, partition: Partition) -> None: ...


@dataclass(slots=True)
class PartitionCounters:
    """Totals since start, read by the metrics at scrape time."""

    bytes_out: int = 0


class Partition:
    """A replica of one partition. Treat public attributes as read-only; roles change through `lead` and `follow`."""

    def __init__(
        self,
        *,
        log: Log,
        topic: str,
        node_id: NodeId,
        flusher: RequestsFlush,
        flush_policy: FlushPolicy,
        high_watermark: Offset,
        now: Callable[[], float],
        lag_time_max_s: float,
        isr_may_change: Callable[[Partition], None],
        went_offline: Callable[[], None],
        device_failed: Callable[[Partition, StorageError], None],
        space: DiskSpace,
        backlog: Backlog,
        has_registry: bool = False,
    ) -> None:
        self.log = log
        self.appender = log.appender
        self.topic = topic
        self.name = (topic, int(log.topic_partition.partition))
        """Its key in the checkpoints."""
        self.mirror: Mirror | None = None
        """Set while only a link may write here."""
        self.appender.read_only = write_refusal(self.topic, self.mirror, has_registry)
        self.topic_partition: TopicIdPartition = log.topic_partition
        self.counters = PartitionCounters()
        self.waiting_fetches = self.appender.waiting_fetches
        self.waiting_commits = self.appender.waiting_commits
        self.leader_id: NodeId = NO_NODE
        self.state: PartitionState | None = None
        self.min_insync_replicas = 1
        self.on_offline: Callable[[Partition], None] | None = None
        """Set by the replica table."""
        self.node_id = node_id
        self.flusher = flusher
        self.appender.request_sync = flusher.request
        self.syncs_always = self.appender.counts_flushed = flush_policy is FlushPolicy.GROUP
        """Whether every append is synced. Otherwise `counts_flushed` is set only while `flush.messages` demands a sync."""
        self.waiting_syncs = CommitQueue()
        """The batches with acks=1 that wait for such a sync. They complete by the flushed offset."""
        self._sync_timer: asyncio.TimerHandle | None = None
        self.appender.high_watermark = _within(log, high_watermark)
        self.now = now
        self.isr_may_change = isr_may_change
        self._went_offline = went_offline
        self._device_failed = device_failed
        self.space = space
        self._roles = Roles(
            node_id=node_id, now=now, lag_time_max_s=lag_time_max_s, backlog=backlog, has_registry=has_registry
        )
        self._refusal: DiskFullError | None = None
        self.saved_log_start = log.log_start_offset
        """A log start that survives a crash. `replication.log_starts` raises it while this replica follows."""
        self.follower_starts = FollowerStarts()
        self.head: Head = NO_HEAD
        self.remote: RemoteTier[Partition] | None = None
        """Set once the topic is tiered, if the node has an object store."""

    def __str__(self) -> str:
        return f"{self.topic}-{self.topic_partition.partition}"

    @property
    def high_watermark(self) -> Offset:
        return self.appender.high_watermark

    @property
    def leader(self) -> LeaderState | None:
        leader: LeaderState | None = self.appender.leader
        return leader

    @property
    def leader_epoch(self) -> LeaderEpoch:
        return self.appender.leader_epoch

    @property
    def offline(self) -> StorageError | CorruptionError | None:
        return self.appender.offline

    @property
    def last_stable_offset(self) -> Offset:
        """Consumers with `read_committed` read below it: every transaction there is decided."""
        state = self.appender
        stable = Offset(self.log.producers.stable_below(state.high_watermark))
        return stable if stable > state.log_start_offset else state.log_start_offset  # noqa: FURB136 - `max` is slower

    @property
    def earliest_offset(self) -> Offset:
        return self.appender.earliest_offset()

    def is_remote(self, offset: int) -> bool:
        """Whether only the object store has this offset."""
        state = self.appender
        return state.tier_start <= offset < state.log_start_offset <= state.tier_end

    def remote_tier(self) -> RemoteTier[Partition]:
        """Raises ApiError (KAFKA_STORAGE_ERROR) on a node without an object store."""
        if self.remote is None:
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, f"{self} is tiered, but this node has no object.store.url")
        return self.remote

    @property
    def is_leader(self) -> bool:
        return self.leader is not None

    @property
    def lacks_space(self) -> bool:
        """Whether the disk is full and this replica has led or failed a write since it filled up. Such a replica gets
        no records, so it stays out of the ISR until there is space. An idle follower stays in sync on a full disk.
        """
        full = self.space.refusal
        return full is not None and (self._refusal is full or self.leader is not None)

    # Roles

    def lead(self, state: PartitionState, *, min_insync_replicas: int) -> None:
        """Become the leader as the image specifies, or adopt a new ISR within the same leadership."""
        self.set_min_insync_replicas(min_insync_replicas)
        set_head(self, state.head)
        if self.leader is not None and state.leader_epoch == self.leader_epoch:
            self._roles.keep_leading(self, state)
            self.isr_may_change(self)
            self.raise_log_start(state.head.start)
            return
        self._roles.begin_leading(self, state)
        if self.appender.counts_flushed and self.appender.flushed_offset < self.appender.log_end_offset:
            self.flusher.request(self)
        # An ISR of one commits its records without waiting for a fetch.
        append_rules.note_local_progress(self.appender)
        if state.elr:
            self.isr_may_change(self)
        _log.debug("%s: leading in epoch %d from offset %d", self, self.leader_epoch, self.appender.log_end_offset)

    def set_min_insync_replicas(self, count: int) -> None:
        """Update the minimum ISR size for acks=all."""
        self.min_insync_replicas = count
        apply_min_insync_replicas(self)

    def set_mirror(self, mirror: Mirror | None) -> None:
        """Adopt the topic's mirror state from the image."""
        self._roles.set_mirror(self, mirror)

    def follow(self, state: PartitionState) -> None:
        """Follow the leader that the image names, if any."""
        if self.leader is not None:
            self._refusal = self.space.refusal
            if self.high_watermark < self.appender.log_end_offset:
                self.appender.behind_uncommitted = self.log.producers.next_batches(self.high_watermark) or None
            _log.debug("%s: no longer leading, epoch %d", self, state.leader_epoch)
        self._roles.follow(self, state)
        self.waiting_syncs.fail(ErrorCode.NOT_LEADER_OR_FOLLOWER)

    def leave(self, code: ErrorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER) -> None:
        """Stop serving a replica that is deleted or no longer assigned here. Its log is deleted later."""
        self.close(code)
        self.state = None
        self.leader_id = NO_NODE
        self.appender.leader_epoch = NO_EPOCH

    def close(self, code: ErrorCode = ErrorCode.NOT_LEADER_OR_FOLLOWER) -> None:
        """Complete all delayed requests. The owner of the log directory closes the log."""
        self._roles.close(self, code)
        self.waiting_syncs.fail(code)
        self._stop_sync_timer()

    # Failures

    def take_offline(self, error: StorageError | CorruptionError, *, level: int = logging.ERROR) -> None:
        """Stop serving this replica: its bytes are damaged or its disk is gone (I15).

        A full disk, or a process without descriptors, is neither: the log is as it was, and a later try may succeed.
        """
        if isinstance(error, DiskFullError) and self.log.offline is None:
            self.disk_is_full(error)
            return
        if self.offline is None:
            self.appender.offline = error
            self.appender.counts_flushed = self.syncs_always  # earlier records were acknowledged without a sync
            is_corrupt = isinstance(error, CorruptionError)
            hint = f" ({shell_command('rk why partition', self)} says what helps)" if is_corrupt else ""
            _log.log(level, "%s goes offline: %s%s", self, error, hint)
            if self.on_offline is not None:
                self.on_offline(self)
            self.close(ErrorCode.KAFKA_STORAGE_ERROR)
            self._went_offline()

    def device_failed(self, error: StorageError) -> None:
        """A write or a sync of this log failed: its directory goes offline, and this replica with it in any case."""
        self._device_failed(self, error)
        self.take_offline(error)

    def disk_is_full(self, error: DiskFullError) -> None:
        """A write to this log was refused; nothing was changed."""
        self.space.refused(error)
        if self._refusal is not self.space.refusal:
            self._refusal = self.space.refusal
            self._went_offline()

    # Leading

    def check_leader(self, current_leader_epoch: LeaderEpoch) -> LeaderState:
        """The leader's state. Raises as `append_rules.check_leader`."""
        append_rules.check_leader(self.appender, current_leader_epoch)
        leader: LeaderState = self.appender.leader
        return leader

    def append(
        self,
        records: memoryview,
        epoch: LeaderEpoch,
        needs_isr: bool,
        now_ms: TimestampMs,
        *,
        is_checked: bool = False,
        is_client: bool = False,
    ) -> Appended:
        """Append a producer's batches; the view is stamped in place and not needed afterwards.

        Duplicates from an idempotent producer are not appended; the result has their original offsets and 0 `bytes`.
        For `is_checked`, see `Appender.append_produced`.

        Raises:
            ApiError: refused, nothing was appended.
        """
        appender = self.appender
        if is_client:
            append_rules.check_writer(appender, epoch, needs_isr, True)
        else:
            self._check_append(epoch, needs_isr=needs_isr)
        try:
            appended = appender.append_produced(records, appender.leader_epoch, now_ms, is_checked)
        except StorageError as error:
            raise self.write_failed(error) from error
        return self._count(appended)

    def append_in_transaction(
        self, records: Sequence[RecordFields], producer: tuple[int, int], *, epoch: LeaderEpoch, now_ms: TimestampMs
    ) -> Appended:
        """Append broker-generated records to the transaction of a producer, given by its id and epoch.

        Raises:
            ApiError: as `append`, INVALID_PRODUCER_EPOCH, TRANSACTION_ABORTABLE.
        """
        self._check_append(epoch, needs_isr=True)
        return self._append(
            lambda: self.appender.append_in_transaction(
                records, producer, leader_epoch=self.leader_epoch, now_ms=now_ms
            )
        )

    def append_marker(
        self,
        marker: Marker,
        *,
        producer_id: int,
        producer_epoch: int,
        epoch: LeaderEpoch,
        now_ms: TimestampMs,
        raises_epoch: bool = False,
    ) -> Appended:
        """End the open transaction of a producer.

        Raises:
            ApiError: as `append`, TRANSACTION_COORDINATOR_FENCED, INVALID_PRODUCER_EPOCH.
        """
        self._check_append(epoch, needs_isr=True)
        self.log.producers.forget_below(self.high_watermark)
        return self._append(
            lambda: self.appender.append_marker(
                marker,
                producer_id=producer_id,
                producer_epoch=producer_epoch,
                leader_epoch=self.leader_epoch,
                now_ms=now_ms,
                raises_epoch=raises_epoch,
            )
        )

    def append_copied(self, records: memoryview | bytes, *, mirror: Mirror, now_ms: TimestampMs) -> Appended:
        """Append batches that have their offsets and this leader's epoch, for the link that acts on `mirror`.

        Raises:
            ApiError: as `append`; CORRUPT_MESSAGE if they are damaged or do not continue the log.
        """
        self._check_append(NO_EPOCH, needs_isr=True, mirror=mirror)
        return self._append(lambda: self.log.append_as_follower(records, now_ms=now_ms))

    def end_copied(self, producer_id: int, now_ms: TimestampMs, *, least_epoch: int = 0, commits: bool = False) -> bool:
        """End the open transaction of one of the source's producers. False if it has none. Raises as `append`."""
        entry = self.log.producers.entries.get(producer_id)
        if self.mirror is None or entry is None or entry.open_from < 0:
            return False
        self._check_append(NO_EPOCH, needs_isr=True, mirror=self.mirror)
        self._append(lambda: append_stand_in_marker(self.log, producer_id, now_ms, least_epoch, commits))
        return True

    def _check_append(self, epoch: LeaderEpoch, *, needs_isr: bool, mirror: Mirror | None = None) -> None:
        """Check a write of the broker itself. In a mirrored topic, only the link that acts on `mirror` may write."""
        if self.mirror is not mirror:
            self.check_leader(epoch)
            raise (write_refusal(self.topic, self.mirror) if mirror is None else None) or ApiError(
                ErrorCode.FENCED_LEADER_EPOCH
            )
        append_rules.check_writer(self.appender, epoch, needs_isr, False)

    def _append(self, write: Callable[[], Appended]) -> Appended:
        try:
            appended = write()
        except StorageError as error:
            raise self.write_failed(error) from error
        return self._count(appended)

    def write_failed(self, error: StorageError) -> ApiError:
        """Take note that an append has failed, and return the error for its producer."""
        if isinstance(error, DiskFullError):
            self.disk_is_full(error)
            return ApiError(ErrorCode.KAFKA_STORAGE_ERROR, str(error))
        self.device_failed(error)
        return disk_refusal(error)

    def _count(self, appended: Appended) -> Appended:
        if appended.bytes:
            append_rules.announce(self.appender, self, appended.bytes, appended.records)
        return appended

    # Deleting records

    def raise_log_start(self, offset: Offset) -> bool:
        """Raise the leader's log start to `offset`, below which all is committed. True if it has moved."""
        if not self.log.cleanup.advance_log_start(offset):
            return False
        if self.high_watermark < self.log.log_start_offset:
            # A new leader may delete uploaded records before it has learned that they are committed.
            self.appender.high_watermark = self.log.log_start_offset
            self.watermark_moved()
        # Followers need the new start now, and a consumer's fetch offset may be out of range.
        self.waiting_fetches.log_end_moved()
        self.waiting_fetches.watermark_moved()
        return True

    def low_watermark(self, counts: Callable[[NodeId], bool]) -> Offset:
        """The lowest log start reported by the followers that count; -1 until all have reported."""
        assert self.leader is not None
        others = (each for each in self.leader.replicas if each != self.node_id and counts(each))
        starts = [self.follower_starts.by_node.get(each, NO_OFFSET) for each in others]
        return min([*starts, self.earliest_offset] if self.head.manifest else starts, default=self.earliest_offset)

    # Syncs and the high watermark

    def files_to_sync(self) -> tuple[list[File], Offset]:
        return self.log.files_to_sync()

    def on_flushed(self, end: Offset, files: list[File]) -> None:
        """The flusher made everything below `end` durable."""
        self.log.mark_flushed(end, files)
        if self.appender.config.limits_unsynced:
            self.appender.wants_sync = True
            self._apply_flush_limits()
        append_rules.note_local_progress(self.appender)
        if self.waiting_syncs:
            self.waiting_syncs.complete(self.appender.flushed_offset)

    def reconfigure(self, config: LogConfig) -> None:
        """Use `config` from now on. New values of `flush.messages` and `flush.ms` also apply to the unsynced records."""
        before = self.log.config
        self.log.reconfigure(config)
        if (before.flush_messages, before.flush_ms) != (config.flush_messages, config.flush_ms):
            self._stop_sync_timer()
            if self._apply_flush_limits():
                self.flusher.request(self)
            append_rules.note_local_progress(self.appender)

    def sync_if_due(self) -> bool:
        """Request the sync that an append needs, if any. True if `flush.messages` puts it before the acknowledgement."""
        is_due = self._apply_flush_limits()
        if self.appender.counts_flushed or self.appender.has_many_unsynced_segments:
            self.flusher.request(self)
        return is_due

    def await_due_sync(self, end: int, on_done: OnDone, token: object) -> bool:
        """Call `on_done` once fewer than `flush.messages` records below `end` are unsynced. False if that is so already."""
        last = end - self.appender.config.flush_messages
        if last < self.appender.flushed_offset:
            return False
        self.waiting_syncs.add(last, on_done, token)
        self.flusher.request_files(self)
        return True

    def _apply_flush_limits(self) -> bool:
        """Hold the high watermark while `flush.messages` records are unsynced, and return that. Start the timer of `flush.ms`."""
        state = self.appender
        config, unsynced = state.config, state.log_end_offset - state.flushed_offset
        if state.offline is not None:
            return False
        is_due = unsynced >= config.flush_messages
        state.counts_flushed = self.syncs_always or is_due
        if unsynced > 0 and not state.counts_flushed and config.flush_ms < INT64_MAX and self._sync_timer is None:
            self._sync_timer = asyncio.get_running_loop().call_later(config.flush_ms / 1000, self._on_sync_timer)
        return is_due

    def _on_sync_timer(self) -> None:
        self._sync_timer = None
        if not self.log.reads.is_closed:
            self.flusher.request(self)

    def _stop_sync_timer(self) -> None:
        if self._sync_timer is not None:
            self._sync_timer.cancel()
            self._sync_timer = None

    def watermark_moved(self) -> None:
        append_rules.watermark_moved(self.appender)

    # Following

    def set_follower_watermark(self, leader_watermark: Offset) -> None:
        """Adopt the leader's high watermark, capped at the log end. It never decreases (I7)."""
        end = self.appender.log_end_offset
        reachable = min(end, leader_watermark)
        if reachable > self.appender.high_watermark:
            self.appender.high_watermark = reachable
            self.log.producers.forget_below(reachable)
            self.waiting_fetches.watermark_moved()

    def truncated(self) -> None:
        """Clamp the high watermark after a truncation. The removed records were never committed."""
        self.appender.high_watermark = _within(self.log, self.appender.high_watermark)


def _within(log: Log, high_watermark: Offset) -> Offset:
    """I13: log start <= high watermark <= log end. Records below the log start were committed before they were deleted."""
    return Offset(max(log.log_start_offset, min(high_watermark, log.log_end_offset)))
