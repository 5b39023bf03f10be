"""Configs as the API shows them, of topics, groups and brokers."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Annotated, Final

from raftkafka.console.api.schema import Says
from raftkafka.metadata.group_configs import GROUP_CONFIGS
from raftkafka.metadata.ignored_configs import IGNORED, description
from raftkafka.model.api.configs import ConfigSource, DescribedConfig
from raftkafka.model.frozen import frozen
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.topics import TOPIC_CONFIGS

_WITHOUT_BROKER_KEY: Final[Mapping[str, str]] = {
    "follower.replication.throttled.replicas": "replicas (partition:broker, or *) that are throttled on the follower side",
    "leader.replication.throttled.replicas": "replicas (partition:broker, or *) that are throttled on the leader side",
}


@frozen
class ConfigValue:
    name: str
    value: Annotated[str | None, Says("null if unset or sensitive")]
    default: Annotated[str | None, Says("the value without any override")]
    source: Annotated[
        str, Says("DYNAMIC_TOPIC_CONFIG, DYNAMIC_BROKER_CONFIG, ..., DEFAULT_CONFIG, as Kafka names them")
    ]
    read_only: bool
    documentation: str


def config_values(described: Iterable[DescribedConfig]) -> tuple[ConfigValue, ...]:
    """`described` must include synonyms."""
    return tuple([_value(each) for each in described])


def _value(config: DescribedConfig) -> ConfigValue:
    defaults = [each.value for each in config.synonyms if each.source == ConfigSource.DEFAULT_CONFIG]
    topic = TOPIC_CONFIGS.get(config.name)  # some have no default among their synonyms
    return ConfigValue(
        name=config.name,
        value=config.value,
        default=defaults[-1] if defaults else topic.default if topic else None,
        source=ConfigSource(config.source).name,
        read_only=config.read_only,
        documentation=documentation(config.name),
    )


def documentation(name: str) -> str:
    """The description of a topic, group or broker config; "" if it has none."""
    for resource_type in IGNORED:
        if ignored := description(resource_type, name):
            return ignored
    if name in GROUP_CONFIGS:
        return GROUP_CONFIGS[name].meaning
    if name in TOPIC_CONFIGS:
        return _WITHOUT_BROKER_KEY.get(name, TOPIC_CONFIGS[name].meaning)
    return BY_NAME[name].meaning if name in BY_NAME else ""
