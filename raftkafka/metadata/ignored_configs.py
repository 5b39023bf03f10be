"""The configs of topics, groups and brokers that a request may set, but that have no effect here.

Pure. The commands, the controller's log, DescribeConfigs and the manual all take them from this table.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from raftkafka.metadata.group_configs import GROUP_CONFIGS
from raftkafka.model.api.configs import ResourceType
from raftkafka.settings import dynamic
from raftkafka.settings.kafka_keys import note_on
from raftkafka.settings.topics import ALL_CONFIGS

_STREAMS: Final = "group.streams.session.timeout.ms"


def _of_group(name: str) -> str:
    """The reason is that of the broker's setting. Some configs of the Streams protocol have none."""
    return str(note_on(_STREAMS if name.startswith("streams.") else f"group.{name}"))


IGNORED: Final[Mapping[int, Mapping[str, str]]] = {
    ResourceType.TOPIC: {name: config.why_ignored for name, config in ALL_CONFIGS.items() if config.why_ignored},
    ResourceType.GROUP: {name: _of_group(name) for name, config in GROUP_CONFIGS.items() if not config.field},
    ResourceType.BROKER: {name: str(note_on(name)) for name in dynamic.WITHOUT_EFFECT},
}
"""For each type of resource, the names with their reasons."""


def description(resource_type: int, name: str) -> str | None:
    """What DescribeConfigs says of an ignored config; None for any other."""
    why = IGNORED.get(resource_type, {}).get(name)
    return None if why is None else f"has no effect: {why}"


def remarks(resource_type: int, names: Iterable[str]) -> list[str]:
    """A sentence for each of these configs that is ignored."""
    return [f"{name} {text}" for name in names if (text := description(resource_type, name))]
