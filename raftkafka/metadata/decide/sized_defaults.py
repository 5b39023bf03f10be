"""Decides the defaults that follow the number of brokers while the settings leave them unset.

Pure. Invariant: a higher `min.insync.replicas` stops no writes, and takes from no existing topic the replica that
it could spare. A topic with two replicas keeps the old minimum as its own config.
"""

from __future__ import annotations

from typing import Final

from raftkafka.metadata.commands import AlterTopicConfigs, SetDefaults
from raftkafka.metadata.decide.mirror_replicas import broker_count
from raftkafka.metadata.election import MIN_INSYNC_CONFIG
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.metadata.reassignment import origin, target
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.settings.values import Settings

FACTOR_KEY: Final = "default.replication.factor"
REPLICAS: Final = 3
MIN_INSYNC: Final = 2
"""For `REPLICAS` replicas."""
TOPICS_PER_DECISION: Final = 200


def follows_factor(settings: Settings) -> bool:
    return settings.default_replication_factor == 1 and _is_unset(settings, FACTOR_KEY)


def follows_min_insync(settings: Settings) -> bool:
    return settings.log.min_insync_replicas == 1 and _is_unset(settings, MIN_INSYNC_CONFIG)


def _is_unset(settings: Settings, name: str) -> bool:
    """Settings without a file belong to a single node, or a program has chosen all their values."""
    return bool(settings.given) and all(key != name for key, _ in settings.given)


def default_factor(settings: Settings, image: Image) -> int:
    """The replicas of a new topic that asks for no number. Brokers that are down count."""
    if follows_factor(settings):
        return max(1, min(REPLICAS, broker_count(image)))
    return settings.default_replication_factor


def due_min_insync(image: Image) -> int:
    """The value that an unset `min.insync.replicas` should have. A drain does not lower it."""
    if len(image.members().keys() - image.controllers_only()) < REPLICAS:
        return 1
    if MIN_INSYNC_CONFIG in image.broker_configs.get(ALL_BROKERS, {}):
        return min(MIN_INSYNC, image.configured_defaults.min_insync_replicas)  # no topic must get a config of its own
    return MIN_INSYNC


def towards_min_insync(image: Image) -> tuple[AlterTopicConfigs | SetDefaults, ...]:
    """The next commands that lead to `due_min_insync`. There are none while a partition would lose its writes. May pause."""
    before, due = image.configured_defaults, due_min_insync(image)
    if due == before.min_insync_replicas:
        return ()
    change = SetDefaults(min_insync_replicas=due, unclean_leader_election=before.unclean_leader_election)
    if due < before.min_insync_replicas:
        return (change,)
    kept: list[AlterTopicConfigs] = []
    for topic in sliced(image.topics.values()):
        if MIN_INSYNC_CONFIG in topic.configs:
            continue
        if any(len(target(each)) == due for each in sliced_rows(topic.partitions)):
            configs = {MIN_INSYNC_CONFIG: str(before.min_insync_replicas)}
            kept.append(AlterTopicConfigs(topic_id=topic.topic_id, configs=configs))
            continue
        for each in sliced_rows(topic.partitions):
            if len(origin(each)) == due or len(each.isr) < due <= len(each.replicas):
                return ()
    return (*kept, change) if len(kept) <= TOPICS_PER_DECISION else tuple(kept[:TOPICS_PER_DECISION])
