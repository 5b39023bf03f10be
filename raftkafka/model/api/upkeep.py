"""Moving replicas between brokers and removing brokers: UnregisterBroker (64), AlterUpkeep, DescribeUpkeep, SetMachine."""

from __future__ import annotations

from enum import IntEnum
from typing import ClassVar, Final

from raftkafka.model.api import Request, Response, purposes
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import AnyNode, BrokerId, Int64, Size
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import BrokerEpoch, NodeId, PartitionIndex

MOVES_LISTED_MAX: Final = 10_000


@frozen
class UnregisterBroker(Request["UnregisterBrokerResponse"]):
    """Removes a broker that holds no replicas from the metadata. It registers again if it is started again."""

    api_key: ClassVar[int] = 64
    facts = Facts(
        effect=Effect.WRITES,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.PLANS,
    )

    broker_id: AnyNode


@frozen
class UnregisterBrokerResponse(Response):
    """BROKER_ID_NOT_REGISTERED: there is no such broker. INVALID_REQUEST: it holds replicas, or is a running voter."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    throttle_time_ms: int = 0


class UpkeepAction(IntEnum):
    BALANCE = 0
    """Even out replicas, bytes and leaders."""
    DRAIN = 1
    """Move all replicas off the brokers, and place no new ones there."""
    REMOVE = 2
    """Drain the brokers, take their votes and unregister them."""
    CANCEL = 3
    """Stop draining or removing the brokers; without brokers, stop balancing. Moves that have begun still finish."""


@frozen
class AlterUpkeep(Request["AlterUpkeepResponse"]):
    """Gives the controller a goal, which it stores in the metadata and pursues until it is reached. Repeating a request
    is harmless. With `validate_only`, the response has the plan and nothing changes.
    """

    api_key: ClassVar[int] = 10_006
    facts = Facts(
        effect=Effect.OVERLAPS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.PLANS,
    )

    action: UpkeepAction
    node_ids: tuple[AnyNode, ...] = ()
    throttled_rate: Int64 = 0
    """Bytes per second that each broker may receive for moves; 0 keeps the current or configured rate."""
    validate_only: bool = False


@frozen
class PlannedMove:
    """The replicas of a partition before and after, the preferred leader first. `size_bytes` is that of one replica."""

    topic: str
    partition: PartitionIndex
    before: tuple[NodeId, ...]
    after: tuple[NodeId, ...]
    size_bytes: Size


@frozen
class BrokerLoad:
    """What one broker holds. `leaders` counts the partitions that prefer the broker as their leader."""

    replicas: int = 0
    leaders: int = 0
    size_bytes: Size = 0


@frozen
class PlannedBroker:
    node_id: NodeId
    rack: str | None
    machine: str
    is_voter: bool
    before: BrokerLoad
    after: BrokerLoad


@frozen
class AlterUpkeepResponse(Response):
    """The plan for the request. `moves` lists the first 10,000 of `move_count` partitions that change. They need
    `copy_count` new replicas with `copy_bytes` in all; a move that only changes the preferred leader copies nothing.

    BROKER_ID_NOT_REGISTERED: an unknown node. INVALID_REPLICATION_FACTOR: too few brokers would remain for a topic.
    BROKER_NOT_AVAILABLE: a broker is down, so the cluster cannot be balanced.
    Without an error, `error_message` holds the `warning`.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    brokers: tuple[PlannedBroker, ...] = ()
    moves: tuple[PlannedMove, ...] = ()
    move_count: int = 0
    copy_count: int = 0
    copy_bytes: Size = 0
    throttled_rate: Size = 0

    @property
    def warning(self) -> str | None:
        """What the plan cannot achieve, and why: too little disk space, or a throttle below the write rate."""
        return self.error_message if self.error_code is ErrorCode.NONE else None


@frozen
class DescribeUpkeep(Request["DescribeUpkeepResponse"]):
    """Asks the controller for its goals and their progress."""

    api_key: ClassVar[int] = 10_007
    facts = Facts(
        effect=Effect.READS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.PLANS,
    )


@frozen
class LeavingBroker:
    """A broker that is being drained or removed. `replicas` is the number that the broker still holds."""

    node_id: NodeId
    replicas: int


@frozen
class BrokerMachine:
    node_id: NodeId
    machine: str


@frozen
class DescribeUpkeepResponse(Response):
    """A balance is over when `balancing` is false, a drain when the broker has no replicas, and a removal when the
    broker is no longer listed. `absent` brokers have stayed away so long that their replicas are rebuilt elsewhere.

    `moving` partitions are being reassigned and `queued` ones wait for their turn; together they have `bytes_left` to
    copy, counting begun copies in full. `waiting_for` says what prevents progress, if anything does.

    `machines` lets a client that places replicas itself keep them apart. `balanced` is true if this controller has
    completed the latest balance, and false after a cancellation or a failover. Without an error, `error_message` holds
    the `warning`.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    automatic: bool = False
    balancing: bool = False
    draining: tuple[LeavingBroker, ...] = ()
    removing: tuple[LeavingBroker, ...] = ()
    absent: tuple[LeavingBroker, ...] = ()
    moving: int = 0
    queued: int = 0
    bytes_left: Size = 0
    throttled_rate: Size = 0
    waiting_for: str | None = None
    machines: tuple[BrokerMachine, ...] = ()
    balanced: bool = False

    @property
    def warning(self) -> str | None:
        """Why the last balance of this controller has not given every broker its share."""
        return self.error_message if self.error_code is ErrorCode.NONE else None


@frozen
class SetMachine(Request["SetMachineResponse"]):
    """A registered broker tells the controller its `broker.machine`. Only that broker may send it."""

    api_key: ClassVar[int] = 10_008
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.CONTROLLER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    broker_epoch: BrokerEpoch
    machine: str


@frozen
class SetMachineResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
