"""Generates the section on topic configs of `docs/reference/configuration.md` from their declarations."""

from __future__ import annotations

from typing import Final

from raftkafka.settings.topics import ALL_CONFIGS
from raftkafka.settings.topics.accepted import INT64_MAX
from raftkafka.settings.topics.declaration import TopicConfig

_INTRODUCTION: Final = """
## Topic configs

Set a config with `rk topic create --config`, or later with [`rk config set`](commands.md#rk-config-set). A topic that does not set it gets the value of the
[broker key](#keys), or else the default. *No limit* is the value 9223372036854775807.

| config | default | broker key | meaning |
|---|---|---|---|
"""

_RULES: Final = """
- Retention deletes whole segments, and only if `cleanup.policy` includes `delete`. A segment expires when its newest record is older than `retention.ms`.
- `retention.share.groups` [holds back retention](../operations/health.md#backlogs), and excludes compaction. A group in it begins at the earliest offset. In a
  group's id, write `%25` for `%`, `%2C` for a comma and `%20` for a space.
- `share.keys.enable` and `share.delivery.rate` [restrict deliveries](../guides/share-groups.md). They, `retention.share.groups` and `tasks.application` need
  feature level 18, and are listed only if they are set.
- `segment.ms` is compared with the timestamps of a segment's records when a batch arrives. Compaction never touches the active segment.
- `flush.messages` and `flush.ms` [add fsyncs](../operations/durability.md#fsync-only-one-topic) to those of `log.flush.policy`. If the file sets
  `log.flush.interval.ms`, that is the default of `flush.ms`.
- `local.*` and `remote.*` belong to [tiered storage](../operations/tiered-storage.md). Switching it off deletes the records that only the object store has.
"""

_TOPIC_NAMES: Final = {config.broker.name: name for name, config in ALL_CONFIGS.items() if config.broker is not None}


def topic_section() -> str:
    """The configs without effect come last."""
    configs = sorted(ALL_CONFIGS.values(), key=lambda config: (bool(config.why_ignored), config.name))
    return "".join((_INTRODUCTION, *map(_row, configs), _RULES))


def _row(config: TopicConfig) -> str:
    broker_key = f"`{config.broker.name}`" if config.broker is not None else ""
    return f"| `{config.name}` | {_default(config)} | {broker_key} | {_meaning(config)} |\n"


def _default(config: TopicConfig) -> str:
    if config.default == str(INT64_MAX):
        return "*no limit*"
    return f"`{config.default}`" if config.default else ""


def _meaning(config: TopicConfig) -> str:
    """The sentence also describes the broker key, so it names other broker keys. This table names their configs."""
    if config.why_ignored:
        return f"**Accepted, but has no effect:** {config.why_ignored}"
    meaning = config.meaning
    for broker_key, name in _TOPIC_NAMES.items():
        meaning = meaning.replace(f"`{broker_key}`", f"`{name}`")
    return meaning
