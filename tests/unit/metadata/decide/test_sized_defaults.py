"""Unset defaults follow the number of brokers, and no existing topic loses its writes by that."""

from __future__ import annotations

from dataclasses import replace
from random import Random

import pytest

from raftkafka.metadata.commands import AlterBrokerConfigs
from raftkafka.metadata.decide import sized_defaults
from raftkafka.metadata.decide.topics import decide_create_topics
from raftkafka.metadata.image import ALL_BROKERS
from raftkafka.metadata.upkeep import Upkeep
from raftkafka.model.api.topics import CreateTopics, NewTopic
from raftkafka.settings.values import LogSettings, Settings

KEY = "min.insync.replicas"
UNSET = Settings(given=(("node.id", "1"),))


def followed(cluster) -> int:
    while commands := sized_defaults.towards_min_insync(cluster.image):
        cluster.apply(*commands)
    return cluster.image.defaults.min_insync_replicas


def only(cluster, count: int):
    return replace(cluster.image, brokers=dict(sorted(cluster.image.brokers.items())[:count]))


@pytest.mark.parametrize(("brokers", "factor", "least"), [(0, 1, 1), (1, 1, 1), (2, 2, 1), (3, 3, 2), (4, 3, 2)])
def test_the_defaults_are_those_of_rk_up(cluster, brokers, factor, least):
    cluster.start(9)
    image = only(cluster, brokers)
    assert (sized_defaults.default_factor(UNSET, image), sized_defaults.due_min_insync(image)) == (factor, least)


@pytest.mark.parametrize(
    "settings",
    [
        Settings(given=(("default.replication.factor", "1"), (KEY, "1"))),
        replace(UNSET, default_replication_factor=2, log=LogSettings(min_insync_replicas=3)),
        Settings(),
    ],
)
def test_an_explicit_setting_wins(cluster, settings):
    assert sized_defaults.default_factor(settings, cluster.image) == settings.default_replication_factor
    assert not sized_defaults.follows_min_insync(settings)


def test_a_dynamic_default_wins_and_no_topic_gets_a_config(cluster):
    cluster.create("pair", (1, 2))
    cluster.apply(AlterBrokerConfigs(node_id=ALL_BROKERS, configs={KEY: "1"}))
    assert sized_defaults.towards_min_insync(cluster.image) == ()


def test_only_topics_with_two_replicas_keep_their_minimum(cluster, monkeypatch):
    monkeypatch.setattr(sized_defaults, "TOPICS_PER_DECISION", 1)
    cluster.create("one", (1,))
    cluster.create("two", (1, 2))
    cluster.create("mixed", (1, 2, 3), (1, 2))
    cluster.create("chosen", (1, 2), configs={KEY: "2"})
    cluster.create("three", (1, 2, 3))
    assert followed(cluster) == 2
    own = {each.name: each.configs.get(KEY) for each in cluster.image.topics.values()}
    assert own == {"one": None, "two": "1", "mixed": "1", "chosen": "2", "three": None}


def test_the_minimum_waits_for_a_partition_that_has_one_replica_in_sync(cluster):
    cluster.create("t", (1, 2, 3))
    cluster.change("t", isr=cluster.isr(1))
    assert followed(cluster) == 1
    cluster.change("t", isr=cluster.isr(1, 2))
    assert followed(cluster) == 2


def test_the_minimum_waits_for_the_third_replica_of_a_pair(cluster):
    cluster.create("t", (1, 2))
    cluster.reassign("t", (1, 2, 3))
    assert followed(cluster) == 1
    cluster.change("t", isr=cluster.isr(1, 2, 3))
    assert (followed(cluster), cluster.image.topic_by_name("t").configs) == (2, {})


def test_only_the_removal_of_a_broker_lowers_the_minimum(cluster):
    assert followed(cluster) == 2
    cluster.fence(2)
    assert sized_defaults.towards_min_insync(replace(cluster.image, upkeep=Upkeep(draining=(3,)))) == ()
    (lowering,) = sized_defaults.towards_min_insync(only(cluster, 2))
    assert lowering.min_insync_replicas == 1


@pytest.mark.parametrize(
    ("settings", "asked", "created"), [(UNSET, -1, True), (UNSET, 3, False), (Settings(), -1, False)]
)
def test_a_stopped_broker_gets_a_replica_only_if_no_user_has_chosen_the_factor(cluster, settings, asked, created):
    cluster.shut_down(3)
    decision = decide_create_topics(
        cluster.image,
        CreateTopics(topics=(NewTopic(name="t", replication_factor=asked),)),
        default_partitions=1,
        default_replication_factor=3,
        new_topic_id=lambda: b"t" * 16,
        random=Random(1),
        settings=settings,
    )
    assert [sorted(each.partitions[0]) for each in decision.commands] == [[1, 2, 3]] * created
