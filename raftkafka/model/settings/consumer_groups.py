"""Reads the broker settings of the consumer protocol (KIP-848), and reports those that contradict each other. Layer 0.

Earlier releases accepted any value for these keys. Where Kafka refuses to start, a node therefore only reports the problem.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from raftkafka.model.settings.parsers import one_of, split_list
from raftkafka.model.settings.values import ConsumerGroupSettings, Settings

_PACKAGE: Final = "org.apache.kafka.coordinator.group.assignor"
_ASSIGNORS: Final = {
    "uniform": "uniform",
    "range": "range",
    f"{_PACKAGE}.UniformAssignor": "uniform",
    f"{_PACKAGE}.RangeAssignor": "range",
}


def protocols(text: str) -> tuple[str, ...]:
    """The listed protocols that exist here. The classic protocol cannot be turned off."""
    return ("classic", "consumer") if "consumer" in split_list(text.lower()) else ("classic",)


def assignors(text: str) -> tuple[str, ...]:
    """The short names of the listed assignors that exist here."""
    found = tuple(dict.fromkeys(_ASSIGNORS[each] for each in split_list(text) if each in _ASSIGNORS))
    if not found:
        raise ValueError(f"must name uniform or range, not {text!r}")
    return found


def migration_policy(text: str) -> object:
    return one_of("bidirectional", "upgrade", "downgrade", "disabled")(text.lower())


def advise(settings: Settings) -> Iterator[tuple[str, str]]:
    """(key, message) pairs for values that do not apply as they are written."""
    given, consumer = dict(settings.given), settings.groups.consumer
    key = "group.coordinator.rebalance.protocols"
    if others := [each for each in split_list(given.get(key, "")) if each.lower() not in {"classic", "consumer"}]:
        yield key, f"{key}: {', '.join(others)} is ignored: only classic and consumer are supported"
    key = "group.consumer.assignors"
    listed = split_list(given.get(key, ""))
    if (others := [each for each in listed if each not in _ASSIGNORS]) and others != listed:
        yield key, f"{key}: {', '.join(others)} is ignored: only uniform and range are supported"
    yield from _outside_bounds(consumer, given)
    key = "group.consumer.heartbeat.interval.ms"
    if (consumer.heartbeat_interval_ms or 0) >= consumer.session_timeout_ms:
        timeout = f"group.consumer.session.timeout.ms={consumer.session_timeout_ms}"
        yield key, f"'{key}' is ignored: it must be less than {timeout}, or every member would time out"


def _outside_bounds(consumer: ConsumerGroupSettings, given: dict[str, str]) -> Iterator[tuple[str, str]]:
    for name in ("session.timeout.ms", "heartbeat.interval.ms", "assignment.interval.ms"):
        field = name.replace(".", "_")
        for side, applied in zip(("min", "max"), consumer.bounds(field), strict=True):
            key, written = f"group.consumer.{side}.{name}", getattr(consumer, f"{side}_{field}")
            if key in given and applied != written:
                yield key, f"{key}={written} excludes group.consumer.{name}={applied}, so the limit is {applied}"
