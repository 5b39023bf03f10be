"""Group discovery and administration: FindCoordinator (key 10), ListGroups (16), DescribeGroups (15) and DeleteGroups
(42).
"""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import BY_GROUP, Effect, Facts, Rows, SentBy, ServedBy
from raftkafka.model.encoding.fields import KAFKA_ONLY, Int8, Port
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_GENERATION,
    NO_NODE,
    NO_TIMESTAMP,
    GenerationId,
    GroupId,
    MemberId,
    NodeId,
    TimestampMs,
)

KEY_TYPE_GROUP: Final = 0
KEY_TYPE_TRANSACTION: Final = 1


@frozen
class FindCoordinator(Request["FindCoordinatorResponse"]):
    """Sent to any broker. `key_type` 0 is a group, 1 a transactional id. The first request creates `__consumer_offsets`
    or `__transaction_state`.

    The coordinator of a group is the leader of the partition `abs(hash) % offsets.topic.num.partitions` of
    `__consumer_offsets`; `hash` is Java's `String.hashCode` of the group id. COORDINATOR_NOT_AVAILABLE: the topic is
    being created, or the partition has no leader; retry.
    """

    api_key: ClassVar[int] = 10
    facts = Facts(
        effect=Effect.OVERLAPS,
        served_by=ServedBy.RECEIVER,
        sent_by=SentBy.ANYONE,
        rows=Rows(asked="coordinator_keys", answered="coordinators"),
    )

    key_type: Int8 = KEY_TYPE_GROUP
    coordinator_keys: tuple[str, ...]


@frozen
class Coordinator:
    key: str
    node_id: NodeId = NO_NODE
    host: str = ""
    port: Port = 0
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


@frozen
class FindCoordinatorResponse(Response):
    coordinators: tuple[Coordinator, ...]
    throttle_time_ms: int = 0


@frozen
class ListGroups(Request["ListGroupsResponse"]):
    """Sent to every broker; each lists the groups that it coordinates. Filters are case-insensitive, and an empty
    filter matches all groups (KIP-518, KIP-848).
    """

    api_key: ClassVar[int] = 16
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    states_filter: tuple[str, ...] = ()
    types_filter: tuple[str, ...] = ()


@frozen
class ListedGroup:
    """One group in a listing. `group_state`: Empty, PreparingRebalance, CompletingRebalance, Stable or Dead."""

    group_id: GroupId
    protocol_type: str
    group_state: str
    group_type: str = "classic"


@frozen
class ListGroupsResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    groups: tuple[ListedGroup, ...] = ()
    throttle_time_ms: int = 0


@frozen
class DescribeGroups(Request["DescribeGroupsResponse"]):
    """Sent to the coordinator of the listed groups. `include_history`, a raftkafka extension, adds each group's recent
    state changes and their reasons.
    """

    api_key: ClassVar[int] = 15
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_GROUP)

    groups: tuple[GroupId, ...]
    include_history: bool = False


@frozen
class DescribedMember:
    """`member_metadata` and `member_assignment` are encoded in the group's protocol, and empty during a rebalance."""

    member_id: MemberId
    group_instance_id: str | None = None
    client_id: str
    client_host: str
    member_metadata: bytes = b""
    member_assignment: bytes = b""


@frozen
class GroupEvent:
    """A state change of a group: the new state, the generation, the number of members and the reason."""

    time_ms: TimestampMs = NO_TIMESTAMP
    generation_id: GenerationId = NO_GENERATION
    group_state: str
    members: int
    reason: str


@frozen
class DescribedGroup:
    """A group that does not exist is reported as Dead, without an error (as in Kafka up to version 5 of this API).

    MESSAGE_TOO_LARGE: the preceding groups filled the response; request this group separately.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    group_id: GroupId
    group_state: str = ""
    protocol_type: str = ""
    protocol_data: str = ""
    generation_id: GenerationId = NO_GENERATION
    members: tuple[DescribedMember, ...] = ()
    history: tuple[GroupEvent, ...] = ()
    assigned_topics: Annotated[tuple[str, ...], KAFKA_ONLY] = ()
    """Of a group with the consumer protocol, for the check of the client's rights. No protocol sends it."""


@frozen
class DescribeGroupsResponse(Response):
    groups: tuple[DescribedGroup, ...]
    throttle_time_ms: int = 0


@frozen
class DeleteGroups(Request["DeleteGroupsResponse"]):
    """Sent to the coordinator of the listed groups (KIP-229). NON_EMPTY_GROUP: the group still has members."""

    api_key: ClassVar[int] = 42
    facts = Facts(
        effect=Effect.WRITES,
        served_by=ServedBy.RECEIVER,
        sent_by=SentBy.ANYONE,
        rows=Rows(asked="groups_names", answered="results"),
    )

    groups_names: tuple[GroupId, ...]


@frozen
class DeletedGroup:
    group_id: GroupId
    error_code: ErrorCode = ErrorCode.NONE


@frozen
class DeleteGroupsResponse(Response):
    results: tuple[DeletedGroup, ...]
    throttle_time_ms: int = 0
