"""DescribeConfigs: values with their source, in Kafka's order of precedence, and every setting in the file."""

from __future__ import annotations

import pytest

from raftkafka.adapters.sockets.server import BACKLOG
from raftkafka.broker.configs.view import ConfigView, TopicConfigs
from raftkafka.broker.fetch.request import RESPONSE_MAX_BYTES
from raftkafka.client.admin.throttles import BROKER_THROTTLES, FOLLOWERS, LEADERS
from raftkafka.metadata.commands import AlterBrokerConfigs, AlterTopicConfigs
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.metadata.topic_configs import why_invalid
from raftkafka.model.api.configs import ConfigSource as Source
from raftkafka.model.api.configs import ConfigType
from raftkafka.model.ids import NodeId
from raftkafka.model.queues import QUEUE_CONFIGS
from raftkafka.model.schedules import TARGET_CONFIG
from raftkafka.settings.dynamic import DYNAMIC
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.load import load
from raftkafka.settings.topics import TOPIC_CONFIGS
from raftkafka.settings.values import Settings
from raftkafka.wire.kafka.topics import PARTITIONS_MAX

FILE = """\
broker.id=1
log.retention.hours=2
log.roll.ms = 5000
delete.topic.enable = True
ssl.keystore.password=hunter2
num.io.threads=8
"""


@pytest.fixture
def image(world):
    world.start_brokers(1, 2)
    key = world.create("t", 1)
    world.commit(
        AlterTopicConfigs(topic_id=key.topic_id, configs={"retention.ms": "5"}),
        AlterBrokerConfigs(node_id=ALL_BROKERS, configs={"log.retention.ms": "6", "message.max.bytes": "9000"}),
        AlterBrokerConfigs(node_id=NodeId(1), configs={"log.retention.ms": "7"}),
        AlterBrokerConfigs(node_id=NodeId(2), configs={"log.retention.ms": "8"}),
    )
    return world.store.image


def described(view, which="t"):
    found = TopicConfigs(view).of(view.image.topic_by_name(which).configs) if which else view.of_broker()
    return {each.name: each for each in found}


def test_the_topic_goes_first_then_this_broker_all_brokers_the_file_and_the_default(image):
    config = described(ConfigView(settings=load(FILE, source="f").settings, image=image))["retention.ms"]
    assert (config.value, config.source, config.read_only) == ("5", Source.DYNAMIC_TOPIC_CONFIG, False)
    assert [(each.name, each.value, each.source) for each in config.synonyms] == [
        ("retention.ms", "5", Source.DYNAMIC_TOPIC_CONFIG),
        ("log.retention.ms", "7", Source.DYNAMIC_BROKER_CONFIG),
        ("log.retention.ms", "6", Source.DYNAMIC_DEFAULT_BROKER_CONFIG),
        ("log.retention.hours", "2", Source.STATIC_BROKER_CONFIG),
        ("log.retention.ms", "604800000", Source.DEFAULT_CONFIG),
    ]


def test_values_come_in_the_unit_of_the_topics_config(world):
    world.start_brokers(1)
    world.create("t", 1)
    configs = described(ConfigView(settings=load(FILE, source="f").settings, image=world.store.image))
    assert (configs["retention.ms"].value, configs["retention.ms"].source) == ("7200000", Source.STATIC_BROKER_CONFIG)
    assert configs["segment.ms"].value == "5000"
    assert (configs["segment.bytes"].value, configs["segment.bytes"].source) == ("1073741824", Source.DEFAULT_CONFIG)


def test_an_ordinary_topic_lists_the_target_of_a_schedule_only_on_request():
    configs = TopicConfigs(ConfigView(settings=Settings(), image=Image.empty()))

    def targets(own, wanted=None):
        return [each.value for each in configs.of(own, wanted) if each.name == TARGET_CONFIG]

    assert (targets({}), targets({}, (TARGET_CONFIG,)), targets({TARGET_CONFIG: "mails"})) == ([], [""], ["mails"])


def test_every_topic_config_has_a_value_that_the_topic_could_be_given(world):
    world.start_brokers(1)
    world.create("t", 1)
    configs = described(ConfigView(settings=Settings(), image=world.store.image))
    assert TOPIC_CONFIGS.keys() - configs.keys() == {TARGET_CONFIG, *QUEUE_CONFIGS}
    assert (configs["remote.storage.enable"].value, configs["local.retention.ms"].value) == ("false", "-2")
    assert [why for each in configs.values() if (why := why_invalid(each.name, each.value))] == []
    assert all(each.config_type is not ConfigType.UNKNOWN for each in configs.values())


def test_a_broker_shows_all_of_its_file_and_no_secret(image):
    configs = described(ConfigView(settings=load(FILE, source="f").settings, image=image), "")
    assert (configs["log.retention.ms"].value, configs["log.retention.ms"].source) == (
        "7",
        Source.DYNAMIC_BROKER_CONFIG,
    )
    assert (configs["log.retention.hours"].value, configs["log.retention.hours"].source) == (
        "2",
        Source.STATIC_BROKER_CONFIG,
    )
    assert (configs["message.max.bytes"].value, configs["message.max.bytes"].source) == (
        "9000",
        Source.DYNAMIC_DEFAULT_BROKER_CONFIG,
    )
    assert configs["delete.topic.enable"].value == "true"
    assert (configs["num.io.threads"].value, configs["num.io.threads"].read_only) == ("8", True)
    secret = configs["ssl.keystore.password"]
    assert (secret.value, secret.is_sensitive, secret.synonyms) == (None, True, ())
    assert {name for name, each in configs.items() if not each.read_only} == DYNAMIC - {*BROKER_THROTTLES}
    sections = {(BY_NAME[name].section, BY_NAME[name].field) for name in configs if name in BY_NAME}
    assert sections == {(key.section, key.field) for key in BY_NAME.values() if key.name not in BROKER_THROTTLES}


def test_the_default_of_all_brokers_is_what_was_set_and_nothing_else(image):
    found = list(ConfigView(settings=Settings(), image=image).of_all_brokers())
    assert {(each.name, each.value, each.source) for each in found} == {
        ("log.retention.ms", "6", Source.DYNAMIC_DEFAULT_BROKER_CONFIG),
        ("message.max.bytes", "9000", Source.DYNAMIC_DEFAULT_BROKER_CONFIG),
    }


@pytest.mark.parametrize("in_file", [False, True])
@pytest.mark.parametrize("key", BROKER_THROTTLES)
def test_a_throttle_is_described_only_while_it_is_set(world, key, in_file):
    world.start_brokers(1)
    settings = load(f"broker.id=1\n{key}=7\n" if in_file else "broker.id=1\n", source="f").settings
    of_file = [("7", Source.STATIC_BROKER_CONFIG)] * in_file

    def after(of_all, own):
        world.commit(
            AlterBrokerConfigs(node_id=ALL_BROKERS, configs={key: of_all}),
            AlterBrokerConfigs(node_id=NodeId(1), configs={key: own}),
        )
        view = ConfigView(settings=settings, image=world.store.image)
        assert [each.value for each in view.of_all_brokers()] == [of_all] * bool(of_all)
        found = [each for each in view.of_broker() if each.name == key]
        for config in found:
            assert (config.value, config.source) == (config.synonyms[0].value, config.synonyms[0].source)
            assert (config.config_type, config.read_only) == (ConfigType.LONG, False)
        return [[(each.value, each.source) for each in config.synonyms] for config in found]

    assert after(None, None) == [of_file] * in_file
    dynamic = [("5", Source.DYNAMIC_BROKER_CONFIG), ("6", Source.DYNAMIC_DEFAULT_BROKER_CONFIG)]
    assert after("6", "5") == [dynamic + of_file]
    assert after("6", None) == [dynamic[1:] + of_file]
    assert after(None, None) == [of_file] * in_file


@pytest.mark.parametrize("key", [LEADERS, FOLLOWERS])
def test_the_throttled_replicas_have_no_default_among_their_synonyms(image, key):
    view = ConfigView(settings=Settings(), image=image)
    unset, own = view.topic_config(key, None), view.topic_config(key, "0:1")
    assert (unset.value, unset.source, unset.synonyms) == ("", Source.DEFAULT_CONFIG, ())
    assert [(each.value, each.source) for each in own.synonyms] == [("0:1", Source.DYNAMIC_TOPIC_CONFIG)]


def test_what_a_node_was_given_without_a_file_is_static_too(world):
    world.start_brokers(1)
    configs = described(ConfigView(settings=world.settings, image=world.store.image), "")
    assert configs["log.dirs"].source is Source.STATIC_BROKER_CONFIG
    assert configs["num.partitions"].source is Source.DEFAULT_CONFIG


def values(file):
    found = list(ConfigView(settings=load(file, source="f").settings, image=Image.empty()).of_broker())
    assert len({each.name for each in found}) == len(found)
    return {each.name: each.value for each in found}


THREE = "controller.quorum.voters=1@localhost:1,2@localhost:2,3@localhost:3\ncluster.secret.file=s\n"


@pytest.mark.parametrize(
    ("file", "expected"),
    [
        ("", {"log.retention.hours": "168", "log.retention.minutes": None, "log.roll.hours": "168"}),
        ("log.retention.minutes=2", {"log.retention.ms": "120000", "log.retention.hours": "168"}),
        ("node.id=7\nlog.dirs=/a", {"broker.id": "7", "log.dir": "/a"}),
        ("", {"offsets.topic.replication.factor": "1", "transaction.state.log.min.isr": "1"}),
        (THREE, {"transaction.state.log.replication.factor": "3", "transaction.state.log.min.isr": "2"}),
        (THREE + "transaction.state.log.replication.factor=1", {"transaction.state.log.min.isr": "1"}),
        (THREE, {"process.roles": "broker,controller", "log.cleaner.enable": "true"}),
        (THREE + "node.id=4", {"process.roles": "broker"}),
        (
            "listeners=SASL_PLAINTEXT://localhost:1\nlistener.name.sasl_plaintext.sasl.enabled.mechanisms=PLAIN",
            {"security.inter.broker.protocol": "SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN"},
        ),
        (
            "",
            {
                "fetch.max.bytes": str(RESPONSE_MAX_BYTES),
                "max.request.partition.size.limit": str(PARTITIONS_MAX),
                "socket.listen.backlog.size": str(BACKLOG),
            },
        ),
    ],
)
def test_keys_that_the_file_does_not_set_have_their_true_values(file, expected):
    found = values(file)
    assert {name: found[name] for name in expected} == expected
