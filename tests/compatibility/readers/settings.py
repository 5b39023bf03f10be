"""Keys of `server.properties` and topic configs: type, default, accepted values, and whether they are dynamic.

The accepted values are found by trying: the smallest number, the largest number, and a list of words.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from raftkafka.broker.configs.view import ConfigView, TopicConfigs
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.topic_configs import why_invalid as why_not_of_topic
from raftkafka.model.api.configs import ConfigType, DescribedConfig
from raftkafka.model.ids import TopicId
from raftkafka.settings.dynamic import CLUSTER_WIDE
from raftkafka.settings.kafka_keys import EXPLAINED, UNUSED, ZOOKEEPER_KEYS
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.load import is_known
from raftkafka.settings.providers import PROVIDERS
from raftkafka.settings.security_keys import SECURITY_KEYS
from raftkafka.settings.topics import TOPIC_CONFIGS
from raftkafka.settings.values import Settings

_OF_FAMILIES: Final = (
    "ssl.keystore.location sasl.enabled.mechanisms listener.name.internal.ssl.keystore.location zookeeper.ssl.protocol "
    "remote.log.storage.system.enable log.remote.copy.max.bytes group.share.max.groups zookeeper.anything process.roles "
    "controller.listener.names listener.security.protocol.map security.inter.broker.protocol"
)
"""Samples of families of keys that are accepted by prefix, and keys without a setting of their own."""
_WORDS: Final = [
    "true",
    "false",
    "TRUE",
    "delete",
    "compact",
    "compact,delete",
    "delete,compact",
    "uncompressed",
    "zstd",
    "lz4",
    "snappy",
    "gzip",
    "producer",
    "CreateTime",
    "LogAppendTime",
    "group",
    "os",
    "interval",
    "GROUP",
    "LeaderSelector",
    "RackAwareReplicaSelector",
    "org.apache.kafka.common.replica.RackAwareReplicaSelector",
    "none",
    "otlp",
    "http://collector:4318",
    "0.5",
    "1",
    "*",
    "0:1,1:2",
    "PLAINTEXT://host:9092",
    "PLAINTEXT://:9092,LAN://host:9093",
    "host:2181",
    "1@host:9093,2@other:9093",
    "/a,/b",
]
_THROTTLE: Final = "replication.throttled.rate"
_ANYTHING: Final = "~any thing!"
_LONG_MAX: Final = (1 << 63) - 1
_NUMBERS: Final = (ConfigType.INT, ConfigType.SHORT, ConfigType.LONG)
Takes = Callable[[str], bool]


def keys_of_brokers() -> Iterator[tuple[str, str]]:
    for name in {*BY_NAME, *UNUSED, *EXPLAINED, *ZOOKEEPER_KEYS, *SECURITY_KEYS, PROVIDERS, *_OF_FAMILIES.split()}:
        if is_known(name):
            yield name, "accepted"
    # A throttle is described only while it is set, so each is set to the rate that applies without it.
    throttles = [(name, str(key.value_in(Settings()))) for name, key in BY_NAME.items() if name.endswith(_THROTTLE)]
    view = ConfigView(settings=Settings(given=tuple(throttles)), image=Image.empty())
    described = {each.name: each for each in view.of_broker()}
    first = {(key.section, key.field): name for name, key in reversed(BY_NAME.items())}
    for name, key in BY_NAME.items():
        leader = first[key.section, key.field]
        if leader == name:
            yield from _described(described[name])
        else:
            yield f"{name} stands for", leader
        if name in CLUSTER_WIDE:
            yield f"{name} scope", "all brokers alike"
        takes = _parses(key.parse)
        yield from _taken(name, described[leader], takes)
        if described[leader].config_type in _NUMBERS and takes("100"):
            yield f"{name} of 100 means", str(key.parse("100"))


def configs_of_topics() -> Iterator[tuple[str, str]]:
    topic = Topic(name="t", topic_id=TopicId(bytes(16)), configs={}, partitions=())
    configs = TopicConfigs(ConfigView(settings=Settings(), image=Image.empty()))
    unlisted = tuple(TOPIC_CONFIGS.keys() - {each.name for each in configs.of(topic.configs)})
    for each in (*configs.of(topic.configs), *configs.of(topic.configs, unlisted)):
        yield each.name, "accepted"
        yield from _described(each)
        if each.name not in TOPIC_CONFIGS:
            continue
        for place, key in enumerate(TOPIC_CONFIGS[each.name].broker_keys, 1):
            yield f"{each.name} key of brokers {place}", key
        yield from _taken(each.name, each, lambda text, name=each.name: why_not_of_topic(name, text) is None)


def _described(config: DescribedConfig) -> Iterator[tuple[str, str]]:
    yield f"{config.name} type", ConfigType(config.config_type).name
    yield f"{config.name} default", "none" if config.value is None else config.value
    if not config.read_only:
        yield f"{config.name} changes", "while nodes run"


def _parses(parse: Callable[[str], object]) -> Takes:
    def takes(text: str) -> bool:
        try:
            parse(text)
        except ValueError:
            return False
        return True

    return takes


def _taken(name: str, config: DescribedConfig, takes: Takes) -> Iterator[tuple[str, str]]:
    if config.config_type in _NUMBERS:
        inside = next(number for number in (100, 1 << 20, 1 << 30) if takes(str(number)))
        yield f"{name} takes at least", str(_end(takes, inside, -_LONG_MAX))
        yield f"{name} takes at most", str(_end(takes, inside, _LONG_MAX))
    elif takes(_ANYTHING):
        yield f"{name} takes", "any text"
    else:
        for word in _WORDS:
            if takes(word):
                yield f"{name} takes {word}", "yes"


def _end(takes: Takes, inside: int, outside: int) -> int:
    """The last accepted number between `inside` (accepted) and `outside`. If -1 is accepted and 0 is not, it is -1."""
    if takes(str(outside)):
        return outside
    while abs(outside - inside) > 1:
        middle = (inside + outside) // 2
        inside, outside = (middle, outside) if takes(str(middle)) else (inside, middle)
    return -1 if inside == 1 and takes("-1") else inside
