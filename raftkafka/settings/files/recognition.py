"""Recognizes raftkafka's and Kafka's keys, and suggests corrections for unknown ones."""

from __future__ import annotations

import difflib
from collections.abc import Iterable
from typing import Final

from raftkafka.settings import kafka_keys
from raftkafka.settings.files.properties import check_kind, scan
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.providers import is_provider_key
from raftkafka.settings.sasl import MECHANISMS
from raftkafka.settings.security.key_forms import PREFIX, form_of
from raftkafka.settings.security_keys import SECURITY_KEYS

_UNKNOWN_KEYS_MAX: Final = 20

SHAPING: Final = frozenset(
    {
        "process.roles",
        "controller.listener.names",
        "controller.quorum.bootstrap.servers",
        "inter.broker.listener.name",
        "listener.security.protocol.map",
        "security.inter.broker.protocol",
    }
)
"""Kafka keys that affect how other keys are read and have no field of their own."""


def is_read(name: str) -> bool:
    """True for the keys that a node applies, and for all security keys."""
    return name in BY_NAME or name in SHAPING or is_provider_key(name) or form_of(name) is not None


def note_on(name: str) -> str | None:
    """Why a key that is not read has no effect, or None if the key is unknown."""
    if not name.startswith(PREFIX):
        return kafka_keys.note_on(name)
    parts = name.removeprefix(PREFIX).split(".")
    for base in [".".join(parts[at:]) for at in range(1, len(parts))]:
        if base in BY_NAME:
            return f"{base} applies to all listeners alike"
        if base in kafka_keys.UNUSED or base in kafka_keys.EXPLAINED:
            return kafka_keys.note_on(base)
    return None


def is_known(name: str) -> bool:
    """True for every key that we or Kafka have."""
    return is_read(name) or note_on(name) is not None


def check_node_file(text: str) -> None:
    """Like `check_kind`. It also refuses the file of another program, whose every line would get an error."""
    check_kind(text)
    found = scan(text)[0]
    unknown = [each for each in found if not is_known(each.key)]
    if len(unknown) > max(_UNKNOWN_KEYS_MAX, 0.8 * len(found)):
        raise ValueError(
            f"is not for a node: {len(unknown)} of its {len(found)} keys are unknown, the first in line {unknown[0].line}"
        )


def nearest(name: str) -> str:
    """A "did you mean" suffix for an error message."""
    close = similar(name, cutoff=0.6)
    return f"; did you mean '{close}'?" if close else ""


def similar(name: str, *, cutoff: float) -> str | None:
    """The most similar known key, if its similarity (0 to 1) reaches `cutoff`. A prefix is kept and does not count."""
    if name.startswith(PREFIX):
        parts = name.removeprefix(PREFIX).split(".")
        length = 2 if len(parts) > 1 and parts[1].upper() in MECHANISMS else 1
        close = _closest(".".join(parts[length:]), SECURITY_KEYS, cutoff)
        return close and PREFIX + ".".join([*parts[:length], close])
    kafkas = [*kafka_keys.UNUSED, *kafka_keys.EXPLAINED, *kafka_keys.ZOOKEEPER_KEYS]
    return _closest(name, [*BY_NAME, *SHAPING, *SECURITY_KEYS, "config.providers", *kafkas], cutoff)


def _closest(name: str, known: Iterable[str], cutoff: float) -> str | None:
    by_letters = {each.lower(): each for each in known}
    close = difflib.get_close_matches(name.strip().lower()[:200], by_letters, n=1, cutoff=cutoff)
    return by_letters[close[0]] if close else None
