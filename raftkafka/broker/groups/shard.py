"""Coordinates the groups of one partition of `__consumer_offsets` while this broker leads it.

Layer 3. Drives the pure groups: supplies the time, appends their records and delivers their responses. Requests are
served only after the log is loaded up to the high watermark (I11), and only while that leadership lasts.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import Any, Final

from raftkafka.broker import background
from raftkafka.broker.coordinators.log import CoordinatorLog, Settle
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
from raftkafka.group.records import GroupLogRecord, GroupRecord, OffsetRecord
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitPartitionResponse,
    OffsetCommitResponse,
    OffsetCommitTopicResponse,
    OffsetDelete,
    OffsetDeleteResponse,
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
from raftkafka.ports.clock import Clock

_log = logging.getLogger("raftkafka.groups")

RECORDS_PER_BATCH: Final = 500
"""Maximum number of tombstones per append."""

LOAD_RETRY_S: Final = 1.0
GROUPS_PER_TURN: Final = 100

GROUPS_MAX: Final = 100_000
"""Maximum groups per partition. Requests for further groups get a retriable error."""

_NONE: Final = ErrorCode.NONE


class GroupShard:
    """`commits` counts offsets since the shard was loaded; for the metrics."""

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
        self.commits = 0
        self._settings = settings
        self._clock = clock
        self._new_uuid = new_uuid
        self._topic_exists = topic_exists
        self._rebalances_of_forgotten = 0
        self._loop = asyncio.get_running_loop()
        self._limits = GroupLimits(
            min_session_timeout_ms=settings.min_session_timeout_ms,
            max_session_timeout_ms=settings.max_session_timeout_ms,
            initial_rebalance_delay_ms=settings.initial_rebalance_delay_ms,
            max_size=settings.max_size,
        )
        self._groups: dict[GroupId, Group] = {}
        self._in_transactions: dict[int, set[GroupId]] = {}
        """Groups with offsets in open transactions, by producer id."""
        self._ended_meanwhile: list[tuple[int, bool]] = []
        """Transactions whose markers were committed during loading. The load may have stopped before those markers."""
        self._timers: dict[GroupId, tuple[float, asyncio.Handle]] = {}
        """Timers with their deadlines, stored here because uvloop returns a plain handle for a timer that is already
        due.
        """
        self._waiting: dict[Ticket, asyncio.Future[Any]] = {}
        self._tickets = 0
        self._closed = False
        self._loading: asyncio.Task[None] | None = None

    def __iter__(self) -> Iterator[Group]:
        return iter(list(self._groups.values()))

    @property
    def rebalances(self) -> int:
        """The number of generations that this shard has started."""
        return self._rebalances_of_forgotten + sum(group.membership.rebalances for group in self._groups.values())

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
        for _, timer in self._timers.values():
            timer.cancel()
        self._timers.clear()
        for group in self._groups.values():
            for effect in group.membership.abandon(ErrorCode.NOT_COORDINATOR):
                if isinstance(effect, Answer):
                    self._resolve(effect)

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
        self._groups = loaded.groups(self._now())
        self._in_transactions = loaded.in_transactions
        self.is_loaded = True
        for producer_id, commits in self._ended_meanwhile:
            self.transaction_ended(producer_id, commits=commits)
        self._ended_meanwhile.clear()
        for group in self:
            self._arm(group)
        topics = {topic for group in self for topic, _ in group.offsets.places}
        # These topics may have been deleted while there was no coordinator.
        self.topics_deleted(frozenset(topic for topic in topics if not self._topic_exists(topic)))
        if loaded.unreadable:
            _log.error("%s: skipped %d records that are not group records", self.log.partition, loaded.unreadable)
        took_ms = (self._loop.time() - began) * 1000
        _log.debug(
            "%s: coordinator of %d groups with %d offsets, read in %.0f ms",
            self.log.partition,
            len(self._groups),
            loaded.offsets,
            took_ms,
        )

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
            group = self._made(request.group_id)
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
        for each in request.members:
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
        answer: asyncio.Future[LeaveGroupResponse] = self._loop.create_future()

        def settle(_: ErrorCode) -> None:
            # The members have left even if the commit fails, and clients do not retry.
            if not answer.done():
                answer.set_result(response)

        self.log.when_committed(settle)
        self._bound(answer, lambda: settle(ErrorCode.COORDINATOR_NOT_AVAILABLE))
        return answer

    # Offsets

    def commit(
        self, request: OffsetCommit, producer: tuple[int, int] | None = None
    ) -> OffsetCommitResponse | asyncio.Future[OffsetCommitResponse]:
        """With a `producer` (id and epoch), the offsets take effect when its transaction commits."""
        group = self._groups.get(request.group_id)
        if group is None:
            if request.generation_id >= 0:
                return refused_commit(request, ErrorCode.ILLEGAL_GENERATION)
            if len(self._groups) >= GROUPS_MAX:
                return refused_commit(request, ErrorCode.COORDINATOR_NOT_AVAILABLE)
            group = self._made(request.group_id)
        decision = group.decide_commit(
            request,
            metadata_max_bytes=self._settings.offset_metadata_max_bytes,
            now=self._now(),
            in_transaction=producer is not None,
        )
        if not decision.records:
            return OffsetCommitResponse(topics=decision.topics)
        answer: asyncio.Future[OffsetCommitResponse] = self._loop.create_future()

        def settle(code: ErrorCode) -> None:
            if not answer.done():
                answer.set_result(OffsetCommitResponse(topics=_with_error(decision.topics, code)))

        self._append_offsets(group, decision.records, settle, producer)
        self._bound(answer, lambda: settle(ErrorCode.COORDINATOR_NOT_AVAILABLE))
        return answer

    def fetch(self, wanted: OffsetFetchGroup, *, require_stable: bool = False) -> OffsetFetchGroupResponse:
        group = self._groups.get(wanted.group_id)
        return (group or Group(wanted.group_id, self._limits)).fetch(wanted, require_stable=require_stable)

    def transaction_ended(self, producer_id: int, *, commits: bool) -> None:
        """Called when a transaction's marker is committed in the log."""
        if not self.is_loaded:
            self._ended_meanwhile.append((producer_id, commits))
            return
        for group_id in self._in_transactions.pop(producer_id, ()):
            group = self._groups.get(group_id)
            if group is not None:
                group.offsets.end_transaction(producer_id, commits=commits)

    def delete_offsets(self, request: OffsetDelete) -> OffsetDeleteResponse | asyncio.Future[OffsetDeleteResponse]:
        group = self._groups.get(request.group_id)
        if group is None:
            return OffsetDeleteResponse(error_code=ErrorCode.GROUP_ID_NOT_FOUND)
        decision = group.decide_delete_offsets(request)
        if not decision.records:
            return OffsetDeleteResponse(error_code=decision.error_code, topics=decision.topics)
        answer: asyncio.Future[OffsetDeleteResponse] = self._loop.create_future()

        def settle(code: ErrorCode) -> None:
            if not answer.done():
                failed = code is not _NONE
                answer.set_result(OffsetDeleteResponse(error_code=code, topics=() if failed else decision.topics))

        self._append_in_batches(group, decision.records, settle)
        self._bound(answer, lambda: settle(ErrorCode.COORDINATOR_NOT_AVAILABLE))
        return answer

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

    def delete(self, group_id: GroupId) -> asyncio.Future[ErrorCode]:
        answer: asyncio.Future[ErrorCode] = self._loop.create_future()
        group = self._groups.get(group_id)
        refusal = ErrorCode.GROUP_ID_NOT_FOUND if group is None else group.why_not_delete()
        if group is None or refusal is not _NONE:
            answer.set_result(refusal)
            return answer

        def settle(code: ErrorCode) -> None:
            if not answer.done():
                answer.set_result(code)

        self._append_death(group, group.deletion(), settle)
        self._bound(answer, lambda: settle(ErrorCode.COORDINATOR_NOT_AVAILABLE))
        return answer

    async def expire_offsets(self) -> None:
        """Write tombstones for expired offsets and groups."""
        for done, group in enumerate(self):
            if not self.is_loaded or not self.log.is_led:
                return
            records = group.decide_expiry(retention_ms=self._settings.offsets_retention_ms, now=self._now())
            if records:
                _log.info("%s: %d records expire", group.group_id, len(records), extra={"group": group.group_id})
            if records and isinstance(records[-1], GroupRecord):
                self._append_death(group, records, _ignore)
            elif records:
                self._append_in_batches(group, records, _ignore)
            if done % GROUPS_PER_TURN == 0:
                await sleep(0)

    def topics_deleted(self, names: frozenset[str]) -> None:
        """Remove the offsets of deleted topics, before a new topic of the same name gets any."""
        if not names:
            return
        for group in self:
            records = group.offsets_of_topics(names)
            if records:
                self._append_in_batches(group, records, _ignore)

    # Effects of the groups

    def _perform(self, group: Group, effects: Iterable[Effect]) -> None:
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
        self.log.append([GroupRecord(group_id=group.group_id, value=store.value)], settle)

    def _append_offsets(
        self, group: Group, records: Sequence[OffsetRecord], settle: Settle, producer: tuple[int, int] | None
    ) -> None:
        group.offsets.appended(records)

        def settled(code: ErrorCode) -> None:
            group.offsets.settled(records)
            if code is _NONE:
                self.commits += len(records)
                if producer is not None:
                    group.offsets.hold(producer[0], records)
                    self._in_transactions.setdefault(producer[0], set()).add(group.group_id)
                else:
                    for record in records:
                        group.offsets.apply(record)
            elif group.is_nothing and not group.membership.generation and self._groups.get(group.group_id) is group:
                self._forget(group)  # the commit that was to create it has failed
            settle(code)

        self.log.append(records, settled, producer=producer)

    def _append_in_batches(self, group: Group, records: Sequence[GroupLogRecord], settle: Settle) -> None:
        """Append tombstones. `settle` receives the result of the last batch, or of the first rejected one."""
        refused: list[ErrorCode] = []

        def settled(batch: Sequence[GroupLogRecord], last: bool, code: ErrorCode) -> None:
            if code is not _NONE:
                refused.append(code)
            elif not self._closed:
                self._apply(group, batch)
            if last:
                settle(refused[0] if refused else _NONE)

        for start in range(0, len(records), RECORDS_PER_BATCH):
            batch = records[start : start + RECORDS_PER_BATCH]
            last = start + RECORDS_PER_BATCH >= len(records)
            self.log.append(batch, partial(settled, batch, last))

    def _append_death(self, group: Group, records: Sequence[GroupLogRecord], settle: Settle) -> None:
        """Delete the group. Joins and commits are rejected from now on, so that no record can follow the tombstones."""
        group.membership.die()

        def settled(code: ErrorCode) -> None:
            if code is not _NONE:
                group.membership.revive()
            settle(code)

        self._append_in_batches(group, records, settled)

    def _apply(self, group: Group, records: Sequence[GroupLogRecord]) -> None:
        for record in records:
            if isinstance(record, OffsetRecord):
                group.offsets.apply(record)
            elif record.value is None and self._groups.get(group.group_id) is group:
                self._forget(group)

    # Helpers

    def _made(self, group_id: GroupId) -> Group:
        """As in Kafka, a group that gets no members and no offsets stays until `expire_offsets` runs."""
        group = self._groups[group_id] = Group(group_id, self._limits)
        return group

    def _forget(self, group: Group) -> None:
        del self._groups[group.group_id]
        self._rebalances_of_forgotten += group.membership.rebalances
        armed = self._timers.pop(group.group_id, None)
        if armed is not None:
            armed[1].cancel()

    def _arm(self, group: Group) -> None:
        if self._closed or self._groups.get(group.group_id) is not group:
            return
        due_s = group.membership.due_s
        armed = self._timers.get(group.group_id)
        if armed is not None:
            at_s, timer = armed
            if at_s <= due_s:
                return
            timer.cancel()
            del self._timers[group.group_id]
        if due_s < float("inf"):
            self._timers[group.group_id] = due_s, self._loop.call_at(due_s, self._time_is_up, group)

    def _time_is_up(self, group: Group) -> None:
        self._timers.pop(group.group_id, None)
        self._perform(group, group.membership.expire(self._now()))

    def _wait_for_answer(self) -> tuple[Ticket, asyncio.Future[Any]]:
        self._tickets += 1
        ticket = Ticket(self._tickets)
        answer: asyncio.Future[Any] = self._loop.create_future()
        self._waiting[ticket] = answer
        return ticket, answer

    def _bound(self, answer: asyncio.Future[Any], expire: Callable[[], None]) -> None:
        """Limit the wait for a commit. The record may still be committed later, so the client gets a retriable error
        (I18).
        """
        if not answer.done():
            timer = self._loop.call_later(self._commit_timeout_s, expire)
            answer.add_done_callback(lambda _: timer.cancel())

    @property
    def _commit_timeout_s(self) -> float:
        return self._settings.offsets_commit_timeout_ms / 1000

    def _now(self) -> Now:
        return Now(loop_s=self._loop.time(), wall_ms=self._clock.now_ms())


def refused_commit(request: OffsetCommit, code: ErrorCode) -> OffsetCommitResponse:
    """The same error for every partition."""
    topics = tuple(
        [
            OffsetCommitTopicResponse(
                name=topic.name,
                partitions=tuple(
                    [OffsetCommitPartitionResponse(partition=each.partition) for each in topic.partitions]
                ),
            )
            for topic in request.topics
        ]
    )
    return OffsetCommitResponse(topics=_with_error(topics, code))


def _with_error(
    topics: tuple[OffsetCommitTopicResponse, ...], code: ErrorCode
) -> tuple[OffsetCommitTopicResponse, ...]:
    """Set `code` on every partition that has no error yet."""
    if code is _NONE:
        return topics
    return tuple(
        [
            OffsetCommitTopicResponse(
                name=topic.name,
                partitions=tuple(
                    [
                        each
                        if each.error_code is not _NONE
                        else OffsetCommitPartitionResponse(partition=each.partition, error_code=code)
                        for each in topic.partitions
                    ]
                ),
            )
            for topic in topics
        ]
    )


def _ignore(_: ErrorCode) -> None:
    """Ignore the result: the next periodic run retries."""
