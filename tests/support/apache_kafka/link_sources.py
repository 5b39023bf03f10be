"""Apache Kafka 4.4.0 and 2.4.1 as sources of links.

Each broker has two listeners. Tests use `bootstrap`, where clients are anonymous and have all rights. Links use
`GUARDED`, where they log in and ACLs apply.
"""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Any, Final

from confluent_kafka import KafkaException

from tests.support.apache_kafka.cluster import ApacheKafka
from tests.support.apache_kafka.java import JARS, JAVA, QUICK_START, VERSION, jars_of, run
from tests.support.apache_kafka.logins import GUARDED, Logins
from tests.support.links.observer import Observer, right

OLD_VERSION: Final = "2.4"
MISSING: Final = (
    None if JAVA and JARS.is_dir() and jars_of(OLD_VERSION).is_dir() else "needs Java and make conformance-jars"
)
PASSWORD: Final = "the-secret-of-the-link"
USERS: Final = ("root", "link", "ann")
"""`root` has all rights. The others have only those that a test grants."""
LEAST_RIGHTS: Final = (
    right("link", "READ", "TOPIC"),
    right("link", "DESCRIBE_CONFIGS", "TOPIC"),
    right("link", "DESCRIBE", "GROUP"),
    right("link", "DESCRIBE_CONFIGS", "GROUP"),
    right("link", "DESCRIBE", "CLUSTER"),
    right("link", "DESCRIBE_CONFIGS", "CLUSTER"),
)
"""What a link needs at its source. The last three are for the configs of groups, for ACLs and for quotas."""

_LOGINS: Final = {
    VERSION: Logins(protocol="SASL_SSL", mechanism="SCRAM-SHA-512", users=USERS, password=PASSWORD),
    OLD_VERSION: Logins(protocol="SASL_PLAINTEXT", mechanism="PLAIN", users=USERS, password=PASSWORD),
}
_QUICK_FAILOVER: Final = {
    "controller.quorum.fetch.timeout.ms": 4_000,
    "broker.heartbeat.interval.ms": 500,
    "broker.session.timeout.ms": 6_000,
    "group.consumer.heartbeat.interval.ms": 1_000,
    "group.consumer.min.heartbeat.interval.ms": 1_000,
}


def link_source(directory: Path, version: str = VERSION, brokers: int = 1) -> ApacheKafka:
    """A source with `USERS`, whose brokers can be killed."""
    more = _QUICK_FAILOVER if version == VERSION else {}
    return small_kafka(directory, version=version, brokers=brokers, security=_LOGINS[version], more=more)


def small_kafka(directory: Path, *, brokers: int = 1, more: dict[str, Any], **options: Any) -> ApacheKafka:
    """Brokers that need little memory, and have a replica of every partition each."""
    settings = {
        "default.replication.factor": brokers,
        "min.insync.replicas": min(2, brokers),
        "offsets.topic.num.partitions": 3,
        "offsets.topic.replication.factor": brokers,
        "transaction.state.log.num.partitions": 3,
        "transaction.state.log.replication.factor": brokers,
        "transaction.state.log.min.isr": min(2, brokers),
        "log.retention.hours": 1_000,
        "group.initial.rebalance.delay.ms": 0,
        "log.cleaner.backoff.ms": 500,
        "log.cleaner.dedupe.buffer.size": 4 << 20,
        "log.index.size.max.bytes": 1 << 16,
        "num.network.threads": 1,
        "num.io.threads": 4,
    }
    return ApacheKafka(
        directory, brokers=brokers, more=settings | more, java_options=QUICK_START, has_joined=_has_joined, **options
    )


def login(kafka: ApacheKafka, user: str) -> tuple[str, ...]:
    """The options of `rk link` that reach a source as `user`."""
    return "--from", kafka.addresses(GUARDED), "--from-config", str(kafka.client_properties(user))


def kafka_configs(bootstrap: str, arguments: str) -> str:
    """The output of Kafka's `kafka-configs.sh`. confluent-kafka has no calls for quotas."""
    tool = "org.apache.kafka.tools.ConfigCommand"
    return run(tool, "--bootstrap-server", bootstrap, *arguments.split(), java_options=QUICK_START)


def _has_joined(address: str, node_id: int) -> bool:
    observer = Observer(address)
    with contextlib.suppress(KafkaException):
        metadata = observer.admin.list_topics(timeout=2)
        return node_id in metadata.brokers and metadata.controller_id in metadata.brokers
    return False
