"""The topics that hold the cluster's own state, and the commands that would make them lose or refuse it. Pure.

Applying a command must not use these rules: earlier releases have stored such commands.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final

from raftkafka.metadata import commands
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import INTERNAL_TOPICS, OFFSETS_TOPIC, SCHEMAS_TOPIC, TRANSACTIONS_TOPIC

_CONTENTS: Final = {
    OFFSETS_TOPIC: "the groups and their offsets",
    TRANSACTIONS_TOPIC: "the state of all transactions",
    SCHEMAS_TOPIC: "the schema registry",
}
_LEAST: Final = {"delete.retention.ms": 7_200_000, "max.message.bytes": 1_000_000, "segment.bytes": 1_000_000}
"""A reader that has been away for an hour must still find the tombstones, and the largest record must fit."""


def protected_topics(*, has_registry: bool) -> frozenset[str]:
    """They cannot be deleted or get more partitions. Without a registry on the nodes, `_schemas` is an ordinary topic."""
    return INTERNAL_TOPICS | {SCHEMAS_TOPIC} if has_registry else INTERNAL_TOPICS


def refusal_for(topic: str, why: str) -> ApiError:
    """The error for a step that would harm a protected topic."""
    text = f"Topic '{topic}' holds {_CONTENTS[topic]}, so {why}."
    if topic == SCHEMAS_TOPIC:
        text += " Change schemas with rk schema or the registry's API, or first remove schema.registry.listener from all nodes."
    return ApiError(ErrorCode.POLICY_VIOLATION, text)


def harm_of(image: Image, command: commands.Command, protected: Collection[str]) -> ApiError | None:
    """The refusal of a command that would harm one of the `protected` topics, or None."""
    if isinstance(command, commands.CreateTopic):
        name, why = command.name, _why_not_created(command) if command.name in protected else None
    elif isinstance(command, commands.AlterTopicConfigs | commands.AddPartitions | commands.DeleteTopic):
        topic = image.topics[command.topic_id]
        name, why = topic.name, _why_not_changed(topic, command) if topic.name in protected else None
    else:
        return None
    return None if why is None else refusal_for(name, why)


def why_not_for_state(configs: Mapping[str, str | None]) -> str | None:
    """Why one of these valid values would make a protected topic lose or refuse records. None stands for the default."""
    for key, value in configs.items():
        if key == "cleanup.policy" and value != "compact":
            return f"{key} must be compact"
        if key in ("unclean.leader.election.enable", "errors.deadletterqueue.group.enable") and value == "true":
            return f"{key} must be false"
        if key in _LEAST and value is not None and int(value) < _LEAST[key]:
            return f"{key} must be at least {_LEAST[key]}"
    return None


def _why_not_created(command: commands.CreateTopic) -> str | None:
    if command.name == SCHEMAS_TOPIC and len(command.partitions) > 1:
        return "it must have one partition"
    return why_not_for_state({"cleanup.policy": None, **command.configs})


def _why_not_changed(
    topic: Topic, command: commands.AlterTopicConfigs | commands.AddPartitions | commands.DeleteTopic
) -> str | None:
    if isinstance(command, commands.AlterTopicConfigs):
        changed = {key: value for key, value in command.configs.items() if topic.configs.get(key) != value}
        return why_not_for_state(changed) or _why_unreachable(topic, changed.get("min.insync.replicas"))
    if isinstance(command, commands.AddPartitions):
        if topic.name == SCHEMAS_TOPIC:
            return "it must have one partition"
        return "it cannot get more partitions: their number decides where each id is looked up"
    if topic.name != SCHEMAS_TOPIC:
        return "it cannot be deleted"
    # A link mends a broken copy only by copying it again.
    mirror = topic.mirror if topic.is_mirrored else None
    is_broken = mirror is not None and (mirror.state is MirrorState.STOPPED or mirror.misses_tombstones)
    return None if is_broken else "it cannot be deleted, except by `rk schema delete-all`"


def _why_unreachable(topic: Topic, min_insync_replicas: str | None) -> str | None:
    replicas = min([len(each.replicas) for each in topic.partitions])
    if min_insync_replicas is not None and int(min_insync_replicas) > replicas:
        return f"min.insync.replicas must not exceed its replication factor of {replicas}"
    return None
