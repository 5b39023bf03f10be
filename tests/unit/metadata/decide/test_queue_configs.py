"""The topic configs of a queue, and their feature level."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from random import Random

import pytest

from raftkafka.metadata.commands import AlterTopicConfigs, ChangeKafkaNodes, CreateMirroredTopic, CreateTopic, level_of
from raftkafka.metadata.decide.configs import decide_alter_configs, why_not_changed
from raftkafka.metadata.decide.restored_configs import configs_for
from raftkafka.metadata.decide.topics import decide_create_topics
from raftkafka.metadata.image import Topic
from raftkafka.metadata.topic_configs import why_invalid
from raftkafka.model.api.configs import (
    AlterableConfig,
    AlterConfigsResource,
    AlterOperation,
    IncrementalAlterConfigs,
    ResourceType,
)
from raftkafka.model.api.topics import CreateTopics, NewTopic
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import QUEUES
from raftkafka.model.queues import APPLICATION_CONFIG, GROUPS_CONFIG, group_item, groups_of
from raftkafka.settings.values import LogSettings, Settings
from raftkafka.storage.config import log_config

ODD_IDS = ("mailer", "a,b", " edges ", "100%", "%2C", "line\nbreak", "wide\u3000space", "메일", "a/b+c")


def creation(image, *topics):
    return decide_create_topics(
        image,
        CreateTopics(topics=topics),
        default_partitions=1,
        default_replication_factor=1,
        new_topic_id=partial(Random(1).randbytes, 16),
        random=Random(1),
    )


def change(image, operation, name, value):
    configs = (AlterableConfig(name=name, operation=operation, value=value),)
    resource = AlterConfigsResource(resource_type=ResourceType.TOPIC, resource_name="jobs", configs=configs)
    return decide_alter_configs(image, IncrementalAlterConfigs(resources=(resource,)))


def test_any_group_is_appended_once_and_subtracted(cluster):
    cluster.apply(*creation(cluster.image, NewTopic(name="jobs")).commands)

    def groups_after(operation, group_id):
        image = replace(cluster.image, feature_level=QUEUES)
        cluster.apply(*change(image, operation, GROUPS_CONFIG, group_item(group_id)).commands)
        return groups_of(cluster.image.topic_by_name("jobs").configs)

    for count, group_id in enumerate(ODD_IDS, 1):
        assert groups_after(AlterOperation.APPEND, group_id) == ODD_IDS[:count]
        assert groups_after(AlterOperation.APPEND, group_id) == ODD_IDS[:count]
    for count, group_id in enumerate(ODD_IDS, 1):
        assert groups_after(AlterOperation.SUBTRACT, group_id) == ODD_IDS[count:]


@pytest.mark.parametrize("value", ["a b", "100%", "%2c", "%61", "%FF", "a,,b", "a,"])
def test_another_spelling_of_a_group_is_refused(value):
    assert "expected group ids between commas" in why_invalid(GROUPS_CONFIG, value)


@pytest.mark.parametrize("name", [GROUPS_CONFIG, APPLICATION_CONFIG])
def test_a_lower_level_refuses_only_the_topic_with_the_config(cluster, name):
    topics = NewTopic(name="jobs"), NewTopic(name="queue", configs=((name, "shop"),))
    assert len(creation(replace(cluster.image, feature_level=QUEUES), *topics).commands) == 2
    decision = creation(replace(cluster.image, feature_level=QUEUES - 1), *topics)
    cluster.apply(*decision.commands)
    image = replace(cluster.image, feature_level=QUEUES - 1)
    created, refused = decision.respond(image).topics
    (altered,) = change(image, AlterOperation.SET, name, "shop").respond(image).resources
    assert created.error_code is ErrorCode.NONE
    for answer in (refused, altered):
        assert answer.error_code is ErrorCode.UNSUPPORTED_VERSION
        assert "rk cluster upgrade" in answer.error_message


@pytest.mark.parametrize(("name", "level"), [(GROUPS_CONFIG, QUEUES), (APPLICATION_CONFIG, QUEUES), ("flush.ms", 1)])
def test_each_command_that_stores_a_config_needs_its_level(name, level):
    created = CreateTopic(name="jobs", topic_id=bytes(16), partitions=(), configs={name: "1"})
    altered = AlterTopicConfigs(topic_id=bytes(16), configs={name: "1"})
    assert level_of(created) == level_of(altered) == level
    assert level_of(ChangeKafkaNodes(change=None, effects=(altered,))) == level
    assert level_of(CreateMirroredTopic(topic=created, mirror=None)) == max(level, level_of(CreateMirroredTopic))
    assert level_of(replace(altered, configs={name: None})) == 1


@pytest.mark.parametrize("policy", ["compact", "compact,delete"])
def test_a_topic_cannot_both_name_groups_and_be_compacted(cluster, policy):
    both = {GROUPS_CONFIG: "g", "cleanup.policy": policy}
    image = replace(cluster.image, feature_level=QUEUES)
    (refused,) = creation(image, NewTopic(name="jobs", configs=tuple(both.items()))).respond(image).topics
    assert (refused.error_code, "cannot be compacted" in refused.error_message) == (ErrorCode.INVALID_CONFIG, True)
    for name, value in both.items():
        topic = Topic(name="jobs", topic_id=bytes(16), configs={name: value}, partitions=())
        assert why_not_changed(image, Settings(), topic, {name: value}) is None
        assert "cannot be compacted" in why_not_changed(image, Settings(), topic, both)


@pytest.mark.parametrize(("policy", "deletes"), [("compact", False), ("compact,delete", True)])
def test_the_brokers_default_neither_compacts_a_queue_nor_turns_into_retention(policy, deletes):
    config = log_config(LogSettings(cleanup_policy=policy), {GROUPS_CONFIG: "g"})
    assert (config.compacts, config.deletes) == (False, deletes)


def test_a_queue_is_restored_with_its_groups_or_not_at_all(cluster):
    saved = {GROUPS_CONFIG: "g"}
    assert (
        configs_for(replace(cluster.image, feature_level=QUEUES), Settings(), "copy", saved, is_renamed=True) == saved
    )
    with pytest.raises(ApiError, match="rk cluster upgrade"):
        configs_for(replace(cluster.image, feature_level=QUEUES - 1), Settings(), "jobs", saved)
