"""Translates the configs of a source's topic into those of its mirror. Pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from raftkafka.metadata.links import follows
from raftkafka.metadata.topic_configs import spelled, why_invalid, why_not_together
from raftkafka.ports.source import SourceConfig
from raftkafka.settings.topics import TIERING_CONFIGS, TOPIC_CONFIGS, broker_value
from raftkafka.settings.values import INT64_MAX, LogSettings

_DIFFERENCE: Final = "message.timestamp.difference.max.ms"
_DIRECTIONS: Final = ("message.timestamp.before.max.ms", "message.timestamp.after.max.ms")
_DECISIVE: Final = (
    "cleanup.policy",
    "retention.ms",
    "retention.bytes",
    "max.message.bytes",
    "min.insync.replicas",
    *_DIRECTIONS,
)
_NO_LIMIT: Final = SourceConfig(str(INT64_MAX), False)


def mirrored_configs(theirs: Mapping[str, SourceConfig], ours: LogSettings) -> tuple[dict[str, str], list[str]]:
    """The configs for the mirror, and why the others cannot be set here. `tiering.py` adds those of tiering."""
    configs: dict[str, str] = {}
    refusals = []
    for name, (given, is_own) in sorted({**theirs, **_timestamp_limits(theirs)}.items()):
        value = _normalized(name, given)
        if follows(name) and (is_own or is_needed(name, value, theirs, ours)):
            wrong = why_invalid(name, value) or why_not_together({**configs, name: value})
            if wrong is None:
                configs[name] = value
            else:
                refusals.append(wrong)
    return spelled({name: value for name, value in configs.items() if name not in TIERING_CONFIGS}), refusals


def untold_configs(theirs: Mapping[str, SourceConfig]) -> list[str]:
    """Those that decide which records a topic takes and keeps, and that Kafka lists but this source does not."""
    told = theirs.keys() | _timestamp_limits(theirs).keys()
    return [each for each in _DECISIVE if each not in told]


def number_of(configs: Mapping[str, SourceConfig], name: str) -> int:
    """The value of a config, or 0 if it is missing or no natural number."""
    found = configs.get(name)
    return int(found.value) if found is not None and re.fullmatch("[0-9]{1,19}", found.value) else 0


def is_needed(name: str, value: str, theirs: Mapping[str, SourceConfig], ours: LogSettings) -> bool:
    """Whether the mirror must have a value that the source's topic only inherits."""
    match name:
        case "min.insync.replicas":  # a move must not weaken acks=all
            return number_of(theirs, name) > ours.min_insync_replicas
        case "unclean.leader.election.enable":
            return value == "false" and ours.unclean_leader_election_enable
        case "segment.bytes":  # a batch must fit in a segment
            return min(number_of(theirs, name), number_of(theirs, "max.message.bytes")) > ours.segment_bytes
    return name in TOPIC_CONFIGS and TOPIC_CONFIGS[name].mirror_inherits and value != broker_value(ours, name)


def _timestamp_limits(theirs: Mapping[str, SourceConfig]) -> dict[str, SourceConfig]:
    """All three limits, such that the mirror takes the same timestamps. Here the strictest one applies.

    Kafka has only the difference before 3.6, and only the two directions from 4.0 on. A limit that it lacks refuses
    nothing. In between, a direction with a limit overrides the difference (KIP-937).
    """
    names = (_DIFFERENCE, *_DIRECTIONS)
    if theirs.keys().isdisjoint(names):
        return {}
    limits = {name: theirs.get(name, _NO_LIMIT) for name in names}
    is_before_kafka_4 = "message.format.version" in theirs  # raftkafka does not list it either
    difference = number_of(limits, _DIFFERENCE)
    if is_before_kafka_4 and any(difference < number_of(limits, each) < INT64_MAX for each in _DIRECTIONS):
        limits |= {each: limits[_DIFFERENCE] for each in _DIRECTIONS if number_of(limits, each) == INT64_MAX}
        limits[_DIFFERENCE] = _NO_LIMIT
    return limits


def _normalized(name: str, value: str) -> str:
    """Kafka takes spellings that we refuse: a repeated policy, and any negative retention for "no limit"."""
    if name == "cleanup.policy":
        return ",".join(dict.fromkeys(value.replace(" ", "").split(",")))
    if name in ("retention.bytes", "retention.ms") and re.fullmatch("-0*[1-9][0-9]*", value):
        return "-1"
    return value
