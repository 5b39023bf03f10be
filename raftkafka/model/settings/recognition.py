"""Recognizes raftkafka's and Kafka's keys, and suggests corrections for unknown ones. Layer 0."""

from __future__ import annotations

import difflib
from typing import Final

from raftkafka.model.settings import kafka_keys
from raftkafka.model.settings.keys import BY_NAME
from raftkafka.model.settings.protocols import is_security_key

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


def is_known(name: str) -> bool:
    """True for every key that we or Kafka have."""
    return name in BY_NAME or name in SHAPING or is_security_key(name) or kafka_keys.note_on(name) is not None


def nearest(name: str) -> str:
    """A "did you mean" suffix for an error message."""
    close = similar(name, cutoff=0.6)
    return f"; did you mean '{close}'?" if close else ""


def similar(name: str, *, cutoff: float) -> str | None:
    """The most similar known key, if its similarity (0 to 1) reaches `cutoff`."""
    known = [*BY_NAME, *SHAPING, *kafka_keys.UNUSED, *kafka_keys.EXPLAINED, *kafka_keys.ZOOKEEPER_KEYS]
    by_letters = {each.lower(): each for each in known}
    close = difflib.get_close_matches(name.strip().lower(), by_letters, n=1, cutoff=cutoff)
    return by_letters[close[0]] if close else None
