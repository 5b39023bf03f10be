"""Consumer groups whose partitions the coordinator assigns (KIP-848): ConsumerGroupHeartbeat (key 68) and
ConsumerGroupDescribe (69).
"""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, Rows, SentBy, ServedBy
from raftkafka.model.api.groups import GroupEvent
from raftkafka.model.encoding.fields import AnyPartition, Int8, Int32
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_MEMBER, NO_TIMESTAMP, GroupId, MemberId, PartitionIndex, TimestampMs, TopicId

JOIN_EPOCH: Final = 0
LEAVE_EPOCH: Final = -1
STATIC_LEAVE_EPOCH: Final = -2

CLASSIC_MEMBER: Final = 0
CONSUMER_MEMBER: Final = 1


@frozen
class TopicPartitions:
    topic_id: TopicId
    partitions: tuple[AnyPartition, ...]


@frozen
class ConsumerGroupHeartbeat(Request["ConsumerGroupHeartbeatResponse"]):
    """Sent to the group coordinator. A field that is None, or -1, is unchanged since the member's last heartbeat.

    `member_epoch` 0 joins, and needs a rebalance timeout, an empty `topic_partitions`, and topic names or a regex. -1
    leaves. With -2, a static member leaves but keeps its partitions until its session ends. The client chooses
    `member_id`. `topic_partitions` is what the member owns. The regex has RE2's syntax and must match a whole name.
    """

    api_key: ClassVar[int] = 68
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    group_id: GroupId
    member_id: MemberId = NO_MEMBER
    member_epoch: Int32
    instance_id: str | None = None
    rack_id: str | None = None
    rebalance_timeout_ms: Int32 = -1
    subscribed_topic_names: tuple[str, ...] | None = None
    subscribed_topic_regex: str | None = None
    server_assignor: str | None = None
    topic_partitions: tuple[TopicPartitions, ...] | None = None


@frozen
class ConsumerGroupHeartbeatResponse(Response):
    """The member's epoch and assignment. `assignment` is None once the member has reported it. After UNKNOWN_MEMBER_ID
    or FENCED_MEMBER_EPOCH, the member gives up its partitions and joins again.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    member_id: MemberId | None = None
    member_epoch: Int32 = 0
    heartbeat_interval_ms: int = 0
    assignment: tuple[TopicPartitions, ...] | None = None
    throttle_time_ms: int = 0


@frozen
class ConsumerGroupDescribe(Request["ConsumerGroupDescribeResponse"]):
    """Sent to the coordinator of the listed groups. `include_history`, a raftkafka extension, adds each group's recent
    changes and their reasons.
    """

    api_key: ClassVar[int] = 69
    facts = Facts(
        effect=Effect.READS,
        served_by=ServedBy.RECEIVER,
        sent_by=SentBy.ANYONE,
        rows=Rows(asked="group_ids", answered="groups"),
    )

    group_ids: tuple[GroupId, ...]
    include_history: bool = False


@frozen
class NamedPartitions:
    topic_id: TopicId
    topic_name: str
    partitions: tuple[PartitionIndex, ...]


@frozen
class DescribedConsumer:
    """The last three fields are raftkafka extensions. `revoking` is the part of `assignment` that the member was told
    to release, and `unreported` the part that it has not yet reported as owned. It is removed at `removal_time_ms`
    unless it has released what the target takes from it.
    """

    member_id: MemberId
    instance_id: str | None = None
    rack_id: str | None = None
    member_epoch: Int32
    client_id: str
    client_host: str
    subscribed_topic_names: tuple[str, ...] = ()
    subscribed_topic_regex: str | None = None
    assignment: tuple[NamedPartitions, ...] = ()
    target_assignment: tuple[NamedPartitions, ...] = ()
    member_type: Annotated[Int8, "0 classic or 1 consumer"] = CONSUMER_MEMBER
    revoking: tuple[NamedPartitions, ...] = ()
    unreported: tuple[NamedPartitions, ...] = ()
    removal_time_ms: TimestampMs = NO_TIMESTAMP


@frozen
class DescribedConsumerGroup:
    """A consumer group and its members. `group_state`: Empty, Assigning, Reconciling, Stable or Dead.

    GROUP_ID_NOT_FOUND: the group does not exist, or is a classic one. MESSAGE_TOO_LARGE: the preceding groups filled the
    response; request this group separately.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    group_id: GroupId
    group_state: str = ""
    group_epoch: int = 0
    assignment_epoch: int = 0
    assignor_name: str = ""
    members: tuple[DescribedConsumer, ...] = ()
    history: tuple[GroupEvent, ...] = ()


@frozen
class ConsumerGroupDescribeResponse(Response):
    groups: tuple[DescribedConsumerGroup, ...]
    throttle_time_ms: int = 0
