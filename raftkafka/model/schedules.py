"""The names of delayed delivery (docs/design/delayed-delivery.md).

A *schedule* is a topic whose records wait. The broker delivers each to the schedule's *target* when it is due.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from raftkafka.model.topics import RETRY_PREFIX

TARGET_CONFIG: Final = "schedule.target.topic"
"""The topic config that makes a topic a schedule."""
PREFIX: Final = "__schedule."
"""A topic that is created with this prefix is the schedule of the topic that the rest of its name names."""
HIDDEN_PREFIXES: Final = (PREFIX, RETRY_PREFIX)
"""Begin the names of the topics that `is_hidden` concerns."""
DUE_HEADER: Final = "deliver-at-ms"
"""The record header with the due time: milliseconds since the epoch, UTC, as decimal text."""

DUE_DIGITS: Final = 13
"""A time in seconds has fewer digits and would be due at once. One in microseconds has more and would never be."""
DUE_MIN_MS: Final = 1_000_000_000_000
DUE_MAX_MS: Final = 9_999_999_999_999


def schedule_of(target: str) -> str:
    """The name of a topic's default schedule."""
    return PREFIX + target


def owner_of(topic: str) -> str:
    """The name by which links and cluster files select a topic. A default schedule goes with its target."""
    return topic.removeprefix(PREFIX)


def target_of(configs: Mapping[str, str]) -> str:
    """The target of a topic with these configs, or "" if it is no schedule."""
    return configs.get(TARGET_CONFIG, "")


def is_hidden(name: str, configs: Mapping[str, str]) -> bool:
    """Whether patterns and lists skip this topic, although clients may write to it and read it by its name.

    A subscriber would get the records of a schedule before they are due, or the retries of another group. For a schedule
    the name is not enough: an earlier release may have created an ordinary topic with the prefix.
    """
    return name.startswith(RETRY_PREFIX) or (name.startswith(PREFIX) and bool(target_of(configs)))
