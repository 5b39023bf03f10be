"""Kafka's remaining keys. They are accepted so that a file written for Kafka starts a node.

Each produces a note that explains why it has no effect.
"""

from __future__ import annotations

from typing import Final

from raftkafka.settings.keys.kafka_key_names import NAMES

ZOOKEEPER_NOTE: Final = (
    "there is no ZooKeeper to connect to: the nodes keep the cluster's metadata themselves, with Raft; "
    "controller.quorum.voters names them"
)
ZOOKEEPER_KEYS: Final = frozenset(
    {
        "zookeeper.connect",
        "zookeeper.connection.timeout.ms",
        "zookeeper.max.in.flight.requests",
        "zookeeper.metadata.migration.enable",
        "zookeeper.metadata.migration.min.batch.size",
        "zookeeper.session.timeout.ms",
        "zookeeper.set.acl",
        "zookeeper.sync.time.ms",
        "zookeeper.clientCnxnSocket",
        "zookeeper.ssl.cipher.suites",
        "zookeeper.ssl.client.enable",
        "zookeeper.ssl.crl.enable",
        "zookeeper.ssl.enabled.protocols",
        "zookeeper.ssl.endpoint.identification.algorithm",
        "zookeeper.ssl.keystore.location",
        "zookeeper.ssl.keystore.password",
        "zookeeper.ssl.keystore.type",
        "zookeeper.ssl.ocsp.enable",
        "zookeeper.ssl.protocol",
        "zookeeper.ssl.truststore.location",
        "zookeeper.ssl.truststore.password",
        "zookeeper.ssl.truststore.type",
    }
)

EXPLAINED: Final = {
    "advertised.host.name": "use advertised.listeners instead",
    "advertised.port": "use advertised.listeners instead",
    "control.plane.listener.name": "requests to the controller use the inter-broker listener",
    "host.name": "use listeners instead",
    "port": "use listeners instead",
    "broker.id.generation.enable": "ids are not generated: set broker.id",
    "controlled.shutdown.enable": "a clean stop always moves leaders away first",
    "controller.quorum.bootstrap.servers": "set the voters in controller.quorum.voters; otherwise the bootstrap servers may list only this node",
    "controller.socket.timeout.ms": "use controller.quorum.request.timeout.ms instead",
    "inter.broker.listener.name": "brokers connect to each other on this listener; default: the first listener",
    "log.cleaner.enable": "log.cleanup.policy or a topic's cleanup.policy enables compaction",
    "log.flush.scheduler.interval.ms": "each log has its own timer for flush.ms",
    "num.io.threads": "one event loop serves a node; more nodes on a host use more cores",
    "num.network.threads": "one event loop serves a node; more nodes on a host use more cores",
    "num.replica.fetchers": "one fetch loop per leading broker",
    # The start scripts of Kafka's and Confluent's images leave these in the file, next to the keys that they derive.
    "ssl.key.credentials": "only the start script of a container image reads it, to set ssl.key.password",
    "ssl.keystore.credentials": "only the start script of a container image reads it, to set ssl.keystore.password",
    "ssl.keystore.filename": "only the start script of a container image reads it, to set ssl.keystore.location",
    "ssl.truststore.credentials": "only the start script of a container image reads it, to set ssl.truststore.password",
    "ssl.truststore.filename": "only the start script of a container image reads it, to set ssl.truststore.location",
}

UNUSED: Final = frozenset(NAMES.split())

UNENFORCED: Final = {
    "alter.config.policy.class.name": "everyone with the permission AlterConfigs may set any valid config",
    "client.quota.callback.class": "only the quotas of rk config set apply",
    "create.topic.policy.class.name": "everyone with the permission Create may create any valid topic",
}
"""Unused keys that restrict clients in Kafka, and what happens instead. A value gets a warning."""

_EVENT_LOOP: Final = "one event loop serves a node, without such threads and queues"
_RAFT: Final = "this Raft implementation has its own intervals and sizes"
_TIERED: Final = "tiered storage is built in, and sizes its own tasks and caches"
_PLUGIN: Final = "tiered storage needs no plug-in: the keys object.store.* describe the object store"
_MANIFESTS: Final = "the list of remote segments is kept in Raft and in the object store, without a topic or a plug-in"
_METRICS: Final = "metrics are served for Prometheus at http.listener"
_JAVA: Final = "Java classes cannot be loaded, so their checks do not run"
_VERSIONS: Final = "nodes agree on versions among themselves"
_TRANSACTIONS: Final = "the transaction coordinator needs no such setting"
_SHARE_ASSIGNMENTS: Final = "a member of a share group gets its assignment at once, in its own heartbeat"
_SHARE_STATE: Final = "there is no share coordinator: the group coordinator keeps the state in __consumer_offsets"
_MOVES: Final = "replicas do not move between the log directories of a broker"
_PURGATORY: Final = "completed requests are purged immediately"
_PATIENCE: Final = "a node waits for the others for as long as it takes"
_WITHOUT_REASON: Final = "nothing here depends on it"

_REASONS: Final = {
    "add.partitions.to.txn.": _TRANSACTIONS,
    "alter.config.policy.": _JAVA,
    "alter.log.dirs.": _MOVES,
    "auto.include.jmx.reporter": _METRICS,
    "background.threads": _EVENT_LOOP,
    "client.quota.callback.": _JAVA,
    "client.telemetry.": _METRICS,
    "compression.": "codecs use their default compression level",
    "controlled.shutdown.": "a clean stop has a fixed time to move leaders away",
    "controller.message.queue.": _EVENT_LOOP,
    "controller.quorum.": _RAFT,
    "controller.quorum.auto.join.enable": "rk cluster add-voter adds voters",
    "cordoned.log.dirs": "new partitions go to the emptiest log directory",
    "create.topic.policy.": _JAVA,
    "delete.records.purgatory.": _PURGATORY,
    "eligible.leader.replicas.enable": "eligible leader replicas are always kept",
    "fetch.max.bytes": "the consumer's own limit applies",
    "fetch.purgatory.": _PURGATORY,
    "follower.fetch.last.tiered.": "a new replica copies what the leader has on disk",
    "group.consumer.assignor.offload.enable": "large groups are always assigned in the background",
    "group.consumer.regex.refresh.interval.ms": "a regular expression is matched again whenever the topics change",
    "group.coordinator.": _EVENT_LOOP,
    "group.coordinator.new.enable": "one coordinator serves both group protocols",
    "group.share.assignment.interval.ms": _SHARE_ASSIGNMENTS,
    "group.share.assignor.offload.enable": _SHARE_ASSIGNMENTS,
    "group.share.assignors": "every share group uses the assignor simple",
    "group.share.dlq.manager.class.name": "the leader of the partition writes the dead letters",
    "group.share.enable": "share groups are always on",
    "group.share.initialize.retry.interval.ms": _SHARE_STATE,
    "group.share.max.assignment.interval.ms": _SHARE_ASSIGNMENTS,
    "group.share.max.groups": "the number of share groups is not limited",
    "group.share.min.assignment.interval.ms": _SHARE_ASSIGNMENTS,
    "group.share.persister.class.name": _SHARE_STATE,
    "group.streams.": "the Streams group protocol is not supported",
    "initial.broker.registration.": _PATIENCE,
    "inter.broker.protocol.version": _VERSIONS,
    "internal.metadata.": _RAFT,
    "kafka.metrics.": _METRICS,
    "log.cleaner.": "the cleaner has no such threads, buffers and limits",
    "log.message.downconversion.enable": "records go to consumers as they are stored",
    "log.message.format.version": _VERSIONS,
    "log.preallocate": "segments grow as they are written",
    "max.decompressed.message.bytes": "the limit is fixed",
    "metadata.": _RAFT,
    "metric.": _METRICS,
    "metrics.": _METRICS,
    "num.alter.": _MOVES,
    "num.recovery.threads.per.data.dir": _EVENT_LOOP,
    "num.replica.alter.": _MOVES,
    "offsets.commit.required.acks": "a commit waits for all in-sync replicas",
    "password.encoder.": "no passwords are stored",
    "producer.purgatory.": _PURGATORY,
    "queued.": _EVENT_LOOP,
    "quota.consumer.default": "rk config set consumer_byte_rate=N --default-client-id sets it",
    "quota.producer.default": "rk config set producer_byte_rate=N --default-client-id sets it",
    "remote.": _TIERED,
    "remote.log.metadata.": _MANIFESTS,
    "remote.log.storage.manager.": _PLUGIN,
    "replica.alter.log.dirs.": _MOVES,
    "replica.lag.max.messages": "use replica.lag.time.max.ms instead",
    "replica.socket.": "the operating system sizes the socket buffers",
    "reserved.broker.max.id": "ids are not generated",
    "rlmm.config.": _MANIFESTS,
    "rsm.config.": _PLUGIN,
    "server.max.startup.": _PATIENCE,
    "share.coordinator.": _SHARE_STATE,
    "share.fetch.max.fetch.records": "the consumer's max.poll.records applies",
    "share.fetch.purgatory.": _PURGATORY,
    "socket.": "the operating system sizes the socket buffers",
    "socket.connection.": "failed connections are retried after a short delay",
    "socket.listen.backlog.size": "the queue of new connections has a fixed length",
    "telemetry.": _METRICS,
    "transaction.": _TRANSACTIONS,
    "unstable.": _VERSIONS,
}
"""Why a key has no effect, by prefix. The longest matching prefix wins."""

_OPEN_FAMILIES: Final = (
    "remote.log.metadata.common.client.",
    "remote.log.metadata.consumer.",
    "remote.log.metadata.producer.",
    "rlmm.config.",
    "rsm.config.",
)
"""Prefixes followed by user-defined names."""
_FAMILIES: Final = ("zookeeper.", "remote.log.", "log.remote.", "group.share.")
"""Keys with these prefixes are accepted even if no Kafka version has them."""


def note_on(name: str) -> str | None:
    """Why a Kafka key has no effect here, or None if Kafka has no such key."""
    if name in EXPLAINED:
        return EXPLAINED[name]
    if name in ZOOKEEPER_KEYS:
        return ZOOKEEPER_NOTE
    if name in UNUSED or name.startswith(_OPEN_FAMILIES):
        beginnings = [each for each in _REASONS if name.startswith(each)]
        return _REASONS[max(beginnings, key=len)] if beginnings else _WITHOUT_REASON
    if name.startswith(_FAMILIES):
        return "no version of Kafka has this key"
    return None


def is_misspelt(name: str) -> bool:
    """Whether the key is accepted only because of its prefix."""
    known = name in EXPLAINED or name in ZOOKEEPER_KEYS or name in UNUSED
    return not known and name.startswith(_FAMILIES) and not name.startswith(_OPEN_FAMILIES)
