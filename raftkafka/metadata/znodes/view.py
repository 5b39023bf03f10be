"""The tree as ZooKeeper clients read it: the stored nodes plus Kafka's rendered ones.

Pure. Broker registrations, topics with their partitions and states, and topic configs are rendered from the
image and not stored. `apply` stores the rest in the tree (the controller, its epoch, the cluster id, broker configs,
quotas); see `kafka_znodes`. Rules for a rendered node:
- its mzxid and times are those of the last entry that changed its content;
- its version is its mzxid minus its czxid: 0 at first, and higher after every change;
- it inherits its directory's access control list, and only `decide.znodes` changes it.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from typing import Final, NamedTuple

from raftkafka.metadata.image import Broker, Image, PartitionState, Stamp, Topic
from raftkafka.metadata.znodes import formats
from raftkafka.metadata.znodes.tree import Znode
from raftkafka.model.ids import BrokerEpoch, NodeId
from raftkafka.model.slices import sliced
from raftkafka.model.zookeeper.acl import OPEN_ACL, Acl
from raftkafka.model.zookeeper.stat import Stat

IDS: Final = "/brokers/ids"
TOPICS: Final = "/brokers/topics"
TOPIC_CONFIGS: Final = "/config/topics"
CONTROLLER: Final = "/controller"
RENDERED: Final = (f"{IDS}/", f"{TOPICS}/", f"{TOPIC_CONFIGS}/")
"""Paths with these prefixes are rendered, unless a stored node exists."""

_BROKER_SESSIONS: Final = 1 << 62
"""Session ids above this own the brokers' nodes and are never given to clients."""


class Found(NamedTuple):
    """A node, stored or rendered."""

    data: bytes | None
    acl: tuple[Acl, ...]
    stat: Stat


def find(image: Image, path: str) -> Found | None:
    """The node at `path`; None where there is none."""
    node = image.znodes.get(path)
    if node is not None:
        return Found(node.data, node.acl, _stat_of(image, path, node))
    found, directory = None, IDS
    if path.startswith("/brokers/ids/"):
        broker = _broker(image, path.removeprefix("/brokers/ids/"))
        found = None if broker is None else _rendered_broker(broker)
    elif path.startswith("/brokers/topics/"):
        directory = TOPICS
        name, *below = path.removeprefix("/brokers/topics/").split("/")
        topic = image.topic_by_name(name)
        found = None if topic is None else _below_topic(topic, below)
    elif path.startswith("/config/topics/"):
        directory = TOPIC_CONFIGS
        topic = image.topic_by_name(path.removeprefix("/config/topics/"))
        if topic is not None:
            found = _rendered(formats.configs(topic.configs), topic.growth[0].stamp, topic.configured)
    return None if found is None else found._replace(acl=acl_of(image, directory))


def acl_of(image: Image, path: str) -> tuple[Acl, ...]:
    """The access control list of a stored node; open where there is none."""
    node = image.znodes.get(path)
    return OPEN_ACL if node is None else node.acl


def children(image: Image, path: str) -> list[str] | None:
    """The names of the children, sorted; None where there is no such node."""
    if image.znodes.get(path) is not None:
        stored = list(sliced(image.znodes.children(path)))
        if path in _RENDERED_BELOW:
            return sorted(dict.fromkeys([*stored, *_names(image, path)]))
        return stored
    if not path.startswith("/brokers/topics/"):
        return None if find(image, path) is None else []
    name, *below = path.removeprefix("/brokers/topics/").split("/")
    topic = image.topic_by_name(name)
    if topic is None:
        return None
    if not below:
        return ["partitions"]
    if _below_topic(topic, below) is None:
        return None
    if below == ["partitions"]:
        return sorted(str(index) for index in range(len(topic.partitions)))
    return ["state"] if len(below) == 2 else []


def below(image: Image, path: str) -> int | None:
    """How many nodes there are below this one, at any depth; None where there is no such node."""
    if image.znodes.get(path) is None:
        names = children(image, path)
        if names is None:
            return None
        inner = (below(image, f"{path}/{name}") for name in sliced(names))
        return len(names) + sum(each or 0 for each in inner)
    count = image.znodes.below(path)
    prefix = "/" if path == "/" else f"{path}/"
    for above in _RENDERED_BELOW:
        if above == path or above.startswith(prefix):
            count += _count_below(image, above)
    return count


def session_of(epoch: BrokerEpoch) -> int:
    """The session that owns the nodes of a broker with this epoch."""
    return _BROKER_SESSIONS | epoch


def state_stamp(partition: PartitionState, topic: Topic) -> Stamp:
    """When leader, leader epoch or ISR changed last."""
    return partition.history[-1].stamp if partition.history else created(topic, partition.index)


def created(topic: Topic, index: int) -> Stamp:
    """When this partition was created."""
    return next(each.stamp for each in reversed(topic.growth) if each.first <= index)


_RENDERED_BELOW: Final = (IDS, TOPICS, TOPIC_CONFIGS)


def _names(image: Image, path: str) -> Iterator[str]:
    if path == IDS:
        return (str(each.node_id) for each in _visible(image))
    return iter(image.topic_ids)


def _visible(image: Image) -> Iterator[Broker]:
    return (each for each in image.brokers.values() if each.is_listed)


def _count(image: Image, path: str) -> int:
    return sum(1 for _ in _visible(image)) if path == IDS else len(image.topic_ids)


def _count_below(image: Image, above: str) -> int:
    if above == TOPICS:
        return sum(2 + 2 * len(topic.partitions) for topic in sliced(image.topics.values()))
    return _count(image, above)


def _stat_of(image: Image, path: str, node: Znode) -> Stat:
    stat = node.stat()
    if path in _RENDERED_BELOW:
        # `creations` already counts rendered children (see `Draft`), but the child count does not.
        rendered = _count(image, path)
        return replace(stat, num_children=stat.num_children + rendered, cversion=stat.cversion - rendered)
    if path == CONTROLLER:
        broker = image.brokers.get(formats.parsed_controller(node.data))
        return replace(stat, ephemeral_owner=session_of(BrokerEpoch(0) if broker is None else broker.epoch))
    return stat


def _broker(image: Image, name: str) -> Broker | None:
    if not (name.isascii() and name.isdigit() and len(name) <= 10) or (name[0] == "0" and name != "0"):
        return None
    broker = image.brokers.get(NodeId(int(name)))
    return None if broker is None or not broker.is_listed else broker


def _rendered_broker(broker: Broker) -> Found:
    found = _rendered(formats.broker(broker), broker.unfenced, broker.unfenced)
    return found._replace(stat=replace(found.stat, ephemeral_owner=session_of(broker.epoch)))


def _below_topic(topic: Topic, below: list[str]) -> Found | None:
    born = topic.growth[0].stamp
    if not below:
        return _rendered(formats.topic(topic), born, topic.assigned, children=1)
    if below[0] != "partitions" or len(below) > 3:
        return None
    if len(below) == 1:
        grown = topic.growth[-1].stamp
        return _rendered(None, born, born, children=len(topic.partitions), pzxid=grown.zxid)
    name = below[1]
    if not (name.isascii() and name.isdigit() and len(name) <= 9) or str(int(name)) != name:
        return None
    partition = topic.partition(int(name))
    if partition is None:
        return None
    came = created(topic, partition.index)
    if len(below) == 2:
        return _rendered(None, came, came, children=1)
    if below[2] != "state":
        return None
    last = partition.history[-1] if partition.history else None
    return _rendered(formats.state(partition, last), came, state_stamp(partition, topic))


def _rendered(data: bytes | None, born: Stamp, changed: Stamp, *, children: int = 0, pzxid: int | None = None) -> Found:
    stat = Stat(
        czxid=born.zxid,
        mzxid=changed.zxid,
        ctime_ms=born.time_ms,
        mtime_ms=changed.time_ms,
        version=changed.zxid - born.zxid & 0x7FFF_FFFF,
        cversion=children,
        data_length=len(data or b""),
        num_children=children,
        pzxid=born.zxid if pzxid is None else pzxid,
    )
    return Found(data, OPEN_ACL, stat)
