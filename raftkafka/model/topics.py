"""Topic names: the one place that decides what may become a directory on disk."""

from __future__ import annotations

import re
import sys
from typing import Final

from raftkafka.model.ids import TopicId

NAME_MAX_CHARS: Final = 249
_LEGAL: Final = re.compile(r"[A-Za-z0-9._-]{1,249}")

IGNORES_CASE: Final = sys.platform == "darwin"
"""The default file system of macOS ignores case, so `Orders` and `orders` would share their directories."""

OFFSETS_TOPIC: Final = "__consumer_offsets"
"""Groups and their offsets. Its partitions' leaders are the coordinators."""

TRANSACTIONS_TOPIC: Final = "__transaction_state"
"""Transactional ids and their transactions. Its partitions' leaders are the coordinators."""

INTERNAL_TOPICS: Final = frozenset({OFFSETS_TOPIC, TRANSACTIONS_TOPIC})

SCHEMAS_TOPIC: Final = "_schemas"
"""The log of a schema registry. It is an ordinary topic unless the registry of the nodes is on."""

RETRY_PREFIX: Final = "__retry."
"""Begins the name of a topic that has the retries of one share group."""

SUBJECT_PREFIX: Final = f"{SCHEMAS_TOPIC}:"
"""An ACL names the subject `orders-value` as the topic `_schemas:orders-value`, a name that no topic can have."""


def why_illegal(name: str) -> str | None:
    """None for a legal topic name, else what is wrong with it, in Kafka's words."""
    if not name:
        return "topic name is illegal, it can't be empty"
    if name in {".", ".."}:
        return f"topic name cannot be {name!r}"
    if len(name) > NAME_MAX_CHARS:
        return f"topic name is illegal, it can't be longer than {NAME_MAX_CHARS} characters"
    if not _LEGAL.fullmatch(name):
        return (
            f"topic name {name!r} is illegal, it contains a character other than ASCII alphanumerics, '.', '_' and '-'"
        )
    return None


def collision_key(name: str) -> str:
    """Names that differ only in `.` and `_` would share a metric name; Kafka refuses the second one."""
    return (name.lower() if IGNORES_CASE else name).replace(".", "_")


_ABSENT: Final = bytes(17)
"""Longer than a real id, so no request can carry one."""


def absent_id(name: str) -> TopicId:
    """Stands for a topic that does not exist, in the fetch session of a client that names its topics."""
    # A name that is too long stays illegal, but cannot take much memory.
    return TopicId(_ABSENT + name[: NAME_MAX_CHARS + 1].encode())


def absent_name(topic_id: TopicId) -> str | None:
    """The name that `absent_id` was given; None for a real id."""
    return topic_id[len(_ABSENT) :].decode() if len(topic_id) >= len(_ABSENT) else None
