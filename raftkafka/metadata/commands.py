"""The commands that the controller commits to the metadata log through Raft.

Pure. A command states what happened to one broker, topic or partition. `apply` derives the consequences (a
fenced broker leaves its ISRs) identically on every node, so entries stay small and no fact is committed without its
consequences. Every command carries a guard, the broker epoch or partition epoch at the time of the decision, so that a
stale command yields an error.

`command_codec` encodes them, each with the number that its decorator gives it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Annotated

from raftkafka.metadata.command_types import command_type
from raftkafka.metadata.links import Link, Mirror
from raftkafka.metadata.upkeep import Upkeep
from raftkafka.metadata.znodes.commands import ChangeZnodes, ZnodeCommand
from raftkafka.model.api.broker_lifecycle import HeldLogs, IsrMember, ListenerEndpoint
from raftkafka.model.api.quotas import QuotaSubject
from raftkafka.model.backup import Restore, Saved
from raftkafka.model.encoding.fields import LAST_UNLESS_DEFAULT, Size
from raftkafka.model.features import QUEUES, SUPPORTED, FeatureRange
from raftkafka.model.ids import (
    NO_BROKER_EPOCH,
    BrokerEpoch,
    DirectoryId,
    LeaderEpoch,
    NodeId,
    PartitionEpoch,
    PartitionIndex,
    ProducerId,
    TimestampMs,
    TopicId,
)
from raftkafka.model.queues import QUEUE_CONFIGS
from raftkafka.model.rights import AclBinding, ScramCredential
from raftkafka.model.tiers import Claim, Head, HeadChange


@command_type(1)
class InitializeCluster:
    """The first controller sets the cluster id. Refused if the cluster already has a different one."""

    cluster_id: str
    feature_level: int


@command_type(2)
class RegisterBroker:
    """Registers a started broker as fenced, with this entry's index as its broker epoch. At most one per node and
    entry.

    `replaces` is the broker epoch that was current at the decision, or -1. If it has changed since, the result is
    DUPLICATE_BROKER_REGISTRATION. The earlier incarnation is dead and leaves the ISRs. The fields about the state of
    its logs are those of `model.api.broker_lifecycle.BrokerRegistration`.
    """

    node_id: NodeId
    incarnation_id: bytes
    listeners: tuple[ListenerEndpoint, ...]
    rack: str | None = None
    replaces: BrokerEpoch = NO_BROKER_EPOCH
    previous_broker_epoch: BrokerEpoch = NO_BROKER_EPOCH
    logs_synced: bool = False
    directories: tuple[DirectoryId, ...] = ()
    held: tuple[HeldLogs, ...] | None = None
    features: FeatureRange = SUPPORTED
    """The feature levels that this incarnation supports. Refused unless they include the current level."""


@command_type(3)
class FenceBroker:
    """Removes a broker from all leaderships and ISRs. Its replicas may remain eligible.

    `silent` means that its heartbeats stopped; otherwise its connection closed and it failed a probe.
    """

    node_id: NodeId
    epoch: BrokerEpoch
    silent: bool = True


@command_type(4)
class UnfenceBroker:
    """A broker has caught up with the metadata log: it takes the leaderless partitions that it may lead."""

    node_id: NodeId
    epoch: BrokerEpoch


@command_type(5)
class BeginControlledShutdown:
    """A broker wants to stop: as when it is fenced, its leaderships move, but it goes on serving as a follower."""

    node_id: NodeId
    epoch: BrokerEpoch


@command_type(24, since_level=5)
class ForgetBroker:
    """Removes a registration, with the broker's dynamic configs. Refused while the broker holds a replica."""

    node_id: NodeId
    epoch: BrokerEpoch


@command_type(25, since_level=5)
class NameMachine:
    """Records the `broker.machine` of a registration."""

    node_id: NodeId
    epoch: BrokerEpoch
    machine: str


@command_type(26, since_level=5)
class SetUpkeep:
    """Replaces the controller's goals. Refused unless `replaces` are the current ones."""

    replaces: Upkeep
    upkeep: Upkeep


@command_type(6)
class CreateTopic:
    """`partitions[i]` are the replicas of partition i, the preferred leader first. All active ones form the first ISR."""

    name: str
    topic_id: TopicId
    partitions: tuple[tuple[NodeId, ...], ...]
    configs: Mapping[str, str]


@command_type(7)
class DeleteTopic:
    topic_id: TopicId


@command_type(8)
class ChangePartition:
    """Compare-and-set of one partition: refused unless `partition_epoch` is current.

    `isr` None keeps the ISR. A member with a broker epoch other than the registered one is refused (KIP-903). `leader`
    None keeps the leader and its epoch; a new leader must be in the current ISR.
    """

    topic_id: TopicId
    partition: PartitionIndex
    partition_epoch: PartitionEpoch
    isr: tuple[IsrMember, ...] | None = None
    leader: NodeId | None = None


@command_type(14, since_level=2)
class RecoverReplica:
    """The log on `node_id`, the last that had all committed records, was lost and has returned: it may lead."""

    node_id: NodeId
    topic_id: TopicId
    partition: PartitionIndex
    partition_epoch: PartitionEpoch


@command_type(9)
class LoseReplica:
    """The replica on `node_id` is offline although its broker is healthy, and leaves the ISR. A damaged replica also
    loses its eligibility, unless it is the last eligible one, and its reported progress is discarded.
    """

    node_id: NodeId
    epoch: BrokerEpoch
    topic_id: TopicId
    partition: PartitionIndex
    damaged: bool = True


@command_type(10)
class SetDefaults:
    """Sets the topic defaults. Each new controller commits its own settings.

    They are part of the image, so the rules for a partition do not depend on which node is the controller. Leaderless
    partitions get a leader if the new rules allow one.
    """

    min_insync_replicas: int
    unclean_leader_election: bool


@command_type(30)
class AlterTopicConfigs:
    """Atomically sets or removes (None) configs of a topic."""

    topic_id: TopicId
    configs: Mapping[str, str | None]


@command_type(31)
class AlterBrokerConfigs:
    """Atomically sets or removes dynamic configs of a registered broker, or the cluster-wide defaults
    (`image.ALL_BROKERS`).
    """

    node_id: NodeId
    configs: Mapping[str, str | None]


@command_type(38, since_level=6)
class AlterGroupConfigs:
    """Atomically sets or removes (None) configs of a group, which need not exist."""

    group_id: str
    configs: Mapping[str, str | None]


@command_type(32)
class AlterClientQuotas:
    """Atomically sets or removes (None) quotas of an entity (`image.QuotaEntity`)."""

    user: str | None
    client_id: str | None
    quotas: Mapping[str, float | None]


@command_type(34, since_level=3)
class AddAcl:
    acl: AclBinding


@command_type(35, since_level=3)
class RemoveAcl:
    acl: AclBinding


@command_type(36, since_level=3)
class SetScramCredential:
    """A user's credential for one mechanism is set or removed (None). `mechanism` is a `ScramMechanism`."""

    user: str
    mechanism: int
    credential: ScramCredential | None = None


@command_type(37, since_level=3)
class SetIpRate:
    """Sets or removes (None) the limit on connections per second from an address. The empty address is the default."""

    address: str
    rate: float | None = None


@command_type(20)
class AllocateProducerIdBlock:
    """Assigns `count` producer ids from `start` to this broker (KIP-730). Refused unless `start` is the next free id."""

    node_id: NodeId
    epoch: BrokerEpoch
    start: ProducerId
    count: int


@command_type(11)
class ReassignPartition:
    """Sets the target replicas, preferred leader first; None cancels the reassignment in progress. Refused unless
    `partition_epoch` is current.
    """

    topic_id: TopicId
    partition: PartitionIndex
    partition_epoch: PartitionEpoch
    replicas: tuple[NodeId, ...] | None


@command_type(12)
class AddPartitions:
    """The topic grows: `partitions[i]` are the replicas of partition `first` + i. Refused unless it has `first` partitions."""

    topic_id: TopicId
    first: int
    partitions: tuple[tuple[NodeId, ...], ...]


@command_type(13)
class ElectUncleanLeader:
    """Elects an active replica for a leaderless partition at an operator's request, even if records are lost. Refused
    unless `partition_epoch` is current.
    """

    topic_id: TopicId
    partition: PartitionIndex
    partition_epoch: PartitionEpoch


@command_type(63, since_level=14)
class ElectSuccessor:
    """The replica on `node_id` takes over from the last eligible one, whose log is damaged or missing. `is_unclean`: it may
    lack records, and an operator has accepted that. Refused unless both epochs are current.
    """

    topic_id: TopicId
    partition: PartitionIndex
    partition_epoch: PartitionEpoch
    node_id: NodeId
    broker_epoch: BrokerEpoch
    is_unclean: bool


@command_type(50, since_level=8)
class SetLink:
    """Stores a link. Refused unless its epoch follows the current one, or is 0 for a new link."""

    link: Link


@command_type(51, since_level=8)
class RemoveLink:
    """Refused while the link has a topic that is not promoted. From level 11 on, a link that has handed over topics leaves
    its copied rights as inherited ones.
    """

    name: str


@command_type(52, since_level=8)
class CreateMirroredTopic:
    """Creates a topic that is closed to clients' writes from the start."""

    topic: CreateTopic
    mirror: Mirror


@command_type(53, since_level=8)
class SetMirror:
    """Replaces the mark of a topic. Refused unless its epoch follows the current one, and unless the partitions have
    these `leader_epochs`, if any are given.
    """

    topic_id: TopicId
    mirror: Mirror
    leader_epochs: tuple[LeaderEpoch, ...] = ()


@command_type(54, since_level=8)
class NoteCopiedRights:
    """Records that these ACLs and quotas belong to a link, or no longer do. It does not change them."""

    link: str
    are_copied: bool
    acls: tuple[AclBinding, ...] = ()
    quotas: tuple[QuotaSubject, ...] = ()


@command_type(56, since_level=11)
class NoteOrigin:
    """Records that these ACLs and quotas belong to a link, and are or are about to be as its source has them."""

    link: str
    acls: tuple[AclBinding, ...] = ()
    quotas: tuple[QuotaSubject, ...] = ()
    founded_ms: Annotated[int, LAST_UNLESS_DEFAULT] = 0
    """When the source was founded, if it tells."""


@command_type(57, since_level=11)
class ForgetInherited:
    """These ACLs and quotas no longer count as inherited from that cluster. It does not change them."""

    cluster_id: str
    acls: tuple[AclBinding, ...] = ()
    quotas: tuple[QuotaSubject, ...] = ()


@command_type(55, since_level=8)
class SkipProducerIds:
    """No producer id below this one is allocated any more."""

    below: ProducerId


@command_type(58, since_level=12)
class ChangeHead:
    """Commits an upload of a tiered partition's leader, or a deletion of its oldest records."""

    change: HeadChange


@command_type(60, since_level=12)
class AdoptHead:
    """Gives a partition a head that another cluster has uploaded, unless it has that generation already."""

    topic_id: TopicId
    partition: PartitionIndex
    head: Head


@command_type(59, since_level=12)
class SetClaim:
    """Replaces the claim on the object store, if its token is still `replaces`."""

    claim: Claim
    replaces: str


@command_type(61, since_level=13)
class NoteSaved:
    """Commits a point of the backup, unless a later one is committed."""

    saved: Saved


@command_type(62, since_level=13)
class SetRestore:
    """Begins a restore, or ends the running one."""

    restore: Restore


@command_type(21)
class SetFeatureLevel:
    """Raises the feature level. Refused unless `replaces` is the current level and all brokers support the new one."""

    level: int
    replaces: int


@command_type(22)
class TakeOffice:
    """Records the new controller, only for readers of /controller. `epoch` is its Raft term, or a higher number if it
    restarts within the term. Refused unless the epoch is new.
    """

    node_id: NodeId
    epoch: Size


@command_type(23)
class LeaveOffice:
    """A ZooKeeper client has requested a controller election. Refused unless `epoch` is current."""

    epoch: Size


@command_type(44)
class ChangeKafkaNodes:
    """A ZooKeeper operation on Kafka's znodes, with the metadata commands (effects) that it implies.

    If `stored` is set, the operation changes the tree and, on success, the effects follow regardless of their results.
    Otherwise the znodes are rendered from the image: there is at most one effect, and the client gets its result.

    A nonzero `refused` is the `ZkErrorCode` of an invalid operation, and `refused_at` its index in a Multi.
    `rendered_at` is the index of a Multi's only operation on a rendered node, or -1; the other operations and its
    effect are atomic.
    """

    change: ChangeZnodes
    effects: tuple[Command, ...] = ()
    stored: bool = False
    refused: int = 0
    refused_at: int = 0
    rendered_at: int = -1


@command_type(33)
class NoteTime:
    """When this entry was proposed, in milliseconds since the epoch, UTC. It dates the commands that follow.

    Wall clocks differ and go back; the time of the image does not.
    """

    time_ms: TimestampMs


Command = (
    NoteTime
    | InitializeCluster
    | SetFeatureLevel
    | RegisterBroker
    | FenceBroker
    | UnfenceBroker
    | BeginControlledShutdown
    | ForgetBroker
    | NameMachine
    | SetUpkeep
    | CreateTopic
    | DeleteTopic
    | ChangePartition
    | LoseReplica
    | RecoverReplica
    | SetDefaults
    | AlterTopicConfigs
    | AlterBrokerConfigs
    | AlterGroupConfigs
    | AlterClientQuotas
    | AddAcl
    | RemoveAcl
    | SetScramCredential
    | SetIpRate
    | AllocateProducerIdBlock
    | ReassignPartition
    | AddPartitions
    | ElectUncleanLeader
    | ElectSuccessor
    | SetLink
    | RemoveLink
    | CreateMirroredTopic
    | SetMirror
    | NoteCopiedRights
    | NoteOrigin
    | ForgetInherited
    | SkipProducerIds
    | ChangeHead
    | AdoptHead
    | SetClaim
    | NoteSaved
    | SetRestore
    | TakeOffice
    | LeaveOffice
    | ChangeKafkaNodes
    | ZnodeCommand
)


def effects_of(commands: Iterable[Command]) -> Iterator[Command]:
    """These commands, with each change of Kafka's znodes replaced by the commands that it implies."""
    for each in commands:
        yield from each.effects if isinstance(each, ChangeKafkaNodes) else (each,)


def level_of(command: Command | type[Command]) -> int:
    """The lowest feature level that allows the command.

    `apply` refuses the configs and quotas that it does not know, so a command with a new one needs a case here.
    """
    if isinstance(command, ChangeKafkaNodes):
        return max(map(level_of, command.effects), default=1)
    own: int = getattr(command, "since_level", 1)
    if isinstance(command, CreateMirroredTopic):
        return max(own, level_of(command.topic))
    if isinstance(command, (CreateTopic, AlterTopicConfigs)):
        return max([own, *[level_of_config(name) for name, value in command.configs.items() if value is not None]])
    return own


def level_of_config(name: str) -> int:
    """The lowest feature level at which a topic may have the config."""
    return QUEUES if name in QUEUE_CONFIGS else 1
