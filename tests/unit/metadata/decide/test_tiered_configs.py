"""The configs of tiering on every way in. `tests/conformance/test_tiered_answers.py` compares the rules with Kafka's."""

from __future__ import annotations

import json
from dataclasses import replace
from random import Random

import pytest

from raftkafka.metadata.commands import AlterBrokerConfigs, AlterTopicConfigs
from raftkafka.metadata.decide.configs import decide_alter_configs
from raftkafka.metadata.decide.topics import decide_create_topics
from raftkafka.metadata.image import ALL_BROKERS
from raftkafka.model.api.configs import IncrementalAlterConfigs
from raftkafka.model.api.topics import CreateTopics, NewTopic
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicId
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.model.zookeeper.ops import SetData
from raftkafka.settings.values import INT64_MAX, LogSettings, ObjectStoreSettings, Settings
from raftkafka.storage.config import log_config
from tests.unit.metadata.decide.config_changes import DELETE, SET, broker, topic
from tests.unit.metadata.decide.znode_tool import Tool, assignment, new

STORE = Settings(object_store=ObjectStoreSettings(url="file:///store"))
ENABLE, DROP = "remote.storage.enable", "remote.log.delete.on.disable"
ON = {ENABLE: "true"}
INERT = {
    "local.retention.ms": "5",
    "local.retention.bytes": "-1",
    "remote.copy.lag.ms": "9",
    "remote.copy.lag.bytes": "9",
    "remote.log.copy.disable": "true",
    DROP: "true",
    ENABLE: "False",
}


def created(image, configs, settings=STORE, name="new"):
    request = CreateTopics(topics=(NewTopic(name=name, configs=tuple(configs.items())),))
    decision = decide_create_topics(
        image,
        request,
        default_partitions=1,
        default_replication_factor=1,
        new_topic_id=lambda: TopicId(b"n" * 16),
        random=Random(1),
        settings=settings,
    )
    return decision.commands[0].configs if decision.commands else decision.respond(image).topics[0]


def altered(image, make, name, changes, settings=STORE):
    resource = make(name, *[(key, DELETE if value is None else SET, value) for key, value in changes.items()])
    decision = decide_alter_configs(image, IncrementalAlterConfigs(resources=(resource,)), settings=settings)
    [answer] = decision.respond(image).resources
    return answer if answer.error_code else {key: it for each in decision.commands for key, it in each.configs.items()}


class ToolWithStore(Tool):
    settings = STORE

    def rules(self):
        return replace(super().rules(), settings=self.settings)


def znode(configs):
    return json.dumps({"version": 1, "config": configs}).encode()


@pytest.mark.parametrize(
    ("name", "configs", "settings", "why"),
    [
        ("t", {}, Settings(), "needs object.store.url"),
        ("t", {"cleanup.policy": "delete, compact"}, STORE, "only supports topics with cleanup.policy=delete"),
        ("t", {}, replace(STORE, log=LogSettings(cleanup_policy="compact")), "cleanup.policy=delete"),
        ("t", {"local.retention.ms": "-1"}, STORE, "must not exceed retention.ms, which is 604800000"),
        ("t", {"retention.bytes": "5"}, replace(STORE, log=LogSettings(local_retention_bytes=6)), "retention.bytes"),
        ("t", {"local.retention.ms": "5", "remote.log.copy.disable": "TRUE"}, STORE, "must be -2 or equal"),
        ("t", {"local.retention.ms": "5", "remote.copy.lag.ms": "6"}, STORE, "must not exceed local.retention.ms"),
        ("_schemas", {}, STORE, "cannot be tiered"),
        ("__consumer_offsets", {}, STORE, "cannot be tiered"),
    ],
)
def test_every_way_in_refuses(cluster, name, configs, settings, why):
    configs = {ENABLE: " True", **configs}
    answers = [created(cluster.image, configs, settings, name)]
    tool = ToolWithStore(cluster)
    tool.settings = settings
    tool.ask(new(f"/config/topics/{name}", znode(configs)))
    assert tool.refusal(new(f"/brokers/topics/{name}", assignment({0: [1]}))) is ZkErrorCode.BADARGUMENTS
    cluster.create(name, (1,))
    assert tool.refusal(SetData(path=f"/config/topics/{name}", data=znode(configs))) is ZkErrorCode.BADARGUMENTS
    answers.append(altered(cluster.image, topic, name, configs, settings))
    assert [(each.error_code, why in each.error_message) for each in answers] == [(ErrorCode.INVALID_CONFIG, True)] * 2


@pytest.mark.parametrize("value", ["false", None])
def test_switching_off_needs_the_permission(cluster, value):
    topic_id, tool = cluster.create("t", (1,), configs=ON), ToolWithStore(cluster)
    assert DROP in altered(cluster.image, topic, "t", {ENABLE: value}).error_message
    rest = {ENABLE: value} if value else {}
    assert tool.refusal(SetData(path="/config/topics/t", data=znode(rest))) is ZkErrorCode.BADARGUMENTS
    cluster.apply(AlterTopicConfigs(topic_id=topic_id, configs={ENABLE: value}), expect=ErrorCode.INVALID_CONFIG)
    assert cluster.image.topics[topic_id].configs == ON
    # A controller without a store lets the topic go, too.
    assert altered(cluster.image, topic, "t", {ENABLE: value, DROP: "True"}, Settings()) == {
        ENABLE: value,
        DROP: "true",
    }
    tool.ask(SetData(path="/config/topics/t", data=znode(rest | {DROP: "true"})))
    assert cluster.image.topics[topic_id].configs == rest | {DROP: "true"}


def test_the_dynamic_default_policy_counts(cluster):
    cluster.create("t", (1,), configs=ON | {"cleanup.policy": "delete"})
    cluster.apply(AlterBrokerConfigs(node_id=ALL_BROKERS, configs={"log.cleanup.policy": "compact"}))
    assert altered(cluster.image, topic, "t", {"cleanup.policy": None}).error_code is ErrorCode.INVALID_CONFIG
    assert altered(cluster.image, topic, "t", {"retention.ms": "5"}) == {"retention.ms": "5"}


def test_an_untiered_topic_takes_the_other_keys(cluster):
    cluster.create("t", (1,))
    image, stored = cluster.image, INERT | {ENABLE: "false"}
    assert created(image, INERT, Settings()) == altered(image, topic, "t", INERT, Settings()) == stored


@pytest.mark.parametrize("key", ["log.local.retention.ms", "remote.log.manager.copy.max.bytes.per.second"])
def test_the_keys_of_tiering_are_dynamic(cluster, key):
    assert altered(cluster.image, broker, "", {key: "5"}) == {key: "5"}


def test_the_zookeeper_port_orders_no_takeover(cluster):
    order = {"object.store.takeover": "keep:none"}
    assert altered(cluster.image, broker, "", order) == order
    assert ToolWithStore(cluster).refusal(new("/config/brokers/<default>", znode(order))) is ZkErrorCode.BADARGUMENTS


def test_a_conflict_in_the_file_blocks_no_dynamic_config(cluster):
    image, change = cluster.image, {"log.retention.ms": "5"}
    assert altered(image, broker, "", change, replace(STORE, log=LogSettings(local_retention_ms=-1))) == change
    refusal = altered(image, broker, "", change, replace(STORE, log=LogSettings(local_retention_ms=6)))
    assert refusal.error_code is ErrorCode.INVALID_CONFIG


def test_a_copy_lag_that_follows_an_unlimited_retention_never_ends():
    assert log_config(LogSettings(), ON | {"retention.ms": "-1", "remote.copy.lag.ms": "-1"}).copy_lag_ms == INT64_MAX
