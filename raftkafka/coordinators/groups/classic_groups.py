"""Drives the classic groups of one shard: supplies the time, stores their generations and delivers their responses."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable
from typing import Any, Final

from raftkafka.coordinators.common.log import Encoded
from raftkafka.coordinators.groups.parts import SCAN_GAP_S, ShardParts
from raftkafka.coordinators.rules.groups.classic import joining
from raftkafka.coordinators.rules.groups.classic.membership import ClassicMembership
from raftkafka.coordinators.rules.groups.effects import Answer, AssignmentOf, Client, Effect, GroupState, Store, Ticket
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.records import GroupRecord
from raftkafka.model.api.group_members import JoinGroup, JoinGroupResponse, LeavingMember, SyncGroup, SyncGroupResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import MemberId

_log = logging.getLogger("raftkafka.groups")

_NONE: Final = ErrorCode.NONE


class ClassicGroups:
    """The driver of a shard's classic groups. `membership` is always the group's current one."""

    def __init__(self, parts: ShardParts) -> None:
        self._parts = parts
        self._loop = asyncio.get_running_loop()
        self._waiting: dict[Ticket, asyncio.Future[Any]] = {}
        self._tickets = 0

    def join(
        self, group: Group, membership: ClassicMembership, request: JoinGroup, client: Client, new_member_id: MemberId
    ) -> asyncio.Future[JoinGroupResponse]:
        ticket, answer = self._wait_for_answer()
        effects = joining.join(
            membership, request, ticket, client=client, new_member_id=new_member_id, now=self._parts.now()
        )
        self._perform(group, effects)
        return answer

    def sync(
        self, group: Group, membership: ClassicMembership, request: SyncGroup
    ) -> asyncio.Future[SyncGroupResponse]:
        ticket, answer = self._wait_for_answer()
        self._perform(group, membership.sync(request, ticket, now=self._parts.now()))
        return answer

    def leave(self, group: Group, membership: ClassicMembership, leaving: LeavingMember) -> ErrorCode:
        error, effects = membership.leave(
            leaving.member_id, leaving.group_instance_id, leaving.reason, now=self._parts.now()
        )
        self._perform(group, effects)
        return error

    def expire(self, group: Group, membership: ClassicMembership) -> None:
        self._perform(group, membership.expire(self._parts.now(), gap_s=SCAN_GAP_S * len(membership.members)))

    def abandon(self, group: Group, membership: ClassicMembership, error: ErrorCode) -> None:
        """Answer the joins and syncs that wait."""
        self._perform(group, membership.abandon(error))

    def _perform(self, group: Group, effects: Iterable[Effect]) -> None:
        for effect in effects:
            if isinstance(effect, Answer):
                self._resolve(effect)
            else:
                self._store(group, effect)
        self._parts.changed(group)

    def _resolve(self, answer: Answer) -> None:
        future = self._waiting.pop(answer.ticket, None)
        if future is not None and not future.done():
            future.set_result(answer.response)

    def _store(self, group: Group, store: Store) -> None:
        parts, membership = self._parts, group.membership
        assert isinstance(membership, ClassicMembership)
        settled = False

        def settle(code: ErrorCode) -> None:
            nonlocal settled
            timer.cancel()
            if settled or parts.closed or group.membership is not membership:
                return
            settled = True
            if code is ErrorCode.INVALID_COMMIT_OFFSET_SIZE:
                code = ErrorCode.UNKNOWN_SERVER_ERROR
            self._perform(group, membership.stored(store.purpose, code, now=parts.now()))
            if isinstance(store.purpose, AssignmentOf) and membership.state is GroupState.STABLE:
                _log.info(
                    "%s: generation %d of %d members is assigned by %s",
                    group.group_id,
                    membership.generation,
                    len(membership.members),
                    membership.leader,
                    extra={"group": group.group_id},
                )

        def append(refusal: ErrorCode) -> None:
            if refusal is not _NONE:
                settle(refusal)
                return
            # Encoding cannot pause, and the subscriptions of a large group may be a hundred times as large as a batch.
            least_bytes = sum([len(each.subscription) + len(each.assignment) for each in store.value.members])
            rows: Encoded | None = [] if least_bytes > parts.log.batch_max_bytes else None
            parts.log.append([GroupRecord(group_id=group.group_id, value=store.value)], settle, rows=rows)

        # On timeout the rebalance restarts, and its record follows this one.
        timer = self._loop.call_later(parts.commit_timeout_s, settle, ErrorCode.COORDINATOR_NOT_AVAILABLE)
        parts.journal.in_turn(append)

    def _wait_for_answer(self) -> tuple[Ticket, asyncio.Future[Any]]:
        self._tickets += 1
        ticket = Ticket(self._tickets)
        answer: asyncio.Future[Any] = self._loop.create_future()
        self._waiting[ticket] = answer
        return ticket, answer
