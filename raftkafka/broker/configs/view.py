"""The content of DescribeConfigs: every config with its value, source and synonyms.

Pure. The precedence is Kafka's: the topic or group, this broker, all brokers, the file, the default.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from enum import Enum
from functools import cache
from typing import Final

from raftkafka.broker.configs.implied import implied_configs
from raftkafka.metadata import ignored_configs
from raftkafka.metadata.decide import sized_defaults
from raftkafka.metadata.election import MIN_INSYNC_CONFIG
from raftkafka.metadata.group_configs import GROUP_CONFIGS, value_in_force
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.model.api.configs import ConfigSource, ConfigSynonym, ConfigType, DescribedConfig, ResourceType
from raftkafka.model.frozen import frozen
from raftkafka.model.shared import Shared
from raftkafka.settings import dynamic
from raftkafka.settings.files.recognition import is_read, note_on
from raftkafka.settings.keys import BY_NAME, KEYS
from raftkafka.settings.keys.key import HOUR_MS, MINUTE_MS, Key
from raftkafka.settings.security_keys import is_secret
from raftkafka.settings.topics import LISTED_IF_SET, TOPIC_CONFIGS, WITHOUT_EFFECT
from raftkafka.settings.topics.declaration import TopicConfig
from raftkafka.settings.values import INT64_MAX, Settings, Voter

_DEFAULTS: Final = Settings()
_OF_TOPICS: Final = {**TOPIC_CONFIGS, **{name: each for name, each in WITHOUT_EFFECT.items() if each.default}}
_KAFKAS_DEFAULTS: Final = {
    name: str(int(config.default) // HOUR_MS) if name.endswith(".hours") else None
    for config in TOPIC_CONFIGS.values()
    for name in config.broker_keys[1:]
}
"""As in Kafka, a key in a coarser unit keeps its default when a key that takes precedence is set. Minutes have none."""
_ONLY_OF_TOPICS: Final = ("remote.", "errors.", "leader.replication.", "follower.replication.")
"""The prefixes of topic configs that have no broker key in Kafka, which lists a default only as that of a broker key."""
_THROTTLES: Final = frozenset(
    {"leader.replication.throttled.rate", "follower.replication.throttled.rate", *dynamic.WITHOUT_EFFECT}
)
"""As in Kafka, these have no default and are described only while they are set. Tools wait for them to disappear."""


@frozen
class ConfigView:
    """The configs as one broker sees them: `settings` are those of its file."""

    settings: Settings
    image: Image
    voters: int | None = None
    """The current size of the cluster (`voter_count`); None takes it from the settings."""

    def topic_config(self, name: str, own: str | None) -> DescribedConfig:
        """The config `name` of a topic that sets it to `own`, or does not set it."""
        config = _OF_TOPICS[name]
        behind = self._behind(config.broker_keys) if config.broker_keys else _default(name, config)
        if name == "flush.ms" and self.settings.log.flush_ms < INT64_MAX:
            behind = [*self._behind(("log.flush.interval.ms",))[:-1], *behind]
        if own is not None:
            behind = [ConfigSynonym(name=name, value=own, source=ConfigSource.DYNAMIC_TOPIC_CONFIG), *behind]
        value = behind[0].value
        if own is None and config.broker_keys and behind[0].source >= ConfigSource.STATIC_BROKER_CONFIG:
            # Use the unit of the topic config, whichever broker key supplied the value.
            value = _text(self._value(BY_NAME[config.broker_keys[0]]))
        synonyms = behind[:-1] if name.startswith(_ONLY_OF_TOPICS) and not config.broker_keys else behind
        return DescribedConfig(
            name=name, value=value, source=behind[0].source, config_type=config.kind, synonyms=tuple(synonyms)
        )

    def group_config(self, name: str, own: str | None) -> DescribedConfig:
        """The config `name` of a group that sets it to `own`, or does not set it."""
        config = GROUP_CONFIGS[name]
        if config.field and config.broker_key:
            behind = self._behind((config.broker_key,))
            value = _text(_field(self.settings, BY_NAME[config.broker_key]))
        else:
            value = config.default
            behind = [ConfigSynonym(name=config.broker_key or name, value=value, source=ConfigSource.DEFAULT_CONFIG)]
        if own is not None:
            behind = [ConfigSynonym(name=name, value=own, source=ConfigSource.DYNAMIC_GROUP_CONFIG), *behind]
            value = _text(value_in_force(name, own, self.settings.groups))
        return DescribedConfig(
            name=name, value=value, source=behind[0].source, config_type=config.kind, synonyms=tuple(behind)
        )

    def of_broker(self) -> Iterator[DescribedConfig]:
        """The configs of this broker."""
        given = dict(self.settings.given)
        names: dict[tuple[str, str], list[str]] = {}
        for key in KEYS:
            if key.name not in _THROTTLES:
                names.setdefault((key.section, key.field), []).append(key.name)
        for same in names.values():
            first = BY_NAME[same[0]]
            behind = self._behind(tuple(same))
            value = behind[0].value
            if behind[0].source >= ConfigSource.STATIC_BROKER_CONFIG:
                value = _text(self._value(first))
            yield _broker_config(first.name, value, behind, _kind(first))
            for other in same[1:]:
                if other in given:
                    yield _alone(other, given[other], ConfigSource.STATIC_BROKER_CONFIG, _kind(first))
                elif other in _KAFKAS_DEFAULTS:
                    yield _alone(other, _KAFKAS_DEFAULTS[other], ConfigSource.DEFAULT_CONFIG, _kind(first))
                else:
                    yield _broker_config(other, value, behind, _kind(first))
        yield from self._throttles()
        kinds: dict[str, ConfigType] = {}
        for name, kind, implied in implied_configs(self.settings):
            kinds[name] = kind
            if name not in given:
                yield _alone(name, _text(implied), ConfigSource.DEFAULT_CONFIG, kind)
        for name, text in given.items():
            if name not in BY_NAME and name not in _THROTTLES:
                yield _alone(name, text, ConfigSource.STATIC_BROKER_CONFIG, kinds.get(name, ConfigType.STRING))

    def of_all_brokers(self) -> Iterator[DescribedConfig]:
        """Only the cluster-wide defaults that were set explicitly, as in Kafka."""
        for name, value in self.image.broker_configs.get(ALL_BROKERS, {}).items():
            kind = ConfigType.LONG if name in _THROTTLES else _kind(BY_NAME[name])
            yield _alone(name, value, ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG, kind)

    def _value(self, key: Key) -> object:
        return self._sized(key) or _field(self.settings, key, self.voters)

    def _sized(self, key: Key) -> int | None:
        """The value of an unset key that follows the number of brokers."""
        if key.name == sized_defaults.FACTOR_KEY and sized_defaults.follows_factor(self.settings):
            return sized_defaults.default_factor(self.settings, self.image)
        if key.name == MIN_INSYNC_CONFIG and sized_defaults.follows_min_insync(self.settings):
            return self.image.configured_defaults.min_insync_replicas
        return None

    def _throttles(self) -> Iterator[DescribedConfig]:
        for name in sorted(_THROTTLES):
            behind = self._behind((name,))[:-1] if name in BY_NAME else self._set((name,))
            if behind:
                yield _broker_config(name, behind[0].value, behind, ConfigType.LONG)

    def _set(self, names: tuple[str, ...]) -> list[ConfigSynonym]:
        """The values that the metadata and the file have for these broker keys, in order of precedence."""
        found: list[ConfigSynonym] = []
        for node_id, source in (
            (self.settings.node_id, ConfigSource.DYNAMIC_BROKER_CONFIG),
            (ALL_BROKERS, ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG),
        ):
            configs = self.image.broker_configs.get(node_id, {})
            found += [ConfigSynonym(name=name, value=configs[name], source=source) for name in names if name in configs]
        given = dict(self.settings.given)
        source = ConfigSource.STATIC_BROKER_CONFIG
        return found + [ConfigSynonym(name=name, value=given[name], source=source) for name in names if name in given]

    def _behind(self, names: tuple[str, ...]) -> list[ConfigSynonym]:
        """The values of these broker keys in order of precedence, ending with the default."""
        found, key = self._set(names), BY_NAME[names[0]]
        value, default = self._value(key), self._sized(key) or _default_of(self.settings, key, self.voters)
        if value != default and all(each.source != ConfigSource.STATIC_BROKER_CONFIG for each in found):
            # Given to the node by other means than a file.
            found.append(ConfigSynonym(name=names[0], value=_text(value), source=ConfigSource.STATIC_BROKER_CONFIG))
        found.append(ConfigSynonym(name=names[0], value=_text(default), source=ConfigSource.DEFAULT_CONFIG))
        return found


class TopicConfigs:
    """The configs of the topics in one response. Topics with equal overrides share one tuple, and all share the defaults.

    `shown` returns a config as the response carries it.
    """

    def __init__(
        self, view: ConfigView, shown: Callable[[DescribedConfig], DescribedConfig] = lambda config: config
    ) -> None:
        self._view = view
        self._shown = shown
        self._configs: dict[tuple[str, str | None], DescribedConfig] = {}
        self._topics: dict[object, Shared[DescribedConfig]] = {}

    def of(self, own: Mapping[str, str], wanted: tuple[str, ...] | None = None) -> Shared[DescribedConfig]:
        """All configs, or those in `wanted`, of a topic with the overrides `own`."""
        key = (tuple(own.items()), wanted)
        found = self._topics.get(key)
        if found is None:
            if wanted is None:
                names = [name for name in _OF_TOPICS if name not in LISTED_IF_SET or own.get(name)]
            else:
                names = list(filter(set(wanted).__contains__, _OF_TOPICS))
            configs = [self._config(name, own.get(name) if name in TOPIC_CONFIGS else None) for name in names]
            found = self._topics[key] = Shared(configs)
        return found

    def _config(self, name: str, own: str | None) -> DescribedConfig:
        found = self._configs.get((name, own))
        if found is None:
            found = self._configs[name, own] = self._shown(self._view.topic_config(name, own))
        return found


class GroupConfigsView:
    """The configs of the groups in one response, shared like those of `TopicConfigs`."""

    def __init__(self, view: ConfigView, shown: Callable[[DescribedConfig], DescribedConfig]) -> None:
        self._image = view.image
        self._config = cache(lambda name, own: shown(view.group_config(name, own)))
        self._configs = cache(self._made)

    def of(self, group_id: str, wanted: tuple[str, ...] | None) -> Shared[DescribedConfig]:
        """All configs of a group, or those in `wanted`."""
        return self._configs(tuple(self._image.group_configs.get(group_id, {}).items()), wanted)

    def _made(self, items: tuple[tuple[str, str], ...], wanted: tuple[str, ...] | None) -> Shared[DescribedConfig]:
        own, names = dict(items), GROUP_CONFIGS if wanted is None else filter(set(wanted).__contains__, GROUP_CONFIGS)
        shown = [name for name in names if name in own or GROUP_CONFIGS[name].is_shown(is_named=wanted is not None)]
        return Shared([self._config(name, own.get(name)) for name in shown])


def documentation(resource_type: int, name: str) -> str | None:
    """The description of a config; None for an unknown one."""
    if ignored := ignored_configs.description(resource_type, name):
        return ignored
    if resource_type == ResourceType.TOPIC:
        return TOPIC_CONFIGS[name].meaning
    if resource_type == ResourceType.GROUP:
        return GROUP_CONFIGS[name].meaning
    if name in BY_NAME:
        return BY_NAME[name].meaning
    why = None if is_read(name) else note_on(name)
    return None if why is None else f"has no effect: {why}"


def _default(name: str, config: TopicConfig) -> list[ConfigSynonym]:
    return [ConfigSynonym(name=name, value=config.default, source=ConfigSource.DEFAULT_CONFIG)]


def _alone(name: str, value: str | None, source: ConfigSource, kind: ConfigType) -> DescribedConfig:
    """A broker config that is its own only synonym."""
    return _broker_config(name, value, [ConfigSynonym(name=name, value=value, source=source)], kind)


def _broker_config(name: str, value: str | None, behind: list[ConfigSynonym], kind: ConfigType) -> DescribedConfig:
    sensitive = is_secret(name)
    return DescribedConfig(
        name=name,
        value=None if sensitive else value,
        source=behind[0].source,
        read_only=name not in dynamic.DYNAMIC and name not in dynamic.WITHOUT_EFFECT,
        is_sensitive=sensitive,
        config_type=ConfigType.PASSWORD if sensitive else kind,
        synonyms=() if sensitive else tuple(behind),
    )


def _field(settings: Settings, key: Key, voters: int | None = None) -> object:
    """The value of a setting in the unit of `key`. Settings hold minutes and hours as milliseconds."""
    value: object = key.value_in(settings)
    if value is None:
        return _derived(settings, voters).get(key.name)
    if isinstance(value, int) and value > 0 and key.name.endswith((".minutes", ".hours")):
        return value // (HOUR_MS if key.name.endswith(".hours") else MINUTE_MS)
    return value


def _default_of(settings: Settings, key: Key, voters: int | None) -> object:
    return _derived(settings, voters).get(key.name, _field(_DEFAULTS, key))


def _derived(settings: Settings, voters: int | None) -> dict[str, int]:
    """The defaults that depend on other settings. Intervals that the coordinator chooses show Kafka's default."""
    voters = voters or len(settings.voters)
    return {
        "group.consumer.heartbeat.interval.ms": _DEFAULTS.groups.consumer.nominal("heartbeat_interval_ms"),
        "group.consumer.assignment.interval.ms": _DEFAULTS.groups.consumer.nominal("assignment_interval_ms"),
        "group.share.heartbeat.interval.ms": _DEFAULTS.groups.share.nominal("heartbeat_interval_ms"),
        "remote.log.storage.system.enable": settings.object_store.is_enabled,
        "offsets.topic.replication.factor": _DEFAULTS.groups.replication_factor(voters),
        "transaction.state.log.replication.factor": _DEFAULTS.transactions.replication_factor(voters),
        "transaction.state.log.min.isr": min(2, settings.transactions.replication_factor(voters)),
    }


def _text(value: object) -> str | None:
    """A value formatted as in a settings file; None if it is unset."""
    if value is None:
        return None
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, tuple):
        return ",".join(_text(each) or "" for each in value)
    if isinstance(value, Enum):
        return str(value.value)
    if isinstance(value, Voter):
        return f"{value.node_id}@{value.host}:{value.port}"
    return str(value)


def _kind(key: Key) -> ConfigType:
    default = _field(_DEFAULTS, key)
    if isinstance(default, bool):
        return ConfigType.BOOLEAN
    if isinstance(default, int):
        is_long = key.name.endswith(
            (".ms", ".bytes", ".rate", ".hours", ".minutes", ".bytes.per.second", ".interval.messages")
        )
        return ConfigType.LONG if is_long and key.section not in ("groups.consumer", "groups.share") else ConfigType.INT
    if isinstance(default, float):
        return ConfigType.DOUBLE
    return ConfigType.LIST if isinstance(default, tuple) else ConfigType.STRING
