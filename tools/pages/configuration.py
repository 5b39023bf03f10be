"""Generates `docs/reference/configuration.md` from the table of keys and the defaults in `values`."""

from __future__ import annotations

from enum import Enum
from typing import Final

from raftkafka.metadata.ignored_configs import IGNORED
from raftkafka.model.api.configs import ResourceType
from raftkafka.settings.dynamic import CLUSTER_WIDE, DYNAMIC
from raftkafka.settings.kafka_keys import EXPLAINED, UNUSED
from raftkafka.settings.keys import KEYS
from raftkafka.settings.keys.key import HOUR_MS, MINUTE_MS, Key
from raftkafka.settings.values import Settings
from tools.pages.security_keys import security_sections
from tools.pages.topic_configs import topic_section

_PREAMBLE: Final = """\
# Configuration

Start a node with `rk broker server.properties`. Add `--check` to validate the file without starting, or use [`rk lint`](cli-files.md#check-settings-files) for a
whole cluster. [Sizing and tuning](../operations/sizing.md) and [durability](../operations/durability.md) help you choose values.
[Topic configs](#topic-configs) and [group configs](#group-configs) override the node's settings for one topic or group.

The file uses Java properties syntax, in UTF-8, ISO 8859-1 or UTF-16. Spaces around values are ignored, and booleans are case-insensitive. If a key is repeated,
the last value wins. A finer unit overrides a coarser one, so `log.retention.ms` overrides `log.retention.hours`.

<!-- Generated: python -m tools.pages.configuration > docs/reference/configuration.md -->

## Keys

Keys marked *ours* do not exist in Kafka. `rk config` can override keys marked *dynamic* while the cluster runs.

| key | default | | meaning |
|---|---|---|---|
"""

_LISTENERS: Final = """
## Listeners and roles

As in Kafka, `listeners=PLAINTEXT://:9092` binds every interface. Client listeners that other hosts can reach must
[require a login](../operations/security.md). A reachable controller listener must use TLS. On a trusted network,
`allow.insecure.listeners=true` lifts both requirements. Nodes always authenticate each other with the shared secret in
`cluster.secret.file`, which must have at least 16 bytes.

`controller.listener.names` selects the controller listener from `listeners`. Clients never receive its address. `process.roles` is `broker,controller` for a
voter and `broker` for any other node. Every node is a broker and needs a client listener, except a
[dedicated controller](../operations/containers.md#dedicated-controllers).

"""

_REFUSALS: Final = """
Unlike Kafka, a node rejects these settings:

| setting | reason |
|---|---|
| unknown keys | A typo would silently leave the default in effect. |
| unsecured `listeners` that other hosts can reach | Anyone could connect. |
| `sasl.enabled.mechanisms=PLAIN` without TLS, on a listener that other hosts can reach | Passwords would travel in clear text. |
| `sasl.enabled.mechanisms=GSSAPI` | Kerberos is not supported. |
| `controller.quorum.bootstrap.servers` with other nodes, but no `controller.quorum.voters` | The node needs the voters' ids. |
| several nodes without `cluster.secret.file` | Nodes must authenticate each other. |
| `broker.id=-1` | Ids are not generated. |
| `message.max.bytes` above `socket.request.max.bytes` | Producers would fail. |
| `replica.fetch.wait.max.ms` above `replica.lag.time.max.ms` | Followers would fall out of sync. |

Unlike Kafka, a node starts with invalid or contradictory `group.consumer.*`, `group.share.*` and `errors.deadletterqueue.*` settings, and with assignors or
group protocols that it lacks. It reports and ignores these values. Only an invalid `group.share.retry.backoff.ms` is an error.
"""

_GROUPS: Final = """
## Group configs

A share group, or a group with `group.protocol=consumer`, gets its timeouts and limits from the broker. These configs override them for one group:

| config | broker setting | default bounds |
|---|---|---|
| `consumer.session.timeout.ms` | `group.consumer.session.timeout.ms` | 45,000 to 60,000 |
| `consumer.heartbeat.interval.ms` | `group.consumer.heartbeat.interval.ms` | 5,000 to 15,000 |
| `consumer.assignment.interval.ms` | `group.consumer.assignment.interval.ms` | 0 to 15,000 |
| `share.session.timeout.ms` | `group.share.session.timeout.ms` | 45,000 to 60,000 |
| `share.heartbeat.interval.ms` | `group.share.heartbeat.interval.ms` | 5,000 to 15,000 |
| `share.record.lock.duration.ms` | `group.share.record.lock.duration.ms` | 15,000 to 60,000 |
| `share.delivery.count.limit` | `group.share.delivery.count.limit` | 2 to 10 |
| `share.partition.max.record.locks` | `group.share.partition.max.record.locks` | 100 to 4,000 |
| `share.retry.backoff.ms` (*ours*) | `group.share.retry.backoff.ms` | none |

These configs of share groups have no broker setting:

| config | default | meaning |
|---|---|---|
| `share.auto.offset.reset` | `latest` | where a new group starts: `latest`, `earliest`, or an age such as `by_duration:PT1H` |
| `share.isolation.level` | `read_uncommitted` | `read_committed` keeps the records of open and aborted transactions from the group |
| `share.renew.acknowledge.enable` | `true` | allow members to renew their locks |
| `share.retry.backoff.max.ms` (*ours*) | `300000` | limit for `share.retry.backoff.ms`, the wait before a record's second delivery, which doubles for each further one; a lower value keeps the wait constant |
| `errors.deadletterqueue.topic.name` | | topic that gets a dead letter for each record that is rejected or reaches the delivery limit |
| `errors.deadletterqueue.copy.record.enable` | `false` | copy the key and value of such a record into its dead letter |

Change them with [`rk config`](cli.md#configs-and-quotas), `kafka-configs.sh --entity-type groups`, an admin client or the console. A change applies from each
member's next heartbeat or fetch. The group need not exist, and deleting it keeps its configs.
DescribeConfigs shows the two that are *ours* if they are set, or if the request names them.

The settings `group.consumer.min.*`, `group.share.min.*` and their `max` twins change the bounds, which always include the broker's own value. Unlike in Kafka,
the bounds may go down to 1, so `group.share.min.record.lock.duration.ms=100` is valid. They may go up to 1,000 deliveries and 10,000 record locks.

The controller refuses a value outside its bounds with INVALID_CONFIG, and any other node moves a stored value into its own. The
session timeout must be longer than the heartbeat interval, which counts as its lower bound if it is not set.

Kafka's other group configs are checked against Kafka's default bounds and stored, but have no effect. At most 10,000 groups can have configs. Their ids are
limited to 512 characters, and values to 255.

## Configs without effect

These configs, and the [topic configs](#topic-configs) that are marked so, are accepted so that tools written for Kafka work. `rk` says that they have no effect
when it sets one, the controller logs a warning for any client, and DescribeConfigs has the reason as their documentation. A node reports the
[ignored keys of its file](#files-from-apache-kafka) when it starts.

| of a | config | why it has no effect |
|---|---|---|
"""

_DESCRIPTIONS_AND_ERRORS: Final = """
## What DescribeConfigs shows

A broker describes its settings and the keys in its file. It also describes Kafka's keys whose
value follows from how the node works, such as `log.cleaner.enable=true`, `num.io.threads=1` and `process.roles`. Keys of
features that do not exist here, such as Kerberos, are left out. As in Kafka, so are `leader.replication.throttled.rate`,
`follower.replication.throttled.rate` and `replica.alter.log.dirs.io.max.bytes.per.second` while they are not set.

`log.retention.ms` and `log.roll.ms` always show the value in force. As in Kafka, `log.retention.hours` and `log.roll.hours`
show 168 unless the file sets them. If the heartbeat and assignment intervals of groups are not set, they show
Kafka's defaults of 5000 and 1000, although the coordinator chooses shorter ones when it can.

## Startup errors

`rk broker` reports all errors in the file at once, with line numbers. With `--check`, it exits with 1 on any error.
Without `--check`, it uses these codes:

| exit code | meaning | causes |
|---|---|---|
| 78 | The settings must change, so systemd does not restart the node. | invalid file, another broker's log directory, wrong `metadata.log.dir`, no permission to bind a port |
| 1 | A retry may succeed. | missing disk, address not yet assigned, or a port, directory, id or advertised address in use |
"""


def page() -> str:
    rows = [f"| `{key.name}` | {_default(key)} | {_marks(key)} | {key.meaning} |\n" for key in KEYS]
    explained = [f"| `{name}` | {why} |\n" for name, why in sorted(EXPLAINED.items())]
    ignored = [
        f"| {ResourceType(kind).name.lower()} | `{name}` | {why} |\n"
        for kind, reasons in IGNORED.items()
        if kind != ResourceType.TOPIC
        for name, why in sorted(reasons.items())
    ]
    return "".join(
        (
            _PREAMBLE,
            *rows,
            _LISTENERS,
            security_sections(),
            "## Files from Apache Kafka\n\n",
            f"A node accepts a `server.properties` from Kafka 2.4 to 4.4. It ignores the ZooKeeper connection keys and {len(UNUSED)} others,\n",
            "such as `num.recovery.threads.per.data.dir`, and reports them in a note. These Kafka keys are ignored or work differently:\n\n",
            "| key | note |\n|---|---|\n",
            *explained,
            _REFUSALS,
            topic_section(),
            _GROUPS,
            *ignored,
            _DESCRIPTIONS_AND_ERRORS,
        )
    )


def _marks(key: Key) -> str:
    if key.name in CLUSTER_WIDE:
        return "*dynamic, for all brokers*"
    return "*ours*" if key.ours else "*dynamic*" if key.name in DYNAMIC else ""


def _default(key: Key) -> str:
    value = key.value_in(Settings())
    if value is None or value in ((), ""):
        return ""
    if isinstance(value, tuple):
        return f"`{','.join(map(str, value))}`"
    if isinstance(value, bool):
        return f"`{str(value).lower()}`"
    if isinstance(value, Enum):
        return f"`{value.value}`"
    if key.name.endswith((".hours", ".minutes")):
        value //= HOUR_MS if key.name.endswith(".hours") else MINUTE_MS
    return f"`{value}`"


if __name__ == "__main__":
    print(page(), end="")
