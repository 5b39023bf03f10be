"""The settings of a node, parsed once into one frozen value. Keys in `server.properties` are named beside each field.

Defaults are Kafka's unless a comment says why not.
"""

from __future__ import annotations

from dataclasses import field
from enum import Enum
from pathlib import Path
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId
from raftkafka.settings.address_limits import AddressLimit
from raftkafka.settings.sasl import SaslSettings
from raftkafka.settings.tls import TlsSettings
from raftkafka.settings.topics.others import TopicValues

INT64_MAX: Final = (1 << 63) - 1
"""Kafka's way of saying that there is no limit."""

_KAFKAS_INTERVALS_MS: Final = {"heartbeat_interval_ms": 5_000, "assignment_interval_ms": 1_000}


class FlushPolicy(Enum):
    """The values of `log.flush.policy`: how durable a record is when acks=all acknowledges it.

    GROUP: synced to the disks of the leader and of the in-sync replicas, one sync serving all batches that wait. OS: in
    the page caches (Kafka's default). INTERVAL: as OS, and synced every `log.flush.interval.ms`.
    """

    GROUP = "group"
    OS = "os"
    INTERVAL = "interval"


class ReplicaSelector(Enum):
    """The values of `replica.selector.class`: from which replica a consumer with a `client_rack` reads (KIP-392).

    LEADER: from the leader. RACK_AWARE: from an in-sync one in its rack, if there is any.
    """

    LEADER = "LeaderSelector"
    RACK_AWARE = "RackAwareReplicaSelector"


@frozen
class Listener:
    """Where to listen, or what to advertise.

    Host "" is every interface (an advertised "" is this host's name). Port 0 (tests, embedding) takes a free one.
    """

    name: str
    host: str
    port: int

    def __str__(self) -> str:
        return f"{self.name}://{self.host}:{self.port}"


@frozen
class Voter:
    """One entry of `controller.quorum.voters` (`1@host:9093`)."""

    node_id: NodeId
    host: str
    port: int


@frozen
class LogSettings(TopicValues):
    """The settings of all logs, and the broker's values of the topic configs. A topic's own config takes precedence."""

    retention_check_interval_ms: int = 300_000  # log.retention.check.interval.ms
    remote_copy_bytes_per_s: int = INT64_MAX  # remote.log.manager.copy.max.bytes.per.second
    remote_fetch_bytes_per_s: int = INT64_MAX  # remote.log.manager.fetch.max.bytes.per.second
    cleaner_backoff_ms: int = 15_000  # log.cleaner.backoff.ms
    cleaner_dedupe_buffer_bytes: int = 128 << 20  # log.cleaner.dedupe.buffer.size
    open_segments_max: int = 1_024  # log.open.segments.max (ours)
    flush_policy: FlushPolicy = FlushPolicy.GROUP  # log.flush.policy (ours)
    flush_interval_ms: int = 1_000  # log.flush.interval.ms, under INTERVAL
    journal_bytes: int = 128 << 20  # log.journal.bytes (ours), under GROUP
    disk_hang_timeout_ms: int = 20_000  # disk.hang.timeout.ms (ours)
    producer_id_expiration_ms: int = 86_400_000  # producer.id.expiration.ms
    producer_id_expiration_check_interval_ms: int = 600_000  # producer.id.expiration.check.interval.ms


@frozen
class ReplicaSettings:
    lag_time_max_ms: int = 30_000  # replica.lag.time.max.ms
    fetch_max_bytes: int = 1 << 20  # replica.fetch.max.bytes, per partition
    fetch_response_max_bytes: int = 10 << 20  # replica.fetch.response.max.bytes
    fetch_wait_max_ms: int = 500  # replica.fetch.wait.max.ms
    fetch_min_bytes: int = 1  # replica.fetch.min.bytes
    fetch_backoff_ms: int = 100  # replica.fetch.backoff.ms; Kafka 1000: failover would wait for it
    high_watermark_checkpoint_interval_ms: int = 5_000  # replica.high.watermark.checkpoint.interval.ms
    leader_throttled_rate: int = (1 << 63) - 1  # leader.replication.throttled.rate, bytes per second
    follower_throttled_rate: int = (1 << 63) - 1  # follower.replication.throttled.rate


class Founding(Enum):
    """When a voter with an empty Raft log takes part in founding a cluster."""

    WITH_MAJORITY = "with a majority"
    WITH_ALL = "with all voters"
    """A voter that is down may have the cluster's data."""
    NEVER = "never"


@frozen
class ControllerSettings:
    broker_session_timeout_ms: int = 9_000  # broker.session.timeout.ms
    broker_heartbeat_interval_ms: int = 2_000  # broker.heartbeat.interval.ms
    probe_timeout_ms: int = 150  # controller.probe.timeout.ms (ours): after a closed connection
    election_timeout_min_ms: int = 200  # controller.quorum.election.timeout.ms is the lower bound
    election_timeout_max_ms: int = 400  # twice the lower bound
    raft_heartbeat_ms: int = 50  # controller.quorum.heartbeat.interval.ms (ours)
    request_timeout_ms: int = 2_000  # controller.quorum.request.timeout.ms
    auto_leader_rebalance_enable: bool = True  # auto.leader.rebalance.enable
    leader_imbalance_check_interval_s: int = 300  # leader.imbalance.check.interval.seconds
    leader_imbalance_per_broker_percentage: int = 10  # leader.imbalance.per.broker.percentage
    snapshot_min_entries: int = 20_000  # metadata.log.max.record.entries.between.snapshots (ours)
    auto_rejoin_enable: bool = False  # controller.quorum.auto.rejoin.enable (ours)
    auto_balance_enable: bool = False  # cluster.auto.balance.enable (ours)
    auto_balance_absence_ms: int = 900_000  # cluster.auto.balance.absence.ms (ours)
    balance_throttled_rate: int = 50 << 20  # cluster.balance.throttled.rate (ours), in bytes per second
    founding: Founding = Founding.WITH_MAJORITY  # see node/founding.py
    founding_objection: str = ""  # why this node founds no cluster, whatever `founding` says

    @property
    def returns_votes(self) -> bool:
        """Whether the controller returns the vote to a voter with a new disk."""
        return self.auto_rejoin_enable or self.auto_balance_enable


@frozen
class NetworkSettings:
    request_max_bytes: int = 100 << 20  # socket.request.max.bytes
    unauthenticated_request_max_bytes: int = 64 << 10  # on listeners that demand authentication
    receive_ring_bytes: int = 1 << 20  # socket.receive.ring.bytes (ours)
    in_flight_max: int = 1_000  # max.in.flight.requests per connection on the broker's side (ours)
    unsent_max_bytes: int = 64 << 20  # above this, no more requests are read from a slow client
    connections_max: int = 10_000  # max.connections
    connections_per_ip_max: int = 10_000  # max.connections.per.ip
    connections_per_ip_overrides: tuple[AddressLimit, ...] = ()  # max.connections.per.ip.overrides
    idle_timeout_ms: int = 600_000  # connections.max.idle.ms
    handshake_timeout_ms: int = 10_000  # socket.connection.setup.timeout.ms
    sasl_receive_max_bytes: int = 512 << 10  # sasl.server.max.receive.size
    failed_authentication_delay_ms: int = 100  # connection.failed.authentication.delay.ms
    reauth_max_ms: int = 0  # connections.max.reauth.ms; 0: sessions do not expire
    connection_creation_rate: int = (1 << 31) - 1  # max.connection.creation.rate, per second and listener
    busy_poll_us: int = 200  # socket.busy.poll.us (ours); 0: sleep at once
    fetch_pacing: bool = True  # fetch.pacing.enable (ours)


class Overridable:
    """Broker settings that group configs override, within the bounds in their `min_` and `max_` fields."""

    __slots__ = ()

    def nominal(self, name: str) -> int:
        """The field `name`, or Kafka's default for an interval that the coordinator chooses."""
        value: int | None = getattr(self, name)
        return _KAFKAS_INTERVALS_MS[name] if value is None else value

    def bounds(self, name: str) -> tuple[int, int]:
        """The range in which a group config may set the field `name`. It always includes the broker's own value."""
        value = self.nominal(name)
        return min(value, getattr(self, f"min_{name}")), max(value, getattr(self, f"max_{name}"))


@frozen
class ConsumerGroupSettings(Overridable):
    """Settings of groups with the consumer protocol (KIP-848). The coordinator chooses the intervals that are None."""

    protocols: tuple[str, ...] = ("classic", "consumer")  # group.coordinator.rebalance.protocols
    session_timeout_ms: int = 45_000  # group.consumer.session.timeout.ms
    heartbeat_interval_ms: int | None = None  # group.consumer.heartbeat.interval.ms
    assignment_interval_ms: int | None = None  # group.consumer.assignment.interval.ms
    max_size: int = (1 << 31) - 1  # group.consumer.max.size
    assignors: tuple[str, ...] = ("uniform", "range")  # group.consumer.assignors
    migration_policy: str = "bidirectional"  # group.consumer.migration.policy
    min_session_timeout_ms: int = 45_000  # group.consumer.min.session.timeout.ms
    max_session_timeout_ms: int = 60_000  # group.consumer.max.session.timeout.ms
    min_heartbeat_interval_ms: int = 5_000  # group.consumer.min.heartbeat.interval.ms
    max_heartbeat_interval_ms: int = 15_000  # group.consumer.max.heartbeat.interval.ms
    min_assignment_interval_ms: int = 0  # group.consumer.min.assignment.interval.ms
    max_assignment_interval_ms: int = 15_000  # group.consumer.max.assignment.interval.ms

    @property
    def is_enabled(self) -> bool:
        return "consumer" in self.protocols


@frozen
class ShareGroupSettings(Overridable):
    """Settings of share groups (KIP-932), and the configs that only a group has. The coordinator chooses an interval
    that is None.
    """

    session_timeout_ms: int = 45_000  # group.share.session.timeout.ms
    heartbeat_interval_ms: int | None = None  # group.share.heartbeat.interval.ms
    max_size: int = 200  # group.share.max.size
    max_share_sessions: int = 2_000  # group.share.max.share.sessions
    record_lock_duration_ms: int = 30_000  # group.share.record.lock.duration.ms
    delivery_count_limit: int = 5  # group.share.delivery.count.limit
    partition_max_record_locks: int = 2_000  # group.share.partition.max.record.locks
    min_session_timeout_ms: int = 45_000  # group.share.min.session.timeout.ms
    max_session_timeout_ms: int = 60_000  # group.share.max.session.timeout.ms
    min_heartbeat_interval_ms: int = 5_000  # group.share.min.heartbeat.interval.ms
    max_heartbeat_interval_ms: int = 15_000  # group.share.max.heartbeat.interval.ms
    min_record_lock_duration_ms: int = 15_000  # group.share.min.record.lock.duration.ms
    max_record_lock_duration_ms: int = 60_000  # group.share.max.record.lock.duration.ms
    min_delivery_count_limit: int = 2  # group.share.min.delivery.count.limit
    max_delivery_count_limit: int = 10  # group.share.max.delivery.count.limit
    min_partition_max_record_locks: int = 100  # group.share.min.partition.max.record.locks
    max_partition_max_record_locks: int = 4_000  # group.share.max.partition.max.record.locks
    dead_letter_prefix: str = "dlq."  # errors.deadletterqueue.topic.name.prefix
    creates_dead_letter_topics: bool = False  # errors.deadletterqueue.auto.create.topics.enable
    auto_offset_reset: str = "latest"  # share.auto.offset.reset
    isolation_level: str = "read_uncommitted"  # share.isolation.level
    renew_acknowledge_enable: bool = True  # share.renew.acknowledge.enable
    retry_backoff_ms: int = 0  # group.share.retry.backoff.ms
    retry_backoff_max_ms: int = 300_000  # share.retry.backoff.max.ms
    dead_letter_topic: str = ""  # errors.deadletterqueue.topic.name
    copies_records: bool = False  # errors.deadletterqueue.copy.record.enable


@frozen
class GroupSettings:
    """Settings of consumer groups and `__consumer_offsets`."""

    min_session_timeout_ms: int = 6_000  # group.min.session.timeout.ms
    max_session_timeout_ms: int = 1_800_000  # group.max.session.timeout.ms
    initial_rebalance_delay_ms: int = 3_000  # group.initial.rebalance.delay.ms
    max_size: int = (1 << 31) - 1  # group.max.size
    offsets_retention_ms: int = 10_080 * 60_000  # offsets.retention.minutes
    offsets_retention_check_interval_ms: int = 600_000  # offsets.retention.check.interval.ms
    offset_metadata_max_bytes: int = 4_096  # offset.metadata.max.bytes
    offsets_commit_timeout_ms: int = 5_000  # offsets.commit.timeout.ms
    offsets_topic_num_partitions: int = 50  # offsets.topic.num.partitions
    offsets_topic_replication_factor: int | None = None  # offsets.topic.replication.factor; see replication_factor
    offsets_topic_segment_bytes: int = 100 << 20  # offsets.topic.segment.bytes
    consumer: ConsumerGroupSettings = ConsumerGroupSettings()
    share: ShareGroupSettings = ShareGroupSettings()

    def replication_factor(self, voters: int) -> int:
        """Kafka's default of 3, capped at the number of voters so that a single broker can host groups."""
        given = self.offsets_topic_replication_factor
        return given if given is not None else min(3, max(1, voters))


@frozen
class TransactionSettings:
    """Settings of transactions and `__transaction_state`."""

    max_timeout_ms: int = 900_000  # transaction.max.timeout.ms
    id_expiration_ms: int = 7 * 24 * 3_600_000  # transactional.id.expiration.ms
    abort_interval_ms: int = 10_000  # transaction.abort.timed.out.transaction.cleanup.interval.ms
    topic_num_partitions: int = 50  # transaction.state.log.num.partitions
    topic_replication_factor: int | None = None  # transaction.state.log.replication.factor; see replication_factor
    topic_min_isr: int | None = None  # transaction.state.log.min.isr
    topic_segment_bytes: int = 100 << 20  # transaction.state.log.segment.bytes

    def replication_factor(self, voters: int) -> int:
        """Kafka's default of 3, capped at the number of voters."""
        given = self.topic_replication_factor
        return given if given is not None else min(3, max(1, voters))


@frozen
class ZooKeeperSettings:
    """Settings of the ZooKeeper port. Only the session timeouts have equivalents in ZooKeeper."""

    listener: Listener | None = None  # zookeeper.listener
    writable: bool | None = None  # zookeeper.writable; None: on loopback or with an authorizer
    connections_max: int = 1_000  # zookeeper.max.connections
    sessions_max: int = 5_000  # zookeeper.max.sessions, of the cluster
    watches_max: int = 500_000  # zookeeper.max.watches, of all connections of this node
    min_session_timeout_ms: int = 4_000  # zookeeper.min.session.timeout.ms
    max_session_timeout_ms: int = 40_000  # zookeeper.max.session.timeout.ms


@frozen
class AuthorizerSettings:
    """Authorization settings. Without an authorizer every client may do everything."""

    class_name: str = ""  # authorizer.class.name
    super_users: tuple[str, ...] = ()  # super.users
    allow_without_acls: bool = False  # allow.everyone.if.no.acl.found

    @property
    def enabled(self) -> bool:
        return bool(self.class_name)


class TracesExporter(Enum):
    """The values of `otel.traces.exporter`: where traces are sent. OTLP: to a collector, over HTTP."""

    NONE = "none"
    OTLP = "otlp"


@frozen
class TracingSettings:
    """Named after OpenTelemetry's settings. The `OTEL_*` variables configure the rest."""

    exporter: TracesExporter = TracesExporter.NONE  # otel.traces.exporter
    endpoint: str = ""  # otel.exporter.otlp.endpoint; empty: OTEL_EXPORTER_OTLP_ENDPOINT, else port 4318 of this host
    sampled: float = 0.01  # otel.traces.sampler.arg


@frozen
class ObjectStoreSettings:
    """The object store, and how tiered storage and the backup use it."""

    url: str = ""  # object.store.url (ours); empty: none
    endpoint: str = ""  # object.store.endpoint (ours); empty: the vendor's
    region: str = ""  # object.store.region (ours)
    account: str = ""  # object.store.account (ours)
    access_key: str = field(default="", repr=False)  # object.store.access.key (ours)
    secret_key: str = field(default="", repr=False)  # object.store.secret.key (ours)
    secret_key_file: Path | None = None  # object.store.secret.key.file (ours)
    ca_file: Path | None = None  # object.store.ca.file (ours)
    virtual_hosted: bool = False  # object.store.virtual.hosted (ours)
    encryption: str = ""  # object.store.encryption (ours); empty: the bucket's default
    kms_key_id: str = ""  # object.store.kms.key.id (ours)
    system_enable: bool | None = None  # remote.log.storage.system.enable; None: whether there is a URL
    cache_bytes: int = 256 << 20  # object.store.cache.bytes (ours)
    delete_delay_ms: int = 86_400_000  # object.store.delete.delay.ms (ours)
    backup_enable: bool = False  # backup.enable (ours)
    backup_interval_ms: int = 10_000  # backup.interval.ms (ours)
    backup_retention_ms: int = 7 * 86_400_000  # backup.retention.ms (ours)
    takeover: str = ""  # object.store.takeover (ours)
    task_interval_ms: int = 30_000  # remote.log.manager.task.interval.ms
    fetch_max_wait_ms: int = 500  # remote.fetch.max.wait.ms
    list_offsets_timeout_ms: int = 30_000  # remote.list.offsets.request.timeout.ms

    @property
    def is_enabled(self) -> bool:
        return bool(self.url) and self.system_enable is not False


@frozen
class Origin:
    """The file from which a node has read its settings, and the values that took precedence."""

    path: Path
    overrides: tuple[tuple[str, str], ...] = field(default=(), repr=False)


@frozen
class Settings:
    """The complete configuration of a node."""

    origin: Origin | None = None  # None: the next start does not depend on a file
    founding_file: Path | None = None  # see node/founding.py
    mark_file: Path | None = None  # see node/cluster_marks.py; None: the settings have no lasting folder
    is_disposable: bool = False  # a container without a volume, which leaves no marks
    found_again: int = 0  # cluster.found.again; 0: no order
    node_id: NodeId = NodeId(1)  # broker.id / node.id
    rack: str | None = None  # broker.rack
    machine: str | None = None  # broker.machine (ours)
    log_dirs: tuple[Path, ...] = (Path("raftkafka-data"),)  # log.dirs / log.dir
    metadata_log_dir: Path | None = None  # metadata.log.dir; None: the first of log_dirs
    listeners: tuple[Listener, ...] = (Listener(name="PLAINTEXT", host="127.0.0.1", port=9092),)
    advertised_listeners: tuple[Listener, ...] = ()  # empty: the listeners themselves
    tls: tuple[tuple[str, TlsSettings], ...] = ()  # ssl.*, by the name of each listener that encrypts
    sasl: tuple[tuple[str, SaslSettings], ...] = ()  # sasl.*, by the name of each listener with logins
    allow_insecure_listeners: bool = False  # allow.insecure.listeners
    allow_wider_access: bool = False  # allow.wider.access.after.upgrade
    voters: tuple[Voter, ...] = ()  # controller.quorum.voters; empty: this node alone
    controller_listener: Listener | None = None  # controller.listener; None: own entry in voters
    initial_cluster_id: str = ""  # initial.cluster.id; empty: a random one
    cluster_secret_file: Path | None = None  # cluster.secret.file; the node reads it into cluster_secret
    cluster_secret: bytes = b""  # the file's content; empty only for a cluster of one node
    http_listener: Listener | None = Listener(name="HTTP", host="127.0.0.1", port=9644)  # http.listener
    http_allowed_hosts: tuple[str, ...] = ()  # http.allowed.hosts; empty: the names of the listeners
    http_auth_token_file: Path | None = None  # http.auth.token.file; the node reads it into http_auth_token
    http_auth_token: bytes = b""  # the file's content; empty: open on loopback, closed elsewhere
    schema_registry_listener: Listener | None = None  # schema.registry.listener
    schema_registry_url: str = ""  # schema.registry.url; empty: none
    schema_registry_user_info: str = field(default="", repr=False)  # schema.registry.basic.auth.user.info
    schema_registry_truststore: Path | None = None  # schema.registry.ssl.truststore.location
    audit_log_file: Path | None = None  # audit.log.file; None: the node's log
    num_partitions: int = 1  # num.partitions
    default_replication_factor: int = 1  # default.replication.factor
    auto_create_topics_enable: bool = True  # auto.create.topics.enable
    delete_topic_enable: bool = True  # delete.topic.enable
    fetch_memory_max_bytes: int = 256 << 20  # fetch.memory.max.bytes (ours)
    fetch_session_slots: int = 1_000  # max.incremental.fetch.session.cache.slots
    replica_selector: ReplicaSelector = ReplicaSelector.LEADER  # replica.selector.class
    quota_window_num: int = 11  # quota.window.num
    quota_window_size_s: int = 1  # quota.window.size.seconds
    controller_quota_window_num: int = 11  # controller.quota.window.num
    controller_quota_window_size_s: int = 1  # controller.quota.window.size.seconds
    log: LogSettings = LogSettings()
    groups: GroupSettings = GroupSettings()
    transactions: TransactionSettings = TransactionSettings()
    replica: ReplicaSettings = ReplicaSettings()
    controller: ControllerSettings = ControllerSettings()
    network: NetworkSettings = NetworkSettings()
    zookeeper: ZooKeeperSettings = ZooKeeperSettings()
    tracing: TracingSettings = TracingSettings()
    authorizer: AuthorizerSettings = AuthorizerSettings()
    object_store: ObjectStoreSettings = ObjectStoreSettings()
    dropped_guards: tuple[str, ...] = field(default=(), compare=False)
    """A sentence for each demand of the file that release 0.2.0 enforced, and that has no effect now."""
    wider_access: tuple[str, ...] = field(default=(), compare=False)
    """A sentence for each setting that may admit more than it did in release 0.2.0."""
    given: tuple[tuple[str, str], ...] = field(default=(), compare=False, repr=False)
    """The keys and raw values from the settings file; empty if there was no file."""
