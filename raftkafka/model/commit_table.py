"""An OffsetCommit or TxnOffsetCommit as a table, whose rows also hold their results.

Compiled, each field also stands in `commit_table.pxd`.
"""

from collections.abc import Sequence
from enum import IntEnum
from typing import Any, Final

from raftkafka.model.api import committed_offsets as api
from raftkafka.model.api.transactions import TxnOffsetCommit
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import (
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


_ADMITTED: Final = Stage.ADMITTED


class CommitRow:
    """The fields of an `OffsetCommitPartition`, and what has become of it."""

    def __init__(self, partition: PartitionIndex, offset: Offset, epoch: LeaderEpoch, metadata: str | None) -> None:
        self.partition = partition
        self.committed_offset = offset
        self.committed_leader_epoch = epoch
        self.committed_metadata = metadata
        self.stage = _ADMITTED
        self.error_code = _NONE


class CommitTopic:
    """The rows of one topic. `topic_id` is the id that the client has sent, if any."""

    def __init__(self, name: str, topic_id: TopicId, partitions: list[CommitRow]) -> None:
        self.name = name
        self.topic_id = topic_id
        self.partitions = partitions

        # From the broker
        self.is_denied = False
        self.found_id = NO_TOPIC_ID
        """The id of the topic that has this name."""
        self.partition_count = 0
        """The partitions that take offsets."""
        self.known_partitions = 0
        """As `CommittedOffset.known_partitions`."""

    def deny(self, code: ErrorCode) -> None:
        self.is_denied = True
        for row in self.partitions:
            row.stage, row.error_code = Stage.DENIED, code


class CommitTable(Table):
    """The fields up to `retention_time_ms` are those of `OffsetCommit`."""

    def __init__(
        self,
        group_id: GroupId,
        generation_id: GenerationId = NO_GENERATION,
        member_id: MemberId = NO_MEMBER,
        group_instance_id: str | None = None,
    ) -> None:
        Table.__init__(self)
        self.group_id = group_id
        self.generation_id = generation_id
        self.member_id = member_id
        self.group_instance_id = group_instance_id
        self.topics: list[CommitTopic] = []
        self.retention_time_ms = -1
        self.transaction: TxnOffsetCommit | None = None
        """The request, if its offsets take effect with a transaction."""

        # From the broker
        self.shard: Any = None
        """The group's `GroupShard` at the time of `locate`, if this node has served it then."""
        self.records: Sequence[Any] = ()
        """An `OffsetRecord` for each accepted row."""
        self.reaches_group = False
        """False if no row has reached `Stage.FOUND`. The group is then neither created nor told that its member is alive."""
        self.task: object = None
        """Goes on with the table after a wait for the ACLs or for the transaction's coordinator."""
        self.failure: BaseException | None = None
        """What the task has raised. It replaces the response."""

    def add(self, topic: CommitTopic) -> None:
        # An empty table counts as one part, which its first topic takes over.
        self.parts += len(topic.partitions) + bool(self.topics)
        self.topics.append(topic)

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

    def adopt(self, response: api.OffsetCommitResponse | ApiError) -> None:
        """Take the results from the response to `request()`."""
        if isinstance(response, ApiError):
            self.refuse(response.code, _ADMITTED)
            return
        self.throttle_ms = response.throttle_time_ms
        for topic, told in zip(sliced_rows(self.topics), response.topics, strict=True):
            for row, result in zip(topic.partitions, told.partitions, strict=True):
                row.error_code = result.error_code


def table_of(request: api.OffsetCommit | TxnOffsetCommit) -> CommitTable:
    """May pause."""
    table = CommitTable(request.group_id, request.generation_id, request.member_id, request.group_instance_id)
    for topic in sliced_rows(request.topics):
        table.add(CommitTopic(topic.name, topic.topic_id, [_row(each) for each in sliced_rows(topic.partitions)]))
    if isinstance(request, TxnOffsetCommit):
        table.transaction = request
    else:
        table.retention_time_ms = request.retention_time_ms
    return table


def _row(asked: api.OffsetCommitPartition) -> CommitRow:
    return CommitRow(asked.partition, asked.committed_offset, asked.committed_leader_epoch, asked.committed_metadata)


def _asked(row: CommitRow) -> api.OffsetCommitPartition:
    return api.OffsetCommitPartition(
        partition=row.partition,
        committed_offset=row.committed_offset,
        committed_leader_epoch=row.committed_leader_epoch,
        committed_metadata=row.committed_metadata,
    )


def _told(row: CommitRow) -> api.OffsetCommitPartitionResponse:
    return api.OffsetCommitPartitionResponse(partition=row.partition, error_code=row.error_code)
