"""Every kind of background task, the most that an unexpected exception in it may stop, and the remedy for its problems.

A kind's value names it in the log, in the metrics and in the stalls benchmark. Only a node that cannot trust
its own state ends: the input that breaks a task on one node usually reaches the other nodes too.

Every failure reaches the event loop's exception handler. A node logs and counts it there, and the simulator fails the
run unless it injected the exception.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Final, Self

from raftkafka.model.risks import Action


class Unit(StrEnum):
    """What a failure stops. `TASK` means that only the task's own work is delayed."""

    TASK = "task"
    REQUEST = "request"
    CONNECTION = "connection"
    TRANSACTION = "transaction"
    GROUP = "group"
    LINK = "link"
    PARTITION = "partition"
    NODE = "node"


_RESTARTS: Final = True


class TaskKind(StrEnum):
    """A kind of background task. If it `restarts`, its function must be safe to call again after a failure at any point.

    The other kinds are repeated by whatever started them: a timer, a client or another task.
    """

    unit: Unit
    restarts: bool

    def __new__(cls, label: str, unit: Unit = Unit.TASK, restarts: bool = False) -> Self:
        kind = str.__new__(cls, label)
        kind._value_, kind.unit, kind.restarts = label, unit, restarts
        return kind

    @property
    def remedy(self) -> Action:
        """What the operator does if this work fails in an expected way, or stands still."""
        for action, kinds in _REMEDIES.items():
            if self in kinds:
                return action
        return Action.CHECK_WORK

    # The node would hold a role that it does not fill, or would not know what is on its disk.
    START = "the start of the node", Unit.NODE
    TAKING_OFFICE = "taking office", Unit.NODE
    RAFT_SYNC = "Raft journal sync", Unit.NODE
    RAFT_SNAPSHOT = "Raft snapshot", Unit.NODE
    RECONCILER = "reconciler", Unit.NODE
    ROLE_CHANGES = "role changes", Unit.NODE

    # The node
    MEMBERSHIP = "membership", Unit.TASK, _RESTARTS
    REJOINING = "rejoining", Unit.TASK, _RESTARTS
    START_NOTICES = "notices of the start", Unit.TASK, _RESTARTS
    CATCH_UP = "catching up with the controller", Unit.TASK, _RESTARTS
    GARBAGE_COLLECTION = "garbage collection", Unit.TASK, _RESTARTS
    PARTITION_EVENTS = "log of partition events", Unit.TASK
    RAFT_DIRECTORY = "Raft's directory", Unit.TASK, _RESTARTS
    VOTER_ADDRESSES = "addresses of voters", Unit.TASK, _RESTARTS
    RAFT_DIAL = "Raft connections", Unit.TASK, _RESTARTS
    METADATA_WATCH = "watcher of the metadata", Unit.REQUEST
    CONSOLE = "work for the console", Unit.TASK, _RESTARTS
    FILE_WATCH = "check of certificates and secrets", Unit.TASK, _RESTARTS
    PROBLEM_REVIEW = "review of problems", Unit.TASK, _RESTARTS
    OTHER = "other", Unit.TASK

    # The controller
    CONTROLLER_QUEUE = "controller queue", Unit.REQUEST, _RESTARTS
    INITIALIZATION = "cluster initialization", Unit.TASK, _RESTARTS
    FENCING = "fencing", Unit.TASK
    UPKEEP = "upkeep", Unit.TASK, _RESTARTS
    DISK_REPORT = "disk report", Unit.TASK
    MOVE_GUARD = "guard of moves", Unit.TASK, _RESTARTS
    LEADER_BALANCE = "leader balance", Unit.TASK, _RESTARTS
    SUCCESSORS = "successors", Unit.TASK, _RESTARTS
    RETURNING_VOTERS = "returning voters", Unit.TASK, _RESTARTS

    # Replicas
    REPLICA_LOG = "opening or deleting a log", Unit.PARTITION
    REPLICA_ROLE = "role of a replica", Unit.PARTITION
    REPLICA_APPEND = "append of a follower", Unit.PARTITION
    TRUNCATIONS = "preparation of truncations", Unit.PARTITION
    FETCHER = "fetcher", Unit.TASK, _RESTARTS
    LOG_STARTS = "log starts of followers", Unit.TASK, _RESTARTS
    ISR_PROPOSALS = "ISR proposals", Unit.TASK, _RESTARTS
    ISR_SWEEP = "ISR", Unit.TASK, _RESTARTS

    # Logs
    WATERMARK_CHECKPOINT = "high watermark checkpoint", Unit.TASK, _RESTARTS
    RECOVERY_CHECKPOINT = "recovery point checkpoint", Unit.TASK, _RESTARTS
    LOG_START_CHECKPOINT = "log start checkpoint", Unit.TASK, _RESTARTS
    HISTORY_CHECKPOINT = "history checkpoint", Unit.TASK, _RESTARTS
    JOURNAL_CHECKPOINT = "journal checkpoint", Unit.TASK, _RESTARTS
    JOURNAL_COMMIT = "journal commit", Unit.PARTITION
    FLUSH = "flush", Unit.TASK, _RESTARTS
    RETENTION = "retention", Unit.TASK, _RESTARTS
    BACKLOGS = "retention of backlogs", Unit.TASK, _RESTARTS
    COMPACTION = "compaction", Unit.TASK, _RESTARTS
    PRODUCER_EXPIRY = "producer id expiration", Unit.TASK, _RESTARTS

    # Groups
    INTERNAL_TOPIC = "creation of an internal topic", Unit.REQUEST
    COORDINATOR_WRITE = "write of a coordinator", Unit.REQUEST
    GROUP_LOAD = "loading of groups", Unit.PARTITION, _RESTARTS
    GROUP_TIMER = "timeouts of a group", Unit.GROUP
    OFFSET_EXPIRY = "expiry of committed offsets", Unit.TASK, _RESTARTS
    SHARE_STATES = "the states of share groups", Unit.GROUP
    SHARE_CALLS = "calls to members of share groups", Unit.TASK, _RESTARTS
    SHARE_CALL = "a call to members of share groups", Unit.REQUEST
    SHARE_UPKEEP = "upkeep of share groups", Unit.TASK, _RESTARTS
    DEAD_LETTERS = "dead letters", Unit.GROUP, _RESTARTS

    # Delayed delivery
    SCHEDULE_REPLAY = "reading of a schedule", Unit.TASK, _RESTARTS
    SCHEDULE_DELIVERY = "delivery of a schedule", Unit.TASK, _RESTARTS
    CLOCK_COMPARISON = "comparison of clocks", Unit.TASK

    # Transactions
    PRODUCER_IDS = "producer ids", Unit.REQUEST
    TRANSACTION_LOAD = "loading of transactions", Unit.PARTITION, _RESTARTS
    TRANSACTION_END = "end of a transaction", Unit.TRANSACTION, _RESTARTS
    TRANSACTION_TIMEOUTS = "timeouts of transactions", Unit.TRANSACTION
    MARKERS = "transaction markers", Unit.TRANSACTION
    TRANSACTION_EXPIRY = "expiry of transactional ids", Unit.TASK, _RESTARTS

    # Links
    LINK_FOLLOWER = "link follower", Unit.LINK, _RESTARTS
    LINK_COPIER = "link copier", Unit.LINK, _RESTARTS
    LINK_FETCHER = "link fetcher", Unit.LINK
    LINK_COPY = "copy of a partition", Unit.PARTITION

    # Tiered storage
    TIER_PROBE = "probe of the object store", Unit.TASK, _RESTARTS
    TIER_ROUNDS = "rounds of tiered partitions", Unit.TASK, _RESTARTS
    TIER_UPLOAD = "uploads", Unit.TASK, _RESTARTS
    TIER_RETENTION = "retention of tiered partitions", Unit.TASK
    TIER_COMMITS = "commits of uploads", Unit.TASK, _RESTARTS
    TIER_DOWNLOAD = "download", Unit.REQUEST
    TIER_PRESSURE = "relief of full disks", Unit.TASK, _RESTARTS
    TIER_CLAIM = "claim on the object store", Unit.TASK, _RESTARTS
    TIER_SWEEP = "sweep of the object store", Unit.TASK, _RESTARTS
    BACKUP_ROUNDS = "rounds of the backup", Unit.TASK, _RESTARTS
    BACKUP_MERGES = "merges in the backup"
    BACKUP_VERIFICATION = "verification of a backup", Unit.REQUEST
    RESTORE = "restore", Unit.TASK, _RESTARTS

    # The schema registry
    SCHEMA_FOLLOWER = "follower of the schemas", Unit.TASK, _RESTARTS
    SCHEMA_READS = "reads of the schemas", Unit.REQUEST, _RESTARTS

    # The ZooKeeper port
    ZOOKEEPER_CLIENT = "zookeeper clients", Unit.CONNECTION
    ZOOKEEPER_SESSIONS = "zookeeper sessions", Unit.TASK, _RESTARTS
    ZOOKEEPER_UPKEEP = "zookeeper upkeep", Unit.TASK


_REMEDIES: Final[dict[Action, set[TaskKind]]] = {
    Action.CHECK_DISK: {
        TaskKind.RAFT_SYNC,
        TaskKind.RAFT_SNAPSHOT,
        TaskKind.RAFT_DIRECTORY,
        TaskKind.REPLICA_LOG,
        TaskKind.TRUNCATIONS,
        TaskKind.LOG_STARTS,
        TaskKind.WATERMARK_CHECKPOINT,
        TaskKind.RECOVERY_CHECKPOINT,
        TaskKind.LOG_START_CHECKPOINT,
        TaskKind.HISTORY_CHECKPOINT,
        TaskKind.JOURNAL_CHECKPOINT,
        TaskKind.JOURNAL_COMMIT,
        TaskKind.FLUSH,
        TaskKind.RETENTION,
        TaskKind.COMPACTION,
    },
    Action.CHECK_NETWORK: {TaskKind.MEMBERSHIP, TaskKind.CATCH_UP, TaskKind.VOTER_ADDRESSES, TaskKind.RAFT_DIAL},
    Action.CHECK_REPLICAS: {
        TaskKind.REPLICA_ROLE,
        TaskKind.REPLICA_APPEND,
        TaskKind.FETCHER,
        TaskKind.ISR_PROPOSALS,
        TaskKind.ISR_SWEEP,
    },
    Action.CHECK_TRANSACTIONS: {
        TaskKind.TRANSACTION_END,
        TaskKind.TRANSACTION_TIMEOUTS,
        TaskKind.MARKERS,
    },
    Action.CHECK_DEAD_LETTERS: {TaskKind.DEAD_LETTERS},
    Action.REDUCE_BACKLOG: {TaskKind.BACKLOGS},
    Action.CHECK_SCHEDULES: {TaskKind.SCHEDULE_REPLAY, TaskKind.SCHEDULE_DELIVERY},
    Action.CHECK_LINK: {TaskKind.LINK_FOLLOWER, TaskKind.LINK_COPIER, TaskKind.LINK_FETCHER, TaskKind.LINK_COPY},
    Action.CHECK_STORE: {
        TaskKind.TIER_PROBE,
        TaskKind.TIER_ROUNDS,
        TaskKind.TIER_UPLOAD,
        TaskKind.TIER_RETENTION,
        TaskKind.TIER_COMMITS,
        TaskKind.TIER_DOWNLOAD,
        TaskKind.TIER_PRESSURE,
        TaskKind.TIER_CLAIM,
        TaskKind.TIER_SWEEP,
    },
    Action.CHECK_BACKUP: {TaskKind.BACKUP_ROUNDS, TaskKind.BACKUP_MERGES, TaskKind.BACKUP_VERIFICATION},
    Action.CHECK_RESTORE: {TaskKind.RESTORE},
    Action.CHECK_REGISTRY: {TaskKind.SCHEMA_FOLLOWER, TaskKind.SCHEMA_READS},
}
"""The kinds that have a command or a runbook of their own. `model.risks` words each remedy."""
