"""Stores the states of share-partitions for their leaders, and resets and deletes them for operators.

One per shard. Methods raise ApiError for a request that they refuse. Invariant: a leader or an operator is told
of a state only once it is committed. See docs/design/share-groups.md.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Final, NamedTuple

from raftkafka.coordinators.groups.parts import ShardParts
from raftkafka.coordinators.groups.share_groups import ShareGroups
from raftkafka.coordinators.rules.groups.consumer.values import FIRST_EPOCH
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.timeouts import REQUEST_TIMEOUT_S, WRITE_TIMEOUT_S
from raftkafka.model.api import share_groups as api
from raftkafka.model.api.share_state import NO_CLAIM, ShareStateResult, ShareStateRow
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, GroupId, LeaderEpoch, PartitionIndex, TopicId
from raftkafka.model.slices import sliced, sliced_rows, sliced_sort

FROM_START: Final = snapshot.encode(0, (), 0)
"""It has a leader epoch, unlike a reset, so records that are deleted before the first fetch count as expired."""

_E: Final = ErrorCode
_NOT_COMMITTED: Final = "the change is not committed"
_OF_A_ROW: Final = (_E.UNKNOWN_TOPIC_OR_PARTITION, _E.NON_EMPTY_GROUP)
"""Other errors fail the whole request, because clients retry a coordinator's error only there."""


class StoredPartition(NamedTuple):
    """A share group's stored state of one partition. `snapshot` is empty if the group has no start offset there."""

    partition: PartitionIndex
    leader_epoch: LeaderEpoch
    snapshot: bytes


class StoredTopic(NamedTuple):
    """A share group's stored states of one topic. `topic_id` is None if the topic does not exist."""

    name: str
    topic_id: TopicId | None
    partitions: list[StoredPartition]


class ShareStateKeeper:
    def __init__(self, parts: ShardParts, groups: ShareGroups) -> None:
        self._parts = parts
        self._groups = groups
        self._catalog = parts.node.catalog

    def exchange(
        self, rows: Sequence[ShareStateRow]
    ) -> list[ShareStateResult] | asyncio.Future[list[ShareStateResult]]:
        """May pause."""
        parts, results, position = self._parts, [], 0
        # One change can take milliseconds to apply, so even a few rows need yield points.
        for row in sliced(rows):
            try:
                group, membership = self._groups.changeable(row.group_id)
            except ApiError as error:
                gone = _E.UNKNOWN_TOPIC_OR_PARTITION if row.claim == NO_CLAIM else _E.FENCED_STATE_EPOCH
                results.append(ShareStateResult(error_code=gone if error.code is _E.GROUP_ID_NOT_FOUND else error.code))
                continue
            results.append(membership.states.exchange(row, parts.node.new_uuid, FROM_START))
            parts.changed(group)
            position = max(position, group.written)
        return parts.journal.once_committed(
            position,
            lambda code: [ShareStateResult(error_code=code)] * len(rows) if code else results,
            min_timeout_s=WRITE_TIMEOUT_S,
        )

    # Operators

    def stored(self, group_id: GroupId, wanted: Sequence[api.ShareOffsetsTopic] | None) -> list[StoredTopic]:
        """The states of these partitions, or of all that the group knows. A missing group has none. May pause."""
        group = self._parts.groups.get(group_id)
        membership = None if group is None else group.membership
        states = (membership if isinstance(membership, ShareMembership) else ShareMembership(group_id)).states
        if wanted is None:
            names = [name for each in sliced(list(states.first_counts)) if (name := self._catalog.name_of(each))]
            asked: list[tuple[str, Sequence[int] | None]] = [(name, None) for name in sliced_sort(names)]
        else:
            asked = [(each.topic_name, each.partitions) for each in wanted]
        topics = []
        for name, indexes in sliced(asked):
            topic_id, count = self._catalog.shape(name) or (None, 0)
            rows = []
            for index in map(PartitionIndex, sliced_rows(range(count) if indexes is None else indexes)):
                state = None if topic_id is None else states.get(topic_id, index)
                if state is not None:
                    rows.append(StoredPartition(index, state.leader_epoch, state.snapshot))
                else:
                    is_added = topic_id is not None and index < count and states.is_added(topic_id, index)
                    rows.append(StoredPartition(index, NO_EPOCH, FROM_START if is_added else b""))
            topics.append(StoredTopic(name, topic_id, rows))
        return topics

    def committed(self, group_id: GroupId) -> ErrorCode | asyncio.Future[ErrorCode]:
        """The outcome of the group's changes so far."""
        group = self._parts.groups.get(group_id)
        position = 0 if group is None else group.written
        return self._parts.journal.once_committed(position, lambda code: code, min_timeout_s=REQUEST_TIMEOUT_S)

    def reset(
        self, request: api.AlterShareGroupOffsets
    ) -> api.AlterShareGroupOffsetsResponse | asyncio.Future[api.AlterShareGroupOffsetsResponse]:
        """May pause. If a member joins during a pause, the rest of the partitions is refused."""
        names_a_topic = any(self._catalog.shape(each.topic_name) for each in sliced(request.topics))
        if not names_a_topic and self._parts.groups.get(request.group_id) is None:
            # As in Kafka, such a request creates no group.
            refused = [self._reset_topic(request.group_id, each) for each in sliced(request.topics)]
            return api.AlterShareGroupOffsetsResponse(topics=tuple(refused))
        group, membership = self._empty(request.group_id, creates=True)
        if membership.generation == FIRST_EPOCH:
            membership.raise_epoch("an operator sets its start offsets", self._parts.now())
            self._parts.changed(group)
        topics = tuple([self._reset_topic(request.group_id, each) for each in sliced(request.topics)])
        return self._groups.once_committed(
            self._groups.existing(request.group_id)[0],
            api.AlterShareGroupOffsetsResponse(topics=topics),
            lambda code: api.AlterShareGroupOffsetsResponse(error_code=code, error_message=_NOT_COMMITTED),
        )

    def _reset_topic(self, group_id: GroupId, topic: api.NewStartOffsetsTopic) -> api.AlteredShareOffsetsTopic:
        shape, rows = self._catalog.shape(topic.topic_name), []
        for each in sliced_rows(topic.partitions):
            try:
                if shape is None or not 0 <= each.partition < shape.partition_count:
                    raise ApiError(_E.UNKNOWN_TOPIC_OR_PARTITION, "The topic or the partition does not exist.")
                group, membership = self._empty(group_id)
            except ApiError as error:
                if error.code not in _OF_A_ROW:
                    raise
                rows.append(
                    api.AlteredShareOffset(partition=each.partition, error_code=error.code, error_message=error.message)
                )
                continue
            membership.states.know(*shape)
            # As in Kafka, -1 leaves the start to share.auto.offset.reset.
            start = snapshot.encode(each.start_offset) if each.start_offset >= 0 else b""
            membership.states.reset(shape.topic_id, each.partition, start)
            self._parts.changed(group)
            rows.append(api.AlteredShareOffset(partition=each.partition))
        if shape is None:
            return api.AlteredShareOffsetsTopic(topic_name=topic.topic_name, partitions=tuple(rows))
        return api.AlteredShareOffsetsTopic(
            topic_name=topic.topic_name, topic_id=shape.topic_id, partitions=tuple(rows)
        )

    def delete(
        self, request: api.DeleteShareGroupOffsets
    ) -> api.DeleteShareGroupOffsetsResponse | asyncio.Future[api.DeleteShareGroupOffsetsResponse]:
        """May pause, as `reset`."""
        _, membership = self._empty(request.group_id)
        topics: list[api.DeletedShareOffsetsTopic] = []

        def failed(code: ErrorCode, message: str = _NOT_COMMITTED) -> api.DeleteShareGroupOffsetsResponse:
            membership.unconfirmed_deletions.update([each.topic_id for each in topics if not each.error_code])
            return api.DeleteShareGroupOffsetsResponse(error_code=code, error_message=message)

        try:
            for name in sliced(request.topic_names):
                topics.append(self._delete_topic(request.group_id, name))  # noqa: PERF401 - a failure needs the earlier rows
            group, _ = self._groups.existing(request.group_id)
        except ApiError as error:
            return failed(error.code, error.message)
        return self._groups.once_committed(group, api.DeleteShareGroupOffsetsResponse(topics=tuple(topics)), failed)

    def _delete_topic(self, group_id: GroupId, name: str) -> api.DeletedShareOffsetsTopic:
        shape = self._catalog.shape(name)
        try:
            group, membership = self._empty(group_id)
            known = membership.states.first_counts
            if shape is None or not (shape.topic_id in known or shape.topic_id in membership.unconfirmed_deletions):
                raise ApiError(_E.UNKNOWN_TOPIC_OR_PARTITION, "The group has no offsets of this topic.")
        except ApiError as error:
            if error.code not in _OF_A_ROW:
                raise
            return api.DeletedShareOffsetsTopic(topic_name=name, error_code=error.code, error_message=error.message)
        if shape.topic_id in known:
            membership.states.forget(shape.topic_id)
        membership.unconfirmed_deletions.discard(shape.topic_id)
        membership.former.names.discard(name)
        self._parts.changed(group)
        return api.DeletedShareOffsetsTopic(topic_name=name, topic_id=shape.topic_id)

    def _empty(self, group_id: GroupId, *, creates: bool = False) -> tuple[Group, ShareMembership]:
        group, membership = self._groups.changeable(group_id, creates=creates)
        if membership.by_id:
            raise ApiError(_E.NON_EMPTY_GROUP, "The group has members. Stop them first.")
        return group, membership

    # Background work

    def tidy(self) -> None:
        """Forget deleted groups and topics. May pause."""
        parts = self._parts
        for group_id in sliced(list(parts.share_groups)):
            try:
                group, membership = self._groups.changeable(group_id)
            except ApiError as error:
                if error.code is _E.GROUP_ID_NOT_FOUND:
                    parts.share_groups.pop(group_id, None)
                continue
            states = membership.states
            for topic_id in sliced(list(states.first_counts)):
                is_deleted = self._catalog.name_of(topic_id) is None and topic_id in states.first_counts
                if is_deleted and not membership.is_dead and group in parts.groups:
                    states.forget(topic_id)
                    parts.changed(group)
