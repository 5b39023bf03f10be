"""Finds the changes of a topic's configs that can delete records sooner.

A config that the topic does not set comes from each broker's own settings, so every broker is judged. The default of a
broker that does not answer may be anything.
"""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import Final

from raftkafka.model.queues import GROUPS_CONFIG, groups_of
from raftkafka.model.tiers import TIERED_CONFIG
from raftkafka.settings.topics import TOPIC_CONFIGS

BrokerConfigs = Mapping[int, Mapping[str, str] | None]
"""The configs of each broker, or None if it does not answer."""

_POLICY: Final = "cleanup.policy"
_LIMITS: Final = (
    "retention.ms",
    "retention.bytes",
    "local.retention.ms",
    "local.retention.bytes",
    "delete.retention.ms",
    "min.compaction.lag.ms",
)
_LIKE_THE_TOTAL: Final = "-2"


def why_shorter(before: Mapping[str, str], after: Mapping[str, str], brokers: BrokerConfigs) -> str | None:
    """How the topic would keep less with the configs `after`, or None."""
    reasons = []
    for key in sorted([key for key in {*before, *after} if before.get(key) != after.get(key)]):
        if key == TIERED_CONFIG and before.get(key) == "true":
            reasons.append("the records in the object store are deleted")
        elif key == GROUPS_CONFIG:
            if dropped := [each for each in groups_of(before) if each not in groups_of(after)]:
                reasons.append(f"retention no longer keeps the unfinished records of {', '.join(dropped)}")
        elif key == _POLICY or key in _LIMITS:
            found = [_why_on(node_id, defaults, key, before, after) for node_id, defaults in brokers.items()]
            reasons += [each for each in found if each][:1]
    return "; ".join(reasons) or None


def _why_on(
    node_id: int, defaults: Mapping[str, str] | None, key: str, before: Mapping[str, str], after: Mapping[str, str]
) -> str | None:
    old, new = _in_force(key, before, defaults), _in_force(key, after, defaults)
    if key == _POLICY:
        # Each policy deletes something that the other keeps, so only an added one is a risk.
        is_shorter = not _policies("compact,delete" if new is None else new) <= _policies(old or "")
    else:
        is_shorter = _amount(new or "0") < _amount(old or "-1")
    if not is_shorter:
        return None
    if old is None or new is None:
        return f"{key} depends on the default of broker {node_id}, which does not answer"
    source = "" if key in after else f", the default of broker {node_id}"
    return f"{key} goes from {_shown(old)} to {_shown(new)}{source}"


def _in_force(key: str, configs: Mapping[str, str], defaults: Mapping[str, str] | None) -> str | None:
    value = configs.get(key, (defaults or {}).get(TOPIC_CONFIGS[key].broker_keys[0]))
    if value == _LIKE_THE_TOTAL and key.startswith("local."):
        return _in_force(key.removeprefix("local."), configs, defaults)
    return value


def _policies(text: str) -> set[str]:
    return {each.strip() for each in text.split(",")} - {""}


def _amount(text: str) -> float:
    return math.inf if int(text) < 0 else int(text)


def _shown(text: str) -> str:
    return "unlimited" if text.startswith("-") else text or "none"
