"""How each kind of background task is made to run. A kind that is missing here fails `test_problems.py`."""

from __future__ import annotations

from typing import Final

from raftkafka.broker.jobs.task_kinds import TaskKind
from tests.simulation.problems import workloads
from tests.simulation.problems.workloads import Workload

_KINDS_OF_WORKLOADS: Final = (
    (workloads.IDLE, "WATERMARK_CHECKPOINT RECOVERY_CHECKPOINT LOG_START_CHECKPOINT RETENTION COMPACTION"),
    (workloads.IDLE, "PRODUCER_EXPIRY OFFSET_EXPIRY TRANSACTION_EXPIRY SHARE_UPKEEP BACKLOGS ISR_SWEEP"),
    (workloads.IDLE, "FILE_WATCH PROBLEM_REVIEW RAFT_DIRECTORY VOTER_ADDRESSES"),
    (workloads.IDLE_CLUSTER, "MEMBERSHIP"),
    (workloads.FLUSHES, "FLUSH"),
    (workloads.NEW_CONTROLLER, "START RAFT_DIAL TAKING_OFFICE FENCING ISR_PROPOSALS"),
    (workloads.RESTART, "START_NOTICES REJOINING INITIALIZATION"),
    (workloads.RESTART, "UPKEEP MOVE_GUARD LEADER_BALANCE SUCCESSORS RETURNING_VOTERS"),
    (workloads.NEW_TOPIC, "CONTROLLER_QUEUE PARTITION_EVENTS HISTORY_CHECKPOINT PRODUCER_IDS"),
    (workloads.NEW_TOPIC, "JOURNAL_CHECKPOINT JOURNAL_COMMIT"),
    (workloads.REPLICATED_TOPIC, "RAFT_SYNC RECONCILER DISK_REPORT REPLICA_ROLE REPLICA_APPEND LOG_STARTS"),
    (workloads.WIDE_TOPIC, "ROLE_CHANGES"),
    (workloads.MANY_TOPICS, "RAFT_SNAPSHOT"),
    (workloads.UNKNOWN_TOPIC, "CATCH_UP"),
    (workloads.DAMAGED_REPLICA, "REPLICA_LOG FETCHER"),
    (workloads.DIVERGENCE, "TRUNCATIONS"),
    (workloads.GROUP, "INTERNAL_TOPIC GROUP_LOAD GROUP_TIMER"),
    (workloads.SHARE_GROUP, "COORDINATOR_WRITE SHARE_STATES DEAD_LETTERS"),
    (workloads.TOURING_SHARE_GROUP, "SHARE_CALLS SHARE_CALL"),
    (workloads.SCHEDULE, "SCHEDULE_REPLAY SCHEDULE_DELIVERY"),
    (workloads.REPLICATED_SCHEDULE, "CLOCK_COMPARISON"),
    (workloads.TRANSACTIONS, "TRANSACTION_LOAD TRANSACTION_END TRANSACTION_TIMEOUTS MARKERS"),
    (workloads.LINK, "LINK_FOLLOWER LINK_COPIER LINK_FETCHER"),
    (workloads.TIERED_LINK, "LINK_COPY"),
    (workloads.RESTART_WITH_STORE, "TIER_PROBE"),
    (workloads.TIERED_TOPIC, "TIER_CLAIM TIER_SWEEP TIER_ROUNDS TIER_UPLOAD TIER_COMMITS TIER_PRESSURE"),
    (workloads.TIERED_TOPIC, "TIER_RETENTION TIER_DOWNLOAD"),
    (workloads.BACKUP, "BACKUP_ROUNDS BACKUP_MERGES BACKUP_VERIFICATION RESTORE"),
    (workloads.ZOOKEEPER, "ZOOKEEPER_CLIENT ZOOKEEPER_SESSIONS ZOOKEEPER_UPKEEP"),
)
SIMULATED: Final[dict[TaskKind, Workload]] = {
    TaskKind[name]: workload for workload, names in _KINDS_OF_WORKLOADS for name in names.split()
}

IN_A_PROCESS: Final = (
    TaskKind.GARBAGE_COLLECTION,
    TaskKind.CONSOLE,
    TaskKind.METADATA_WATCH,
    TaskKind.SCHEMA_FOLLOWER,
    TaskKind.SCHEMA_READS,
)
"""A simulated node has no HTTP port and no process of its own. `tests/integration/problems/test_problems.py` runs these."""

NOT_A_TASK: Final = (TaskKind.OTHER,)
"""This kind stands for the errors that asyncio itself reports. `tests/integration/problems/test_problems.py` covers it."""

_SYNCHRONOUS: Final = "it is a step that waits for nothing"
CANNOT_HANG: Final = {
    TaskKind.METADATA_WATCH: _SYNCHRONOUS,
    TaskKind.REPLICA_ROLE: _SYNCHRONOUS,
    TaskKind.REPLICA_APPEND: _SYNCHRONOUS,
    TaskKind.JOURNAL_COMMIT: _SYNCHRONOUS,
    TaskKind.COORDINATOR_WRITE: _SYNCHRONOUS,
    TaskKind.GROUP_TIMER: _SYNCHRONOUS,
    TaskKind.TIER_RETENTION: "it is a step of TIER_UPLOAD, which stalls in its place",
}
