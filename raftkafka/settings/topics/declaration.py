"""What the declaration of a topic config states.

A fact that has no safe default is a required argument, so a declaration without it fails in mypy and at import.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import field, fields, replace
from typing import Any, Final

from raftkafka.model.api.configs import ConfigType
from raftkafka.model.frozen import frozen
from raftkafka.settings.topics.accepted import Accepted

_DECLARATION: Final = "topic config"


@frozen
class BrokerKey:
    """The key of `server.properties` that sets a topic config's default. It accepts the same values as the config."""

    name: str
    coarser: tuple[str, ...] = ()
    """Its forms in `.minutes` and `.hours`, in order of precedence. Only the file can set them."""
    lowest: int | None = None
    """The key's lowest value, if it is not that of the topic config."""
    refuses_zero: bool = False
    """The key is a duration of at least 1, or -1 for no limit."""
    is_dynamic: bool = True
    is_cluster_wide: bool = False
    """All leaders and the controller must agree on it, so it cannot be set for one broker (as in KIP-966)."""
    is_lenient: bool = False
    """Earlier releases accepted any value, so an invalid one is ignored with a warning."""


@frozen
class TopicConfig:
    """Everything that is known of one topic config. An older node would refuse a new one: see `commands.level_of`."""

    name: str
    accepted: Accepted[Any]
    default: str
    """The value if neither the topic nor the broker sets one."""
    meaning: str = ""
    """The description of the config and of its broker key, in DescribeConfigs, the console and the manual."""
    why_ignored: str = ""
    """Why it has no effect here. Such a config has no `meaning`."""
    broker: BrokerKey | None = None
    field: str = ""
    """The field of `LogSettings` that holds the broker's value, if there is one."""
    mirror_inherits: bool = False
    """If the source's brokers have another default than ours, a link sets their value on the mirror.

    True for the configs that decide which records a topic takes and keeps.
    """

    @property
    def kind(self) -> ConfigType:
        return self.accepted.kind

    @property
    def broker_keys(self) -> tuple[str, ...]:
        """The keys that supply the value if the topic sets none, in order of precedence."""
        return () if self.broker is None else (self.broker.name, *self.broker.coarser)


def typed[T](
    name: str,
    accepted: Accepted[T],
    *,
    default: T,
    meaning: str,
    broker: BrokerKey | None,
    mirror_inherits: bool,
) -> T:
    """Declare a topic config as the field of a dataclass."""
    config = TopicConfig(
        name=name,
        accepted=accepted,
        default=text_of(default),
        meaning=meaning,
        broker=broker,
        mirror_inherits=mirror_inherits,
    )
    return field(default=default, metadata={_DECLARATION: config})


def untyped[T](name: str, accepted: Accepted[T], *, default: T, meaning: str) -> TopicConfig:
    """Declare a topic config without a broker key, whose users read its text from the topic's metadata."""
    return TopicConfig(name=name, accepted=accepted, default=text_of(default), meaning=meaning)


def ignored[T](name: str, accepted: Accepted[T], *, default: T | None, why: str) -> TopicConfig:
    """Declare a topic config that is accepted, but has no effect."""
    text = "" if default is None else text_of(default)
    return TopicConfig(name=name, accepted=accepted, default=text, why_ignored=why)


def declared_in(values: type[Any]) -> Iterator[TopicConfig]:
    """The topic configs of a dataclass whose fields are all `typed`."""
    for each in fields(values):
        if _DECLARATION not in each.metadata:
            raise TypeError(f"{values.__name__}.{each.name} declares no topic config")
        yield replace(each.metadata[_DECLARATION], field=each.name)


def text_of(value: object) -> str:
    """A value as the metadata stores it."""
    return str(value).lower() if isinstance(value, bool) else str(value)
