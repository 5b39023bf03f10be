"""DescribeSchedules and CancelScheduled for operators, and DeliverScheduled between nodes."""

from __future__ import annotations

from typing import Annotated, ClassVar, Final

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import BY_PARTITION, Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import LAST_UNLESS_DEFAULT, BrokerId, Size
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_OFFSET, NO_TIMESTAMP, Offset, PartitionIndex, TimestampMs, TopicId

LISTED_MAX: Final = 1_000
"""The most waiting records that a response lists for one partition."""
LISTED_TOTAL_MAX: Final = 100_000
"""The most that it lists in all. The partitions of a request share them equally."""


@frozen
class SchedulePartition:
    """Its records are listed by due time and offset, beginning at `from_due_ms` and `from_offset`."""

    topic_id: TopicId
    partition: PartitionIndex
    from_due_ms: Annotated[Size, LAST_UNLESS_DEFAULT] = 0
    from_offset: Annotated[Size, LAST_UNLESS_DEFAULT] = 0


@frozen
class DescribeSchedules(Request["DescribeSchedulesResponse"]):
    """Sent to the partition leaders. Each lists up to `limit` of a partition's next records.

    Nodes send it without partitions, to compare their clocks.
    """

    api_key: ClassVar[int] = 10_038
    facts = Facts(
        effect=Effect.READS,
        served_by=ServedBy.RECEIVER,
        sent_by=SentBy.ANYONE,
        rows=BY_PARTITION,
    )

    partitions: tuple[SchedulePartition, ...] = ()
    limit: int = 0


@frozen
class WaitingRecord:
    """A record of a schedule. `refusal` says why its target does not take it."""

    offset: Offset
    due_ms: TimestampMs
    refusal: str | None = None


@frozen
class DescribedSchedule:
    """`waiting` counts the records that are neither delivered nor cancelled, and `next` has the first that were asked for.

    The oldest due record is `late_ms` late, and `obstacle` says what delays it. A leader that is still reading its log
    answers with COORDINATOR_LOAD_IN_PROGRESS, and a topic that is no schedule with INVALID_TOPIC_EXCEPTION.
    """

    topic_id: TopicId
    partition: PartitionIndex
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    waiting: Size = 0
    late_ms: Size = 0
    obstacle: str | None = None
    next: tuple[WaitingRecord, ...] = ()


@frozen
class DescribeSchedulesResponse(Response):
    """`now_ms` is the time on the node's own clock."""

    partitions: tuple[DescribedSchedule, ...] = ()
    now_ms: TimestampMs = NO_TIMESTAMP


@frozen
class CancelScheduled(Request["CancelScheduledResponse"]):
    """Sent to the partition's leader. After a success, the record at `offset` is never delivered."""

    api_key: ClassVar[int] = 10_039
    facts = Facts(
        effect=Effect.WRITES,
        served_by=ServedBy.RECEIVER,
        sent_by=SentBy.ANYONE,
        rows=None,
    )

    topic_id: TopicId
    partition: PartitionIndex
    offset: Offset


@frozen
class CancelScheduledResponse(Response):
    """OFFSET_OUT_OF_RANGE means that no record waits at the offset. After REQUEST_TIMED_OUT, the outcome is unknown."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


@frozen
class DeliverScheduled(Request["DeliverScheduledResponse"]):
    """The leader of a schedule sends one batch to the leader of its target.

    The batch is appended unless the log has it already, which can only be at `since` or later. If `since` is -1, the
    batch is only checked.
    """

    api_key: ClassVar[int] = 10_040
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.RECEIVER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    topic_id: TopicId
    partition: PartitionIndex
    since: Offset
    records: bytes


@frozen
class DeliverScheduledResponse(Response):
    """A success confirms that the batch is committed, or has passed its check."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    high_watermark: Offset = NO_OFFSET
