"""The requests to the coordinator of a share group (KIP-932): ShareGroupHeartbeat (key 76), ShareGroupDescribe (77), and
DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets (90 to 92).
"""

from __future__ import annotations

from typing import ClassVar, Final

from raftkafka.model.api import Request, Response
from raftkafka.model.api.consumer_groups import NamedPartitions, TopicPartitions
from raftkafka.model.api.facts import BY_GROUP, BY_TOPIC, Effect, Facts, Rows, SentBy, ServedBy
from raftkafka.model.api.groups import GroupEvent
from raftkafka.model.encoding.fields import AnyPartition, Int32, Int64
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_EPOCH, GroupId, LeaderEpoch, MemberId, TopicId

UNKNOWN_TOPIC: Final = TopicId(bytes(16))


@frozen
class ShareGroupHeartbeat(Request["ShareGroupHeartbeatResponse"]):
    """Joins a share group, stays in it, or leaves it. `member_epoch` 0 joins, and needs topic names. -1 leaves. A field
    that is None is unchanged. The client chooses `member_id`.
    """

    api_key: ClassVar[int] = 76
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    group_id: GroupId
    member_id: MemberId
    member_epoch: Int32
    rack_id: str | None = None
    subscribed_topic_names: tuple[str, ...] | None = None


@frozen
class ShareGroupHeartbeatResponse(Response):
    """The member's epoch and assignment. `assignment` is None if it is unchanged. Several members may have one
    partition. After UNKNOWN_MEMBER_ID or FENCED_MEMBER_EPOCH, the member joins again.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    member_id: MemberId | None = None
    member_epoch: Int32 = 0
    heartbeat_interval_ms: int = 0
    assignment: tuple[TopicPartitions, ...] | None = None
    throttle_time_ms: int = 0


@frozen
class ShareGroupDescribe(Request["ShareGroupDescribeResponse"]):
    """`include_history`, a raftkafka extension, adds each group's recent changes and their reasons."""

    api_key: ClassVar[int] = 77
    facts = Facts(
        effect=Effect.READS,
        served_by=ServedBy.RECEIVER,
        sent_by=SentBy.ANYONE,
        rows=Rows(asked="group_ids", answered="groups"),
    )

    group_ids: tuple[GroupId, ...]
    include_history: bool = False


@frozen
class DescribedShareMember:
    member_id: MemberId
    rack_id: str | None = None
    member_epoch: Int32
    client_id: str
    client_host: str
    subscribed_topic_names: tuple[str, ...] = ()
    assignment: tuple[NamedPartitions, ...] = ()


@frozen
class DescribedShareGroup:
    """A share group and its members. `group_state`: Empty, Stable or Dead.

    GROUP_ID_NOT_FOUND: the group does not exist, or is of another kind. MESSAGE_TOO_LARGE: the preceding groups filled
    the response; request this group separately.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    group_id: GroupId
    group_state: str = ""
    group_epoch: int = 0
    assignment_epoch: int = 0
    assignor_name: str = ""
    members: tuple[DescribedShareMember, ...] = ()
    history: tuple[GroupEvent, ...] = ()


@frozen
class ShareGroupDescribeResponse(Response):
    groups: tuple[DescribedShareGroup, ...]
    throttle_time_ms: int = 0


@frozen
class ShareOffsetsTopic:
    topic_name: str
    partitions: tuple[AnyPartition, ...]


@frozen
class ShareOffsetsGroup:
    """A group whose offsets are wanted. `topics` None asks for all topics that the group has read or subscribed to."""

    group_id: GroupId
    topics: tuple[ShareOffsetsTopic, ...] | None = None


@frozen
class DescribeShareGroupOffsets(Request["DescribeShareGroupOffsetsResponse"]):
    api_key: ClassVar[int] = 90
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_GROUP)

    groups: tuple[ShareOffsetsGroup, ...]


@frozen
class DescribedShareOffset:
    """All records below `start_offset` are finished, and `lag` counts the unfinished ones. Both are -1 if unknown."""

    partition: AnyPartition
    start_offset: Int64 = -1
    leader_epoch: LeaderEpoch = NO_EPOCH
    lag: Int64 = -1
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


@frozen
class DescribedShareOffsetsTopic:
    topic_name: str
    topic_id: TopicId = UNKNOWN_TOPIC
    partitions: tuple[DescribedShareOffset, ...]


@frozen
class DescribedShareOffsetsGroup:
    group_id: GroupId
    topics: tuple[DescribedShareOffsetsTopic, ...] = ()
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


@frozen
class DescribeShareGroupOffsetsResponse(Response):
    groups: tuple[DescribedShareOffsetsGroup, ...]
    throttle_time_ms: int = 0


@frozen
class NewStartOffset:
    partition: AnyPartition
    start_offset: Int64


@frozen
class NewStartOffsetsTopic:
    topic_name: str
    partitions: tuple[NewStartOffset, ...]


@frozen
class AlterShareGroupOffsets(Request["AlterShareGroupOffsetsResponse"]):
    """Every record from the new start offset on is delivered afresh. The group must be empty, and is created if
    necessary.
    """

    api_key: ClassVar[int] = 91
    facts = Facts(effect=Effect.WRITES, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_TOPIC)

    group_id: GroupId
    topics: tuple[NewStartOffsetsTopic, ...]


@frozen
class AlteredShareOffset:
    partition: AnyPartition
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


@frozen
class AlteredShareOffsetsTopic:
    topic_name: str
    topic_id: TopicId = UNKNOWN_TOPIC
    partitions: tuple[AlteredShareOffset, ...]


@frozen
class AlterShareGroupOffsetsResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    topics: tuple[AlteredShareOffsetsTopic, ...] = ()
    throttle_time_ms: int = 0


@frozen
class DeleteShareGroupOffsets(Request["DeleteShareGroupOffsetsResponse"]):
    """The group, which must be empty, forgets these topics."""

    api_key: ClassVar[int] = 92
    facts = Facts(
        effect=Effect.WRITES,
        served_by=ServedBy.RECEIVER,
        sent_by=SentBy.ANYONE,
        rows=Rows(asked="topic_names", answered="topics", name_topics=True),
    )

    group_id: GroupId
    topic_names: tuple[str, ...]


@frozen
class DeletedShareOffsetsTopic:
    topic_name: str
    topic_id: TopicId = UNKNOWN_TOPIC
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


@frozen
class DeleteShareGroupOffsetsResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    topics: tuple[DeletedShareOffsetsTopic, ...] = ()
    throttle_time_ms: int = 0
