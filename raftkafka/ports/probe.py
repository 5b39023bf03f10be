"""The interface to the metrics: `Probe` receives events, and `BrokerStatistics` is read at scrape time."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final, Protocol

from raftkafka.model.api.links import DescribedLink
from raftkafka.model.api.node_files import FileProblem
from raftkafka.model.api.problems import NodeProblem
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.risks import Risk
from raftkafka.model.zookeeper.errors import ZkErrorCode

GROUP_OFFSETS_MAX: Final = 2000
"""Clients choose group ids, so this limit keeps the size of a scrape bounded."""
GROUP_ID_MAX_CHARS: Final = 255
"""Groups with longer ids get no per-offset series."""
SCHEDULES_MAX: Final = 2000
"""The schedules that are most late get series, so that alerts see them."""
SHARE_GROUPS_MAX: Final = 250
"""Share groups whose records a leader counts separately."""


class Probe(Protocol):
    def request(self, api: str, error: ErrorCode, seconds: float, count: int = 1) -> None:
        """Record `count` requests, each timed from reading its last byte to writing its response to the socket."""
        ...

    def connection_opened(self, listener: str) -> None: ...

    def connection_closed(self, listener: str) -> None: ...

    def kafka_connections(self, listener: str, change: int) -> None:
        """Add `change` to the number of open connections that use Kafka's protocol."""
        ...

    def kafka_request(self, api: str, count: int) -> None: ...

    def plain_frames(self, api: str, count: int, *, is_kafka: bool) -> None:
        """Count requests that the driver has served. With `is_kafka`, this includes `kafka_request`."""
        ...

    def malformed_frame(self, listener: str) -> None: ...

    def log_sync(self, seconds: float, files: int) -> None: ...

    def raft_commit(self, seconds: float) -> None:
        """Record the time from a local proposal to its result."""
        ...

    def raft_sync(self, seconds: float) -> None: ...

    def loop_delay(self, seconds: float) -> None:
        """Record how late a timer fired, which shows how long the event loop was blocked."""
        ...

    def leader_election(self) -> None:
        """A partition was given a new leader by this controller."""
        ...

    def isr_change(self, *, shrink: bool) -> None: ...

    def throttled(self, quota: str, seconds: float) -> None:
        """A client exceeded its quota and is throttled for `seconds`."""
        ...

    def fetch_paced(self, seconds: float) -> None:
        """The next request of a librdkafka consumer is delayed by `seconds` (docs/design/fetch.md)."""
        ...

    def watch_fetch_memory(self, read: Callable[[], tuple[FetchMemoryStatistics, ...]]) -> None:
        """Call `read` at each scrape."""
        ...

    def login_refused(self, listener: str) -> None:
        """A client failed to authenticate."""
        ...

    def zookeeper_request(self, operation: str, error: ZkErrorCode, seconds: float) -> None:
        """Record an answered ZooKeeper request. `operation` comes from a bounded set of names."""
        ...

    def zookeeper_sessions_expired(self, count: int) -> None:
        """This controller has expired sessions that timed out."""
        ...


class NullProbe:
    """A probe that discards all events."""

    def request(self, api: str, error: ErrorCode, seconds: float, count: int = 1) -> None: ...
    def connection_opened(self, listener: str) -> None: ...
    def connection_closed(self, listener: str) -> None: ...
    def kafka_connections(self, listener: str, change: int) -> None: ...
    def kafka_request(self, api: str, count: int) -> None: ...
    def plain_frames(self, api: str, count: int, *, is_kafka: bool) -> None: ...
    def malformed_frame(self, listener: str) -> None: ...
    def log_sync(self, seconds: float, files: int) -> None: ...
    def raft_commit(self, seconds: float) -> None: ...
    def raft_sync(self, seconds: float) -> None: ...
    def loop_delay(self, seconds: float) -> None: ...
    def leader_election(self) -> None: ...
    def isr_change(self, *, shrink: bool) -> None: ...
    def throttled(self, quota: str, seconds: float) -> None: ...
    def fetch_paced(self, seconds: float) -> None: ...
    def watch_fetch_memory(self, read: Callable[[], tuple[FetchMemoryStatistics, ...]]) -> None: ...
    def login_refused(self, listener: str) -> None: ...
    def zookeeper_request(self, operation: str, error: ZkErrorCode, seconds: float) -> None: ...
    def zookeeper_sessions_expired(self, count: int) -> None: ...


@frozen
class PartitionStatistics:
    """One replica on this node. The byte and record counters start at 0 when the process starts."""

    topic: str
    partition: int
    is_leader: bool
    log_start_offset: int
    high_watermark: int
    log_end_offset: int
    size_bytes: int
    replicas: int
    isr_size: int
    least_isr: int = 1
    has_leader: bool = True
    bytes_in: int = 0
    records_in: int = 0
    bytes_out: int = 0
    is_offline: bool = False

    @property
    def is_under_replicated(self) -> bool:
        """True only on the leader, as in Kafka, so that each partition counts once in the cluster."""
        return self.is_leader and self.isr_size < self.replicas

    @property
    def is_under_min_isr(self) -> bool:
        """True only on the leader, if the ISR is smaller than the `least_isr` that acks=all requires."""
        return self.is_leader and self.isr_size < self.least_isr


@frozen
class FetchMemoryStatistics:
    """One share of `fetch.memory.max.bytes`. `waits` counts the fetches that had to wait since the start of the process."""

    share: str
    max_bytes: int
    used_bytes: int
    waiting: int
    waits: int


@frozen
class LogDirectoryStatistics:
    """The state and size of one log directory. `size_bytes` is the size of the logs. Free space and capacity describe
    the file system; if it does not respond, they are None and the directory counts as offline.
    """

    path: str
    is_online: bool
    size_bytes: int
    free_bytes: int | None
    capacity_bytes: int | None


@frozen
class RaftPeerStatistics:
    """Another voter, or a connected observer. `entries_behind` is known to the leader alone, None elsewhere."""

    node_id: int
    is_voter: bool
    is_connected: bool
    entries_behind: int | None


@frozen
class RaftStatistics:
    """`leader_id` is -1 while no leader is known. `leader_silence_s` is None before the first contact, and 0 on the
    leader. `votes` has each voter's id and whether its vote counts; it is filled only on the leader.

    `leader_changes` is a counter since the start of the process.
    """

    term: int
    is_leader: bool
    leader_id: int
    commit_index: int
    applied_index: int
    last_index: int = 0
    leader_silence_s: float | None = None
    backoff_s: float = 0.0
    votes: tuple[tuple[int, bool], ...] = ()
    leader_changes: int = 0
    voters: int = 0
    peers: tuple[RaftPeerStatistics, ...] = ()


@frozen
class ClusterStatistics:
    """Cluster-wide figures from the controller's metadata."""

    brokers_active: int
    brokers_fenced: int
    topics: int
    partitions: int
    partitions_without_leader: int
    partitions_off_preferred_leader: int
    risks: tuple[Risk, ...] = ()


@frozen
class GroupOffsetStatistics:
    """A committed offset. `lag` is its distance to the high watermark, or None if this node has no replica."""

    group: str
    topic: str
    partition: int
    committed_offset: int
    lag: int | None


@frozen
class GroupStatistics:
    """The groups that this node coordinates. `states` counts groups by state, and `loading` the partitions being
    loaded.

    `members` is the total over all groups. `offsets` lists at most GROUP_OFFSETS_MAX of the `committed_offsets`.
    `commits` (of offsets) and `rebalances` are counters since the start of the process.
    """

    states: tuple[tuple[str, int], ...] = ()
    members: int = 0
    offsets: tuple[GroupOffsetStatistics, ...] = ()
    committed_offsets: int = 0
    commits: int = 0
    rebalances: int = 0
    loading: int = 0


@frozen
class ShareOffsetStatistics:
    """The stored state of a share-partition. `unfinished` counts the records below `next_offset` that are neither
    accepted nor archived, including those with `letters_due`. `lag` is None if this node has no replica.
    """

    group: str
    topic: str
    partition: int
    start_offset: int
    next_offset: int
    unfinished: int
    letters_due: int
    lag: int | None


@frozen
class ScheduleStatistics:
    """A schedule in the partitions that this node leads."""

    topic: str
    waiting: int
    late_s: float


@frozen
class ShareGroupStatistics:
    """A share group in the partitions that this node leads. The empty name stands for all groups beyond the limit."""

    group: str
    outcomes: Mapping[str, int]
    blocked_letters: int = 0


@frozen
class ShareStatistics:
    """Share group figures. `offsets` are those of the groups that this node coordinates, at most GROUP_OFFSETS_MAX.

    `oldest_waiting_s` has the SHARE_GROUPS_MAX groups whose records have waited longest in the partitions that it leads.
    """

    sessions: int = 0
    loaded_partitions: int = 0
    groups: tuple[ShareGroupStatistics, ...] = ()
    offsets: tuple[ShareOffsetStatistics, ...] = ()
    omitted_offsets: int = 0
    oldest_waiting_s: tuple[tuple[str, float], ...] = ()


@frozen
class TransactionStatistics:
    """`open` counts the open transactions that this node coordinates. `oldest_open_s` is the age of the oldest, or 0.

    `hanging_partitions` counts only partitions that this node leads. The last three fields are counters since the start
    of the process.
    """

    open: int = 0
    oldest_open_s: float = 0
    hanging_partitions: int = 0
    committed: int = 0
    aborted: int = 0
    timed_out: int = 0


@frozen
class ZooKeeperStatistics:
    """Statistics of the ZooKeeper port. Pending requests and watches are per node; sessions and the tree are
    cluster-wide.

    `data_bytes` and `nodes` count stored znodes, not those rendered from the metadata.
    """

    outstanding: int
    watches: int
    sessions: int
    nodes: int
    ephemerals: int
    data_bytes: int


@frozen
class TraceStatistics:
    """Counters of the sampled spans of a node that exports traces."""

    exported: int
    refused: int
    """The collector rejected these spans or was unreachable."""
    overflowed: int
    """These spans were dropped because the queue was full."""


@frozen
class TierStatistics:
    """The metrics' table explains the fields. `works` has each kind of work, its problems and its failures so far."""

    works: tuple[tuple[str, int, int], ...]
    local_bytes: int
    remote_bytes: int
    upload_lag_bytes: int
    upload_stall_seconds: float
    uploaded_bytes: int
    downloaded_bytes: int
    cache_bytes: int
    freed_bytes: int
    deleted_objects: int


@frozen
class BrokerStatistics:
    """The state of one node at one moment. `waiting_requests` counts the requests in purgatory; `time_ms` is the wall
    clock.

    `cluster` and `links` are set only on the controller.
    """

    node_id: int
    cluster_id: str
    is_fenced: bool
    raft: RaftStatistics
    time_ms: int = 0
    cluster: ClusterStatistics | None = None
    log_directories: tuple[LogDirectoryStatistics, ...] = ()
    hangs: tuple[tuple[str, bool], ...] = ()
    """Each log directory and Raft's directory, and whether its disk hangs."""
    partitions: tuple[PartitionStatistics, ...] = ()
    waiting_requests: int = 0
    groups: GroupStatistics = GroupStatistics()
    shares: ShareStatistics = ShareStatistics()
    schedules: tuple[ScheduleStatistics, ...] = ()
    transactions: TransactionStatistics = TransactionStatistics()
    links: tuple[DescribedLink, ...] = ()
    zookeeper: ZooKeeperStatistics | None = None
    traces: TraceStatistics | None = None
    tiers: TierStatistics | None = None
    backup_s: tuple[float, float] | None = None
    """The time of the backup's newest complete point, and its interval."""
    certificates: tuple[tuple[str, float], ...] = ()
    """Each listener and the expiry time of its certificate chain, in seconds since the epoch."""
    file_problems: tuple[FileProblem, ...] = ()
    problems: tuple[NodeProblem, ...] = ()
    """The background work that fails or stands still, without names."""


ReadStatistics = Callable[[], BrokerStatistics]
