"""The mutable image that `apply` writes to while it processes one entry.

Pure. The base image is never modified. Each of its maps, and a topic's partitions, are copied on first write,
once per entry. Such a copy is flat and takes microseconds per thousand items.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from types import MappingProxyType

from raftkafka.metadata.changes import Changes
from raftkafka.metadata.commands import Command
from raftkafka.metadata.election import Rules
from raftkafka.metadata.history import room_for
from raftkafka.metadata.image import Broker, Event, Growth, Image, PartitionState, QuotaEntity, Stamp, Topic
from raftkafka.metadata.links import Mirror, Right, address_subject, client_subject
from raftkafka.metadata.znodes.draft import Noted, TreeDraft
from raftkafka.metadata.znodes.tree import Znodes
from raftkafka.model.acl_table import AclTable
from raftkafka.model.ids import LeaderEpoch, NodeId, PartitionIndex, RaftIndex, TopicId, TopicIdPartition
from raftkafka.model.rights import AclBinding, CredentialKey, ScramCredential
from raftkafka.model.slices import sliced


class Draft:
    """Used once: created from an image, modified, then frozen."""

    def __init__(self, base: Image, index: RaftIndex) -> None:
        self.index = index
        self._base = base
        self.cluster_id = base.cluster_id
        self.feature_level = base.feature_level
        self.defaults = base.defaults
        self.configured_defaults = base.configured_defaults
        self.broker_configs = base.broker_configs
        self.group_configs = base.group_configs
        self.client_quotas = base.client_quotas
        self.acls = base.acls
        self._acls: AclTable | None = None
        self.credentials = base.credentials
        self.ip_rates = base.ip_rates
        self.upkeep = base.upkeep
        self.links = base.links
        self.copied_rights = base.copied_rights
        self.inherited_rights = base.inherited_rights
        self.origins = base.origins
        self.claim = base.claim
        self.backup = base.backup
        self.time_ms = base.time_ms
        self.controller_epoch = base.controller_epoch
        self.command: Command | None = None
        """The command being applied."""
        self.events: dict[tuple[NodeId, LeaderEpoch, tuple[NodeId, ...]], Event] = {}
        self._znodes: TreeDraft | None = None
        self._copies: dict[str, dict[object, object]] = {}
        self.brokers = base.brokers
        self.topics = base.topics
        self.topic_ids = base.topic_ids
        self.next_producer_id = base.next_producer_id
        self.active = {broker.node_id for broker in base.brokers.values() if broker.active}
        self._brokers: dict[NodeId, Broker] | None = None
        self._topics: dict[TopicId, Topic] | None = None
        self._topic_ids: dict[str, TopicId] | None = None
        self._partitions: dict[TopicId, list[PartitionState]] = {}
        self._created: set[TopicId] = set()
        self._deleted: set[TopicId] = set()
        self._touched: set[TopicIdPartition] = set()
        self._touched_brokers: set[NodeId] = set()
        self._touched_users: set[str] = set()
        self._configured: set[TopicId] = set()
        self._reassigned: set[TopicId] = set()
        self._resized: dict[TopicId, None] = {}
        self._topic_index = base.topic_index()
        self.events_max = room_for(self._topic_index.partition_count)
        """The history length per partition, by the size of the base image."""

    def partitions(self, topic_id: TopicId) -> Sequence[PartitionState]:
        """The partitions of an existing topic as they are now."""
        return self._partitions.get(topic_id) or self.topics[topic_id].partitions

    def partition(self, topic_id: TopicId, index: int) -> PartitionState | None:
        if topic_id not in self.topics:
            return None
        partitions = self.partitions(topic_id)
        return partitions[index] if 0 <= index < len(partitions) else None

    def rules(self, topic_id: TopicId) -> Rules:
        """The election rules of an existing topic."""
        return Rules.of(self.topics[topic_id].configs, self.defaults, level=self.feature_level)

    def set_broker(self, broker: Broker) -> None:
        self._own_brokers()[broker.node_id] = broker
        if broker.active:
            self.active.add(broker.node_id)
        else:
            self.active.discard(broker.node_id)
        self._touched_brokers.add(broker.node_id)

    def remove_broker(self, node_id: NodeId) -> None:
        """Remove an existing broker."""
        del self._own_brokers()[node_id]
        self.active.discard(node_id)
        self._touched_brokers.add(node_id)

    def begin(self, command: Command) -> None:
        """Start applying this command."""
        self.command = command
        if self.events:
            self.events = {}

    @property
    def stamp(self) -> Stamp:
        """The stamp for the changes of this entry."""
        return Stamp(self.index, self.time_ms)

    @property
    def znodes(self) -> TreeDraft:
        """The ZooKeeper tree. Created on first use, because few entries touch it."""
        if self._znodes is None:
            self._znodes = TreeDraft(self._base.znodes)
        return self._znodes

    @property
    def outcomes(self) -> tuple[Noted, ...]:
        """The results of the ZooKeeper operations, in order."""
        return () if self._znodes is None else tuple(self._znodes.outcomes)

    def set_partition(self, topic_id: TopicId, partition: PartitionState) -> None:
        """Replace a partition of an existing topic."""
        partitions = self._partitions.get(topic_id)
        if partitions is None:
            partitions = self._partitions[topic_id] = list(self.topics[topic_id].partitions)
        partitions[partition.index] = partition
        self._touched.add(TopicIdPartition(topic_id, partition.index))

    def add_partitions(self, topic_id: TopicId, added: Sequence[PartitionState]) -> None:
        """Append one or more partitions to an existing topic, continuing its indexes."""
        topics = self._own_topics()
        topic = topics[topic_id]
        stamp = self.stamp
        growth = (*topic.growth, Growth(added[0].index, stamp))
        topics[topic_id] = replace(topic, growth=growth, assigned=stamp)
        self._resized[topic_id] = None
        self._partitions[topic_id] = [*self.partitions(topic_id), *added]
        self._touched.update(TopicIdPartition(topic_id, partition.index) for partition in sliced(added))

    def reassigned(self, topic_id: TopicId) -> None:
        """Note that the current or target replicas of one of the topic's partitions changed."""
        self._reassigned.add(topic_id)

    def add_topic(self, topic: Topic) -> None:
        topics, topic_ids = self._own_topics(), self._own_topic_ids()
        topics[topic.topic_id] = topic
        topic_ids[topic.name] = topic.topic_id
        self._created.add(topic.topic_id)
        self._touch_all(topic)

    def remove_topic(self, topic_id: TopicId) -> None:
        """Remove an existing topic."""
        topics, topic_ids = self._own_topics(), self._own_topic_ids()
        topic = topics.pop(topic_id)
        del topic_ids[topic.name]
        self._partitions.pop(topic_id, None)
        self._deleted.add(topic_id)
        self._touch_all(topic)

    def configure_topic(self, topic_id: TopicId, configs: Mapping[str, str]) -> Topic:
        """Replace the configs of an existing topic, and return the updated topic."""
        topics = self._own_topics()
        topic = topics[topic_id] = replace(
            topics[topic_id], configs=MappingProxyType(dict(configs)), configured=self.stamp
        )
        self._configured.add(topic_id)
        return topic

    def set_mirror(self, topic_id: TopicId, mirror: Mirror) -> None:
        """Replace the mark of an existing topic. To its partitions, that is a change of configs."""
        topics = self._own_topics()
        topics[topic_id] = replace(topics[topic_id], mirror=mirror)
        self._configured.add(topic_id)

    def configure_broker(self, node_id: NodeId, configs: Mapping[str, str]) -> None:
        """Replace the dynamic configs of a broker, or of all of them; an empty mapping removes the entry."""
        every = {each: known for each, known in self.broker_configs.items() if each != node_id}
        if configs:
            every[node_id] = MappingProxyType(dict(configs))
        self.broker_configs = MappingProxyType(every)

    def configure_group(self, group_id: str, configs: Mapping[str, str]) -> None:
        """Replace the configs of a group; an empty mapping removes the entry."""
        self._put_last("group_configs", group_id, MappingProxyType(dict(configs)) if configs else None)

    def set_client_quotas(self, entity: QuotaEntity, quotas: Mapping[str, float]) -> None:
        """Replace the quotas of an entity; an empty mapping removes the entry."""
        self._put_last("client_quotas", entity, MappingProxyType(dict(quotas)) if quotas else None)
        self.set_origin(client_subject(*entity), None)

    def change_acl(self, acl: AclBinding, *, there: bool) -> None:
        """Add an ACL, or remove an existing one."""
        if self._acls is None:
            self.acls = self._acls = AclTable.of(self.acls).copy()
        if there:
            self._acls.add(acl)
        else:
            self._acls.remove(acl)
            self.set_origin(acl, None)

    def set_origin(self, right: Right, cluster_id: str | None) -> None:
        """Note where a right was copied from, or forget that with None."""
        if self.origins.get(right) == cluster_id:
            return
        self._put_last("origins", right, cluster_id)

    def set_credential(self, key: CredentialKey, credential: ScramCredential | None) -> None:
        """Set the credential, or remove it with None."""
        self._put_last("credentials", key, credential)
        self._touched_users.add(key.user)

    def set_ip_rate(self, address: str, rate: float | None) -> None:
        """Set the rate, or remove it with None."""
        self._put_last("ip_rates", address, rate)
        self.set_origin(address_subject(address), None)

    def freeze(self) -> tuple[Image, Changes]:
        """The new image, and what differs from the base."""
        if self._partitions:
            topics = self._own_topics()
            for topic_id in sliced(self._partitions):
                topics[topic_id] = self._as_changed(topic_id)
        self._count_children()
        tree = self._znodes
        znodes = self._base.znodes if tree is None else tree.freeze()
        changes = Changes(
            znodes=znodes is not self._base.znodes,
            znode_events=() if tree is None else tuple(tree.events),
            zk_sessions=frozenset() if tree is None else frozenset(tree.touched_sessions),
            topics_created=frozenset(self._created),
            topics_deleted=frozenset(self._deleted),
            partitions=self._touched,
            brokers=frozenset(self._touched_brokers),
            configs=frozenset(self._configured - self._deleted - self._created),
            broker_configs=self.broker_configs is not self._base.broker_configs,
            group_configs=self.group_configs is not self._base.group_configs,
            client_quotas=self.client_quotas is not self._base.client_quotas,
            acls=self.acls is not self._base.acls,
            credentials=frozenset(self._touched_users),
            ip_rates=self.ip_rates is not self._base.ip_rates,
            upkeep=self.upkeep != self._base.upkeep,
            links=self.links is not self._base.links
            or self.copied_rights is not self._base.copied_rights
            or self.inherited_rights is not self._base.inherited_rights
            or self.origins is not self._base.origins,
            claim=self.claim != self._base.claim,
            backup=self.backup != self._base.backup,
            producer_ids=self.next_producer_id != self._base.next_producer_id,
            controller=self.controller_epoch != self._base.controller_epoch,
            cluster=(self.cluster_id, self.feature_level, self.defaults, self.configured_defaults)
            != (self._base.cluster_id, self._base.feature_level, self._base.defaults, self._base.configured_defaults),
        )
        if not changes:
            return self._base, changes
        image = self._image(self.topics if self._topics is None else MappingProxyType(self._topics), znodes)
        image.indexed_by(self._topic_index.after(image.topics, self._resized))
        return image, changes

    def look(self) -> Image:
        """The current state in the middle of an entry, except for the counts of rendered children."""
        topics: Mapping[TopicId, Topic] = self.topics
        if self._partitions:
            topics = _copy(topics) | {topic_id: self._as_changed(topic_id) for topic_id in sliced(self._partitions)}
        return self._image(topics, self.znodes.freeze())

    def _as_changed(self, topic_id: TopicId) -> Topic:
        """The topic with its updated partitions."""
        topic = self.topics[topic_id]
        assigned = self.stamp if topic_id in self._reassigned else topic.assigned
        return replace(topic, partitions=tuple(self._partitions[topic_id]), assigned=assigned)

    def _image(self, topics: Mapping[TopicId, Topic], znodes: Znodes) -> Image:
        return Image(
            cluster_id=self.cluster_id,
            feature_level=self.feature_level,
            brokers=self.brokers if self._brokers is None else MappingProxyType(self._brokers),
            topics=topics,
            topic_ids=self.topic_ids if self._topic_ids is None else MappingProxyType(self._topic_ids),
            defaults=self.defaults,
            configured_defaults=self.configured_defaults,
            broker_configs=self.broker_configs,
            client_quotas=self.client_quotas,
            time_ms=self.time_ms,
            next_producer_id=self.next_producer_id,
            controller_epoch=self.controller_epoch,
            znodes=znodes,
            acls=self.acls,
            credentials=self.credentials,
            ip_rates=self.ip_rates,
            upkeep=self.upkeep,
            group_configs=self.group_configs,
            links=self.links,
            copied_rights=self.copied_rights,
            inherited_rights=self.inherited_rights,
            origins=self.origins,
            claim=self.claim,
            backup=self.backup,
        )

    def _count_children(self) -> None:
        """Count rendered nodes as children of their stored parents; see `znodes.view`."""
        if self._created or self._deleted:
            # A topic created and deleted within this entry still counts as a creation.
            for path in ("/brokers/topics", "/config/topics"):
                self.znodes.count_children(path, self.index, created=len(self._created))
        if self._touched_brokers:
            came = went = 0
            for node_id in self._touched_brokers:
                before, after = self._base.brokers.get(node_id), self.brokers.get(node_id)
                was = None if before is None or before.fenced else before.epoch
                now = None if after is None or after.fenced else after.epoch
                came += now is not None and now != was
                went += was is not None and now != was
            if came or went:
                self.znodes.count_children("/brokers/ids", self.index, created=came)

    def _put_last(self, name: str, key: object, value: object) -> None:
        """Change the map `name`; None removes the key. The order shows in snapshots, so it is the same in every release."""
        own = self._copies.get(name)
        if own is None:
            own = self._copies[name] = _copy(getattr(self, name))
            setattr(self, name, MappingProxyType(own))
        own.pop(key, None)
        if value is not None:
            own[key] = value

    def _own_brokers(self) -> dict[NodeId, Broker]:
        if self._brokers is None:
            self.brokers = self._brokers = dict(self.brokers)
        return self._brokers

    def _own_topics(self) -> dict[TopicId, Topic]:
        if self._topics is None:
            self.topics = self._topics = _copy(self.topics)
        return self._topics

    def _own_topic_ids(self) -> dict[str, TopicId]:
        if self._topic_ids is None:
            self.topic_ids = self._topic_ids = _copy(self.topic_ids)
        return self._topic_ids

    def _touch_all(self, topic: Topic) -> None:
        self._resized[topic.topic_id] = None
        for index in sliced(range(len(topic.partitions))):
            self._touched.add(TopicIdPartition(topic.topic_id, PartitionIndex(index)))


def _copy[K, V](mapping: Mapping[K, V]) -> dict[K, V]:
    """`dict` would look up every key of a proxy again, which takes twenty times as long."""
    return mapping.copy() if isinstance(mapping, MappingProxyType) else dict(mapping)
