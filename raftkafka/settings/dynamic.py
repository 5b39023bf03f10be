"""Settings that may change while a node runs, for one broker or for all of them (KIP-226).

The values live in the metadata and override each node's file. A key's row says whether it is dynamic.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any, Final

from raftkafka.model.api.configs import ConfigType
from raftkafka.model.slices import sliced
from raftkafka.settings import kafka_keys
from raftkafka.settings.files.recognition import is_read, nearest, note_on
from raftkafka.settings.keys import BY_NAME, KEYS
from raftkafka.settings.topics import TOPIC_CONFIGS
from raftkafka.settings.values import Settings

VALUE_CHARS_MAX: Final = 1_024
_LONGER: Final = {"max.connections.per.ip.overrides": 32_767}
"""Keys whose values may be as long as in Kafka."""
_SHOWN_CHARS_MAX: Final = 255

DYNAMIC: Final = frozenset(key.name for key in KEYS if key.is_dynamic)
CLUSTER_WIDE: Final = frozenset(key.name for key in KEYS if key.is_cluster_wide)
"""These must be the same on every leader and controller, so they cannot be set per broker (as in KIP-966)."""

LIST_DEFAULTS: Final = {
    config.broker.name: config.default
    for config in TOPIC_CONFIGS.values()
    if config.broker is not None and config.kind is ConfigType.LIST
}
"""The keys whose values are lists, each with the value that APPEND and SUBTRACT start from."""
LISTS: Final = frozenset(LIST_DEFAULTS)

_LARGEST: Final = {"log.cleaner.dedupe.buffer.size": (1 << 31) - 1}
"""Limits for dynamic values; files may exceed them. Nodes of earlier releases would reject a larger value, and their
metadata would diverge.
"""

WITHOUT_EFFECT: Final = frozenset({"replica.alter.log.dirs.io.max.bytes.per.second"})
"""Dynamic configs that Kafka's tools set and delete for features that do not exist here. Nothing reads them.

They are stored, so that a tool finds what it has set.
"""


def why_invalid(name: str, value: str) -> str | None:
    """Why the value is invalid for this key of `DYNAMIC`, or None if it is valid."""
    if len(value) > (chars_max := _LONGER.get(name, VALUE_CHARS_MAX)):
        return f"Invalid value for configuration {name}: longer than {chars_max} characters"
    try:
        BY_NAME[name].parse(value)
        if name in _LARGEST and int(value) > _LARGEST[name]:
            raise ValueError(f"must be at most {_LARGEST[name]}; set larger values in server.properties")
    except ValueError as error:
        return f"Invalid value {value[:VALUE_CHARS_MAX]!r} for configuration {name}: {error}"
    return None


def why_not_together(configs: Mapping[str, str]) -> str | None:
    """Why these individually valid values conflict, or None."""
    least = configs.get("log.cleaner.min.compaction.lag.ms")
    most = configs.get("log.cleaner.max.compaction.lag.ms")
    if least is not None and most is not None and int(least) > int(most):
        return (
            f"log.cleaner.min.compaction.lag.ms={least} is larger than log.cleaner.max.compaction.lag.ms={most}: "
            "no record could be compacted in time"
        )
    return None


def overlaid(settings: Settings, configs: Mapping[str, str]) -> Settings:
    """The settings with these dynamic values applied. Values that only another version accepts are skipped."""
    for name, value in configs.items():
        if name in DYNAMIC and why_invalid(name, value) is None:
            key = BY_NAME[name]
            settings = _replaced(settings, f"{key.section}.{key.field}", key.parse(value))
    return settings


def _replaced(section: Any, path: str, value: object) -> Any:
    field, _, rest = path.partition(".")
    return replace(section, **{field: _replaced(getattr(section, field), rest, value) if rest else value})


def not_dynamic(names: Collection[str]) -> str | None:
    """Why some of these keys cannot change at run time, or None if all can. A static key gets Kafka's message."""
    fixed = sorted({name for name in names if name not in DYNAMIC})
    for name in sliced(fixed):
        if len(name) > _SHOWN_CHARS_MAX or not is_read(name):
            return _why_not_read(name[:_SHOWN_CHARS_MAX])
    return f"Cannot update these configs dynamically: {', '.join(fixed)}" if fixed else None


def _why_not_read(name: str) -> str:
    note = None if kafka_keys.is_misspelt(name) else note_on(name)
    if note is None:
        return f"Unknown broker config name: {name}{nearest(name)}"
    return f"Apache Kafka's config {name} has no effect here: {note}"
