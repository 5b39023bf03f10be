"""Stores the offsets that a link brings, at the coordinators of their groups.

Invariant: a group with members keeps its offsets, and a commit that a client has made here gives way only to a higher
offset. From then on the offset is the source's again, and also follows a rewind there.

The metadata of an offset is stored even if it exceeds `offset.metadata.max.bytes` here.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from itertools import islice
from typing import Any, Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.error_codes import error_of
from raftkafka.broker.responses.pending import results_of
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.committing import outcome_of
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.groups.offset_parts import Rows, split
from raftkafka.coordinators.groups.shard import GroupShard
from raftkafka.coordinators.rules.groups.commits import check_rows
from raftkafka.coordinators.rules.groups.consumer.values import FIRST_EPOCH
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.records import COPIED_EPOCH, CommittedOffset
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.metadata.links import Mirror
from raftkafka.model.api import Response
from raftkafka.model.api.mirrors import CopiedGroup, CopiedOffset, CopiedTopic, CopyOffsets, CopyOffsetsResponse
from raftkafka.model.api.share_groups import AlterShareGroupOffsets, NewStartOffset, NewStartOffsetsTopic
from raftkafka.model.commit_table import CommitRow, CommitTable, CommitTopic
from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.ports.clock import Clock
from raftkafka.record.header import HEADER_BYTES

RENEWALS_PER_RETENTION: Final = 100
"""An unchanged offset is written again this often, so that it does not expire soon after a promotion."""

_Write = Response | ErrorCode | asyncio.Future[Any] | None
_Outcome = tuple[ErrorCode, list[_Write]]
"""The code of a group if all its writes succeed, and those writes."""


class OffsetCopier:
    """Serves the CopyOffsets requests of the controller, for the groups that this node coordinates."""

    def __init__(self, *, groups: GroupCoordinator, store: MetadataStore, clock: Clock) -> None:
        self._groups = groups
        self._store = store
        self._clock = clock

    async def copy(self, request: CopyOffsets) -> CopyOffsetsResponse:
        """Begin the writes of all groups, and then wait for them. A group gets the first error of its writes."""
        outcomes = await in_slices(lambda: [self._begin(each) for each in sliced(request.groups)])
        results = await results_of(each for _, writes in outcomes for each in writes)
        return CopyOffsetsResponse(error_codes=await in_slices(_codes, outcomes, results))

    def _begin(self, copied: CopiedGroup) -> _Outcome:
        try:
            shard = self._groups.shard_of(copied.group_id)
            group = shard.parts.groups.get(copied.group_id)
            if group is not None and isinstance(group.membership, ShareMembership) != copied.is_share_group:
                return ErrorCode.GROUP_ID_NOT_FOUND, []
            if group is not None and _has_members(group):
                return ErrorCode.NON_EMPTY_GROUP, []
            if copied.is_share_group:
                return self._reset(shard, group, copied)
            return self._commit(shard, group, copied)
        except ApiError as error:
            return error.code, []

    def _commit(self, shard: GroupShard, group: Group | None, copied: CopiedGroup) -> _Outcome:
        """Commit the offsets of a consumer group that are new, or that would expire soon."""
        renew_before_ms = (
            self._clock.now_ms() - shard.parts.node.settings.offsets_retention_ms // RENEWALS_PER_RETENTION
        )
        code = ErrorCode.NONE
        topics = []
        for topic in sliced(copied.topics):
            name, mirror = self._mirror_of(topic)
            rows = []
            for each in sliced_rows(topic.partitions):
                own = None if group is None else group.offsets.get(name, each.partition)
                if own is not None and own.offset > each.offset and _is_progress(own, mirror):
                    code = ErrorCode.NON_EMPTY_GROUP
                elif (
                    group is None
                    or own is None
                    or (own.offset, own.metadata) != (each.offset, each.metadata)
                    or own.commit_timestamp_ms < renew_before_ms
                    or group.offsets.is_changing(name, each.partition)
                ):
                    rows.append(each)
            if rows:
                topics.append((name, rows))
        bytes_max = shard.log.append_max_bytes - HEADER_BYTES
        parts = split(copied.group_id, topics, bytes_max=bytes_max)
        return code, [self._write(shard, copied, each) for each in parts]

    def _write(self, shard: GroupShard, copied: CopiedGroup, part: Rows[str]) -> _Write:
        table = CommitTable(copied.group_id)
        for name, offsets in part:
            table.add(self._topic_of(name, offsets))
        # The source has accepted the metadata. Without its offset, the group would skip or repeat records.
        check_rows(table, metadata_max_bytes=STRING_MAX_BYTES, now_ms=self._clock.now_ms())
        encoded = shard.log.encoded(table.records)
        for topic in copied.topics:
            self._mirror_of(topic)  # The state may have changed at a yield point.
        self._groups.shard_of(copied.group_id).commit(table, encoded)
        return outcome_of(table)

    def _topic_of(self, name: str, offsets: Sequence[CopiedOffset]) -> CommitTopic:
        """Unlike a client, a link also commits in a topic that is being restored."""
        topic = CommitTopic(name, NO_TOPIC_ID, [*map(_committed, offsets)])
        if (found := self._store.image.topic_by_name(name)) is not None:
            topic.found_id, topic.partition_count = found.topic_id, len(found.partitions)
        return topic

    def _reset(self, shard: GroupShard, group: Group | None, copied: CopiedGroup) -> _Outcome:
        """Move the start offsets of a share group."""
        own = group.membership if group is not None and isinstance(group.membership, ShareMembership) else None
        # The first reset of a group raises its epoch once. Only members raise it further.
        has_read = own is not None and own.generation > FIRST_EPOCH + 1
        code = ErrorCode.NONE
        topics = []
        for topic in sliced(copied.topics):
            name, _ = self._mirror_of(topic)
            rows = []
            for each in sliced_rows(topic.partitions):
                state = None if own is None else own.states.get(topic.topic_id, each.partition)
                start = snapshot.summary(state.snapshot).start_offset if state is not None and state.snapshot else -1
                if has_read and start > each.offset:
                    code = ErrorCode.NON_EMPTY_GROUP
                elif start != each.offset:
                    rows.append(NewStartOffset(partition=each.partition, start_offset=each.offset))
            if rows:
                topics.append(NewStartOffsetsTopic(topic_name=name, partitions=tuple(rows)))
        if not topics:
            # An earlier reset to these offsets may still be on its way to the replicas.
            return code, [shard.share_states.committed(copied.group_id)]
        request = AlterShareGroupOffsets(group_id=copied.group_id, topics=tuple(topics))
        return code, [shard.share_states.reset(request)]

    def _mirror_of(self, copied: CopiedTopic) -> tuple[str, Mirror]:
        """The topic's name and mirror state. Raises ApiError unless that is the state that the controller has acted on."""
        topic = self._store.image.topics.get(copied.topic_id)
        if topic is None or topic.mirror is None or topic.mirror.epoch != copied.mirror_epoch:
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_ID)
        if any(each.partition >= len(topic.partitions) for each in copied.partitions):
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        return topic.name, topic.mirror


def _codes(outcomes: list[_Outcome], results: list[Any]) -> tuple[ErrorCode, ...]:
    """The code of each group. `results` has those of all writes, in their order. May pause."""
    codes, rest = [], iter(results)
    for code, writes in sliced(outcomes):
        errors = [error_of(each) if isinstance(each, Response) else each for each in sliced(islice(rest, len(writes)))]
        codes.append(next(filter(None, errors), code))
    return tuple(codes)


def _has_members(group: Group) -> bool:
    membership = group.membership
    return bool(membership.by_id) if isinstance(membership, ShareMembership) else not membership.is_idle


def _is_progress(own: CommittedOffset, mirror: Mirror) -> bool:
    """Whether a client has committed it here while the topic was mirrored."""
    return own.leader_epoch != COPIED_EPOCH and own.commit_timestamp_ms > mirror.taken_over_ms


def _committed(copied: CopiedOffset) -> CommitRow:
    return CommitRow(copied.partition, copied.offset, COPIED_EPOCH, copied.metadata)
