"""Translates the configs of a source's topic into those of its mirror. Layer 3, pure."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from raftkafka.metadata.links import follows
from raftkafka.metadata.topic_configs import spelled, why_invalid, why_not_together
from raftkafka.model.features import LINKS
from raftkafka.model.settings.values import LogSettings
from raftkafka.ports.source import SourceConfig

_INHERITED: Final = {
    "cleanup.policy": "cleanup_policy",
    "compression.type": "compression_type",
    "delete.retention.ms": "cleaner_delete_retention_ms",
    "max.compaction.lag.ms": "cleaner_max_compaction_lag_ms",
    "max.message.bytes": "message_max_bytes",
    "message.timestamp.after.max.ms": "message_timestamp_after_max_ms",
    "message.timestamp.before.max.ms": "message_timestamp_before_max_ms",
    "message.timestamp.difference.max.ms": "message_timestamp_difference_max_ms",
    "message.timestamp.type": "message_timestamp_type",
    "min.compaction.lag.ms": "cleaner_min_compaction_lag_ms",
    "retention.bytes": "retention_bytes",
    "retention.ms": "retention_ms",
}
"""These decide which records a topic takes and keeps. If the source's brokers have other defaults than ours, the mirror
gets their values as its own.
"""


def mirrored_configs(theirs: Mapping[str, SourceConfig], ours: LogSettings) -> tuple[dict[str, str], list[str]]:
    """The configs for the mirror, and why the others cannot be set here."""
    configs: dict[str, str] = {}
    refusals = []
    for name, (given, is_own) in sorted(theirs.items()):
        value = _normalized(name, given)
        differs = name in _INHERITED and value != str(getattr(ours, _INHERITED[name]))
        if name == "min.insync.replicas":  # a move must not weaken acks=all
            differs = value.isdecimal() and len(value) < 10 and int(value) > ours.min_insync_replicas
        if follows(name) and (is_own or differs):
            if (wrong := why_invalid(name, value) or why_not_together({**configs, name: value})) is None:
                configs[name] = value
            else:
                refusals.append(wrong)
    return spelled(configs, LINKS), refusals


def _normalized(name: str, value: str) -> str:
    """Kafka takes spellings that we refuse: a repeated policy, and any negative size for "no limit"."""
    if name == "cleanup.policy":
        return ",".join(dict.fromkeys(value.replace(" ", "").split(",")))
    return "-1" if name == "retention.bytes" and re.fullmatch("-0*[1-9][0-9]*", value) else value
