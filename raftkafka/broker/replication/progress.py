"""The leader's side of replication: records how far a follower is, from the rows of its fetch session.

Invariant: a fetch offset counts as progress only in the leader's current epoch, and only if both logs agree up
to that offset (I3).
"""

from __future__ import annotations

from collections.abc import Sequence

from raftkafka.broker.fetch.checks import has_diverged, misses_tombstones, start_for
from raftkafka.broker.fetch.session import FetchSession, SessionRow
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.replication.followed import BEYOND_END, OFFER_BYTES
from raftkafka.model.fetch_table import FetchRow, FetchTable
from raftkafka.model.ids import NO_OFFSET, BrokerEpoch, NodeId, Offset
from raftkafka.model.slices import sliced, sliced_rows


def note_progress(replicas: ReplicaTable, session: FetchSession, request: FetchTable) -> bool:
    """Record the positions that a follower's request lists. Return whether it has all that is committed there."""
    rows, keeps_up = session.rows, True
    for wanted in sliced_rows(request.rows):
        row = rows.get((wanted.topic_id, wanted.partition))
        if row is not None and (partition := replicas.get(row.key)) is not None:
            _note(row, partition, request)
            keeps_up = keeps_up and wanted.fetch_offset >= partition.appender.high_watermark
    return keeps_up


def check_idle(rows: Sequence[SessionRow], session: FetchSession, request: FetchTable) -> None:
    """Check partitions that the request of a follower or a consumer does not list."""
    for row in sliced(rows):
        if (partition := row.partition) is not None:
            if start_for(partition, session.is_follower) != row.sent_log_start:
                session.due[row] = None
            _note_idle(row, partition, request)


def _note_idle(row: SessionRow, partition: Partition, request: FetchTable) -> None:
    """Treat an unlisted partition as requested again: the follower is alive and at the same offset."""
    leader = partition.appender.leader
    if leader is None:
        return
    follower = leader.follower(request.replica_id)
    if follower is None:
        return
    if follower.fetch_offset >= 0 and row.noted_epoch == partition.appender.leader_epoch:
        leader.on_same_fetch(request.replica_id, broker_epoch=request.replica_epoch, now=partition.now())
        if request.replica_id not in leader.isr:
            partition.isr_may_change(partition)
    else:
        # The follower may have learned of its replica before this node did. Its fetch offset was then not recorded, and
        # it will not resend it until records arrive.
        _note(row, partition, request)


def _note(row: SessionRow, partition: Partition, request: FetchTable) -> None:
    wanted, leader = row.asked, partition.appender.leader
    if (
        leader is None
        or partition.appender.offline is not None
        or wanted.current_leader_epoch != partition.appender.leader_epoch
        or request.replica_id not in leader.replicas
    ):
        return
    if wanted.fetch_offset > partition.appender.log_end_offset:
        if wanted.fetch_offset == BEYOND_END:
            partition.follower_starts.report(request.replica_id, wanted.log_start_offset)
        elif wanted.max_bytes == OFFER_BYTES and _has_only_imported(partition):
            leader.on_offer(request.replica_id, request.replica_epoch)
            partition.isr_may_change(partition)
        return
    if has_diverged(partition, wanted):
        return
    if request.replica_id not in leader.isr and not _note_catching_up(partition, wanted, request):
        return
    row.noted_epoch = partition.appender.leader_epoch
    on_replica_fetch(
        partition,
        request.replica_id,
        fetch_offset=wanted.fetch_offset,
        flushed_offset=wanted.flushed_offset,
        broker_epoch=request.replica_epoch,
        log_start_offset=wanted.log_start_offset,
    )


def _has_only_imported(partition: Partition) -> bool:
    """Whether the log is empty, or has only batches of epoch 0. A follower that offers has compared the first of those."""
    end = partition.appender.log_end_offset
    return not end or partition.log.epochs.epoch_at(Offset(end - 1)) <= 0 < partition.appender.leader_epoch


def _note_catching_up(partition: Partition, wanted: FetchRow, request: FetchTable) -> bool:
    """False if the follower has to start again."""
    if misses_tombstones(partition, wanted, request):
        return False
    expiry = partition.log.expiry
    if wanted.fetch_offset < max(partition.appender.high_watermark, expiry.until):
        expiry.catching_up.note(request.replica_id, request.replica_epoch, wanted.fetch_offset)
    else:
        expiry.catching_up.forget(request.replica_id)
    return True


def on_replica_fetch(
    partition: Partition,
    node_id: NodeId,
    *,
    fetch_offset: Offset,
    flushed_offset: Offset,
    broker_epoch: BrokerEpoch,
    log_start_offset: Offset = NO_OFFSET,
) -> None:
    """A follower has everything from `log_start_offset` to `fetch_offset`, and below `flushed_offset` on its disk."""
    leader = partition.appender.leader
    assert leader is not None
    if partition.follower_starts.by_node.get(node_id) != log_start_offset:
        partition.follower_starts.report(node_id, log_start_offset)
    moved = leader.on_fetch(
        node_id,
        fetch_offset=fetch_offset,
        counted_offset=flushed_offset if partition.syncs_always else fetch_offset,
        broker_epoch=broker_epoch,
        now=partition.now(),
    )
    if moved:
        partition.watermark_moved()
    if node_id not in leader.isr:
        partition.isr_may_change(partition)
