"""Between brokers and the controller: BrokerRegistration (62), BrokerHeartbeat (63), AlterPartition (56)."""

from __future__ import annotations

from typing import ClassVar, Final

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import BY_PARTITION, Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import BrokerId, Port, Uuid
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import SUPPORTED
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_BROKER_EPOCH,
    NO_EPOCH,
    NO_NODE,
    BrokerEpoch,
    DirectoryId,
    LeaderEpoch,
    NodeId,
    PartitionEpoch,
    PartitionIndex,
    RaftIndex,
    TopicId,
)

CONTROLLER_ONLY: Final = "CONTROLLER_ONLY"
"""A node whose first listener has this name is a dedicated controller. Only other nodes connect to that listener."""


@frozen
class ListenerEndpoint:
    """An advertised listener: its name (`PLAINTEXT`, ...), host and port."""

    name: str
    host: str
    port: Port


@frozen
class HeldLogs:
    """Partitions of one topic whose logs a broker has on its disks."""

    topic_id: TopicId
    partitions: tuple[PartitionIndex, ...]


@frozen
class BrokerRegistration(Request["BrokerRegistrationResponse"]):
    """Registers a broker after it starts. `incarnation_id` is 16 random bytes, new at each start.

    The broker leaves every ISR. The following fields decide which of its replicas stay eligible to lead.

    `previous_broker_epoch` is the epoch of its last clean shutdown, or -1 after an unclean one (KIP-966). `logs_synced`
    means that the broker synced every record before acknowledging it, so an unclean shutdown lost nothing.
    `directories` lists the ids of its log directories (KIP-858). If a previously registered directory is missing, its
    logs are lost; `held` then lists the logs in the remaining directories, or is None if they are not reported.
    """

    api_key: ClassVar[int] = 62
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.CONTROLLER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    cluster_id: str
    """Empty if the data directory has no cluster id yet."""
    incarnation_id: Uuid
    listeners: tuple[ListenerEndpoint, ...]
    rack: str | None = None
    previous_broker_epoch: BrokerEpoch = NO_BROKER_EPOCH
    logs_synced: bool = False
    directories: tuple[DirectoryId, ...] = ()
    held: tuple[HeldLogs, ...] | None = None
    feature_level_min: int = SUPPORTED.lowest
    feature_level_max: int = SUPPORTED.highest


@frozen
class BrokerRegistrationResponse(Response):
    """DUPLICATE_BROKER_REGISTRATION means that another live incarnation holds the id; `error_message` names its
    address. LOG_DIR_NOT_FOUND: some log directories are missing; retry with `held` set. FEATURE_UPDATE_FAILED: the
    cluster awaits its migration, and `broker_epoch` is the Raft index that the broker must apply before it confirms.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    broker_epoch: BrokerEpoch = NO_BROKER_EPOCH
    cluster_id: str = ""


@frozen
class OfflineReplica:
    """A replica that its broker cannot serve: its data is `damaged`, its log directory has failed, or its disk is full."""

    topic_id: TopicId
    partition: PartitionIndex
    damaged: bool = False


@frozen
class BrokerHeartbeat(Request["BrokerHeartbeatResponse"]):
    """Sent every `broker.heartbeat.interval.ms`. `applied_index` is the broker's own applied Raft index."""

    api_key: ClassVar[int] = 63
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.CONTROLLER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    broker_epoch: BrokerEpoch
    applied_index: RaftIndex
    want_shut_down: bool = False
    offline_replicas: tuple[OfflineReplica, ...] = ()
    """Repeated until the image shows that they have left the ISR (at most 1,000 in one heartbeat)."""


@frozen
class BrokerHeartbeatResponse(Response):
    """`is_fenced`: the broker may not lead. `should_shut_down`: its partitions have new leaders, so it may stop now."""

    error_code: ErrorCode = ErrorCode.NONE
    is_fenced: bool = True
    should_shut_down: bool = False


@frozen
class IsrMember:
    """A member of a proposed ISR, with the broker epoch under which the leader saw it caught up (KIP-903)."""

    node_id: BrokerId
    broker_epoch: BrokerEpoch


@frozen
class AlterPartitionItem:
    """A leader's proposal for a new ISR. `partition_epoch` must be current."""

    topic_id: TopicId
    partition: PartitionIndex
    leader_epoch: LeaderEpoch
    partition_epoch: PartitionEpoch
    new_isr: tuple[IsrMember, ...]


@frozen
class AlterPartition(Request["AlterPartitionResponse"]):
    api_key: ClassVar[int] = 56
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.CONTROLLER, sent_by=SentBy.NODES, rows=BY_PARTITION)

    broker_id: BrokerId
    broker_epoch: BrokerEpoch
    partitions: tuple[AlterPartitionItem, ...]


@frozen
class AlteredPartition:
    """The state of the partition after the decision.

    INVALID_UPDATE_VERSION: the partition epoch was stale; FENCED_LEADER_EPOCH: the sender is no longer the leader;
    INELIGIBLE_REPLICA: a member is fenced or has a different broker epoch.
    """

    topic_id: TopicId
    partition: PartitionIndex
    error_code: ErrorCode = ErrorCode.NONE
    leader_id: NodeId = NO_NODE
    leader_epoch: LeaderEpoch = NO_EPOCH
    isr: tuple[NodeId, ...] = ()
    partition_epoch: PartitionEpoch = PartitionEpoch(-1)


@frozen
class AlterPartitionResponse(Response):
    """The whole request fails with STALE_BROKER_EPOCH if the sender has registered again in the meantime."""

    error_code: ErrorCode = ErrorCode.NONE
    partitions: tuple[AlteredPartition, ...] = ()
