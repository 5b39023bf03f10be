"""A topic is a schedule from its creation on, and keeps its target (D5)."""

from __future__ import annotations

from random import Random

import pytest

from raftkafka.metadata.decide.configs import why_not_changed
from raftkafka.metadata.decide.new_partitions import decide_create_partitions
from raftkafka.metadata.decide.schedules import for_copy
from raftkafka.metadata.decide.topics import decide_create_topics
from raftkafka.model.api.partitions import CreatePartitions, NewPartitions
from raftkafka.model.api.topics import CreateTopics, NewTopic
from raftkafka.model.errors import ErrorCode
from raftkafka.model.schedules import TARGET_CONFIG
from raftkafka.settings.values import LogSettings, Settings
from raftkafka.storage.config import log_config

OF_T = {TARGET_CONFIG: "t"}


def create(cluster, name, configs=None, *, image=None, **shape):
    request = CreateTopics(topics=(NewTopic(name=name, configs=tuple((configs or {}).items()), **shape),))
    decision = decide_create_topics(
        image or cluster.image,
        request,
        default_partitions=1,
        default_replication_factor=1,
        new_topic_id=lambda: Random(name).randbytes(16),
        random=Random(1),
    )
    if decision.commands:
        cluster.apply(*decision.commands)
    return cluster.image.topic_by_name(name) or decision.respond(cluster.image).topics[0]


def test_the_name_makes_a_schedule_that_is_shaped_like_its_target(cluster):
    limits = {"max.message.bytes": "5000000", "min.insync.replicas": "2"}
    create(cluster, "t", {**limits, "cleanup.policy": "compact"}, num_partitions=4, replication_factor=2)
    schedule = create(cluster, "__schedule.t")
    assert (len(schedule.partitions), len(schedule.partitions[0].replicas)) == (4, 2)
    assert schedule.configs == OF_T | limits
    own = create(cluster, "reminders", OF_T, num_partitions=2, replication_factor=1)
    assert (len(own.partitions), len(own.partitions[0].replicas), own.configs) == (2, 1, OF_T)
    named = create(cluster, "later", OF_T | {"max.message.bytes": "1000"})
    assert named.configs == OF_T | {"max.message.bytes": "1000", "min.insync.replicas": "2"}


@pytest.mark.parametrize(
    ("asked", "counts"),
    [({"t": 5}, [5, 5, 5, 1, 2]), ({"t": 5, "later": 3}, [5, 5, 3, 1, 2]), ({"t": 1}, [2, 2, 2, 1, 2])],
)
def test_schedules_of_the_same_size_grow_with_their_target(cluster, asked, counts):
    topics = [
        create(cluster, "t", num_partitions=2),
        create(cluster, "__schedule.t"),
        create(cluster, "later", OF_T),
        create(cluster, "narrow", OF_T, num_partitions=1),
        create(cluster, "__schedule.other", num_partitions=2),
    ]
    request = CreatePartitions(topics=tuple(NewPartitions(name=name, count=count) for name, count in asked.items()))
    if commands := decide_create_partitions(cluster.image, request, random=Random(1)).commands:
        cluster.apply(*commands)
    assert [len(cluster.image.topics[each.topic_id].partitions) for each in topics] == counts


@pytest.mark.parametrize(
    ("name", "configs", "text"),
    [
        ("__schedule.t", {TARGET_CONFIG: "other"}, "the rest of its name"),
        ("__schedule.t", {TARGET_CONFIG: ""}, "the rest of its name"),
        ("__schedule.", {}, "the rest of its name"),
        ("__schedule.__consumer_offsets", {}, "cannot be a schedule or its target"),
        ("s", {TARGET_CONFIG: "_schemas"}, "cannot be a schedule or its target"),
        ("_schemas", OF_T, "cannot be a schedule or its target"),
        ("s", {TARGET_CONFIG: "s"}, "target of a schedule cannot be a schedule"),
        ("s", {TARGET_CONFIG: "reminders"}, "target of a schedule cannot be a schedule"),
        ("s", {TARGET_CONFIG: "__schedule.t"}, "target of a schedule cannot be a schedule"),
        ("s", {TARGET_CONFIG: "a b"}, "illegal"),
        ("s", {**OF_T, "cleanup.policy": "delete,compact"}, "cannot be compacted"),
        ("s", {**OF_T, "remote.storage.enable": "true"}, "remote.storage.enable"),
        ("s", {**OF_T, "errors.deadletterqueue.group.enable": "TRUE"}, "errors.deadletterqueue"),
    ],
)
def test_schedules_that_are_refused(cluster, name, configs, text):
    create(cluster, "reminders", OF_T)
    refusal = create(cluster, name, configs)
    assert (refusal.error_code, text in refusal.error_message) == (ErrorCode.INVALID_CONFIG, True)


@pytest.mark.parametrize(
    ("configs", "changes", "is_allowed"),
    [
        ({}, OF_T, False),
        (OF_T, {TARGET_CONFIG: None}, False),
        (OF_T, {TARGET_CONFIG: "secret"}, False),
        (OF_T, {"cleanup.policy": "compact"}, False),
        (OF_T, {"errors.deadletterqueue.group.enable": "true"}, False),
        (OF_T, {**OF_T, "retention.ms": "5"}, True),
        ({}, {TARGET_CONFIG: "", "cleanup.policy": "compact"}, True),
    ],
)
def test_changes_of_configs(cluster, configs, changes, is_allowed):
    topic = create(cluster, "s", configs)
    assert (why_not_changed(cluster.image, Settings(), topic, changes) is None) == is_allowed


def test_the_brokers_default_does_not_compact_a_schedule():
    config = log_config(LogSettings(cleanup_policy="compact"), OF_T)
    assert (config.compacts, config.deletes) == (False, True)


def test_the_configs_of_a_restored_schedule():
    saved = {**OF_T, "cleanup.policy": "compact", "retention.ms": "5"}
    assert for_copy(saved, is_renamed=False) == {**OF_T, "retention.ms": "5"}
    assert for_copy(saved, is_renamed=True) == {"cleanup.policy": "compact", "retention.ms": "5"}
