"""Coordinates the groups of one partition of `__consumer_offsets` while this broker leads it.

Loads the groups, and passes each request to the driver for the group's kind. Requests are served only after the
log is loaded up to the high watermark (I11), and only while that leadership lasts.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from typing import Any, Final

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.responses.timeouts import Timeouts
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.common.awaited import CommitWait
from raftkafka.coordinators.common.log import CoordinatorLog, Encoded
from raftkafka.coordinators.groups.classic_groups import ClassicGroups
from raftkafka.coordinators.groups.consumer_groups import ConsumerGroups, Soon
from raftkafka.coordinators.groups.offset_writer import OffsetWriter
from raftkafka.coordinators.groups.parts import NodeParts, ShardParts
from raftkafka.coordinators.groups.share_groups import ShareGroups
from raftkafka.coordinators.groups.share_states import ShareStateKeeper
from raftkafka.coordinators.rules.groups.classic.membership import ClassicMembership
from raftkafka.coordinators.rules.groups.consumer import classic_members, descriptions
from raftkafka.coordinators.rules.groups.consumer.commits import (
    IsOutdated,
    outdated_commits,
    why_not_commit,
    why_not_fetch,
)
from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.effects import Client
from raftkafka.coordinators.rules.groups.group import Group, StartOf, from_zero
from raftkafka.coordinators.rules.groups.live_topics import LiveTopics
from raftkafka.coordinators.rules.groups.loading import LoadedGroups
from raftkafka.coordinators.rules.groups.records import GroupLogRecord
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.coordinators.rules.groups.table import GroupTable
from raftkafka.metadata.image import Topic
from raftkafka.model.api import group_members
from raftkafka.model.api.committed_offsets import (
    OffsetFetchGroup,
    OffsetFetchGroupResponse,
)
from raftkafka.model.api.consumer_groups import DescribedConsumerGroup
from raftkafka.model.api.groups import DescribedGroup
from raftkafka.model.api.member_software import MemberSoftware
from raftkafka.model.commit_table import CommitTable, Stage
from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES, fitted
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_MEMBER, GroupId, MemberId, TopicId
from raftkafka.model.slices import sliced

_log = logging.getLogger("raftkafka.groups")

MEMBER_SUFFIX_BYTES: Final = 37
"""A classic member's id is its instance id or client id, a dash and a UUID."""
COMMIT_KNOWS_EPOCHS_FROM: Final = 9
"""The first version of Kafka's OffsetCommit for members with the consumer protocol (KIP-848)."""
BRIEF_PARTS_MAX: Final = 128
"""A commit with so many rows takes about a millisecond, so it needs no pause."""

_NONE: Final = ErrorCode.NONE


class _AppendedCommit(CommitWait):
    """Gives the outcome of an append to the rows of its table."""

    __slots__ = ("_table",)

    def __init__(self, table: CommitTable, timeouts: Timeouts, timeout_s: float) -> None:
        self._table = table
        CommitWait.__init__(self, timeouts, timeout_s)

    def _finish(self, code: ErrorCode) -> None:
        if code is _NONE:
            self._table.finish()
        else:
            self._table.refuse(code, Stage.ACCEPTED)


class GroupShard:
    """`offsets` exists once the shard is loaded. The methods for members raise ApiError for some refusals.

    `topic_ids` are those of the image in which this broker takes over.
    """

    offsets: OffsetWriter

    def __init__(self, node: NodeParts, log: CoordinatorLog[GroupLogRecord], topic_ids: Mapping[str, TopicId]) -> None:
        self.log = log
        self.is_loaded = False
        self.parts = ShardParts(node, log, self._time_is_up)
        self.classic = ClassicGroups(self.parts)
        self.consumers = ConsumerGroups(self.parts, self.classic)
        self.shares = ShareGroups(self.parts)
        self.share_states = ShareStateKeeper(self.parts, self.shares)
        self._topics = node.catalog
        self._live = LiveTopics(lambda: node.catalog.image.topic_ids, topic_ids, node.catalog.growth_of)
        self._ended_meanwhile: list[tuple[int, bool]] = []
        """Transactions whose markers were committed during loading. The load may have stopped before those markers."""
        self._loading: asyncio.Task[None] | None = None

    @property
    def rebalances(self) -> int:
        return self.parts.rebalances

    def __iter__(self) -> Iterator[Group]:
        return iter(self.parts.groups)

    # Loading and closing

    def start(self) -> None:
        """Load the log once its current contents are committed. They include everything that the previous coordinator
        acknowledged.
        """
        self.log.when_committed(self._begin_loading)

    def close(self) -> None:
        """Stop coordinating. The log itself fails the requests that wait for a commit."""
        self.parts.close()
        if self._loading is not None:
            self._loading.cancel()
        if self.is_loaded:
            self.offsets.close()
        self.log.outcomes.add(self._unload)

    def _unload(self) -> None:
        for group in sliced(self.parts.groups):
            if isinstance(group.membership, ClassicMembership):
                self.classic.abandon(group, group.membership, ErrorCode.NOT_COORDINATOR)
        self.parts.groups.release()

    def _begin_loading(self, code: ErrorCode) -> None:
        if code is _NONE and not self.parts.closed:
            self._loading = background.start(TaskKind.GROUP_LOAD, self._load, of=self.log.partition)

    async def _load(self) -> None:
        parts, began = self.parts, self.parts.loop_time()
        new_state = partial(
            LoadedGroups,
            parts.limits,
            self._session_timeout_of,
            lambda group_id: parts.share_settings_of(group_id).session_timeout_ms,
            live=self._live,
            offsets_topic_id=self.log.partition.topic_partition.topic_id,
        )
        loaded = await self.log.load_or_retry(new_state)
        if loaded is None:
            return
        await in_slices(self._live.keep_only, loaded.topics_without_ids)
        table = await in_slices(loaded.groups, parts.now())
        self.log.outcomes.add(self._begin_serving, table, loaded.leftovers)
        if loaded.unreadable:
            _log.error("%s: skipped %d records that are not group records", self.log.partition, loaded.unreadable)
        took_ms = (parts.loop_time() - began) * 1000
        _log.debug(
            "%s: coordinator of %d groups with %d offsets, read in %.0f ms",
            self.log.partition,
            len(table),
            loaded.offsets,
            took_ms,
        )

    def _session_timeout_of(self, group_id: GroupId) -> int:
        return self.parts.settings_of(group_id).session_timeout_ms

    def _begin_serving(self, table: GroupTable, leftovers: list[GroupLogRecord]) -> None:
        parts = self.parts
        for producer_id, commits in self._ended_meanwhile:
            table.end_transaction(producer_id, commits=commits)
        self._ended_meanwhile.clear()
        if parts.closed:
            return
        parts.groups = table
        if leftovers:
            parts.journal.write(leftovers)
        self.offsets = OffsetWriter(
            log=self.log, journal=parts.journal, groups=table, settings=parts.node.settings, now=parts.now
        )
        self.is_loaded = True
        for group in sliced(table):
            with background.contained(TaskKind.GROUP_TIMER, of=group.group_id):
                parts.changed(group)

    def topics_changed(self, *, deleted: set[str], grown: set[str]) -> None:
        """A shard that is still loading finds their offsets afterwards."""
        self._live.forget(deleted)
        if self.is_loaded:
            self.offsets.topics_changed(deleted | grown)

    def transaction_ended(self, producer_id: int, *, commits: bool) -> None:
        """Called when a transaction's marker is committed in the log."""
        self.log.outcomes.add(self._end_transaction, producer_id, commits=commits)

    def _end_transaction(self, producer_id: int, *, commits: bool) -> None:
        if self.is_loaded:
            self.parts.groups.end_transaction(producer_id, commits=commits)
        else:
            self._ended_meanwhile.append((producer_id, commits))

    def _time_is_up(self, group_id: GroupId) -> None:
        if (group := self.parts.groups.get(group_id)) is None:
            return
        if isinstance(membership := group.membership, ClassicMembership):
            self.classic.expire(group, membership)
        elif isinstance(membership, ShareMembership):
            self.shares.expire(group, membership)
        else:
            self.consumers.expire(group, membership)

    def renew_session(self, group_id: GroupId, member_id: MemberId) -> None:
        if (group := self.parts.groups.get(group_id)) is None:
            return
        if isinstance(membership := group.membership, ClassicMembership):
            if (classic := membership.members.get(member_id)) is not None:
                membership.deadlines.renew_session(classic, self.parts.now())
        elif isinstance(membership, ConsumerMembership):
            member = membership.members.get(member_id)
            if member is not None and member.holding.epoch >= 0:
                membership.heard(member, self._session_timeout_of(group_id), self.parts.loop_time())

    # Members with the classic protocol

    def join(self, request: group_members.JoinGroup, client: Client) -> Soon[group_members.JoinGroupResponse]:
        parts = self.parts
        if not parts.limits.allows_session(request.session_timeout_ms):
            raise ApiError(ErrorCode.INVALID_SESSION_TIMEOUT, "the session timeout is out of range")
        group = parts.groups.get(request.group_id)
        is_vacant = group is None or (isinstance(group.membership, ConsumerMembership) and group.membership.is_idle)
        if is_vacant and request.member_id != NO_MEMBER:
            raise ApiError(ErrorCode.UNKNOWN_MEMBER_ID, "the group has no members")
        group = parts.group(request.group_id)
        if is_vacant and isinstance(group.membership, ConsumerMembership):
            self.consumers.make_classic(group, group.membership)
        name = client.client_id if request.group_instance_id is None else request.group_instance_id
        new_member_id = MemberId(f"{fitted(name, STRING_MAX_BYTES - MEMBER_SUFFIX_BYTES)}-{parts.node.new_uuid()}")
        if isinstance(membership := group.membership, ClassicMembership):
            return self.classic.join(group, membership, request, client, new_member_id)
        if isinstance(membership, ShareMembership):
            raise ApiError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, "the group is a share group")
        return self.consumers.join(group, membership, request, client, new_member_id)

    def sync(self, request: group_members.SyncGroup) -> Soon[group_members.SyncGroupResponse]:
        group = self.parts.groups.get(request.group_id)
        if group is None or isinstance(membership := group.membership, ShareMembership):
            return group_members.SyncGroupResponse(error_code=ErrorCode.UNKNOWN_MEMBER_ID)
        if isinstance(membership, ClassicMembership):
            return self.classic.sync(group, membership, request)
        return self.consumers.sync(group, membership, request)

    def heartbeat(self, request: group_members.Heartbeat) -> ErrorCode:
        group = self.parts.groups.get(request.group_id)
        if group is None or isinstance(membership := group.membership, ShareMembership):
            return ErrorCode.UNKNOWN_MEMBER_ID
        if isinstance(membership, ConsumerMembership):
            return self.consumers.classic_heartbeat(group, membership, request)
        # A heartbeat only extends deadlines, so the existing timer fires early and is set again.
        return membership.heartbeat(
            request.member_id, request.group_instance_id, request.generation_id, now=self.parts.now()
        )

    def leave(self, request: group_members.LeaveGroup) -> Soon[group_members.LeaveGroupResponse]:
        """When the last member leaves, the response waits until the empty group is committed. Otherwise the next
        coordinator could restore that member, and the member's successor would wait for its session to expire.
        """
        group = self.parts.groups.get(request.group_id)
        had_members = group is not None and bool(group.membership.members)
        left = [
            group_members.LeftMember(
                member_id=each.member_id, group_instance_id=each.group_instance_id, error_code=self._leave(group, each)
            )
            for each in sliced(request.members)
        ]
        response = group_members.LeaveGroupResponse(members=tuple(left))
        if group is not None and isinstance(group.membership, ConsumerMembership):
            self.consumers.after_departures(group, group.membership)
            return self.consumers.once_committed(
                group, response, lambda code: group_members.LeaveGroupResponse(error_code=code)
            )
        if not had_members or group is None or group.membership.members:
            return response
        # The members have left even if the commit fails, and clients do not retry.
        answer, settle = self.log.awaited(lambda _: response, timeout_s=self.parts.commit_timeout_s)
        self.parts.journal.in_turn(lambda _: self.log.when_committed(settle))
        return answer

    def _leave(self, group: Group | None, leaving: group_members.LeavingMember) -> ErrorCode:
        self.parts.check_open()
        if group is None or isinstance(membership := group.membership, ShareMembership):
            return ErrorCode.UNKNOWN_MEMBER_ID
        if isinstance(membership, ClassicMembership):
            return self.classic.leave(group, membership, leaving)
        try:
            classic_members.leave(membership, leaving, self.parts.now())
        except ApiError as error:
            return error.code
        self.parts.changed(group)
        return _NONE

    # Offsets

    def commit(self, table: CommitTable, encoded: Encoded) -> None:
        """Append the records of a checked table if the group allows it, and finish the table with the outcome. Never pauses."""
        group = self._admit_commit(table)
        if not isinstance(group, Group):
            table.refuse(group, Stage.FOUND)
        elif not table.records:
            table.finish()
        else:
            transaction, table.is_waiting = table.transaction, True
            producer = None if transaction is None else (transaction.producer_id, transaction.producer_epoch)
            wait = _AppendedCommit(table, self.log.timeouts, self.parts.commit_timeout_s)
            is_brief = producer is None and table.parts <= BRIEF_PARTS_MAX
            self.offsets.commit(group, table.records, encoded, producer, wait.settle, is_brief=is_brief)

    def _admit_commit(self, request: CommitTable) -> Group | ErrorCode:
        """The group, if it allows the commit. This may create the group, or renew the member's session."""
        in_transaction = request.transaction is not None
        if (group := self.parts.groups.get(request.group_id)) is None:
            if request.generation_id >= 0:
                return ErrorCode.ILLEGAL_GENERATION
            try:
                group = self.parts.group(request.group_id)
            except ApiError as refusal:
                return refusal.code
        if isinstance(membership := group.membership, ClassicMembership):
            error = membership.may_commit(
                request.member_id,
                request.group_instance_id,
                request.generation_id,
                now=self.parts.now(),
                in_transaction=in_transaction,
            )
        elif isinstance(membership, ConsumerMembership):
            error = why_not_commit(
                membership,
                request,
                request.records,
                self._topics,
                in_transaction=in_transaction,
                knows_epochs=not 0 <= request.kafka_version < COMMIT_KNOWS_EPOCHS_FROM,
            )
        else:
            error = ErrorCode.GROUP_ID_NOT_FOUND
        return group if error is _NONE else error

    def known_partitions(self, group_id: GroupId, topic: Topic) -> int:
        """The number of partitions that a commit of this group stores with its offsets (`added_partitions`)."""
        if len(topic.growth) > 1:
            group, growth = self.parts.groups.get(group_id), self._topics.growth_of(topic.name)
            if group is not None and growth is not None:
                return group.offsets.known_partitions(topic.name, growth)
        return len(topic.partitions)

    def outdated_commits(self, request: CommitTable) -> IsOutdated | None:
        """Only a consumer group knows the ids of the topics that a member reads."""
        group = self.parts.groups.get(request.group_id)
        if group is None or not isinstance(group.membership, ConsumerMembership):
            return None
        return outdated_commits(group.membership, request.member_id, self._topics)

    def fetch(
        self, wanted: OffsetFetchGroup, *, require_stable: bool = False, start_of: StartOf = from_zero
    ) -> OffsetFetchGroupResponse:
        group = self.parts.groups.get(wanted.group_id) or Group(wanted.group_id, self.parts.limits)
        if isinstance(group.membership, ConsumerMembership) and (code := why_not_fetch(group.membership, wanted)):
            return OffsetFetchGroupResponse(group_id=wanted.group_id, error_code=code)
        return group.fetch(wanted, require_stable=require_stable, start_of=start_of)

    # Descriptions

    def described(self, group_id: GroupId, *, include_history: bool, of_any_kind: bool = False) -> DescribedGroup:
        """With `of_any_kind`, a consumer group is described as if it were a classic one. May pause."""
        group = self.parts.groups.get(group_id)
        if group is None:
            return DescribedGroup(group_id=group_id, group_state="Dead")
        if of_any_kind and isinstance(membership := group.membership, ConsumerMembership):
            assignors = self.parts.settings_of(group_id).assignors
            return descriptions.described_as_classic(
                membership, self._topics, assignors, include_history=include_history
            )
        return group.described(include_history=include_history)

    def described_consumers(self, group_id: GroupId, *, include_history: bool) -> tuple[Group, DescribedConsumerGroup]:
        """May pause. Raises ApiError."""
        group, membership = self.consumers.existing(group_id)
        assignors, now = self.parts.settings_of(group_id).assignors, self.parts.now()
        return group, descriptions.described(
            membership, self._topics, assignors, include_history=include_history, now=now
        )

    def software(self, group_id: GroupId) -> tuple[MemberSoftware, ...]:
        group = self.parts.groups.get(group_id)
        members: Iterable[Any] = () if group is None else group.membership.members
        return tuple(
            [
                MemberSoftware(member_id=each.member_id, name=each.software[0], version=each.software[1])
                for each in members
            ]
        )
