"""An OffsetCommit or TxnOffsetCommit as a table, whose rows also hold their results.

The fields have the names of those in the request and its response, so Kafka's layouts read and write the table itself.
"""

from dataclasses import dataclass, field
from enum import IntEnum
from typing import Any, Final

from raftkafka.model.api import committed_offsets as api
from raftkafka.model.api.transactions import TxnOffsetCommit
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import (
    NO_EPOCH,
    NO_GENERATION,
    NO_MEMBER,
    NO_TOPIC_ID,
    GenerationId,
    GroupId,
    LeaderEpoch,
    MemberId,
    Offset,
    PartitionIndex,
    TopicId,
)
from raftkafka.model.slices import sliced_rows
from raftkafka.model.table import Table

_NONE: Final = ErrorCode.NONE


class Stage(IntEnum):
    """How far a row has come. As in Kafka, an error of the whole commit replaces only the errors of later stages."""

    DENIED = 0
    """The client may not read the row's topic."""
    ADMITTED = 1
    """An error of the coordinator applies from here on."""
    FOUND = 2
    """The row's partition exists. A refusal by the group or the transaction applies from here on."""
    ACCEPTED = 3
    """The row has a record, and shares the outcome of the append."""


@dataclass(slots=True, kw_only=True)
class CommitRow:
    """The offset for one partition, and what has become of it."""

    partition: PartitionIndex
    committed_offset: Offset
    committed_leader_epoch: LeaderEpoch = NO_EPOCH
    committed_metadata: str | None = None

    stage: Stage = Stage.ADMITTED
    error_code: ErrorCode = _NONE


@dataclass(slots=True, kw_only=True)
class CommitTopic:
    """The rows of one topic. `topic_id` is the id that the client has sent, if any."""

    name: str
    topic_id: TopicId = NO_TOPIC_ID
    partitions: tuple[CommitRow, ...]

    # From the broker
    is_denied: bool = False
    found_id: TopicId = NO_TOPIC_ID
    """The id of the topic that has this name."""
    partition_count: int = 0
    """The partitions that take offsets."""
    known_partitions: int = 0
    """As `CommittedOffset.known_partitions`."""

    def deny(self, code: ErrorCode) -> None:
        self.is_denied = True
        for row in self.partitions:
            row.stage, row.error_code = Stage.DENIED, code


@dataclass(slots=True, kw_only=True)
class CommitTable(Table):
    """The fields up to `retention_time_ms` are those of `OffsetCommit`."""

    group_id: GroupId
    generation_id: GenerationId = NO_GENERATION
    member_id: MemberId = NO_MEMBER
    group_instance_id: str | None = None
    topics: tuple[CommitTopic, ...]
    retention_time_ms: int = -1
    transaction: TxnOffsetCommit | None = None
    """The request, if its offsets take effect with a transaction."""

    # From the broker
    shard: Any = None
    """The group's `GroupShard` at the time of `locate`, if this node has served it then."""
    records: list[Any] = field(default_factory=list)
    """An `OffsetRecord` for each accepted row."""
    reaches_group: bool = False
    """False if every row has failed before `Stage.FOUND`. The group is then neither created nor told that its member is alive."""
    task: object = None
    """Goes on with the table after a wait for the ACLs or for the transaction's coordinator."""
    failure: BaseException | None = None
    """What the task has raised. It replaces the response."""

    def __post_init__(self) -> None:
        Table.__init__(self)
        parts = len(self.topics)
        for topic in self.topics:
            parts += len(topic.partitions)
        self.parts = parts

    @property
    def throttle_time_ms(self) -> int:
        return self.throttle_ms

    def refuse(self, code: ErrorCode, stage: Stage) -> None:
        """Give the error to all rows that have reached `stage`, and finish. It takes too little time to need a pause."""
        for topic in self.topics:
            for row in topic.partitions:
                if row.stage >= stage:
                    row.error_code = code
        self.finish()

    def error_code(self) -> ErrorCode:
        for topic in self.topics:
            for row in topic.partitions:
                if row.error_code is not _NONE:
                    return row.error_code
        return _NONE

    # As objects, for the native protocol and for observers. All may pause.

    def request(self) -> api.OffsetCommit:
        topics = [
            api.OffsetCommitTopic(
                name=topic.name, topic_id=topic.topic_id, partitions=tuple(map(_asked, sliced_rows(topic.partitions)))
            )
            for topic in sliced_rows(self.topics)
        ]
        return api.OffsetCommit(
            group_id=self.group_id,
            generation_id=self.generation_id,
            member_id=self.member_id,
            group_instance_id=self.group_instance_id,
            topics=tuple(topics),
            retention_time_ms=self.retention_time_ms,
        )

    def response(self) -> api.OffsetCommitResponse:
        """Raises the `failure`, if there is one."""
        if self.failure is not None:
            raise self.failure
        topics = [
            api.OffsetCommitTopicResponse(name=topic.name, partitions=tuple(map(_told, sliced_rows(topic.partitions))))
            for topic in sliced_rows(self.topics)
        ]
        return api.OffsetCommitResponse(topics=tuple(topics), throttle_time_ms=self.throttle_ms)


def table_of(request: api.OffsetCommit | TxnOffsetCommit) -> CommitTable:
    """May pause."""
    topics = [
        CommitTopic(name=each.name, topic_id=each.topic_id, partitions=tuple(map(_row, sliced_rows(each.partitions))))
        for each in sliced_rows(request.topics)
    ]
    table = CommitTable(
        group_id=request.group_id,
        generation_id=request.generation_id,
        member_id=request.member_id,
        group_instance_id=request.group_instance_id,
        topics=tuple(topics),
    )
    if isinstance(request, TxnOffsetCommit):
        table.transaction = request
    else:
        table.retention_time_ms = request.retention_time_ms
    return table


def _row(asked: api.OffsetCommitPartition) -> CommitRow:
    return CommitRow(
        partition=asked.partition,
        committed_offset=asked.committed_offset,
        committed_leader_epoch=asked.committed_leader_epoch,
        committed_metadata=asked.committed_metadata,
    )


def _asked(row: CommitRow) -> api.OffsetCommitPartition:
    return api.OffsetCommitPartition(
        partition=row.partition,
        committed_offset=row.committed_offset,
        committed_leader_epoch=row.committed_leader_epoch,
        committed_metadata=row.committed_metadata,
    )


def _told(row: CommitRow) -> api.OffsetCommitPartitionResponse:
    return api.OffsetCommitPartitionResponse(partition=row.partition, error_code=row.error_code)
