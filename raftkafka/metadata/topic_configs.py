"""Checks the configs of a topic, and spells them for storage. `settings/topics/` declares them.

Pure. Unknown keys are refused rather than silently ignored.
Invariant: commands hold configs as `spelled` writes them, so that readers of the image need to know only one spelling.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from raftkafka.metadata.commands import level_of_config
from raftkafka.model.api.configs import ConfigType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import needs_level
from raftkafka.settings.topics import ALL_CONFIGS, TOPIC_CONFIGS, WITHOUT_EFFECT

_PLUS: Final = re.compile(r"^\+(?=[0-9])")


def is_known(key: str) -> bool:
    """Also True for Kafka keys that have no effect here."""
    return key in ALL_CONFIGS


def spelled[Value: (str, str | None)](configs: Mapping[str, Value]) -> dict[str, Value]:
    """Normalize configs for storage. Kafka also accepts `True`, and whitespace around a value or within a list."""
    return {
        key: value if value is None else _spelled(TOPIC_CONFIGS[key].kind, value)
        for key, value in configs.items()
        if key not in WITHOUT_EFFECT
    }


def _spelled(kind: ConfigType, value: str) -> str:
    if kind is ConfigType.BOOLEAN:
        return value.strip().lower()
    if kind is ConfigType.LIST:
        return ",".join([each.strip() for each in value.split(",")])
    if kind in (ConfigType.INT, ConfigType.LONG):
        return _PLUS.sub("", value.strip())
    return value.strip()


def why_invalid(key: str, value: str) -> str | None:
    """None for a config that a topic may have, else what is wrong with it."""
    config = ALL_CONFIGS.get(key)
    if config is None:
        return f"Unknown topic config name: {key}"
    if len(value) > config.accepted.chars_max:
        return f"Invalid value for configuration {key}: longer than {config.accepted.chars_max} characters"
    wanted = config.accepted.check(_spelled(config.kind, value))
    return None if wanted is None else f"Invalid value {value!r} for configuration {key}: {wanted}"


def check_level(configs: Mapping[str, str | None], level: int) -> None:
    """Raises ApiError if one of the configs is set, and needs a higher feature level."""
    for name, value in configs.items():
        if value is not None and (needed := level_of_config(name)) > max(level, 1):
            raise ApiError(ErrorCode.UNSUPPORTED_VERSION, needs_level(f"the topic config {name}", needed, level))


def why_not_together(configs: Mapping[str, str]) -> str | None:
    """Why these individually valid values conflict, or None."""
    least, most = configs.get("min.compaction.lag.ms"), configs.get("max.compaction.lag.ms")
    if least is not None and most is not None and int(least.strip()) > int(most.strip()):
        return (
            f"conflict topic config setting min.compaction.lag.ms ({least}) > max.compaction.lag.ms ({most}): "
            "no record could be compacted in time"
        )
    return None
