"""The state of share-partitions, in the native protocol only: ExchangeShareState (key 10009) and
DescribeSharePartitions (10010).

A *share-partition* is one share group's view of one partition. The partition's leader keeps it in memory, and
the group's coordinator stores it (docs/design/share-groups.md).
"""

from __future__ import annotations

from enum import IntEnum
from typing import Annotated, ClassVar, Final

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import BY_PARTITION, Effect, Facts, Rows, SentBy, ServedBy
from raftkafka.model.encoding.fields import LAST_UNLESS_DEFAULT, AnyPartition, Int8, Size
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_MEMBER,
    NO_OFFSET,
    GroupId,
    LeaderEpoch,
    MemberId,
    NodeId,
    Offset,
    PartitionIndex,
    TopicId,
)

NO_CLAIM: Final = ""
NO_BASE: Final = 0


class RecordState(IntEnum):
    """The states of an unfinished record, with Kafka's numbers. An ARCHIVING one waits for its dead letter."""

    AVAILABLE = 0
    ACQUIRED = 1
    ARCHIVING = 3


@frozen
class ShareStateRow:
    """Without a `claim`, the leader asks for the state and a new claim, which voids all earlier ones. With a claim, it
    stores `snapshot`, unless the coordinator has this `number` or a higher one. A row with a claim and no snapshot only
    checks the claim. A row may have a `base`: `snapshot` then holds only what has changed since
    the state with that number.
    """

    group_id: GroupId
    topic_id: TopicId
    partition: PartitionIndex
    leader_epoch: LeaderEpoch
    claim: str = NO_CLAIM
    number: Size = 0
    snapshot: bytes = b""
    base: Annotated[Size, LAST_UNLESS_DEFAULT] = NO_BASE


@frozen
class ExchangeShareState(Request["ExchangeShareStateResponse"]):
    """From the leader of partitions to the coordinator of groups. Only nodes may send it."""

    api_key: ClassVar[int] = 10_009
    facts = Facts(
        effect=Effect.OVERLAPS,
        served_by=ServedBy.RECEIVER,
        sent_by=SentBy.NODES,
        rows=Rows(asked="rows", answered="results"),
    )

    broker_id: NodeId
    rows: tuple[ShareStateRow, ...]


@frozen
class ShareStateResult:
    """The result for one row. `snapshot` comes with a new claim, and is empty if the group has no start offset yet.

    FENCED_STATE_EPOCH: the claim is void. FENCED_LEADER_EPOCH: a later leader has claimed the state.
    UNKNOWN_TOPIC_OR_PARTITION: the group does not exist, or has not subscribed to the topic.
    OUT_OF_ORDER_SEQUENCE_NUMBER: the change does not fit the stored state, so the leader must send a whole snapshot.
    """

    error_code: ErrorCode = ErrorCode.NONE
    claim: str = NO_CLAIM
    snapshot: bytes = b""


@frozen
class ExchangeShareStateResponse(Response):
    """A result for each row, in their order. It is sent when the state is committed."""

    results: tuple[ShareStateResult, ...]


@frozen
class SharePlace:
    topic_id: TopicId
    partition: AnyPartition


@frozen
class DescribeSharePartitions(Request["DescribeSharePartitionsResponse"]):
    """Sent to the partitions' leader. Without `include_records`, it gives only the two ends of each log.

    `include_account` adds the last four fields of each partition to its records.
    """

    api_key: ClassVar[int] = 10_010
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=BY_PARTITION)

    group_id: GroupId
    partitions: tuple[SharePlace, ...]
    include_records: bool = True
    include_account: Annotated[bool, LAST_UNLESS_DEFAULT] = False


@frozen
class UnfinishedRecords:
    """A range of unfinished records in the same state. `member_id` holds acquired records. `due_in_ms` is the time
    until their lock ends, or until the back-off of available ones does.
    """

    first_offset: Offset
    last_offset: Offset
    state: Annotated[Int8, "0 available, 1 acquired or 3 waiting for a dead letter"]
    delivery_count: int
    member_id: MemberId = NO_MEMBER
    due_in_ms: Size = 0


@frozen
class DescribedSharePartition:
    """No record from `next_offset` on was delivered yet. A record below it is finished unless it is in `unfinished`.
    `next_offset` is -1 before the group's first fetch. `end_offset` is the high watermark.

    `is_full`: no new record is delivered, because `share.partition.max.record.locks` records are unfinished.
    `obstacle` says why dead letters cannot be written. MESSAGE_TOO_LARGE: the preceding partitions filled the response.

    Since the last reset, `given_up` records have failed without a dead letter, and `expired` ones were deleted unfinished.
    `last_loss_ms` is the time of the latest, since the epoch. `waiting_ms` is the age of the oldest record that is neither
    finished, held nor due for a dead letter.
    """

    topic_id: TopicId
    partition: AnyPartition
    error_code: ErrorCode = ErrorCode.NONE
    log_start_offset: Offset = NO_OFFSET
    end_offset: Offset = NO_OFFSET
    next_offset: Offset = NO_OFFSET
    unfinished: tuple[UnfinishedRecords, ...] = ()
    is_full: bool = False
    obstacle: str | None = None
    given_up: Annotated[Size, LAST_UNLESS_DEFAULT] = 0
    expired: Annotated[Size, LAST_UNLESS_DEFAULT] = 0
    last_loss_ms: Annotated[Size, LAST_UNLESS_DEFAULT] = 0
    waiting_ms: Annotated[Size, LAST_UNLESS_DEFAULT] = 0


@frozen
class DescribeSharePartitionsResponse(Response):
    partitions: tuple[DescribedSharePartition, ...]
