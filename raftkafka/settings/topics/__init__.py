"""The table of topic configs. Names and ranges are Kafka's (https://kafka.apache.org/documentation/#topicconfigs).

A config is declared once: in `logs` if a log reads it, otherwise in `others`. Its validation, its broker key, its
fields in `LogSettings` and `LogConfig`, DescribeConfigs, what a link inherits and the manual derive from the declaration.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Final

from raftkafka.model.queues import QUEUE_CONFIGS
from raftkafka.model.schedules import TARGET_CONFIG
from raftkafka.settings.topics.declaration import TopicConfig, declared_in, text_of
from raftkafka.settings.topics.others import NOT_STORED, STORED_WITHOUT_EFFECT, UNTYPED, TopicValues


def by_name(configs: Iterable[TopicConfig]) -> dict[str, TopicConfig]:
    """Raises ValueError for a faulty declaration."""
    table: dict[str, TopicConfig] = {}
    for config in configs:
        if config.name in table:
            raise ValueError(f"topic config {config.name} is declared twice")
        if not (config.meaning or config.why_ignored):
            raise ValueError(f"topic config {config.name} has no description")
        if config.default and (expected := config.accepted.check(config.default)):
            raise ValueError(f"topic config {config.name} refuses its own default: {expected}")
        table[config.name] = config
    return table


def _is_of_tiering(name: str) -> bool:
    return name.startswith(("local.", "remote."))


def _place(config: TopicConfig) -> tuple[bool, str]:
    """The order of DescribeConfigs: by name and tiering last, except that `follower.*` comes before `flush.*`."""
    return _is_of_tiering(config.name), config.name.replace("follower.", "file.follower.")


_TYPED: Final = tuple(declared_in(TopicValues))

ALL_CONFIGS: Final[Mapping[str, TopicConfig]] = by_name(
    [*sorted([*_TYPED, *UNTYPED, *STORED_WITHOUT_EFFECT], key=_place), *NOT_STORED]
)
"""The configs that a request may name."""
WITHOUT_EFFECT: Final[Mapping[str, TopicConfig]] = {config.name: config for config in NOT_STORED}
"""Kafka configs that are accepted but not stored, unless their value requires an unsupported feature."""
TOPIC_CONFIGS: Final[Mapping[str, TopicConfig]] = {
    name: config for name, config in ALL_CONFIGS.items() if name not in WITHOUT_EFFECT
}
"""The configs that the metadata stores."""
TIERING_CONFIGS: Final = frozenset(filter(_is_of_tiering, TOPIC_CONFIGS))
LISTED_IF_SET: Final = frozenset({TARGET_CONFIG, *QUEUE_CONFIGS})
"""Kafka has no such configs, so DescribeConfigs lists them only for a topic that has a value, or on request."""


def overridden[Values: TopicValues](broker: Values, topic: Mapping[str, str]) -> Values:
    """The broker's values, overridden by a topic's own configs. Raises ValueError for an invalid number."""
    own = {each.field: each.accepted.read(text) for each in _TYPED if (text := topic.get(each.name)) is not None}
    return replace(broker, **own) if own else broker


def broker_value(broker: TopicValues, name: str) -> str:
    """The value of a config with a field, for a topic that does not set it."""
    return text_of(getattr(broker, TOPIC_CONFIGS[name].field))
