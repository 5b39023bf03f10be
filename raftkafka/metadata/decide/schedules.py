"""The rules for the configs of a schedule.

Pure. Invariant (D5): a topic is a schedule from its creation on, and keeps its target. So each of its records has
a due time, and a writer whose ACLs were checked for that target.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from raftkafka.metadata.image import Image, Topic
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.schedules import PREFIX, TARGET_CONFIG, target_of
from raftkafka.model.slices import sliced
from raftkafka.model.tiers import TIERED_CONFIG
from raftkafka.model.topics import INTERNAL_TOPICS, SCHEMAS_TOPIC

_RESERVED: Final = frozenset({*INTERNAL_TOPICS, SCHEMAS_TOPIC})
INHERITED: Final = ("max.message.bytes", "min.insync.replicas")


def with_defaults(image: Image, topic: NewTopic) -> NewTopic:
    """A topic's name may make it a schedule. A schedule gets its target's shape, and the limits that it does not set.

    The limits come only with the replication factor, because a lower one could never reach `min.insync.replicas`.
    """
    configs = dict(topic.configs)
    added = {}
    if topic.name.startswith(PREFIX) and TARGET_CONFIG not in configs:
        added[TARGET_CONFIG] = topic.name.removeprefix(PREFIX)
    name = (added.get(TARGET_CONFIG) or configs.get(TARGET_CONFIG) or "").strip()
    target = image.topic_by_name(name) if name else None
    if target is not None and not topic.assignments:
        if topic.num_partitions == -1:
            topic = replace(topic, num_partitions=len(target.partitions))
        if topic.replication_factor == -1:
            topic = replace(topic, replication_factor=min([len(each.replicas) for each in target.partitions]))
            added |= {key: target.configs[key] for key in INHERITED if key in target.configs and key not in configs}
    return replace(topic, configs=(*topic.configs, *added.items())) if added else topic


def schedules_by_target(image: Image) -> dict[str, list[Topic]]:
    """The schedules that no link or restore fills. May pause."""
    found: dict[str, list[Topic]] = {}
    for topic in sliced(image.topics.values()):
        if (target := target_of(topic.configs)) and not topic.is_mirrored:
            found.setdefault(target, []).append(topic)
    return found


def why_not_schedule(image: Image, name: str, configs: Mapping[str, str]) -> str | None:
    """Why a new topic may not have these configs, or None."""
    target = target_of(configs)
    if name.startswith(PREFIX) and (not target or name != PREFIX + target):
        return f"The topic {name} is a schedule, and its {TARGET_CONFIG} must be the rest of its name."
    if not target:
        return None
    if name in _RESERVED or target in _RESERVED:
        return f"The topic {name if name in _RESERVED else target} cannot be a schedule or its target."
    known = image.topic_by_name(target)
    if target == name or target.startswith(PREFIX) or (known is not None and target_of(known.configs)):
        return f"The target of a schedule cannot be a schedule: {target}."
    return _why_not_together(configs)


def for_copy(configs: Mapping[str, str], *, is_renamed: bool) -> dict[str, str]:
    """The configs of a restored topic. A copy under another name is an ordinary topic, or it would deliver twice."""
    if is_renamed or not target_of(configs):
        return {key: value for key, value in configs.items() if key != TARGET_CONFIG}
    # These can only come from the defaults of the saved cluster, or from a request that is meant for all its topics.
    return {key: value for key, value in configs.items() if _why_not_together({key: value}) is None}


def why_not_kept(before: Mapping[str, str], after: Mapping[str, str]) -> str | None:
    """Why a topic's configs may not change in this way, or None."""
    if target_of(before) != target_of(after):
        return f"{TARGET_CONFIG} is set when a topic is created, and cannot change."
    return _why_not_together(after) if target_of(after) else None


def _why_not_together(configs: Mapping[str, str]) -> str | None:
    if "compact" in configs.get("cleanup.policy", ""):
        return "A schedule cannot be compacted, because that would remove waiting records."
    for key in (TIERED_CONFIG, "errors.deadletterqueue.group.enable"):
        if configs.get(key) == "true":
            return f"A schedule cannot have {key}=true."
    return None
