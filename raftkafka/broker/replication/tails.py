"""Judges a follower's log that ends where the leader's begins. The leader then has no epochs to compare it with.

It changes nothing. Invariant (I3): a follower continues only records that are known to be the leader's.
"""

from __future__ import annotations

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.fetch import FetchPartitionResponse
from raftkafka.model.ids import Offset
from raftkafka.storage.batches import walk


def _shares_last_epoch(partition: Partition, records: bytes | memoryview) -> bool:
    """Whether the leader's log goes on in the epoch of this log's last batch, which proves that the two agree."""
    first = next(walk(records), None)
    last_epoch = partition.log.epochs.epoch_at(Offset(partition.appender.log_end_offset - 1))
    return last_epoch == (partition.appender.leader_epoch if first is None else first.leader_epoch)


def may_differ(partition: Partition, response: FetchPartitionResponse) -> bool:
    """Whether a tiered log may have other records than the store, as after an unclean election.

    It would keep them until it has found their offsets in the store, and might serve them meanwhile.
    """
    head = partition.head
    end = partition.appender.log_end_offset
    if end != response.log_start_offset or end <= max(partition.appender.log_start_offset, head.start):
        return False
    # Such a follower has caught up, so it may join the ISR before this check.
    if end == head.end and head.last_epoch >= 0:
        return partition.log.epochs.epoch_at(Offset(end - 1)) != head.last_epoch
    is_in_sync = partition.state is not None and partition.node_id in partition.state.isr
    return not is_in_sync and not _shares_last_epoch(partition, response.records)
