"""The values that a topic config accepts, and how their text becomes a typed value.

The type parameter lets mypy compare a declaration's values with its default and its field.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final

from raftkafka.model.api.configs import ConfigType
from raftkafka.model.frozen import frozen
from raftkafka.model.queues import group_item, groups_in
from raftkafka.model.rates import RATE_FORM, rate_in
from raftkafka.model.topics import why_illegal

INT32_MAX: Final = (1 << 31) - 1
INT64_MAX: Final = (1 << 63) - 1
VALUE_CHARS_MAX: Final = 1_024
LIST_CHARS_MAX: Final = 32_767
"""Maximum length of a list of replicas or groups, so that a command with all such lists fits in a Raft entry."""

_REPLICAS: Final = re.compile(r"\d{1,9}:\d{1,9}(,\d{1,9}:\d{1,9})*")
_VERSION: Final = re.compile(r"\d+(\.\d+)+(-IV\d+)?", re.ASCII)


@frozen
class Accepted[T]:
    """A set of valid values."""

    kind: ConfigType
    check: Callable[[str], str | None]
    """Returns what was expected instead of this text, or None if it is valid."""
    read: Callable[[str], T]
    """Converts a valid text, as the metadata stores it."""
    bounds: tuple[int, int] = (0, 0)
    """The lowest and the highest value of an integer."""
    choices: tuple[str, ...] = ()
    chars_max: int = VALUE_CHARS_MAX


def int32(low: int, high: int = INT32_MAX) -> Accepted[int]:
    return _integer(ConfigType.INT, low, high)


def int64(low: int) -> Accepted[int]:
    return _integer(ConfigType.LONG, low, INT64_MAX)


def one_of(*choices: str) -> Accepted[str]:
    return Accepted(kind=ConfigType.STRING, check=_among(*choices), read=str, choices=choices)


def only(number: int, why: str) -> Accepted[int]:
    """The one value of a config whose other values would need a feature that does not exist here."""

    def check(value: str) -> str | None:
        return None if value == str(number) else f"{why}, only {number} is possible"

    return Accepted(kind=ConfigType.INT, check=check, read=int, bounds=(number, number))


def _integer(kind: ConfigType, low: int, high: int) -> Accepted[int]:
    def check(value: str) -> str | None:
        digits = value.removeprefix("-")
        if not (digits.isascii() and digits.isdigit() and len(digits) <= 19 and low <= int(value) <= high):
            return f"expected an integer from {low} to {high}"
        return None

    return Accepted(kind=kind, check=check, read=int, bounds=(low, high))


def _among(*allowed: str) -> Callable[[str], str | None]:
    def check(value: str) -> str | None:
        return None if value in allowed else f"expected one of {', '.join(allowed)}"

    return check


def _ratio(value: str) -> str | None:
    try:
        fits = 0.0 <= float(value) <= 1.0
    except ValueError:
        fits = False
    return None if fits else "expected a number from 0 to 1"


def _cleanup_policy(value: str) -> str | None:
    """An empty list is valid, as in Kafka: the log is neither compacted nor subject to retention."""
    policies = [each.strip() for each in value.split(",")] if value.strip() else []
    fits = all(each in ("compact", "delete") for each in policies) and len(set(policies)) == len(policies)
    return None if fits else "expected compact, delete or both"


def _replicas(value: str) -> str | None:
    fits = value in ("", "*") or _REPLICAS.fullmatch(value) is not None
    return None if fits else "expected '*' or partition:broker,partition:broker,..."


def _groups(value: str) -> str | None:
    """A group has only one spelling, or SUBTRACT could miss it."""
    items = set(value.split(",")) if value else set()
    fits = items == {group_item(each) for each in groups_in(value)}
    return None if fits else "expected group ids between commas, with %25 for '%', %2C for ',' and %20 for a space"


def _rate(value: str) -> str | None:
    return None if not value or rate_in(value) else f"expected {RATE_FORM}"


def _topic_name(value: str) -> str | None:
    return why_illegal(value) if value else None


def _version(value: str) -> str | None:
    return None if _VERSION.fullmatch(value) else "expected a version such as 3.0"


BOOLEAN: Final = Accepted(kind=ConfigType.BOOLEAN, check=_among("true", "false"), read=lambda text: text == "true")
RATIO: Final = Accepted(kind=ConfigType.DOUBLE, check=_ratio, read=float)
CLEANUP_POLICY: Final = Accepted(kind=ConfigType.LIST, check=_cleanup_policy, read=str)
REPLICAS: Final = Accepted(kind=ConfigType.LIST, check=_replicas, read=str, chars_max=LIST_CHARS_MAX)
GROUPS: Final = Accepted(kind=ConfigType.LIST, check=_groups, read=str, chars_max=LIST_CHARS_MAX)
RATE: Final = Accepted(kind=ConfigType.STRING, check=_rate, read=str)
TEXT: Final = Accepted(kind=ConfigType.STRING, check=lambda _: None, read=str)
VERSION: Final = Accepted(kind=ConfigType.STRING, check=_version, read=str)
TOPIC_NAME: Final = Accepted(kind=ConfigType.STRING, check=_topic_name, read=str)
