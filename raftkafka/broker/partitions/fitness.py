"""Decides whether a replica is fit to lead, to fetch and to stay in the ISR, given the state of its log and its disk.

The node's heartbeats report the unfit replicas, and the controller then moves their duties to other replicas.

A leader on a full disk hands over after one second, in which its followers learn the high watermark. If it is alone in
the ISR, it leaves its last records uncommitted until it can append again. The exception is a leader that must commit
them before it may serve consumers at all.

A directory is suspect while Raft's disk hangs, and for one to three timeouts after a repeated hang. Its replicas then
lead and rejoin only where the ISR would otherwise have fewer members than two, or than `min.insync.replicas`. This
limits flapping, and cannot prolong a pause of all disks.
"""

from __future__ import annotations

from raftkafka.broker.partitions.disk_space import Health
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.errors import CorruptionError


def is_damaged(partition: Partition) -> bool:
    """Whether acknowledged records may be lost: the log is corrupt, or a sync failed under a policy that
    acknowledges before syncing.
    """
    if isinstance(partition.offline, CorruptionError):
        return True
    return partition.offline is not None and not partition.appender.counts_flushed


def waits_for_disk(partition: Partition) -> bool:
    """Whether the replica should neither lead nor fetch, because its disk hangs or is suspect.

    See docs/design/recovery.md.
    """
    health = partition.space.health
    state = partition.state
    if health is not Health.SUSPECT or state is None:
        return health is Health.HUNG
    # A suspicion removes no follower that keeps up, and never stops the writes or leaves them with one copy.
    is_in_sync = partition.node_id in state.isr
    if is_in_sync and partition.leader is None:
        return False
    others_in_sync = len(state.isr) - is_in_sync
    return others_in_sync >= max(2, partition.min_insync_replicas)


def should_step_back(partition: Partition) -> bool:
    """True when the replica lacks space or waits for its disk, and is in an ISR that has other members."""
    state = partition.state
    is_finishing = partition.leader is not None and partition.space.has_just_filled
    is_unfit = (partition.lacks_space and not is_finishing) or waits_for_disk(partition)
    return is_unfit and state is not None and len(state.isr) > 1 and partition.node_id in state.isr
