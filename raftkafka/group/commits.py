"""Turns an OffsetCommit into records and a response.

Layer 1, pure. This is most of the work of a large commit. It needs no state of the group, so it may pause. The
coordinator then asks the group and appends the records in one step.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Set
from typing import Final

from raftkafka.group.consumer.commits import IsOutdated
from raftkafka.group.records import CommittedOffset, OffsetRecord, expiry_of
from raftkafka.model.api import committed_offsets as api
from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_TOPIC_ID, PartitionIndex, TimestampMs, TopicId
from raftkafka.model.slices import sliced, sliced_rows

WhyNot = Callable[[api.OffsetCommitTopic, api.OffsetCommitPartition], ErrorCode]

_NONE: Final = ErrorCode.NONE
_TOO_LARGE: Final = ErrorCode.OFFSET_METADATA_TOO_LARGE


@frozen
class CommitPlan:
    """The records and refusals of a commit. `reaches_group` is False if `why_not` has refused every partition."""

    records: tuple[OffsetRecord, ...]
    topics: tuple[api.OffsetCommitTopicResponse, ...]
    reaches_group: bool
    unwritten: Set[tuple[str, PartitionIndex]]
    """The partitions that `why_not` has let pass, but that are refused for their metadata or as outdated."""

    def stored(self, code: ErrorCode) -> api.OffsetCommitResponse:
        """The response, given the outcome of appending the records."""
        return api.OffsetCommitResponse(topics=self.topics) if code is _NONE else self._with(code, also_for=frozenset())

    def refused(self, code: ErrorCode) -> api.OffsetCommitResponse:
        """The response if the client may not commit. As in Kafka, only the verdicts of `why_not` precede `code`."""
        return self._with(code, also_for=self.unwritten)

    def _with(self, code: ErrorCode, *, also_for: Set[tuple[str, PartitionIndex]]) -> api.OffsetCommitResponse:
        topics: list[api.OffsetCommitTopicResponse] = []
        for topic in sliced(self.topics):
            rows = [
                api.OffsetCommitPartitionResponse(partition=each.partition, error_code=code)
                if each.error_code is _NONE or (topic.name, each.partition) in also_for
                else each
                for each in sliced_rows(topic.partitions)
            ]
            topics.append(api.OffsetCommitTopicResponse(name=topic.name, partitions=tuple(rows)))
        return api.OffsetCommitResponse(topics=tuple(topics))


def plan_commit(
    request: api.OffsetCommit,
    why_not: WhyNot,
    *,
    topic_ids: Mapping[str, TopicId],
    metadata_max_bytes: int,
    now_ms: TimestampMs,
    known_partitions: Callable[[str], int] = lambda _: 0,
    is_outdated: IsOutdated | None = None,
) -> CommitPlan:
    """Each offset gets the id that its topic has in `topic_ids`, and the `known_partitions` of that topic."""
    records: list[OffsetRecord] = []
    topics: list[api.OffsetCommitTopicResponse] = []
    unwritten: set[tuple[str, PartitionIndex]] = set()
    reaches_group = not any(topic.partitions for topic in request.topics)
    expiry_ms = expiry_of(request.retention_time_ms, now_ms=now_ms)
    for topic in sliced(request.topics):
        answers: list[api.OffsetCommitPartitionResponse] = []
        topic_id, known = topic_ids.get(topic.name, NO_TOPIC_ID), known_partitions(topic.name)
        for each in sliced_rows(topic.partitions):
            metadata = each.committed_metadata or ""
            refusal = why_not(topic, each)
            if refusal is _NONE:
                reaches_group = True
                if metadata and is_too_long(metadata, metadata_max_bytes):
                    refusal = _TOO_LARGE
                elif is_outdated and topic.topic_id == NO_TOPIC_ID and is_outdated(topic_id, each.partition):
                    refusal = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
                if refusal is not _NONE:
                    unwritten.add((topic.name, each.partition))
            answers.append(api.OffsetCommitPartitionResponse(partition=each.partition, error_code=refusal))
            if refusal is _NONE:
                value = CommittedOffset(
                    offset=each.committed_offset,
                    leader_epoch=each.committed_leader_epoch,
                    metadata=metadata,
                    commit_timestamp_ms=now_ms,
                    expire_timestamp_ms=expiry_ms,
                    topic_id=topic_id,
                    known_partitions=known,
                )
                records.append(
                    OffsetRecord(group_id=request.group_id, topic=topic.name, partition=each.partition, value=value)
                )
        topics.append(api.OffsetCommitTopicResponse(name=topic.name, partitions=tuple(answers)))
    return CommitPlan(records=tuple(records), topics=tuple(topics), reaches_group=reaches_group, unwritten=unwritten)


def refused_commit(request: api.OffsetCommit, code: ErrorCode) -> api.OffsetCommitResponse:
    """The same code for every partition. With NONE, it is the response to a commit that was stored whole. May pause."""
    topics: list[api.OffsetCommitTopicResponse] = []
    for topic in sliced(request.topics):
        rows = [
            api.OffsetCommitPartitionResponse(partition=each.partition, error_code=code)
            for each in sliced_rows(topic.partitions)
        ]
        topics.append(api.OffsetCommitTopicResponse(name=topic.name, partitions=tuple(rows)))
    return api.OffsetCommitResponse(topics=tuple(topics))


def is_too_long(metadata: str, limit: int) -> bool:
    """Despite its name, Kafka's `offset.metadata.max.bytes` counts Java's characters, which are UTF-16 code units."""
    return len(metadata.encode("utf-16-le")) // 2 > limit or len(metadata.encode()) > STRING_MAX_BYTES
