"""The state of a partition reassignment (KIP-455).

Pure. `replicas` lists the target in order, followed by the replicas that await removal. `adding` were not
replicas before the reassignment; `removing` are not in the target. So the target is `replicas` without `removing`, and
a cancellation returns to `replicas` without `adding`. Invariants:
- I1, I4: an ISR member is removed only when all remaining replicas are in the current ISR (a cancellation needs only
  `min.insync.replicas` of them), so a reassignment never leaves fewer in-sync replicas than promised. An added member
  that a later reassignment drops also stays until then; it is in both `adding` and `removing`.
- I4: the leader epoch increases whenever a replica is removed. If the same broker gets the partition again, its delayed
  fetches are rejected and cannot report progress for a deleted log.

A new reassignment may replace a running one. Cancelling the new one restores the replicas from before the first.
Replicas that only a replaced reassignment needed are removed immediately, unless they are in the ISR. If a leader's ISR
change completes a reassignment that removes this leader, `AlterPartition` returns NEW_LEADER_ELECTED.
"""

from __future__ import annotations

from collections.abc import Iterable
from collections.abc import Set as AbstractSet
from dataclasses import replace

from raftkafka.metadata.image import PartitionState
from raftkafka.model.ids import NO_NODE, LeaderEpoch, NodeId, PartitionEpoch


def in_progress(partition: PartitionState) -> bool:
    """True until the target is reached or the reassignment is cancelled."""
    return bool(partition.adding or partition.removing)


def target(partition: PartitionState) -> tuple[NodeId, ...]:
    """The target replicas, or the current ones if there is no reassignment."""
    return _without(partition.replicas, partition.removing)


def origin(partition: PartitionState) -> tuple[NodeId, ...]:
    """The replicas before the reassignment, or the current ones if there is none."""
    return _without(partition.replicas, partition.adding)


def replication_factor(partition: PartitionState) -> int:
    """The number of replicas without those that a move is adding.

    It caps `min.insync.replicas` on the leader, so that a partition with one replica accepts writes while it is copied.
    """
    return len(partition.replicas) - len(partition.adding)


def begun(partition: PartitionState, wanted: tuple[NodeId, ...]) -> PartitionState:
    """Start a reassignment to `wanted`, replacing any in progress.

    Unwanted replicas from an earlier reassignment are removed at once unless the partition relies on them. The caller
    must then call `settled`, because the target may already be reached.
    """
    before = origin(partition)
    holds = {*partition.isr, *partition.elr}
    stays = tuple([each for each in partition.replicas if each not in wanted and (each in before or each in holds)])
    replicas = (*wanted, *stays)
    return _moved(partition, replicas, adding=_without(replicas, before), removing=stays)


def reverted(partition: PartitionState, *, min_insync_replicas: int) -> PartitionState:
    """Cancel the reassignment in progress.

    This is immediate unless it leaves fewer in-sync replicas than `min.insync.replicas` and the replication factor
    require. In that case, added ISR members stay until the original replicas are in sync again. Kafka removes them
    regardless, and refuses only if no in-sync replica remains; that can leave records acknowledged by two disks on only
    one.
    """
    before = origin(partition)
    isr = _without(partition.isr, partition.adding)
    if len(isr) < min(min_insync_replicas, len(before)):
        return begun(partition, before)
    return _moved(partition, before, adding=(), removing=())


def settled(before: PartitionState, after: PartitionState, active: AbstractSet[NodeId]) -> PartitionState:
    """`after`, with its reassignment completed if every replica of the target is in the ISR, and led by a replica.

    `before` is the partition before the change that led to `after`: both changes share one epoch increment. Kafka's
    counterpart is `PartitionReassignmentReplicas.maybeCompleteReassignment`; as in the ZooKeeper-era controller, the
    replicas that stay have to be in sync as well as those that are added.
    """
    if after.replicas is before.replicas and not in_progress(after):
        return after
    replicas = after.replicas
    if in_progress(after) and set(target(after)) <= set(after.isr):
        replicas = target(after)
        after = replace(after, replicas=replicas, adding=(), removing=())
    isr = tuple([each for each in after.isr if each in replicas])
    elr = tuple([each for each in after.elr if each in replicas])
    emptied = tuple([each for each in after.emptied if each in replicas])
    leader = after.leader
    if leader not in (NO_NODE, *replicas):
        leader = next((each for each in replicas if each in isr and each in active), NO_NODE)
    gone = not set(before.replicas) <= set(replicas)
    leader_epoch = after.leader_epoch
    if leader_epoch == before.leader_epoch and (gone or leader != before.leader):
        leader_epoch = LeaderEpoch(leader_epoch + 1)
    same = (isr, elr, leader, leader_epoch) == (after.isr, after.elr, after.leader, after.leader_epoch)
    if same and emptied == after.emptied:
        return after
    return replace(
        after,
        isr=isr,
        elr=elr,
        leader=leader,
        leader_epoch=leader_epoch,
        last_known_leader=leader if leader != NO_NODE else after.last_known_leader,
        emptied=emptied,
    )


def _moved(
    partition: PartitionState, replicas: tuple[NodeId, ...], *, adding: tuple[NodeId, ...], removing: tuple[NodeId, ...]
) -> PartitionState:
    if (replicas, adding, removing) == (partition.replicas, partition.adding, partition.removing):
        return partition
    return replace(
        partition,
        replicas=replicas,
        adding=adding,
        removing=removing,
        partition_epoch=PartitionEpoch(partition.partition_epoch + 1),
    )


def _without(replicas: tuple[NodeId, ...], those: Iterable[NodeId]) -> tuple[NodeId, ...]:
    left_out = set(those)
    return tuple([each for each in replicas if each not in left_out])
