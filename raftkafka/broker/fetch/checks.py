"""The node as its fetches see it, and the rules for rows that need more than the append state of their partition."""

from collections.abc import Callable
from typing import Protocol

from raftkafka.broker.fetch.throttle import ReplicaThrottle
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.metadata.image import Image
from raftkafka.model.api.fetch import START_AGAIN, AbortedTransaction, EpochEndOffset, FetchPartitionResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.fetch_table import FetchRow, FetchTable
from raftkafka.model.ids import (
    NO_EPOCH,
    NO_NODE,
    LeaderEpoch,
    NodeId,
    Offset,
    PartitionIndex,
    ProducerId,
    TopicIdPartition,
)
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.replica import append_rules
from raftkafka.storage.replica.disk_errors import disk_refusal

SelectsReplica = Callable[[Partition, FetchRow, str], NodeId]
"""Where a consumer in that rack should read this partition; NO_NODE: from the leader."""


class Rights(Protocol):
    """Implemented by `authorization.reading.ReadRights`."""

    def is_undecided(self, context: RequestContext) -> bool: ...

    def why_not_read(self, context: RequestContext, row: FetchRow) -> ErrorCode: ...

    def serve_once_decided(self, context: RequestContext, table: FetchTable, serve: Callable[[], object]) -> None: ...


class FetchChecks:
    """What decides whether this node serves a fetch. `row_checks.RowChecks` applies it to each row.

    `rights` is None without an authorizer, and `select_replica` if consumers read from leaders only (no
    `replica.selector.class`). `throttle` returns the current throttle, or None while no
    `leader.replication.throttled.rate` is set. A producer that has not written after `expiry_cutoff_ms` has expired.
    """

    def __init__(
        self,
        *,
        replicas: ReplicaTable,
        store: MetadataStore,
        rights: Rights | None = None,
        select_replica: SelectsReplica | None = None,
        throttle: Callable[[], ReplicaThrottle | None] = lambda: None,
        expiry_cutoff_ms: Callable[[], int] = lambda: -1,
    ) -> None:
        self.replicas = replicas
        self.store = store
        self.rights = rights
        self.select_replica = select_replica
        self.throttle = throttle
        self.expiry_cutoff_ms = expiry_cutoff_ms

    def nearer(self, row: FetchRow, rack_id: str) -> NodeId:
        """The replica that the consumer should read a checked row from, or NO_NODE."""
        if self.select_replica is None or row.state.leader is None:
            return NO_NODE
        return self.select_replica(row.replica, row, rack_id)

    def refusal(self, row: FetchRow, code: ErrorCode, is_follower: bool) -> FetchPartitionResponse | None:
        """The entry for an error. None if the row gets one without an error instead."""
        key = TopicIdPartition(row.topic_id, row.partition)
        state = self.store.image.partition(key)
        partition = self.replicas.get(key)
        if code is ErrorCode.OFFSET_OUT_OF_RANGE and partition is not None and partition.log.config.is_tiered:
            start = partition.appender.log_start_offset
            if is_follower:
                code = ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE if partition.earliest_offset < start else code
            elif partition.is_remote(row.fetch_offset):
                return None  # the segment has left the disk during the read
            elif partition.leader is None and partition.head.start <= row.fetch_offset < start:
                code = ErrorCode.OFFSET_NOT_AVAILABLE  # this follower's head may be older than its leader's
        return FetchPartitionResponse(
            topic_id=row.topic_id,
            partition=row.partition,
            error_code=code,
            log_start_offset=start_for(partition, is_follower) if partition is not None else row.log_start_offset,
            current_leader=state.leader if state is not None else NO_NODE,
            current_leader_epoch=state.leader_epoch if state is not None else row.current_leader_epoch,
        )


def deleted_code(image: Image, name: str, index: PartitionIndex) -> ErrorCode:
    """Kafka's session remembers the name of a deleted topic, and reports whether another topic has taken it."""
    topic = image.topic_by_name(name)
    is_taken = topic is not None and topic.partition(index) is not None
    return ErrorCode.INCONSISTENT_TOPIC_ID if is_taken else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION


def cut_for(partition: Partition, wanted: FetchRow, request: FetchTable) -> EpochEndOffset | None:
    """Where a follower must truncate its log before it gets records, or None."""
    cut = diverging(partition, wanted)
    return START_AGAIN if cut is None and misses_tombstones(partition, wanted, request) else cut


def has_diverged(partition: Partition, wanted: FetchRow) -> bool:
    """Whether `diverging` finds a place, for a fetch offset within the log."""
    # Only this node has written the records of its own epoch, so a log that ends in it does not diverge.
    return wanted.last_fetched_epoch != partition.appender.leader_epoch and diverging(partition, wanted) is not None


def diverging(partition: Partition, wanted: FetchRow) -> EpochEndOffset | None:
    """Where the follower's log diverges from the leader's, or None (KIP-595)."""
    if wanted.last_fetched_epoch < 0:
        return None
    log = partition.log
    epoch, end_offset = log.epochs.end_offset_for(wanted.last_fetched_epoch, log.appender.log_end_offset)
    if epoch < wanted.last_fetched_epoch or end_offset < wanted.fetch_offset:
        return EpochEndOffset(epoch=epoch, end_offset=end_offset)
    return None


def misses_tombstones(partition: Partition, wanted: FetchRow, request: FetchTable) -> bool:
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


def inherited_ends(partition: Partition, inherited_end: Offset) -> tuple[Offset, Offset]:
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


def check_follower(partition: Partition, current_leader_epoch: LeaderEpoch) -> None:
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
