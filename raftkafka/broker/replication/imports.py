"""Keeps a follower from dropping a log that `rk log adopt` has imported and that the cluster has yet to commit.

Layer 3. The other replicas were empty at the import, and one of them may lead. The follower then *offers* its log: it
repeats its fetch, and asks for no bytes. An empty leader hands the partition over (`LeaderState.on_offer`). A leader with
records of its own does not, and then only the operator can choose between the two logs.
"""

from __future__ import annotations

import logging

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.replication.followed import Followed
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import Offset

_log = logging.getLogger("raftkafka.fetcher")


def keeps_import(followed: Followed, partition: Partition, cut: Offset) -> bool:
    """Whether the log must not be cut back to `cut`. If so, the next fetches offer it. Raises StorageError."""
    log, key = partition.log, partition.topic_partition
    end = log.saved.imported_end
    if cut >= end:
        return False
    # The watermark of a log without records proves nothing, and groups rely on its offsets.
    if log.appender.high_watermark >= end and log.appender.log_start_offset < log.appender.log_end_offset:
        log.saved.forget_import()  # It was committed, so it is a log like any other.
        return False
    if key not in followed.offered:
        followed.offered.add(key)
        _log.warning(
            "%s: node %d leads without the log that was imported here. This node keeps it, and takes over if that "
            "replica is empty",
            partition,
            partition.leader_id,
        )
    cause = (
        f"node {partition.leader_id} leads with other records than those that were imported into {log.directory}. To keep "
        "the leader's, stop this node and move that folder away. Otherwise create the topic anew, and import it again"
    )
    followed.back_off(partition, ErrorCode.NOT_LEADER_OR_FOLLOWER, cause=cause)  # asks again soon, then less often
    return True
