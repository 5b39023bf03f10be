"""The keys of `server.properties` that this node acts on: one row per key, in order of precedence.

Layer 0. Where several keys set one field, the one that comes first in the table wins, as in Kafka (`log.retention.ms` over
`.minutes` over `.hours`). Adding a setting is one field in `values` and one row here.
"""

from __future__ import annotations

from operator import attrgetter
from typing import Any, Final

from raftkafka.model.frozen import frozen
from raftkafka.model.settings import consumer_groups, parsers, share_groups
from raftkafka.model.settings.address_limits import address_limits
from raftkafka.model.settings.parsers import INT64_MAX, Parser, duration, integer
from raftkafka.model.settings.values import Settings

SECOND_MS: Final = 1_000
MINUTE_MS: Final = 60 * SECOND_MS
HOUR_MS: Final = 60 * MINUTE_MS


@frozen
class Key:
    """`field` belongs to `section` of `Settings` ("" for Settings itself). `ours`: Kafka has no such key.

    `is_lenient`: earlier releases accepted any value, so an invalid one is ignored with a warning.
    """

    name: str
    section: str
    field: str
    parse: Parser
    ours: bool = False
    is_lenient: bool = False
    meaning: str

    def value_in(self, settings: Settings) -> Any:
        return attrgetter(f"{self.section}.{self.field}".lstrip("."))(settings)


def _row(name: str, target: str, parse: Parser, meaning: str, *, ours: bool = False) -> Key:
    section, _, field = target.rpartition(".")
    return Key(name=name, section=section, field=field, parse=parse, ours=ours, meaning=meaning)


def _consumer(name: str, parse: Parser, meaning: str) -> Key:
    """A key of the consumer protocol. Its field has the name of the key, without the first two words."""
    field = name.split(".", 2)[2].removeprefix("rebalance.").replace(".", "_")
    return Key(name=name, section="groups.consumer", field=field, parse=parse, is_lenient=True, meaning=meaning)


_MS: Final = duration(1)
_COUNT: Final = integer(1)


def _jitter_hours(text: str) -> int:
    hours = integer(0, INT64_MAX // HOUR_MS)(text)
    assert isinstance(hours, int)
    return hours * HOUR_MS


KEYS: Final = (
    # Identity
    _row("node.id", "node_id", parsers.node_id, "id of this node, unique in the cluster; the same as `broker.id`"),
    _row("broker.id", "node_id", parsers.node_id, "id of this node, unique in the cluster"),
    _row("broker.rack", "rack", parsers.optional_word, "rack or zone; replicas are spread over racks"),
    _row(
        "broker.machine",
        "machine",
        parsers.optional_word,
        "the machine that runs this node; replicas are spread over machines; default: the host of the first advertised listener",
        ours=True,
    ),
    # Directories
    _row("log.dirs", "log_dirs", parsers.paths, "directories of the partition logs"),
    _row("log.dir", "log_dirs", parsers.paths, "same as `log.dirs`, which takes precedence"),
    _row(
        "metadata.log.dir",
        "metadata_log_dir",
        parsers.path,
        "directory of the Raft journal; default: the entry of `log.dirs` that holds the journal, or the first entry on a new node",
    ),
    # Listeners
    _row(
        "listeners",
        "listeners",
        parsers.listeners,
        "addresses on which the node accepts clients and other brokers; an empty host binds every interface",
    ),
    _row(
        "advertised.listeners",
        "advertised_listeners",
        parsers.listeners,
        "the addresses that clients are told to use; an empty host stands for the name of this machine",
    ),
    _row(
        "allow.insecure.listeners",
        "allow_insecure_listeners",
        parsers.boolean,
        "allow non-loopback listeners without encryption or client authentication, and PLAIN without TLS on them",
        ours=True,
    ),
    _row(
        "allow.wider.access.after.upgrade",
        "allow_wider_access",
        parsers.boolean,
        "start on the data of release 0.2.0 although some security settings admit more than they did there",
        ours=True,
    ),
    _row(
        "http.listener",
        "http_listener",
        parsers.optional_listener,
        "address for metrics, health checks, the JSON API and the console (see [http.md](http.md)); `none` disables it",
        ours=True,
    ),
    _row(
        "http.allowed.hosts",
        "http_allowed_hosts",
        parsers.names,
        "host names that the HTTP listener accepts, or `*` for any; default: the loopback names, plus the hosts of "
        "`http.listener` and `advertised.listeners` if the listener is not on loopback",
        ours=True,
    ),
    _row(
        "http.auth.token.file",
        "http_auth_token_file",
        parsers.path,
        "file with the access token (at least 16 bytes) for the API and the console; without a token, both are served on loopback only",
        ours=True,
    ),
    # Authorization
    _row(
        "audit.log.file",
        "audit_log_file",
        parsers.path,
        "file that records denied requests, failed logins and permission changes as JSON lines; default: the node's log",
        ours=True,
    ),
    _row(
        "authorizer.class.name",
        "authorizer.class_name",
        parsers.authorizer,
        "`org.apache.kafka.metadata.authorizer.StandardAuthorizer` checks every request against the ACLs, see [security.md](../operations/security.md)",
    ),
    _row(
        "super.users",
        "authorizer.super_users",
        parsers.principals,
        "users that bypass ACL checks, as `User:name;User:name`",
    ),
    _row(
        "allow.everyone.if.no.acl.found",
        "authorizer.allow_without_acls",
        parsers.boolean,
        "allow all users to access resources that have no ACL",
    ),
    # The cluster
    _row(
        "controller.quorum.voters",
        "voters",
        parsers.voters,
        "the Raft listeners of the voters, as `id@host:port`; unlisted nodes are observers. If a voter's address changes "
        "in its own settings, the cluster adopts the new address",
    ),
    _row(
        "controller.listener",
        "controller_listener",
        parsers.optional_listener,
        "address of this node's Raft listener; default: its entry in `controller.quorum.voters`",
        ours=True,
    ),
    _row(
        "initial.cluster.id",
        "initial_cluster_id",
        parsers.cluster_id,
        "id that a new cluster gets if this node is its first controller; default: a random id",
        ours=True,
    ),
    _row("cluster.secret.file", "cluster_secret_file", parsers.path, "file with the secret the nodes share", ours=True),
    # Topics
    _row("num.partitions", "num_partitions", _COUNT, "default number of partitions for a new topic"),
    _row(
        "default.replication.factor",
        "default_replication_factor",
        integer(1, 32_767),
        "default replication factor for a new topic",
    ),
    _row("auto.create.topics.enable", "auto_create_topics_enable", parsers.boolean, "create a topic on first use"),
    _row("delete.topic.enable", "delete_topic_enable", parsers.boolean, "allow topics to be deleted"),
    _row(
        "max.incremental.fetch.session.cache.slots",
        "fetch_session_slots",
        integer(0),
        "maximum number of cached fetch sessions; 0 disables sessions",
    ),
    _row(
        "fetch.memory.max.bytes",
        "fetch_memory_max_bytes",
        integer(1 << 20, INT64_MAX),
        "memory for records that fetches have read and not yet sent; followers get a quarter, and consumers the rest",
        ours=True,
    ),
    _row(
        "replica.selector.class",
        "replica_selector",
        parsers.replica_selector,
        "replica that serves consumers with a `client.rack`: `LeaderSelector` for the leader, `RackAwareReplicaSelector` for the nearest replica",
    ),
    _row(
        "quota.window.num",
        "quota_window_num",
        parsers.capped(2, 1_000),
        "number of windows over which a client's byte rate is measured",
    ),
    _row("quota.window.size.seconds", "quota_window_size_s", integer(1, 86_400), "length of one quota window"),
    # The log
    _row("log.segment.bytes", "log.segment_bytes", integer(14), "size at which a segment is closed"),
    _row("log.roll.ms", "log.segment_ms", _MS, "age at which a segment is closed"),
    _row("log.roll.hours", "log.segment_ms", duration(HOUR_MS), "`log.roll.ms` in hours"),
    _row(
        "log.roll.jitter.ms",
        "log.segment_jitter_ms",
        integer(0, INT64_MAX),
        "maximum jitter subtracted from `log.roll.ms`, so that segments do not all roll at once",
    ),
    _row("log.roll.jitter.hours", "log.segment_jitter_ms", _jitter_hours, "`log.roll.jitter.ms` in hours"),
    _row(
        "log.retention.ms",
        "log.retention_ms",
        duration(1, unlimited=True),
        "age at which a segment is deleted; -1: never",
    ),
    _row(
        "log.retention.minutes",
        "log.retention_ms",
        duration(MINUTE_MS, unlimited=True),
        "`log.retention.ms` in minutes",
    ),
    _row("log.retention.hours", "log.retention_ms", duration(HOUR_MS, unlimited=True), "`log.retention.ms` in hours"),
    _row(
        "log.retention.bytes",
        "log.retention_bytes",
        integer(-1, INT64_MAX),
        "bytes to retain per partition; -1: no limit",
    ),
    _row(
        "log.retention.check.interval.ms", "log.retention_check_interval_ms", _MS, "interval between retention checks"
    ),
    _row(
        "log.cleanup.policy",
        "log.cleanup_policy",
        parsers.cleanup_policy,
        "`delete` old segments, `compact` to the last record of each key, or `compact,delete`",
    ),
    _row(
        "log.cleaner.backoff.ms", "log.cleaner_backoff_ms", parsers.pause, "interval between checks for logs to compact"
    ),
    _row(
        "log.cleaner.dedupe.buffer.size",
        "log.cleaner_dedupe_buffer_bytes",
        integer(1 << 20, INT64_MAX),
        "memory for the keys of one compaction pass, each its length plus 48 bytes; keys that do not fit wait for the next pass",
    ),
    _row(
        "log.cleaner.delete.retention.ms",
        "log.cleaner_delete_retention_ms",
        integer(0, INT64_MAX),
        "how long a tombstone is kept after its first compaction",
    ),
    _row(
        "log.cleaner.min.cleanable.ratio",
        "log.cleaner_min_cleanable_ratio",
        parsers.ratio,
        "fraction of a log that must be uncompacted before compaction starts",
    ),
    _row(
        "log.cleaner.min.compaction.lag.ms",
        "log.cleaner_min_compaction_lag_ms",
        integer(0, INT64_MAX),
        "minimum age of a record before compaction may remove it",
    ),
    _row(
        "log.cleaner.max.compaction.lag.ms",
        "log.cleaner_max_compaction_lag_ms",
        integer(1, INT64_MAX),
        "age at which a record is compacted regardless of `log.cleaner.min.cleanable.ratio`",
    ),
    _row("log.index.interval.bytes", "log.index_interval_bytes", integer(0), "bytes of log between two index entries"),
    _row("log.index.size.max.bytes", "log.index_size_max_bytes", integer(4), "maximum size of an index file"),
    _row("message.max.bytes", "log.message_max_bytes", integer(0), "maximum size of a record batch"),
    _row(
        "compression.type",
        "log.compression_type",
        parsers.one_of("uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"),
        "codec of stored batches; `producer` keeps the producer's codec; other values cost broker CPU time for each batch",
    ),
    _row(
        "log.message.timestamp.type",
        "log.message_timestamp_type",
        parsers.one_of("CreateTime", "LogAppendTime"),
        "source of record timestamps: `CreateTime` (producer) or `LogAppendTime` (broker)",
    ),
    _row(
        "log.message.timestamp.before.max.ms",
        "log.message_timestamp_before_max_ms",
        integer(0, INT64_MAX),
        "how far a record's timestamp may be behind the broker's clock; older records get INVALID_TIMESTAMP",
    ),
    _row(
        "log.message.timestamp.after.max.ms",
        "log.message_timestamp_after_max_ms",
        integer(0, INT64_MAX),
        "how far a record's timestamp may be ahead of the broker's clock",
    ),
    _row(
        "log.message.timestamp.difference.max.ms",
        "log.message_timestamp_difference_max_ms",
        integer(0, INT64_MAX),
        "older setting that limits timestamps in both directions; the smaller limit applies",
    ),
    _row(
        "log.open.segments.max",
        "log.open_segments_max",
        _COUNT,
        "maximum number of inactive segments with an open file, across all logs; capped at a quarter of the file descriptor limit",
        ours=True,
    ),
    _row(
        "log.flush.policy",
        "log.flush_policy",
        parsers.flush_policy,
        "when logs are synced to disk: `group` before acks=all is acknowledged, `interval` periodically, `os` when the operating system decides",
        ours=True,
    ),
    _row(
        "log.flush.interval.ms", "log.flush_interval_ms", _MS, "interval between syncs with `log.flush.policy=interval`"
    ),
    _row(
        "min.insync.replicas",
        "log.min_insync_replicas",
        _COUNT,
        "minimum number of in-sync replicas for a write with acks=all",
    ),
    _row(
        "unclean.leader.election.enable",
        "log.unclean_leader_election_enable",
        parsers.boolean,
        "allow a replica to become leader even if it lacks acknowledged records",
    ),
    _row(
        "producer.id.expiration.ms",
        "log.producer_id_expiration_ms",
        _MS,
        "idle time after which a partition drops the state of an idempotent producer",
    ),
    _row(
        "producer.id.expiration.check.interval.ms",
        "log.producer_id_expiration_check_interval_ms",
        _MS,
        "interval between checks for expired producers",
    ),
    # Consumer groups
    _row(
        "group.min.session.timeout.ms",
        "groups.min_session_timeout_ms",
        _MS,
        "minimum session timeout that a member may request",
    ),
    _row(
        "group.max.session.timeout.ms",
        "groups.max_session_timeout_ms",
        _MS,
        "maximum session timeout that a member may request",
    ),
    _row(
        "group.initial.rebalance.delay.ms",
        "groups.initial_rebalance_delay_ms",
        integer(0),
        "how long the first rebalance of a group waits for more members",
    ),
    _row("group.max.size", "groups.max_size", _COUNT, "maximum number of members in a classic group"),
    _consumer(
        "group.coordinator.rebalance.protocols",
        consumer_groups.protocols,
        "group protocols that clients may use; a list without `consumer` turns off `group.protocol=consumer`",
    ),
    _consumer(
        "group.consumer.session.timeout.ms",
        _COUNT,
        "time without a heartbeat after which a member with `group.protocol=consumer` is removed",
    ),
    _consumer(
        "group.consumer.heartbeat.interval.ms",
        _COUNT,
        "interval between the heartbeats of such a member; default: 500 ms to 5 s, by the client library and the number of members on the node",
    ),
    _consumer(
        "group.consumer.assignment.interval.ms",
        integer(0),
        "minimum time between two assignments of a group; default: none, except in large groups",
    ),
    _consumer(
        "group.consumer.min.session.timeout.ms",
        _COUNT,
        "lowest value of the group config `consumer.session.timeout.ms`",
    ),
    _consumer(
        "group.consumer.max.session.timeout.ms",
        _COUNT,
        "highest value of the group config `consumer.session.timeout.ms`",
    ),
    _consumer(
        "group.consumer.min.heartbeat.interval.ms",
        _COUNT,
        "lowest value of the group config `consumer.heartbeat.interval.ms`",
    ),
    _consumer(
        "group.consumer.max.heartbeat.interval.ms",
        _COUNT,
        "highest value of the group config `consumer.heartbeat.interval.ms`",
    ),
    _consumer(
        "group.consumer.min.assignment.interval.ms",
        integer(0),
        "lowest value of the group config `consumer.assignment.interval.ms`",
    ),
    _consumer(
        "group.consumer.max.assignment.interval.ms",
        integer(0),
        "highest value of the group config `consumer.assignment.interval.ms`",
    ),
    _consumer("group.consumer.max.size", _COUNT, "maximum number of members in a group with the consumer protocol"),
    _consumer(
        "group.consumer.assignors",
        consumer_groups.assignors,
        "assignors that members may choose with `group.remote.assignor`; the first is the default",
    ),
    _consumer(
        "group.consumer.migration.policy",
        consumer_groups.migration_policy,
        "how a group with members may change its protocol: `upgrade` from classic, `downgrade` to classic, `bidirectional` or `disabled`",
    ),
    *[
        Key(name=name, section="groups.share", field=field, parse=parse, is_lenient=True, meaning=meaning)
        for name, field, parse, meaning in share_groups.ROWS
    ],
    _row(
        "offsets.retention.minutes",
        "groups.offsets_retention_ms",
        duration(MINUTE_MS),
        "how long committed offsets are kept once no group member subscribes to their topic",
    ),
    _row(
        "offsets.retention.check.interval.ms",
        "groups.offsets_retention_check_interval_ms",
        _MS,
        "interval between checks for expired offsets",
    ),
    _row(
        "offset.metadata.max.bytes",
        "groups.offset_metadata_max_bytes",
        parsers.capped(0, 32_767),
        "maximum length of the metadata committed with an offset; counted in characters, as in Kafka",
    ),
    _row(
        "offsets.commit.timeout.ms",
        "groups.offsets_commit_timeout_ms",
        _MS,
        "how long an offset commit waits for replication",
    ),
    _row(
        "offsets.topic.num.partitions",
        "groups.offsets_topic_num_partitions",
        _COUNT,
        "number of partitions that `__consumer_offsets` is created with",
    ),
    _row(
        "offsets.topic.replication.factor",
        "groups.offsets_topic_replication_factor",
        integer(1, 32_767),
        "replication factor of `__consumer_offsets`; default: the number of voters, up to 3",
    ),
    _row(
        "offsets.topic.segment.bytes",
        "groups.offsets_topic_segment_bytes",
        integer(1 << 10),
        "segment size of `__consumer_offsets`",
    ),
    # Transactions
    _row(
        "transaction.max.timeout.ms",
        "transactions.max_timeout_ms",
        _MS,
        "maximum transaction timeout that a producer may request",
    ),
    _row(
        "transactional.id.expiration.ms",
        "transactions.id_expiration_ms",
        _MS,
        "how long an unused transactional id is kept",
    ),
    _row(
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        "transactions.abort_interval_ms",
        _MS,
        "interval between checks for expired transactional ids; transaction timeouts do not depend on it",
    ),
    _row(
        "transaction.state.log.num.partitions",
        "transactions.topic_num_partitions",
        _COUNT,
        "number of partitions that `__transaction_state` is created with",
    ),
    _row(
        "transaction.state.log.replication.factor",
        "transactions.topic_replication_factor",
        integer(1, 32_767),
        "replication factor of `__transaction_state`; default: the number of voters, up to 3",
    ),
    _row(
        "transaction.state.log.min.isr",
        "transactions.topic_min_isr",
        integer(1),
        "`min.insync.replicas` of `__transaction_state`; default: 2, or 1 with a single replica",
    ),
    _row(
        "transaction.state.log.segment.bytes",
        "transactions.topic_segment_bytes",
        integer(1 << 10),
        "segment size of `__transaction_state`",
    ),
    # Replication
    _row(
        "replica.lag.time.max.ms",
        "replica.lag_time_max_ms",
        _MS,
        "how long a follower may lag before it leaves the ISR",
    ),
    _row(
        "replica.fetch.max.bytes",
        "replica.fetch_max_bytes",
        integer(0),
        "maximum bytes per partition in a follower's fetch",
    ),
    _row(
        "replica.fetch.response.max.bytes",
        "replica.fetch_response_max_bytes",
        integer(0),
        "maximum bytes in a follower's fetch",
    ),
    _row(
        "replica.fetch.wait.max.ms",
        "replica.fetch_wait_max_ms",
        _MS,
        "how long a follower's fetch waits for new records",
    ),
    _row(
        "replica.fetch.min.bytes",
        "replica.fetch_min_bytes",
        integer(0),
        "minimum bytes that a follower's fetch waits for",
    ),
    _row("replica.fetch.backoff.ms", "replica.fetch_backoff_ms", parsers.pause, "pause after a failed fetch"),
    _row(
        "replica.high.watermark.checkpoint.interval.ms",
        "replica.high_watermark_checkpoint_interval_ms",
        _MS,
        "time between two checkpoints of the high watermarks",
    ),
    _row(
        "leader.replication.throttled.rate",
        "replica.leader_throttled_rate",
        integer(1, INT64_MAX),
        "bytes per second that a leader sends to out-of-sync followers; applies to a topic's `leader.replication.throttled.replicas`",
    ),
    _row(
        "follower.replication.throttled.rate",
        "replica.follower_throttled_rate",
        integer(1, INT64_MAX),
        "bytes per second that an out-of-sync follower fetches; applies to a topic's `follower.replication.throttled.replicas`",
    ),
    # The controller
    _row(
        "broker.session.timeout.ms",
        "controller.broker_session_timeout_ms",
        _MS,
        "time without a heartbeat after which a broker is fenced",
    ),
    _row(
        "broker.heartbeat.interval.ms",
        "controller.broker_heartbeat_interval_ms",
        _MS,
        "interval between broker heartbeats",
    ),
    _row(
        "controller.probe.timeout.ms",
        "controller.probe_timeout_ms",
        _MS,
        "how long the controller tries to reach a disconnected broker before fencing it",
        ours=True,
    ),
    _row(
        "controller.quorum.election.timeout.ms",
        "controller.election_timeout_min_ms",
        _MS,
        "minimum time that a voter waits to hear from the Raft leader before it starts an election; the maximum is twice this value",
    ),
    _row(
        "controller.quorum.heartbeat.interval.ms",
        "controller.raft_heartbeat_ms",
        _MS,
        "interval between heartbeats of the Raft leader",
        ours=True,
    ),
    _row(
        "controller.quorum.request.timeout.ms",
        "controller.request_timeout_ms",
        _MS,
        "timeout for requests to the controller",
    ),
    _row(
        "controller.quorum.auto.rejoin.enable",
        "controller.auto_rejoin_enable",
        parsers.boolean,
        "return the vote to a voter with a new disk, also without `cluster.auto.balance.enable`; on in the image",
        ours=True,
    ),
    _row(
        "cluster.auto.balance.enable",
        "controller.auto_balance_enable",
        parsers.boolean,
        "give new nodes their share, rebuild the replicas of absent nodes, and return the vote to a voter with a new disk",
        ours=True,
    ),
    _row(
        "cluster.auto.balance.absence.ms",
        "controller.auto_balance_absence_ms",
        _MS,
        "how long a node may stay away before its replicas are rebuilt elsewhere",
        ours=True,
    ),
    _row(
        "cluster.balance.throttled.rate",
        "controller.balance_throttled_rate",
        integer(1, INT64_MAX),
        "bytes per second that each broker may receive while the controller moves replicas",
        ours=True,
    ),
    _row(
        "auto.leader.rebalance.enable",
        "controller.auto_leader_rebalance_enable",
        parsers.boolean,
        "move leadership back to preferred leaders automatically",
    ),
    _row(
        "leader.imbalance.check.interval.seconds",
        "controller.leader_imbalance_check_interval_s",
        _COUNT,
        "interval between checks for leader imbalance",
    ),
    _row(
        "leader.imbalance.per.broker.percentage",
        "controller.leader_imbalance_per_broker_percentage",
        integer(0, 100),
        "percentage of a broker's preferred partitions that other brokers may lead before leadership moves back",
    ),
    _row(
        "metadata.log.max.record.entries.between.snapshots",
        "controller.snapshot_min_entries",
        _COUNT,
        "Raft entries between two snapshots",
        ours=True,
    ),
    # The ZooKeeper port
    _row(
        "zookeeper.listener",
        "zookeeper.listener",
        parsers.zookeeper_listener,
        "`host:port` for ZooKeeper clients, usually port 2181; empty or `none` disables it",
        ours=True,
    ),
    _row(
        "zookeeper.writable",
        "zookeeper.writable",
        parsers.boolean,
        "allow ZooKeeper clients to write; default: true if the listener is on loopback or `authorizer.class.name` is set",
        ours=True,
    ),
    _row(
        "zookeeper.max.connections",
        "zookeeper.connections_max",
        _COUNT,
        "maximum number of ZooKeeper connections to this node",
        ours=True,
    ),
    _row(
        "zookeeper.max.sessions",
        "zookeeper.sessions_max",
        integer(1, 10_000),
        "maximum number of ZooKeeper sessions in the cluster",
        ours=True,
    ),
    _row(
        "zookeeper.max.watches",
        "zookeeper.watches_max",
        _COUNT,
        "maximum number of ZooKeeper watches on this node",
        ours=True,
    ),
    _row(
        "zookeeper.min.session.timeout.ms",
        "zookeeper.min_session_timeout_ms",
        _MS,
        "minimum session timeout that a client may request; ZooKeeper's `minSessionTimeout`",
        ours=True,
    ),
    _row(
        "zookeeper.max.session.timeout.ms",
        "zookeeper.max_session_timeout_ms",
        _MS,
        "maximum session timeout that a client may request; ZooKeeper's `maxSessionTimeout`",
        ours=True,
    ),
    # Traces
    _row(
        "otel.traces.exporter",
        "tracing.exporter",
        parsers.traces_exporter,
        "`otlp` sends traces to an OpenTelemetry collector over HTTP, which needs `raftkafka[otel]`; see tracing.md",
        ours=True,
    ),
    _row(
        "otel.exporter.otlp.endpoint",
        "tracing.endpoint",
        parsers.http_url,
        "`http://host:port` of the collector; default: `OTEL_EXPORTER_OTLP_ENDPOINT`, else port 4318 of this host",
        ours=True,
    ),
    _row(
        "otel.traces.sampler.arg",
        "tracing.sampled",
        parsers.ratio,
        "fraction of requests that are traced, 0 to 1; `OTEL_TRACES_SAMPLER` takes precedence",
        ours=True,
    ),
    # The network
    _row("socket.request.max.bytes", "network.request_max_bytes", _COUNT, "maximum request size"),
    _row(
        "socket.unauthenticated.request.max.bytes",
        "network.unauthenticated_request_max_bytes",
        _COUNT,
        "maximum request size before authentication",
        ours=True,
    ),
    _row(
        "socket.receive.ring.bytes",
        "network.receive_ring_bytes",
        integer(4096),
        "size of each connection's receive buffer",
        ours=True,
    ),
    _row(
        "max.in.flight.requests",
        "network.in_flight_max",
        _COUNT,
        "maximum number of unanswered requests per connection",
        ours=True,
    ),
    _row(
        "socket.unsent.max.bytes",
        "network.unsent_max_bytes",
        _COUNT,
        "a connection stops reading requests while its unsent responses exceed this size",
        ours=True,
    ),
    _row(
        "sasl.server.max.receive.size",
        "network.sasl_receive_max_bytes",
        _COUNT,
        "maximum request size before login on a SASL listener",
    ),
    _row(
        "connection.failed.authentication.delay.ms",
        "network.failed_authentication_delay_ms",
        integer(0),
        "delay before the response to a failed login",
    ),
    _row(
        "connections.max.reauth.ms",
        "network.reauth_max_ms",
        integer(0, INT64_MAX),
        "time after which a client has to log in again; 0: never",
    ),
    _row(
        "max.connection.creation.rate",
        "network.connection_creation_rate",
        _COUNT,
        "maximum new connections per second on each listener; if there are several, the inter-broker listener is exempt",
    ),
    _row("max.connections", "network.connections_max", _COUNT, "maximum number of connections to this node"),
    _row(
        "max.connections.per.ip",
        "network.connections_per_ip_max",
        _COUNT,
        "maximum number of connections from one address",
    ),
    _row(
        "max.connections.per.ip.overrides",
        "network.connections_per_ip_overrides",
        address_limits,
        "other maximums for some addresses or host names, such as `192.0.2.7:100,[2001:db8::7]:0`",
    ),
    _row(
        "connections.max.idle.ms",
        "network.idle_timeout_ms",
        parsers.idle_time,
        "idle time after which a connection is closed",
    ),
    _row(
        "socket.connection.setup.timeout.ms",
        "network.handshake_timeout_ms",
        _MS,
        "timeout for the handshake of a new connection",
    ),
    _row(
        "fetch.pacing.enable",
        "network.fetch_pacing",
        parsers.boolean,
        "send a backlog to a librdkafka consumer at the speed of its application, so that the client does not pause on a full queue",
        ours=True,
    ),
    _row(
        "socket.busy.poll.us",
        "network.busy_poll_us",
        integer(0, 10_000),
        "microseconds to busy-poll the network before sleeping, used only while requests arrive within that interval; 0 disables it",
        ours=True,
    ),
)

BY_NAME: Final = {key.name: key for key in KEYS}
