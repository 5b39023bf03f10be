"""The image: everything the cluster has agreed on through Raft, as one immutable value.

Pure. A new image shares unchanged parts with its predecessor, so a reader may keep one indefinitely. `apply`
maintains these invariants for each partition:
- ISR and ELR are disjoint subsets of the replicas;
- every member of the ISR is active: its broker is neither fenced nor shutting down;
- the leader is in the ISR; the ISR is empty only while there is no leader;
- there is an ELR only while the ISR is smaller than `min.insync.replicas`;
- without a leader, no ISR or ELR member is active; if unclean elections are allowed, only emptied replicas can be;
- an emptied replica is in neither ISR nor ELR.
ISR and ELR are both empty only if the last eligible replica has lost its disk. An operator must then decide what to
lose.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import field
from types import MappingProxyType
from typing import Final, NamedTuple

from raftkafka.metadata.links import CopiedRights, Link, Mirror, Right
from raftkafka.metadata.topic_index import NO_TOPICS, TopicIndex
from raftkafka.metadata.upkeep import NO_UPKEEP, Upkeep
from raftkafka.metadata.znodes.tree import INITIAL, Znodes
from raftkafka.model.acl_table import AclTable
from raftkafka.model.api.broker_lifecycle import CONTROLLER_ONLY, ListenerEndpoint
from raftkafka.model.backup import NO_BACKUP, Backup
from raftkafka.model.features import LOWEST_SERVED, SUPPORTED, FeatureRange
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_BROKER_EPOCH,
    NO_NODE,
    NO_PRODUCER_ID,
    BrokerEpoch,
    DirectoryId,
    LeaderEpoch,
    NodeId,
    PartitionEpoch,
    PartitionIndex,
    ProducerId,
    RaftIndex,
    TimestampMs,
    TopicId,
    TopicIdPartition,
)
from raftkafka.model.rights import AclBinding, CredentialKey, ScramCredential
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.model.tiers import NO_CLAIM, NO_HEAD, Claim, Head

ALL_BROKERS: Final = NO_NODE
"""The key of the cluster-wide dynamic configs."""

RETIRED: Final = b"retired.broker.."
"""The incarnation id of the registration that stands for an unregistered broker below feature level 5."""

_NO_CONFIGS: Final[Mapping[NodeId, Mapping[str, str]]] = MappingProxyType({})


NO_NAME: Final = None
"""In a quota entity: it has no user (or client id) component."""
ANY_NAME: Final = ""
"""In a quota's entity: all users (or client ids) without a quota of their own."""


class QuotaEntity(NamedTuple):
    """The subject of a client quota: a user, a client id, or a client id of a user."""

    user: str | None
    client_id: str | None


_NO_QUOTAS: Final[Mapping[QuotaEntity, Mapping[str, float]]] = MappingProxyType({})
_NO_ACLS: Final = AclTable()
_NO_GROUP_CONFIGS: Final[Mapping[str, Mapping[str, str]]] = MappingProxyType({})
_NO_LINKS: Final[Mapping[str, Link]] = MappingProxyType({})
_NO_ORIGINS: Final[Mapping[Right, str]] = MappingProxyType({})
_NOTHING_COPIED: Final[Mapping[str, CopiedRights]] = MappingProxyType({})
_NO_RATES: Final[Mapping[str, float]] = MappingProxyType({})
_NO_CREDENTIALS: Final[Mapping[CredentialKey, ScramCredential]] = MappingProxyType({})


@frozen
class Defaults:
    """The topic defaults from the controller's settings."""

    min_insync_replicas: int = 1  # min.insync.replicas
    unclean_leader_election: bool = False  # unclean.leader.election.enable


class Stamp(NamedTuple):
    """The entry that changed something, and when it was proposed: what a ZooKeeper client sees as zxid and time."""

    zxid: RaftIndex
    time_ms: TimestampMs


NEVER: Final = Stamp(RaftIndex(0), TimestampMs(0))


@frozen
class Broker:
    """A current registration. `epoch` is its Raft index, `incarnation_id` identifies the process (16 bytes), and
    `directories` are its log directories.
    """

    node_id: NodeId
    epoch: BrokerEpoch
    incarnation_id: bytes
    listeners: tuple[ListenerEndpoint, ...]
    rack: str | None = None
    directories: tuple[DirectoryId, ...] = ()
    features: FeatureRange = SUPPORTED
    fenced: bool = True
    in_controlled_shutdown: bool = False
    producer_id_block: ProducerId = NO_PRODUCER_ID
    """The first id of the last block of producer ids that this registration got."""
    unfenced: Stamp = NEVER
    """When it was unfenced last."""
    named_machine: str = ""
    """Its `broker.machine`, if it has one."""

    @property
    def machine(self) -> str:
        """Brokers with the same value fail together. The default is the host at which other brokers reach this one."""
        if self.named_machine or not self.listeners:
            return self.named_machine
        host = self.listeners[0].host.lower()
        return "localhost" if host in ("127.0.0.1", "::1") else host

    @property
    def retired(self) -> bool:
        """True if the broker was unregistered, and only earlier releases still list it."""
        return self.incarnation_id == RETIRED

    @property
    def is_controller_only(self) -> bool:
        """A dedicated controller registers so that other nodes find it. It gets no replicas, and clients do not see it."""
        return bool(self.listeners) and self.listeners[0].name == CONTROLLER_ONLY

    @property
    def is_listed(self) -> bool:
        """True if clients may be sent to it."""
        return not self.fenced and not self.is_controller_only

    @property
    def active(self) -> bool:
        """May lead, join an ISR, and take new replicas."""
        return not self.fenced and not self.in_controlled_shutdown

    def has_kept_directories(self, directories: tuple[DirectoryId, ...]) -> bool:
        """Whether the broker, which starts again with these log directories, has all those of this registration."""
        return set(self.directories) <= set(directories)

    def has_kept_records(self, previous_epoch: BrokerEpoch, logs_synced: bool) -> bool:
        """Whether the logs that the broker finds at its next start have all that it has reported."""
        # A clean shutdown in an earlier epoch means that an old copy of the disk was restored.
        return previous_epoch == self.epoch or (previous_epoch == NO_BROKER_EPOCH and logs_synced)

    def endpoint(self, listener: str) -> ListenerEndpoint | None:
        """The advertised endpoint of that name."""
        return next((each for each in self.listeners if each.name == listener), None)

    def endpoint_for(self, listener: str) -> ListenerEndpoint:
        """The address for clients of `listener`: the endpoint of that name, or the first one."""
        return self.endpoint(listener) or self.listeners[0]


class Event(NamedTuple):
    """A change of a partition, with the resulting leader, epoch and ISR. `cause` is a
    `model.api.history.PartitionCause`. `zxid` is the entry, `controller_epoch` that of the controller that decided it.
    """

    time_ms: TimestampMs
    cause: int
    node_id: NodeId
    leader: NodeId
    leader_epoch: LeaderEpoch
    isr: tuple[NodeId, ...]
    zxid: RaftIndex = RaftIndex(0)
    controller_epoch: int = 0

    @property
    def stamp(self) -> Stamp:
        return Stamp(self.zxid, self.time_ms)


@frozen
class PartitionState:
    """A partition's metadata. `leader` is NO_NODE while no replica may lead. `elr` are the eligible leader replicas of
    KIP-966, see `election`; `emptied` are replicas that have lost their logs and have not been in sync since.
    """

    index: PartitionIndex
    replicas: tuple[NodeId, ...]
    isr: tuple[NodeId, ...]
    leader: NodeId = NO_NODE
    leader_epoch: LeaderEpoch = LeaderEpoch(0)
    partition_epoch: PartitionEpoch = PartitionEpoch(0)
    adding: tuple[NodeId, ...] = ()
    removing: tuple[NodeId, ...] = ()
    elr: tuple[NodeId, ...] = ()
    last_known_leader: NodeId = NO_NODE
    emptied: tuple[NodeId, ...] = ()
    history: tuple[Event, ...] = field(default=(), compare=False)
    """The latest events, oldest first (see `history`). Informational: no decision depends on them."""
    head: Head = NO_HEAD
    """What the object store has of it."""

    @property
    def preferred_leader(self) -> NodeId:
        return self.replicas[0]


class Growth(NamedTuple):
    """This entry created the partitions starting at `first`."""

    first: int
    stamp: Stamp


@frozen
class Topic:
    """A topic's metadata. `partitions[i].index == i`. `configs` holds only what was set for this topic.

    `growth` records when partitions were added, starting with the topic's creation. `assigned` and `configured` record
    the last changes of its replicas and configs.
    """

    name: str
    topic_id: TopicId
    configs: Mapping[str, str]
    partitions: tuple[PartitionState, ...]
    growth: tuple[Growth, ...] = (Growth(0, NEVER),)
    assigned: Stamp = NEVER
    configured: Stamp = NEVER
    mirror: Mirror | None = None

    @property
    def is_mirrored(self) -> bool:
        """True while only a link may write to the topic."""
        return self.mirror is not None and not self.mirror.is_promoted

    def partition(self, index: int) -> PartitionState | None:
        return self.partitions[index] if 0 <= index < len(self.partitions) else None


class _Derived:
    """Room for what follows from the fields of an image. It is not compared, copied or stored."""

    __slots__ = ("_topic_index",)


@frozen
class Image(_Derived):
    """The metadata of the whole cluster. `cluster_id` is empty until the first controller has initialized the cluster.

    `defaults` are the effective rules: `configured_defaults` from the controller's file, overridden by the cluster-wide
    dynamic configs.
    """

    cluster_id: str
    feature_level: int
    brokers: Mapping[NodeId, Broker]
    topics: Mapping[TopicId, Topic]
    topic_ids: Mapping[str, TopicId]
    defaults: Defaults = Defaults()
    configured_defaults: Defaults = Defaults()
    broker_configs: Mapping[NodeId, Mapping[str, str]] = field(default_factory=lambda: _NO_CONFIGS)
    """Dynamic configs by broker. Those under ALL_BROKERS are the cluster-wide defaults."""
    time_ms: TimestampMs = TimestampMs(0)
    """The proposal time of the last timestamped entry, by the controller's clock. It never decreases."""
    client_quotas: Mapping[QuotaEntity, Mapping[str, float]] = field(default_factory=lambda: _NO_QUOTAS)
    next_producer_id: ProducerId = ProducerId(0)
    """The first unallocated producer id."""
    controller_epoch: int = 0
    """The Raft term of the last recorded controller; 0 before the first."""
    znodes: Znodes = INITIAL
    """The ZooKeeper tree and its sessions."""
    acls: Mapping[AclBinding, None] = field(default_factory=lambda: _NO_ACLS)
    """All access control lists, in the order in which they were added."""
    credentials: Mapping[CredentialKey, ScramCredential] = field(default_factory=lambda: _NO_CREDENTIALS)
    ip_rates: Mapping[str, float] = field(default_factory=lambda: _NO_RATES)
    """Connections per second by address; the empty address holds the default."""
    upkeep: Upkeep = NO_UPKEEP
    group_configs: Mapping[str, Mapping[str, str]] = field(default_factory=lambda: _NO_GROUP_CONFIGS)
    """The configs that were set, by group id."""
    links: Mapping[str, Link] = field(default_factory=lambda: _NO_LINKS)
    copied_rights: Mapping[str, CopiedRights] = field(default_factory=lambda: _NOTHING_COPIED)
    """By the name of the link."""
    inherited_rights: Mapping[str, CopiedRights] = field(default_factory=lambda: _NOTHING_COPIED)
    """What deleted links had copied when they handed over topics, by the id of their source."""
    origins: Mapping[Right, str] = field(default_factory=lambda: _NO_ORIGINS)
    """Where a right was copied from (`links.origin_of`). The entry goes when the right is changed or removed."""
    claim: Claim = NO_CLAIM
    backup: Backup = NO_BACKUP

    @staticmethod
    def empty() -> Image:
        """The image of a node that has applied nothing yet."""
        return _EMPTY

    def topic_index(self) -> TopicIndex:
        """Computed by a scan, which may pause, unless `apply` has passed it on."""
        known: TopicIndex | None = getattr(self, "_topic_index", None)
        return known or self.indexed_by(NO_TOPICS.after(self.topics, self.topics))

    def indexed_by(self, index: TopicIndex) -> TopicIndex:
        object.__setattr__(self, "_topic_index", index)
        return index

    def topic_by_name(self, name: str) -> Topic | None:
        topic_id = self.topic_ids.get(name)
        return None if topic_id is None else self.topics.get(topic_id)

    def partition(self, key: TopicIdPartition) -> PartitionState | None:
        topic = self.topics.get(key.topic_id)
        return None if topic is None else topic.partition(key.partition)

    @property
    def is_served(self) -> bool:
        """Whether the feature level lets a node open its logs. An image without a cluster has no level yet."""
        return self.feature_level >= LOWEST_SERVED

    @property
    def awaits_migration(self) -> bool:
        """Whether this is the metadata of a cluster whose feature level is too low to serve."""
        return bool(self.cluster_id) and not self.is_served

    def members(self) -> dict[NodeId, Broker]:
        """The brokers that are not retired, by ascending id."""
        return {node_id: broker for node_id, broker in sorted(self.brokers.items()) if not broker.retired}

    def controllers_only(self) -> frozenset[NodeId]:
        """The dedicated controllers that have registered."""
        return frozenset([each.node_id for each in self.brokers.values() if each.is_controller_only])

    def takes_replicas(self, node_id: NodeId) -> bool:
        """True for a registered broker, fenced or not, unless it is being drained or removed."""
        broker, goals = self.brokers.get(node_id), self.upkeep
        if broker is None or broker.retired or broker.is_controller_only:
            return False
        return node_id not in goals.draining and node_id not in goals.removing

    def is_active(self, node_id: NodeId) -> bool:
        """True for a broker that is registered, unfenced and not shutting down."""
        broker = self.brokers.get(node_id)
        return broker is not None and broker.active

    def active(self) -> frozenset[NodeId]:
        """All brokers of which `is_active` is true."""
        return frozenset([each.node_id for each in self.brokers.values() if each.active])

    def partitions(self) -> Iterator[tuple[TopicIdPartition, PartitionState]]:
        """Every partition of every topic: a scan, O(partitions)."""
        for topic_id, topic in self.topics.items():
            for partition in topic.partitions:
                yield TopicIdPartition(topic_id, partition.index), partition

    def partitions_where(
        self, condition: Callable[[PartitionState], object]
    ) -> Iterator[tuple[TopicIdPartition, PartitionState]]:
        """A scan for a rare condition, which makes no key for the other partitions. May pause."""
        for topic_id, topic in sliced(self.topics.items()):
            for partition in filter(condition, sliced_sparsely(topic.partitions)):
                yield TopicIdPartition(topic_id, partition.index), partition


_EMPTY: Final = Image(
    cluster_id="",
    feature_level=0,
    brokers=MappingProxyType({}),
    topics=MappingProxyType({}),
    topic_ids=MappingProxyType({}),
)
