"""Committed offsets: OffsetCommit (key 8), OffsetFetch (9) and OffsetDelete (47).

Topics are identified by name, as in the keys of `__consumer_offsets`.
"""

from __future__ import annotations

from typing import Annotated, ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import BY_GROUP, BY_TOPIC, Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import KAFKA_ONLY, RAISED_TO_NONE, AnyOffset, Int32, Int64
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_EPOCH,
    NO_GENERATION,
    NO_MEMBER,
    NO_OFFSET,
    NO_TOPIC_ID,
    GenerationId,
    GroupId,
    LeaderEpoch,
    MemberId,
    Offset,
    PartitionIndex,
    TopicId,
)


@frozen
class OffsetCommitPartition:
    """The offset to commit for one partition. `committed_offset` is the offset of the next record to read. A negative
    one leaves the position to the consumer's reset policy. `committed_leader_epoch` is the leader epoch of the last record read (KIP-320).

    OFFSET_METADATA_TOO_LARGE: `committed_metadata` exceeds `offset.metadata.max.bytes`.
    """

    partition: PartitionIndex
    committed_offset: AnyOffset
    committed_leader_epoch: LeaderEpoch = NO_EPOCH
    committed_metadata: str | None = None


@frozen
class OffsetCommitTopic:
    """With a `topic_id`, offsets of a topic that was deleted and created again are refused with UNKNOWN_TOPIC_ID."""

    name: str
    topic_id: TopicId = NO_TOPIC_ID
    partitions: tuple[OffsetCommitPartition, ...]


@frozen
class OffsetCommit(Request["OffsetCommitResponse"]):
    """Sent to the group coordinator. Commits with no generation and no member id come from outside the group; they are
    accepted only while the group has no members (otherwise UNKNOWN_MEMBER_ID).

    ILLEGAL_GENERATION: the group has rebalanced in the meantime. REBALANCE_IN_PROGRESS: the new generation has no
    assignment yet. A successful commit is replicated like a record with `acks=all`.
    """

    api_key: ClassVar[int] = 8
    facts = Facts(effect=Effect.WRITES, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_TOPIC)

    group_id: GroupId
    generation_id: GenerationId = NO_GENERATION
    member_id: MemberId = NO_MEMBER
    group_instance_id: str | None = None
    topics: tuple[OffsetCommitTopic, ...]
    retention_time_ms: Annotated[Int64, KAFKA_ONLY] = -1
    """Keeps the offsets for this long, if the broker's retention would end sooner."""


@frozen
class OffsetCommitPartitionResponse:
    partition: PartitionIndex
    error_code: ErrorCode = ErrorCode.NONE


@frozen
class OffsetCommitTopicResponse:
    name: str
    partitions: tuple[OffsetCommitPartitionResponse, ...]


@frozen
class OffsetCommitResponse(Response):
    topics: tuple[OffsetCommitTopicResponse, ...]
    throttle_time_ms: int = 0


@frozen
class OffsetFetchTopic:
    name: str
    partitions: tuple[PartitionIndex, ...]


@frozen
class OffsetFetchGroup:
    """If `topics` is None, the response has every offset that the group has committed. A consumer group
    (KIP-848) checks `member_id` and `member_epoch`, if they are given.
    """

    group_id: GroupId
    topics: tuple[OffsetFetchTopic, ...] | None = None
    member_id: Annotated[MemberId | None, KAFKA_ONLY] = None
    member_epoch: Annotated[Int32, KAFKA_ONLY] = -1


@frozen
class OffsetFetch(Request["OffsetFetchResponse"]):
    """Sent to the coordinator of the listed groups (KIP-709). With `require_stable`, an offset is not returned while an
    open transaction may change it (KIP-447).
    """

    api_key: ClassVar[int] = 9
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_GROUP)

    groups: tuple[OffsetFetchGroup, ...]
    require_stable: bool = False


@frozen
class OffsetFetchPartitionResponse:
    """If the group has committed no offset, the offset is -1 and `metadata` is empty."""

    partition: PartitionIndex
    committed_offset: Annotated[Offset, RAISED_TO_NONE] = NO_OFFSET
    committed_leader_epoch: Annotated[LeaderEpoch, RAISED_TO_NONE] = NO_EPOCH
    metadata: str | None = ""
    error_code: ErrorCode = ErrorCode.NONE


@frozen
class OffsetFetchTopicResponse:
    name: str
    partitions: tuple[OffsetFetchPartitionResponse, ...]


@frozen
class OffsetFetchGroupResponse:
    group_id: GroupId
    topics: tuple[OffsetFetchTopicResponse, ...] = ()
    error_code: ErrorCode = ErrorCode.NONE


@frozen
class OffsetFetchResponse(Response):
    groups: tuple[OffsetFetchGroupResponse, ...]
    throttle_time_ms: int = 0


@frozen
class OffsetDeleteTopic:
    name: str
    partitions: tuple[PartitionIndex, ...]


@frozen
class OffsetDelete(Request["OffsetDeleteResponse"]):
    """Sent to the group coordinator. Offsets of topics that the group is subscribed to cannot be deleted (KIP-496)."""

    api_key: ClassVar[int] = 47
    facts = Facts(effect=Effect.WRITES, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_TOPIC)

    group_id: GroupId
    topics: tuple[OffsetDeleteTopic, ...]


@frozen
class OffsetDeletePartitionResponse:
    partition: PartitionIndex
    error_code: ErrorCode = ErrorCode.NONE


@frozen
class OffsetDeleteTopicResponse:
    name: str
    partitions: tuple[OffsetDeletePartitionResponse, ...]


@frozen
class OffsetDeleteResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    topics: tuple[OffsetDeleteTopicResponse, ...] = ()
    throttle_time_ms: int = 0
