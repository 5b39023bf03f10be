"""The deletion of a topic takes its delayed records along (D9)."""

from __future__ import annotations

import pytest

from raftkafka.metadata.commands import CreateTopic, DeleteTopic
from raftkafka.metadata.decide.topics import decide_delete_topics
from raftkafka.model.api.topics import DeleteTopics, TopicToDelete
from raftkafka.model.schedules import TARGET_CONFIG

TARGETS = {"t": None, "__schedule.t": "t", "later": "t", "u": None, "__schedule.u": "u", "early": "missing"}


@pytest.fixture
def before(cluster):
    for at, (name, target) in enumerate(TARGETS.items(), 1):
        configs = {} if target is None else {TARGET_CONFIG: target, "retention.ms": "60000"}
        cluster.apply(CreateTopic(name=name, topic_id=bytes([at]) * 16, partitions=((1, 2), (2, 1)), configs=configs))
    return cluster.image


def delete(cluster, *names):
    request = DeleteTopics(topics=tuple([TopicToDelete(name=each) for each in names]))
    decision = decide_delete_topics(cluster.image, request, delete_topic_enable=True)
    cluster.apply(*decision.commands)
    assert [(each.name, each.error_code) for each in decision.respond(cluster.image).topics] == [
        (each, 0) for each in names
    ]
    return decision.commands


@pytest.mark.parametrize("name", ["__schedule.t", "later"])
def test_each_schedule_of_the_topic_comes_back_empty(cluster, before, name):
    commands = delete(cluster, "t")
    assert commands.index(DeleteTopic(topic_id=before.topic_ids["t"])) == 2, "a part of the commands leaves no record"
    assert set(cluster.image.topic_ids) == TARGETS.keys() - {"t"}
    old, new = before.topic_by_name(name), cluster.image.topic_by_name(name)
    assert new.topic_id != old.topic_id
    assert (new.configs, [each.replicas for each in new.partitions]) == (old.configs, [(1, 2), (2, 1)])
    assert all(cluster.image.topic_ids[each] == before.topic_ids[each] for each in ("u", "__schedule.u", "early"))


@pytest.mark.parametrize("names", [("t", "later", "__schedule.t"), ("__schedule.t", "later", "t")])
def test_a_request_may_name_the_schedules_too(cluster, before, names):
    assert len(delete(cluster, *names)) == 3
    assert set(cluster.image.topic_ids) == {"u", "__schedule.u", "early"}


def test_the_deletion_of_a_schedule_leaves_its_target(cluster, before):
    delete(cluster, "later")
    assert set(cluster.image.topic_ids) == TARGETS.keys() - {"later"}
