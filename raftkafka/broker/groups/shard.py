"""Coordinates the groups of one partition of `__consumer_offsets` while this broker leads it.

Layer 3. Drives the pure groups: supplies the time, appends their records and delivers their responses. Requests are
served only after the log is loaded up to the high watermark (I11), and only while that leadership lasts.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Callable, Iterable, Iterator
from typing import Any, Final

from raftkafka.broker import background
from raftkafka.broker.coordinators.log import CoordinatorLog, Encoded
from raftkafka.broker.coordinators.timers import Timers, awaited
from raftkafka.broker.groups.offset_writer import OffsetWriter
from raftkafka.broker.turns import in_slices
from raftkafka.group.commits import CommitPlan
from raftkafka.group.effects import (
    Answer,
    AssignmentOf,
    Client,
    Effect,
    GroupLimits,
    GroupState,
    Now,
    Store,
    Ticket,
)
from raftkafka.group.group import Group
from raftkafka.group.loading import LoadedGroups
from raftkafka.group.records import GroupLogRecord, GroupRecord
from raftkafka.group.table import GroupTable
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitResponse,
    OffsetFetchGroup,
    OffsetFetchGroupResponse,
)
from raftkafka.model.api.group_members import (
    Heartbeat,
    JoinGroup,
    JoinGroupResponse,
    LeaveGroup,
    LeaveGroupResponse,
    LeftMember,
    SyncGroup,
    SyncGroupResponse,
)
from raftkafka.model.api.groups import DescribedGroup
from raftkafka.model.api.member_software import MemberSoftware
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import NO_MEMBER, GroupId, MemberId
from raftkafka.model.settings.values import GroupSettings
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock

_log = logging.getLogger("raftkafka.groups")

LOAD_RETRY_S: Final = 1.0

SCAN_GAP_S: Final = 0.0001
"""For each member of a group, the least time between two searches for expired sessions. Otherwise members that expire
one after another would each cost a search.
"""

GROUPS_MAX: Final = 100_000
"""Maximum groups per partition. Requests for further groups get a retriable error."""

_NONE: Final = ErrorCode.NONE


class GroupShard:
    """`offsets` exists once the shard is loaded. `rebalances` counts the generations that it has started."""

    offsets: OffsetWriter

    def __init__(
        self,
        *,
        log: CoordinatorLog[GroupLogRecord],
        settings: GroupSettings,
        clock: Clock,
        new_uuid: Callable[[], str],
        topic_exists: Callable[[str], bool],
    ) -> None:
        self.log = log
        self.is_loaded = False
        self.rebalances = 0
        self._settings = settings
        self._clock = clock
        self._new_uuid = new_uuid
        self._topic_exists = topic_exists
        self._loop = asyncio.get_running_loop()
        self._limits = GroupLimits(
            min_session_timeout_ms=settings.min_session_timeout_ms,
            max_session_timeout_ms=settings.max_session_timeout_ms,
            initial_rebalance_delay_ms=settings.initial_rebalance_delay_ms,
            max_size=settings.max_size,
        )
        self._groups = GroupTable(self._limits)
        self._ended_meanwhile: list[tuple[int, bool]] = []
        """Transactions whose markers were committed during loading. The load may have stopped before those markers."""
        self._deleted_meanwhile: set[str] = set()
        self._timers: Timers[GroupId] = Timers(self._time_is_up)
        self._waiting: dict[Ticket, asyncio.Future[Any]] = {}
        self._tickets = 0
        self._closed = False
        self._loading: asyncio.Task[None] | None = None

    def __iter__(self) -> Iterator[Group]:
        return iter(self._groups)

    # Loading and closing

    def start(self) -> None:
        """Load the log once its current contents are committed. They include everything that the previous coordinator
        acknowledged.
        """
        self.log.when_committed(self._begin_loading)

    def close(self) -> None:
        """Stop coordinating. The log itself fails the requests that wait for a commit."""
        self._closed = True
        if self._loading is not None:
            self._loading.cancel()
        self._timers.stop()
        if self.is_loaded:
            self.offsets.close()
        self.log.outcomes.add(self._unload)

    def _unload(self) -> None:
        for group in sliced(self._groups):
            self._perform(group, group.membership.abandon(ErrorCode.NOT_COORDINATOR))
        self._groups.release()

    def _begin_loading(self, code: ErrorCode) -> None:
        if code is _NONE and not self._closed:
            self._loading = background.start(self._load(), name=f"loading of {self.log.partition}")

    async def _load(self) -> None:
        began = self._loop.time()
        while True:
            loaded = LoadedGroups(self._limits)
            try:
                await self.log.load(loaded)
                break
            except (StorageError, CorruptionError) as error:
                # As in a fetch, take this replica offline so that an intact one becomes the coordinator.
                self.log.partition.take_offline(error)
                return
            except ApiError as error:
                _log.error("%s: the groups cannot be read: %s", self.log.partition, error)
                await sleep(LOAD_RETRY_S)
        table = await in_slices(loaded.groups, self._now())
        self.log.outcomes.add(self._begin_serving, table)
        if loaded.unreadable:
            _log.error("%s: skipped %d records that are not group records", self.log.partition, loaded.unreadable)
        took_ms = (self._loop.time() - began) * 1000
        _log.debug(
            "%s: coordinator of %d groups with %d offsets, read in %.0f ms",
            self.log.partition,
            len(table),
            loaded.offsets,
            took_ms,
        )

    def _begin_serving(self, table: GroupTable) -> None:
        for producer_id, commits in self._ended_meanwhile:
            table.end_transaction(producer_id, commits=commits)
        self._ended_meanwhile.clear()
        # These topics may have been deleted while there was no coordinator.
        gone = [topic for topic in sliced(table.topics) if not self._topic_exists(topic)]
        if self._closed:
            return
        self._groups = table
        self.offsets = OffsetWriter(log=self.log, groups=table, settings=self._settings, now=self._now)
        self.is_loaded = True
        self.topics_deleted(self._deleted_meanwhile.union(gone))
        for group in sliced(table):
            self._arm(group)

    def topics_deleted(self, names: set[str]) -> None:
        if self.is_loaded:
            self.offsets.topics_deleted(names)
        else:
            self._deleted_meanwhile |= names

    def transaction_ended(self, producer_id: int, *, commits: bool) -> None:
        """Called when a transaction's marker is committed in the log."""
        self.log.outcomes.add(self._end_transaction, producer_id, commits=commits)

    def _end_transaction(self, producer_id: int, *, commits: bool) -> None:
        if self.is_loaded:
            self._groups.end_transaction(producer_id, commits=commits)
        else:
            self._ended_meanwhile.append((producer_id, commits))

    # Members

    def join(self, request: JoinGroup, client: Client) -> asyncio.Future[JoinGroupResponse]:
        ticket, answer = self._wait_for_answer()
        group = self._groups.get(request.group_id)
        if group is None:
            refusal = self._why_no_new_group(request)
            if refusal is not _NONE:
                answer.set_result(JoinGroupResponse(error_code=refusal, member_id=request.member_id))
                del self._waiting[ticket]
                return answer
            group = self._groups.made(request.group_id)
        name = client.client_id if request.group_instance_id is None else request.group_instance_id
        effects = group.membership.join(
            request, ticket, client=client, new_member_id=MemberId(f"{name}-{self._new_uuid()}"), now=self._now()
        )
        self._perform(group, effects)
        return answer

    def _why_no_new_group(self, request: JoinGroup) -> ErrorCode:
        if not self._limits.allows_session(request.session_timeout_ms):
            return ErrorCode.INVALID_SESSION_TIMEOUT
        if request.member_id != NO_MEMBER:
            return ErrorCode.UNKNOWN_MEMBER_ID
        return ErrorCode.COORDINATOR_NOT_AVAILABLE if len(self._groups) >= GROUPS_MAX else _NONE

    def sync(self, request: SyncGroup) -> asyncio.Future[SyncGroupResponse]:
        ticket, answer = self._wait_for_answer()
        group = self._groups.get(request.group_id)
        if group is None:
            answer.set_result(SyncGroupResponse(error_code=ErrorCode.UNKNOWN_MEMBER_ID))
            del self._waiting[ticket]
            return answer
        self._perform(group, group.membership.sync(request, ticket, now=self._now()))
        return answer

    def heartbeat(self, request: Heartbeat) -> ErrorCode:
        group = self._groups.get(request.group_id)
        if group is None:
            return ErrorCode.UNKNOWN_MEMBER_ID
        # A heartbeat only extends deadlines, so the existing timer fires early and is set again.
        return group.membership.heartbeat(
            request.member_id, request.group_instance_id, request.generation_id, now=self._now()
        )

    def leave(self, request: LeaveGroup) -> LeaveGroupResponse | asyncio.Future[LeaveGroupResponse]:
        """When the last member leaves, the response waits until the empty group is committed. Otherwise the next
        coordinator could restore that member, and the member's successor would wait for its session to expire.
        """
        group = self._groups.get(request.group_id)
        had_members = group is not None and bool(group.membership.members)
        left: list[LeftMember] = []
        for each in sliced(request.members):
            if self._closed:
                return LeaveGroupResponse(error_code=ErrorCode.NOT_COORDINATOR)
            error = ErrorCode.UNKNOWN_MEMBER_ID
            if group is not None:
                error, effects = group.membership.leave(
                    each.member_id, each.group_instance_id, each.reason, now=self._now()
                )
                self._perform(group, effects)
            left.append(
                LeftMember(member_id=each.member_id, group_instance_id=each.group_instance_id, error_code=error)
            )
        response = LeaveGroupResponse(members=tuple(left))
        if not had_members or group is None or group.membership.members:
            return response
        # The members have left even if the commit fails, and clients do not retry.
        answer, settle = awaited(lambda _: response, timeout_s=self._commit_timeout_s)
        self.log.when_committed(settle)
        return answer

    # Offsets

    def commit(
        self, request: OffsetCommit, plan: CommitPlan, rows: Encoded, producer: tuple[int, int] | None = None
    ) -> OffsetCommitResponse | asyncio.Future[OffsetCommitResponse]:
        """`rows` are the plan's records. With a `producer` (id and epoch), they take effect when its transaction
        commits.
        """
        group = self._groups.get(request.group_id)
        if group is None:
            if request.generation_id >= 0:
                return plan.refused(ErrorCode.ILLEGAL_GENERATION)
            if len(self._groups) >= GROUPS_MAX:
                return plan.refused(ErrorCode.COORDINATOR_NOT_AVAILABLE)
            group = self._groups.made(request.group_id)
        error = group.membership.may_commit(
            request.member_id,
            request.group_instance_id,
            request.generation_id,
            now=self._now(),
            in_transaction=producer is not None,
        )
        if error is not _NONE:
            return plan.refused(error)
        if not plan.records:
            return plan.stored(_NONE)
        answer, settle = awaited(plan.stored, timeout_s=self._commit_timeout_s)
        self.offsets.commit(group, plan.records, rows, producer, settle)
        return answer

    def fetch(self, wanted: OffsetFetchGroup, *, require_stable: bool = False) -> OffsetFetchGroupResponse:
        group = self._groups.get(wanted.group_id)
        return (group or Group(wanted.group_id, self._limits)).fetch(wanted, require_stable=require_stable)

    # Groups

    def described(self, group_id: GroupId, *, include_history: bool) -> DescribedGroup:
        group = self._groups.get(group_id)
        if group is None:
            return DescribedGroup(group_id=group_id, group_state="Dead")
        return group.described(include_history=include_history)

    def software(self, group_id: GroupId) -> tuple[MemberSoftware, ...]:
        group = self._groups.get(group_id)
        members = () if group is None else group.membership.members
        return tuple(
            [
                MemberSoftware(member_id=each.member_id, name=each.software[0], version=each.software[1])
                for each in members
            ]
        )

    # Effects of the groups

    def _perform(self, group: Group, effects: Iterable[Effect]) -> None:
        self.rebalances += group.membership.take_rebalances()
        for effect in effects:
            if isinstance(effect, Answer):
                self._resolve(effect)
            else:
                self._store(group, effect)
        self._arm(group)

    def _resolve(self, answer: Answer) -> None:
        future = self._waiting.pop(answer.ticket, None)
        if future is not None and not future.done():
            future.set_result(answer.response)

    def _store(self, group: Group, store: Store) -> None:
        settled = False

        def settle(code: ErrorCode) -> None:
            nonlocal settled
            if settled or self._closed:
                return
            settled = True
            if code is ErrorCode.INVALID_COMMIT_OFFSET_SIZE:
                code = ErrorCode.UNKNOWN_SERVER_ERROR
            timer.cancel()
            membership = group.membership
            self._perform(group, membership.stored(store.purpose, code, now=self._now()))
            if isinstance(store.purpose, AssignmentOf) and membership.state is GroupState.STABLE:
                _log.info(
                    "%s: generation %d of %d members is assigned by %s",
                    group.group_id,
                    membership.generation,
                    len(membership.members),
                    membership.leader,
                    extra={"group": group.group_id},
                )

        # On timeout the rebalance restarts, and its record follows this one.
        timer = self._loop.call_later(self._commit_timeout_s, lambda: settle(ErrorCode.COORDINATOR_NOT_AVAILABLE))
        # Encoding cannot pause, and the subscriptions of a large group may be a hundred times as large as a batch.
        least_bytes = sum([len(each.subscription) + len(each.assignment) for each in store.value.members])
        rows: Encoded | None = [] if least_bytes > self.log.batch_max_bytes else None
        self.log.append([GroupRecord(group_id=group.group_id, value=store.value)], settle, rows=rows)

    # Timers and waiting requests

    def _arm(self, group: Group) -> None:
        self._timers.set(group.group_id, group.membership.due_s)

    def _time_is_up(self, group_id: GroupId) -> None:
        group = self._groups.get(group_id)
        if group is not None:
            now = self._now()
            self._perform(group, group.membership.expire(now, gap_s=SCAN_GAP_S * len(group.membership.members)))

    def _wait_for_answer(self) -> tuple[Ticket, asyncio.Future[Any]]:
        self._tickets += 1
        ticket = Ticket(self._tickets)
        answer: asyncio.Future[Any] = self._loop.create_future()
        self._waiting[ticket] = answer
        return ticket, answer

    @property
    def _commit_timeout_s(self) -> float:
        return self._settings.offsets_commit_timeout_ms / 1000

    def _now(self) -> Now:
        return Now(loop_s=self._loop.time(), wall_ms=self._clock.now_ms())
