"""The keys that set the defaults of topic configs, derived from the declarations in `settings/topics/`."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from raftkafka.model.api.configs import ConfigType
from raftkafka.settings import parsers
from raftkafka.settings.keys.key import HOUR_MS, MINUTE_MS, Key
from raftkafka.settings.parsers import Parser
from raftkafka.settings.topics import TOPIC_CONFIGS, accepted
from raftkafka.settings.topics.declaration import BrokerKey, TopicConfig

_UNITS_MS: Final = {"minutes": MINUTE_MS, "hours": HOUR_MS}


def defaults_of(*names: str) -> Iterator[Key]:
    """The broker keys of these topic configs, each config's in order of precedence."""
    for name in names:
        config = TOPIC_CONFIGS[name]
        if config.broker is not None:
            yield from _keys(config, config.broker)


def _keys(config: TopicConfig, broker: BrokerKey) -> Iterator[Key]:
    yield Key(
        name=broker.name,
        section="log",
        field=config.field,
        parse=_parser(config, broker),
        is_lenient=broker.is_lenient,
        is_dynamic=broker.is_dynamic,
        is_cluster_wide=broker.is_cluster_wide,
        meaning=config.meaning,
    )
    for name in broker.coarser:
        unit = name.rpartition(".")[2]
        parse = _integer(config, broker, unit_ms=_UNITS_MS[unit])
        yield Key(name=name, section="log", field=config.field, parse=parse, meaning=f"`{broker.name}` in {unit}")


def _parser(config: TopicConfig, broker: BrokerKey) -> Parser:
    """A file has the values of the topic config, but the spellings and messages of all settings."""
    if config.kind in (ConfigType.INT, ConfigType.LONG):
        return _integer(config, broker, unit_ms=1)
    if config.accepted.choices:
        return parsers.one_of(*config.accepted.choices)
    if config.accepted is accepted.BOOLEAN:
        return parsers.boolean
    if config.accepted is accepted.RATIO:
        return parsers.ratio
    if config.accepted is accepted.CLEANUP_POLICY:
        return parsers.cleanup_policy
    raise TypeError(f"{broker.name} needs a parser for the values of {config.name}")


def _integer(config: TopicConfig, broker: BrokerKey, *, unit_ms: int) -> Parser:
    if broker.refuses_zero:
        return parsers.duration(unit_ms, unlimited=True)
    low, high = config.accepted.bounds
    return parsers.integer(low if broker.lowest is None else broker.lowest, high, unit_ms=unit_ms)
