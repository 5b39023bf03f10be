"""Generates `docs/reference/configuration.md` from the table of keys and the defaults in `values`."""

from __future__ import annotations

from enum import Enum
from typing import Final

from raftkafka.metadata.group_configs import GROUP_CONFIGS, GroupConfig
from raftkafka.metadata.ignored_configs import IGNORED
from raftkafka.model.api.configs import ResourceType
from raftkafka.settings.dynamic import CLUSTER_WIDE, DYNAMIC
from raftkafka.settings.kafka_keys import EXPLAINED, UNUSED
from raftkafka.settings.keys import KEYS
from raftkafka.settings.keys.key import HOUR_MS, MINUTE_MS, Key
from raftkafka.settings.values import GroupSettings, Settings
from tools.pages.security_keys import security_sections
from tools.pages.topic_configs import topic_section

_PREAMBLE: Final = """\
# Configuration

Start a node with `rk broker server.properties`. Add `--check` to validate the file, or use [`rk lint`](commands.md#rk-lint) for a whole cluster.
[Topic configs](#topic-configs) and [group configs](#group-configs) override the node's settings.

The file uses Java properties syntax, in UTF-8, ISO 8859-1 or UTF-16. Spaces around a value are ignored. If a key is repeated, the last value wins. A finer unit overrides a coarser one, so `log.retention.ms` overrides
`log.retention.hours`.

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

- unknown keys, because a typo would silently leave the default in effect
- a listener that other hosts can reach, if it is unsecured or offers `PLAIN` without TLS, unless `allow.insecure.listeners=true`
- `GSSAPI` and `broker.id=-1`, because Kerberos and generated ids are not supported
- `controller.quorum.bootstrap.servers` with other nodes, but no `controller.quorum.voters`
- several nodes without `cluster.secret.file`
- `message.max.bytes` above `socket.request.max.bytes`, and `replica.fetch.wait.max.ms` above `replica.lag.time.max.ms`

Unlike Kafka, a node starts with invalid or contradictory `group.consumer.*`, `group.share.*` and `errors.deadletterqueue.*` settings, and with assignors or
group protocols that it lacks. It reports and ignores these values. Only an invalid `group.share.retry.backoff.ms` is an error.
"""

_GROUPS: Final = """
## Group configs

These configs apply to one share group, or to one group with `group.protocol=consumer`. Set them with [`rk config set`](commands.md#rk-config-set). A change applies from
each member's next heartbeat or fetch. The group need not exist, and deleting it keeps its configs.

| config | default | default bounds | meaning |
|---|---|---|---|
"""

_GROUP_RULES: Final = """
The settings `group.consumer.min.*`, `group.share.min.*` and their `max` twins change the bounds, which always include the broker's own value. Unlike in Kafka,
the bounds may go down to 1. They may go up to 1,000 deliveries and 10,000 record locks. The session timeout must be longer than the heartbeat interval.

The controller refuses a value outside its bounds, and any other node moves a stored value into its own.
At most 10,000 groups can have configs. Their ids are limited to 512 characters, and values to 255.

## Configs without effect

These configs are accepted so that tools written for Kafka work. `rk` warns when it sets one.

| of a | config | why it has no effect |
|---|---|---|
"""

_DESCRIPTIONS_AND_ERRORS: Final = """
## What DescribeConfigs shows

A broker describes its settings, the keys in its file, and Kafka's keys whose value follows from how the node works, such as `num.io.threads=1`.
`log.retention.ms` and `log.roll.ms` show the value in force. Heartbeat and assignment intervals that are not set show Kafka's defaults, although the coordinator
chooses shorter ones when it can.

## Startup errors

`rk broker` reports all errors in the file at once. It exits with 78 if the settings must change, so that systemd does not restart the node. That includes another
broker's log directory, and a port that it may not bind. It exits with 1 if a retry may succeed, as with a missing disk or a port in use. `--check` exits with 1 on any error.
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
            *[_group_row(name, config) for name, config in GROUP_CONFIGS.items() if config.field],
            _GROUP_RULES,
            *ignored,
            _DESCRIPTIONS_AND_ERRORS,
        )
    )


def _group_row(name: str, config: GroupConfig) -> str:
    default = config.broker_key or config.default
    bounds = ""
    if config.is_bounded:
        low, high = getattr(GroupSettings(), config.section).bounds(config.field)
        bounds = f"{low:,} to {high:,}"
    return f"| `{name}`{' (*ours*)' * config.ours} | {default and f'`{default}`'} | {bounds} | {config.meaning} |\n"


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
