"""Checks whether this node may serve a partition of a fetch, and builds the error response if not.

Layer 3.
"""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.broker.fetch.session import FetchRow, Topics
from raftkafka.broker.fetch.throttle import ReplicaThrottle
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.model.api.fetch import AbortedTransaction, EpochEndOffset, Fetch, FetchPartition, FetchPartitionResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, NO_NODE, LeaderEpoch, NodeId, Offset, ProducerId, TopicIdPartition
from raftkafka.replica import append_rules
from raftkafka.replica.disk_errors import disk_refusal
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.read.planned_read import ReadResult

SelectsReplica = Callable[[Partition, FetchPartition, str], NodeId]
"""Where a consumer in that rack should read this partition; NO_NODE: from the leader."""


class FetchChecks:
    """What decides whether this node serves a row of a fetch.

    `select_replica` is None if consumers read from leaders only (no `replica.selector.class`). `throttle` returns
    the current throttle, or None while no `leader.replication.throttled.rate` is set. A producer that has not written
    after `expiry_cutoff_ms` has expired.
    """

    def __init__(
        self,
        *,
        replicas: ReplicaTable,
        store: MetadataStore,
        select_replica: SelectsReplica | None = None,
        throttle: Callable[[], ReplicaThrottle | None] = lambda: None,
        expiry_cutoff_ms: Callable[[], int] = lambda: -1,
    ) -> None:
        self.replicas = replicas
        self.store = store
        self.select_replica = select_replica
        self.throttle = throttle
        self.expiry_cutoff_ms = expiry_cutoff_ms

    def check(self, row: FetchRow, replica: bool, rack_id: str) -> Partition:
        """The partition to read.

        Raises:
            ApiError: with the code that goes into the answer.
        """
        wanted = row.asked
        partition = self.replicas.find(row.key)
        if row.deleted_topic is not None:
            # Kafka's session remembers the name, and reports whether another topic has taken it.
            topic = self.store.image.topic_by_name(row.deleted_topic)
            is_taken = topic is not None and topic.partition(wanted.partition) is not None
            raise ApiError(ErrorCode.INCONSISTENT_TOPIC_ID if is_taken else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        # A deleted partition stays in the table until its log is deleted.
        if partition is None or wanted.topic_id not in self.store.image.topics:
            known = self.store.image.partition(row.key) is not None
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER if known else ErrorCode.UNKNOWN_TOPIC_ID)
        if rack_id and not replica and partition.appender.leader is None:
            # KIP-392: a follower serves a rack-aware consumer the records that it knows to be committed.
            _check_follower(partition, wanted.current_leader_epoch)
            is_ahead = partition.appender.high_watermark < wanted.fetch_offset <= partition.appender.log_end_offset
            if is_ahead and row.session.topics is Topics.NATIVE_IDS:
                raise ApiError(ErrorCode.OFFSET_NOT_AVAILABLE)
            return partition
        leader = partition.check_leader(wanted.current_leader_epoch)
        if replica:
            return partition
        if not leader.hw_serves_consumers() and (row.session.topics is Topics.NATIVE_IDS or leader.is_hidden):
            # An earlier leader may have reported a higher watermark. Several Kafka clients fail at this code, so they
            # are served, and `respond` tells them the end that this leader has inherited.
            raise ApiError(ErrorCode.OFFSET_NOT_AVAILABLE)
        return partition

    def refusal(self, wanted: FetchPartition, code: ErrorCode, replica: bool) -> FetchPartitionResponse:
        key = TopicIdPartition(wanted.topic_id, wanted.partition)
        state = self.store.image.partition(key)
        partition = self.replicas.get(key)
        if code is ErrorCode.OFFSET_OUT_OF_RANGE and partition is not None and partition.log.config.is_tiered:
            start = partition.appender.log_start_offset
            if replica:
                code = ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE if partition.earliest_offset < start else code
            elif partition.is_remote(wanted.fetch_offset):
                return respond(partition, wanted, replica)  # the segment has left the disk during the read
            elif partition.leader is None and partition.head.start <= wanted.fetch_offset < start:
                code = ErrorCode.OFFSET_NOT_AVAILABLE  # this follower's head may be older than its leader's
        return FetchPartitionResponse(
            topic_id=wanted.topic_id,
            partition=wanted.partition,
            error_code=code,
            log_start_offset=start_for(partition, replica) if partition is not None else wanted.log_start_offset,
            current_leader=state.leader if state is not None else NO_NODE,
            current_leader_epoch=state.leader_epoch if state is not None else wanted.current_leader_epoch,
        )

    def told(self, row: FetchRow, node_id: NodeId) -> None:
        """Record that the outgoing response carries `row.sent_watermark` to the follower."""
        if self.select_replica is not None and row.partition is not None and row.partition.appender.leader is not None:
            follower = row.partition.appender.leader.follower(node_id)
            if follower is not None:
                follower.told_watermark = row.sent_watermark


def may_read_tail(state: Appender, leader_epoch: int, offset: int) -> bool:
    """Whether a consumer's row passes `FetchChecks.check` at a leader, and asks for an offset that only the log has.

    Its twin has the same name in `compiled/append/_fetch_rows.h`.
    """
    return (
        state.leader is not None
        and state.offline is None
        and (leader_epoch == state.leader_epoch or leader_epoch == NO_EPOCH)  # noqa: PLR1714 - a tuple is slower
        and state.high_watermark >= state.serves_from
        and state.log_start_offset <= offset <= state.log_end_offset
        and offset >= state.tier_end
    )


def may_copy_tail(partition: Partition, wanted: FetchPartition, request: Fetch) -> bool:
    """Whether a follower's row passes `FetchChecks.check`, and its log continues with the leader's at its offset."""
    state = partition.appender
    return (
        state.leader is not None
        and state.offline is None
        and wanted.current_leader_epoch == state.leader_epoch
        and state.log_start_offset <= wanted.fetch_offset <= state.log_end_offset
        and not has_diverged(partition, wanted)
        and not misses_tombstones(partition, wanted, request)
    )


def has_enough(found_bytes: int, min_bytes: int, max_bytes: int) -> bool:
    """Whether a fetch with these limits needs to wait for no more records."""
    return found_bytes >= min_bytes or 0 < max_bytes <= found_bytes


def is_urgent_for_follower(row: FetchRow, log_start_offset: Offset, hurries: bool) -> bool:
    """Whether an entry must reach the follower at once. DeleteRecords waits until it has the new log start."""
    return hurries or 0 <= row.asked.log_start_offset < log_start_offset


def has_diverged(partition: Partition, wanted: FetchPartition) -> bool:
    """Whether `diverging` finds a place, for a fetch offset within the log."""
    # Only this node has written the records of its own epoch, so a log that ends in it does not diverge.
    return wanted.last_fetched_epoch != partition.appender.leader_epoch and diverging(partition, wanted) is not None


def diverging(partition: Partition, wanted: FetchPartition) -> EpochEndOffset | None:
    """Where the follower's log diverges from the leader's, or None (KIP-595)."""
    if wanted.last_fetched_epoch < 0:
        return None
    log = partition.log
    epoch, end_offset = log.epochs.end_offset_for(wanted.last_fetched_epoch, log.appender.log_end_offset)
    if epoch < wanted.last_fetched_epoch or end_offset < wanted.fetch_offset:
        return EpochEndOffset(epoch=epoch, end_offset=end_offset)
    return None


def misses_tombstones(partition: Partition, wanted: FetchPartition, request: Fetch) -> bool:
    """Whether a tombstone or a marker may have expired that the follower needs for records that it has (I3)."""
    expiry, leader = partition.log.expiry, partition.appender.leader
    if wanted.fetch_offset >= expiry.until or leader is None:
        return False
    if wanted.last_fetched_epoch < 0 or wanted.fetch_offset <= partition.appender.log_start_offset:
        return False  # It has no record that this log could have.
    if request.replica_id in leader.isr or request.replica_id in leader.elr:
        return False  # It has all committed records, and `until` is only an upper bound.
    return not expiry.catching_up.is_complete(request.replica_id, request.replica_epoch)


def start_for(partition: Partition, replica: bool) -> Offset:
    """A follower copies only the local log, so it is told where that begins."""
    return partition.appender.log_start_offset if replica else partition.earliest_offset


def respond(
    partition: Partition,
    wanted: FetchPartition,
    replica: bool,
    records: bytes | memoryview = b"",
    aborted: tuple[AbortedTransaction, ...] = (),
) -> FetchPartitionResponse:
    high_watermark, log_start = partition.appender.high_watermark, partition.appender.log_start_offset
    # Without an undecided transaction, the property would give the high watermark at several times the cost.
    is_stable = partition.log.producers.stable_below(high_watermark) == high_watermark >= log_start
    stable_offset = high_watermark if is_stable else partition.last_stable_offset
    if high_watermark < partition.appender.serves_from and not replica and partition.leader is not None:
        high_watermark, stable_offset = _inherited_ends(partition, partition.leader.inherited_end)
    return FetchPartitionResponse(
        topic_id=wanted.topic_id,
        partition=wanted.partition,
        high_watermark=high_watermark,
        last_stable_offset=stable_offset,
        log_start_offset=log_start if replica or log_start > partition.appender.tier_end else partition.head.start,
        records=records,
        aborted_transactions=aborted,
    )


def _inherited_ends(partition: Partition, inherited_end: Offset) -> tuple[Offset, Offset]:
    """The high watermark and the last stable offset that a new leader has once its followers have its records.

    No earlier leader has committed more (I7). Lower ones would tell a consumer that it has read everything.
    """
    producers, end = partition.log.producers, max(inherited_end, partition.high_watermark)
    open_from = [first for first, marker in producers.decided if marker >= end]
    stable = min(end, next(iter(producers.undecided.values()), end), *open_from)
    return end, Offset(max(stable, partition.log.log_start_offset))


def aborted_in(partition: Partition, start: Offset, read: ReadResult) -> tuple[AbortedTransaction, ...]:
    """The aborted transactions from `start` to the end of a read, which a `read_committed` consumer must skip."""
    aborted = partition.log.aborted if read.aborted is None else read.aborted
    return tuple(
        [
            AbortedTransaction(producer_id=ProducerId(each.producer_id), first_offset=Offset(each.first_offset))
            for each in aborted.between(start, read.next_offset)
        ]
    )


def _check_follower(partition: Partition, current_leader_epoch: LeaderEpoch) -> None:
    """Check whether a replica that does not lead may serve a consumer (KIP-392).

    Raises:
        ApiError: KAFKA_STORAGE_ERROR, NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH.
    """
    if partition.offline is not None:
        raise disk_refusal(partition.offline)
    if partition.state is None or (partition.mirror is not None and partition.mirror.is_restoring):
        # This node is not currently a replica, so its log is not kept up to date, or the topic is closed.
        raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if current_leader_epoch != NO_EPOCH:
        append_rules.check_epoch(partition.appender, current_leader_epoch)
