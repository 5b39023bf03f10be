"""Topic configs: known names, and values in range."""

from __future__ import annotations

import pytest

from raftkafka.metadata.commands import AlterTopicConfigs, ChangeKafkaNodes, CreateTopic, SetFeatureLevel, level_of
from raftkafka.metadata.decide.configs import decide_alter_configs
from raftkafka.metadata.topic_configs import spelled, why_invalid
from raftkafka.metadata.znodes.commands import ChangeZnodes
from raftkafka.model.api.configs import AlterableConfig, AlterConfigsResource, IncrementalAlterConfigs, ResourceType
from raftkafka.model.errors import ErrorCode
from raftkafka.model.zookeeper.ops import Multi


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("cleanup.policy", "delete"),
        ("cleanup.policy", "compact"),
        ("cleanup.policy", "compact, delete"),
        ("compression.type", "zstd"),
        ("min.cleanable.dirty.ratio", "0.5"),
        ("min.insync.replicas", "2"),
        ("retention.ms", "-1"),
        ("retention.bytes", "9223372036854775807"),
        ("unclean.leader.election.enable", "false"),
        ("unclean.leader.election.enable", " True "),
        ("retention.ms", " 5"),
        ("leader.replication.throttled.replicas", "0:1, 1:2"),
        ("remote.storage.enable", "False"),
        ("message.downconversion.enable", "false"),
        ("message.format.version", "3.0-IV1"),
        ("compression.zstd.level", "19"),
        ("compression.gzip.level", "-1"),
        ("local.retention.ms", "-2"),
    ],
)
def test_legal(key, value):
    assert why_invalid(key, value) is None


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("cleanup.policy", "compact,compact"),
        ("cleanup.policy", "delete,"),
        ("cleanup.policy", "shred"),
        ("compression.type", "rar"),
        ("min.cleanable.dirty.ratio", "nan"),
        ("min.cleanable.dirty.ratio", "1.5"),
        ("min.insync.replicas", "0"),
        ("retention.ms", "-2"),
        ("retention.ms", "--1"),
        ("retention.ms", "1e3"),
        ("retention.ms", "\u0661"),
        ("retention.ms", ""),
        ("retention.bytes", "9" * 5_000),
        ("retention.bytes", "9223372036854775808"),
        ("unclean.leader.election.enable", "yes"),
    ],
)
def test_illegal(key, value):
    assert key in why_invalid(key, value)


def test_unknown():
    assert why_invalid("retention.mss", "1") == "Unknown topic config name: retention.mss"


@pytest.mark.parametrize(
    ("key", "value", "why"),
    [
        ("max.decompressed.message.bytes", "1", "the limit is fixed, only 2147483639 is possible"),
        ("compression.zstd.level", "23", "expected an integer from -131072 to 22"),
        ("message.format.version", "new", "a version such as 3.0"),
    ],
)
def test_what_is_missing_here_is_refused(key, value, why):
    assert why in why_invalid(key, value)


def test_one_spelling_is_stored_and_nothing_without_effect():
    given = {
        "cleanup.policy": "compact , delete",
        "unclean.leader.election.enable": "TRUE",
        "retention.ms": " +5",
        "compression.type": "zstd ",
        "remote.storage.enable": "false",
    }
    assert spelled(given, 1) == {
        "cleanup.policy": "compact,delete",
        "unclean.leader.election.enable": "true",
        "retention.ms": "5",
        "compression.type": "zstd",
    }
    assert spelled({"retention.ms": None, "compression.zstd.level": None}, 1) == {"retention.ms": None}


@pytest.mark.parametrize(("policy", "level"), [("", 4), (" ", 4), ("compact", 1)])
def test_an_empty_cleanup_policy_needs_a_level_that_excludes_older_nodes(policy, level):
    assert why_invalid("cleanup.policy", policy) is None
    configs = spelled({"cleanup.policy": policy}, level)
    create = CreateTopic(name="t", topic_id=bytes(16), partitions=((1,),), configs=configs)
    alter = AlterTopicConfigs(topic_id=bytes(16), configs=configs)
    through_zookeeper = ChangeKafkaNodes(change=ChangeZnodes(operation=Multi(operations=())), effects=(alter,))
    assert [level_of(each) for each in (create, alter, through_zookeeper)] == [level] * 3


@pytest.mark.parametrize(
    ("level", "value", "stored"), [(6, "False", {}), (6, "true", None), (7, "TRUE", "true"), (7, "false", "false")]
)
def test_a_topic_takes_dead_letters_only_at_a_level_that_excludes_older_nodes(cluster, level, value, stored):
    key = "errors.deadletterqueue.group.enable"
    cluster.apply(SetFeatureLevel(level=level, replaces=1))
    cluster.apply(CreateTopic(name="t", topic_id=b"t" * 16, partitions=((1,),), configs={}))
    resource = AlterConfigsResource(
        resource_type=ResourceType.TOPIC, resource_name="t", configs=(AlterableConfig(name=key, value=value),)
    )
    decision = decide_alter_configs(cluster.image, IncrementalAlterConfigs(resources=(resource,)))
    [answer] = decision.respond(cluster.image).resources
    assert answer.error_code is (ErrorCode.INVALID_CONFIG if stored is None else ErrorCode.NONE)
    assert [each.configs for each in decision.commands] == ([{key: stored}] if stored else [])
