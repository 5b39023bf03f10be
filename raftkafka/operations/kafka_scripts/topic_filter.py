"""Regular expressions for topics, as Kafka's IncludeList reads them. Pure."""

from __future__ import annotations

import re
from collections.abc import Iterable

from raftkafka.operations.kafka_scripts.options import UsageError


def pattern_of(wanted: str) -> re.Pattern[str]:
    """A comma stands for "or"; blanks and outer quotes are ignored. Raises UsageError."""
    pattern = wanted.replace(",", "|").replace(" ", "").strip("\"'")
    try:
        return re.compile(pattern)
    except re.error:
        raise UsageError(f"{pattern} is an invalid regex.") from None


def matching(wanted: str, names: Iterable[str]) -> list[str]:
    """Those names that match as a whole. Raises UsageError."""
    pattern = pattern_of(wanted)
    return [name for name in names if pattern.fullmatch(name)]
