"""The differences between two images, for the reconciler and the watches of a node.

Pure. A change identifies an object but does not carry its state. Readers take that from the image, so they
reach the right state even if they merge or miss steps.
"""

from __future__ import annotations

from collections.abc import Mapping
from collections.abc import Set as AbstractSet
from dataclasses import fields
from operator import attrgetter
from typing import Any, Final

from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.znodes.difference import events_between, sessions_between
from raftkafka.metadata.znodes.draft import WatchEvent
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId, PartitionIndex, TopicId, TopicIdPartition
from raftkafka.model.rights import changed_users
from raftkafka.model.slices import sliced


@frozen
class Changes:
    """False when nothing differs.

    `partitions` and `brokers` list all that were added, removed or changed, including the partitions of created and
    deleted topics. `configs` lists the topics with changed configs or mirrors, excluding created and deleted ones. `cluster` is
    True if the cluster id, feature level or defaults changed, `controller` if the controller changed, and `znodes` if
    the tree or its sessions changed. `znode_events` has the watch events of one step, in order; merged steps have none.
    `zk_sessions` lists the sessions that opened, moved or ended, and `credentials` the users whose credentials changed.
    """

    topics_created: AbstractSet[TopicId] = frozenset()
    topics_deleted: AbstractSet[TopicId] = frozenset()
    partitions: AbstractSet[TopicIdPartition] = frozenset()
    brokers: AbstractSet[NodeId] = frozenset()
    configs: AbstractSet[TopicId] = frozenset()
    broker_configs: bool = False
    group_configs: bool = False
    client_quotas: bool = False
    acls: bool = False
    credentials: AbstractSet[str] = frozenset()
    ip_rates: bool = False
    upkeep: bool = False
    links: bool = False
    claim: bool = False
    backup: bool = False
    producer_ids: bool = False
    cluster: bool = False
    controller: bool = False
    znodes: bool = False
    znode_events: tuple[WatchEvent, ...] = ()
    zk_sessions: AbstractSet[int] = frozenset()

    def __bool__(self) -> bool:
        return any(_STATE_OF(self))

    def merged(self, later: Changes) -> Changes:
        """Combine this step and `later`. A topic that was both created and deleted is in both sets."""
        return Changes(**{name: getattr(self, name) | getattr(later, name) for name in (*_STATE, "zk_sessions")})

    @staticmethod
    def between(old: Image, new: Image) -> Changes:
        """Compare any two images: O(topics), plus the partitions of the topics that differ. May pause."""
        partitions: set[TopicIdPartition] = set()
        for topic_id in sliced(old.topics.keys() | new.topics.keys()):
            partitions |= _partitions_between(old.topics.get(topic_id), new.topics.get(topic_id))
        return Changes(
            topics_created=new.topics.keys() - old.topics.keys(),
            topics_deleted=old.topics.keys() - new.topics.keys(),
            partitions=partitions,
            brokers={
                node_id
                for node_id in old.brokers.keys() | new.brokers.keys()
                if old.brokers.get(node_id) != new.brokers.get(node_id)
            },
            configs={
                topic_id
                for topic_id, topic in sliced(new.topics.items())
                if (was := old.topics.get(topic_id)) and (was.configs, was.mirror) != (topic.configs, topic.mirror)
            },
            broker_configs=old.broker_configs != new.broker_configs,
            group_configs=_differ(old.group_configs, new.group_configs),
            client_quotas=_differ(old.client_quotas, new.client_quotas),
            acls=_differ(old.acls, new.acls),
            credentials=changed_users(old.credentials, new.credentials),
            ip_rates=old.ip_rates != new.ip_rates,
            upkeep=old.upkeep != new.upkeep,
            links=(old.links, old.copied_rights, old.inherited_rights, old.origins)
            != (new.links, new.copied_rights, new.inherited_rights, new.origins),
            claim=old.claim != new.claim,
            backup=old.backup != new.backup,
            producer_ids=old.next_producer_id != new.next_producer_id,
            cluster=(old.cluster_id, old.feature_level, old.defaults, old.configured_defaults)
            != (new.cluster_id, new.feature_level, new.defaults, new.configured_defaults),
            controller=old.controller_epoch != new.controller_epoch,
            znodes=_differ(old.znodes.nodes, new.znodes.nodes) or _differ(old.znodes.sessions, new.znodes.sessions),
            znode_events=tuple(events_between(old.znodes, new.znodes)),
            zk_sessions=sessions_between(old.znodes, new.znodes),
        )


_STATE: Final = tuple([each.name for each in fields(Changes) if each.name not in ("znode_events", "zk_sessions")])
"""The flags and sets that show a difference. The two others only add details to `znodes`."""
_STATE_OF: Final = attrgetter(*_STATE)


def _differ(old: Mapping[Any, object], new: Mapping[Any, object]) -> bool:
    if old is new:
        return False
    return len(old) != len(new) or any(key not in new or new[key] != value for key, value in sliced(old.items()))


def _partitions_between(old: Topic | None, new: Topic | None) -> set[TopicIdPartition]:
    # Images share unchanged objects, so an identity check settles almost every topic.
    if old is new:
        return set()
    topic = new if new is not None else old
    assert topic is not None
    before = old.partitions if old is not None else ()
    after = new.partitions if new is not None else ()
    differ = {index for index in sliced(range(min(len(before), len(after)))) if before[index] != after[index]}
    differ |= set(range(min(len(before), len(after)), max(len(before), len(after))))
    return {TopicIdPartition(topic.topic_id, PartitionIndex(index)) for index in sliced(differ)}
