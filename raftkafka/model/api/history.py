"""DescribePartitionHistory (key 10001, ours): the leader changes of a partition and their causes."""

from __future__ import annotations

from enum import IntEnum
from typing import Annotated, ClassVar, Final, NamedTuple, Protocol

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import AnyPartition, AnyTime, Int8
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_EPOCH, NO_NODE, NO_TOPIC_ID, LeaderEpoch, NodeId, TopicId


class PartitionCause(IntEnum):
    """The cause of a partition change. The numbers are stored in snapshots and must not change."""

    UNKNOWN = 0
    CREATED = 1
    BROKER_SILENT = 2
    BROKER_UNREACHABLE = 3
    BROKER_BACK = 4
    BROKER_SHUTS_DOWN = 5
    BROKER_RESTARTED = 6
    LEADER_REPORTED = 7
    PREFERRED_ELECTION = 8
    UNCLEAN_ELECTION = 9
    REPLICA_DAMAGED = 10
    REPLICA_OFFLINE = 11
    REASSIGNMENT = 12
    CONFIGS = 13


_CAUSES: Final = ", ".join(f"{each.value} {each.name.lower()}" for each in PartitionCause)


@frozen
class DescribePartitionHistory(Request["DescribePartitionHistoryResponse"]):
    """Sent to any node, which answers from the metadata that it has applied."""

    api_key: ClassVar[int] = 10_001
    # It stores nothing, but the registry confirms its leadership with it, and sends it only once.
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    topic: str
    partition: AnyPartition


@frozen
class PartitionEvent:
    """One change in a partition's history. `cause` is a `PartitionCause`, and `node_id` is the broker involved. The
    other fields give the state after the event.
    """

    time_ms: AnyTime
    cause: Annotated[Int8, _CAUSES]
    node_id: NodeId
    leader: NodeId
    leader_epoch: LeaderEpoch
    isr: tuple[NodeId, ...]


class PastEvent(Protocol):
    """A `PartitionEvent`, or the event in the metadata image from which it is made."""

    @property
    def time_ms(self) -> int: ...

    @property
    def cause(self) -> int: ...

    @property
    def node_id(self) -> NodeId: ...

    @property
    def leader(self) -> NodeId: ...

    @property
    def leader_epoch(self) -> LeaderEpoch: ...

    @property
    def isr(self) -> tuple[NodeId, ...]: ...


class Deletion(NamedTuple):
    """The end of a topic, and of its partitions' histories. The time is the controller's."""

    time_ms: int
    topic: str
    partitions: int


@frozen
class DescribePartitionHistoryResponse(Response):
    """The current state and the retained events, oldest first. `fenced` lists the replicas on fenced brokers."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    topic_id: TopicId = NO_TOPIC_ID
    leader: NodeId = NO_NODE
    leader_epoch: LeaderEpoch = NO_EPOCH
    replicas: tuple[NodeId, ...] = ()
    isr: tuple[NodeId, ...] = ()
    elr: tuple[NodeId, ...] = ()
    adding: tuple[NodeId, ...] = ()
    removing: tuple[NodeId, ...] = ()
    fenced: tuple[NodeId, ...] = ()
    events: tuple[PartitionEvent, ...] = ()
