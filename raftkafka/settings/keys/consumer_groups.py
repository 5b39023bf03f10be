"""Reads the broker settings of the consumer protocol (KIP-848), and reports contradictions in them and in those of share groups.

Earlier releases accepted any value for these keys. Where Kafka refuses to start, a node therefore only reports the problem.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import fields
from typing import Final

from raftkafka.settings.parsers import one_of, split_list
from raftkafka.settings.values import ConsumerGroupSettings, Settings, ShareGroupSettings

_PROTOCOLS: Final = ("classic", "consumer", "share")
_PACKAGE: Final = "org.apache.kafka.coordinator.group.assignor"
_ASSIGNORS: Final = {
    "uniform": "uniform",
    "range": "range",
    f"{_PACKAGE}.UniformAssignor": "uniform",
    f"{_PACKAGE}.RangeAssignor": "range",
}


def protocols(text: str) -> tuple[str, ...]:
    """The listed protocols of consumer groups. As in Kafka, the list cannot turn off classic groups or share groups."""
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
    given = dict(settings.given)
    key = "group.coordinator.rebalance.protocols"
    if others := [each for each in split_list(given.get(key, "")) if each.lower() not in _PROTOCOLS]:
        yield key, f"{key}: {', '.join(others)} is ignored: only classic, consumer and share are supported"
    key = "group.consumer.assignors"
    listed = split_list(given.get(key, ""))
    if (others := [each for each in listed if each not in _ASSIGNORS]) and others != listed:
        yield key, f"{key}: {', '.join(others)} is ignored: only uniform and range are supported"
    yield from _contradictions("group.consumer", settings.groups.consumer, given)
    yield from _contradictions("group.share", settings.groups.share, given)


def _contradictions(
    prefix: str, part: ConsumerGroupSettings | ShareGroupSettings, given: dict[str, str]
) -> Iterator[tuple[str, str]]:
    for field in [each.name.removeprefix("min_") for each in fields(part) if each.name.startswith("min_")]:
        name = field.replace("_", ".")
        for side, applied in zip(("min", "max"), part.bounds(field), strict=True):
            key, written = f"{prefix}.{side}.{name}", getattr(part, f"{side}_{field}")
            if key in given and applied != written:
                yield key, f"{key}={written} excludes {prefix}.{name}={applied}, so the limit is {applied}"
    if (part.heartbeat_interval_ms or 0) >= part.session_timeout_ms:
        key, timeout = f"{prefix}.heartbeat.interval.ms", f"{prefix}.session.timeout.ms={part.session_timeout_ms}"
        yield key, f"'{key}' is ignored: it must be less than {timeout}, or every member would time out"
