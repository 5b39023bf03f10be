"""The consumer's member id and generation, and its JoinGroup, SyncGroup and LeaveGroup requests.

Invariant: responses to requests sent under another generation or member id are ignored.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Mapping
from typing import Final, NamedTuple

from raftkafka.client.consumer.group.coordinator import JOIN_PURPOSE, LATER, Coordinator
from raftkafka.client.consumer.group.errors import FencedInstanceIdError
from raftkafka.client.consumer.group.settings import GroupSettings
from raftkafka.model.api import Request
from raftkafka.model.api import group_members as api
from raftkafka.model.api.consumer_groups import (
    LEAVE_EPOCH,
    STATIC_LEAVE_EPOCH,
    ConsumerGroupHeartbeat,
    ConsumerGroupHeartbeatResponse,
)
from raftkafka.model.consumer_protocol import PROTOCOL_TYPE
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError, RaftKafkaError
from raftkafka.model.ids import NO_GENERATION, NO_MEMBER, GenerationId, MemberId

_log = logging.getLogger("raftkafka.client")

JOIN_GRACE_S: Final = 5.0
"""Added to the join timeout, as in Kafka: the coordinator may wait `max_poll_interval_ms` before it responds."""
LEAVE_TIMEOUT_S: Final = 5.0

OUT: Final = frozenset({ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.ILLEGAL_GENERATION})
_STILL_LISTED: Final = frozenset({ErrorCode.ILLEGAL_GENERATION, ErrorCode.FENCED_MEMBER_EPOCH})
"""After these errors, the group may still have the member, which needs its id to leave."""
_AGAIN: Final = LATER | {ErrorCode.REBALANCE_IN_PROGRESS}

Assign = Callable[[api.JoinGroupResponse], Awaitable[Mapping[MemberId, bytes]]]

_SessionResponse = api.HeartbeatResponse | ConsumerGroupHeartbeatResponse


class Identity(NamedTuple):
    generation: GenerationId
    member_id: MemberId
    group_instance_id: str | None


class Joined(NamedTuple):
    """The result of a join: the chosen protocol and this member's encoded assignment."""

    generation: GenerationId
    protocol: str
    assignment: bytes


def heartbeat_of(settings: GroupSettings, identity: Identity) -> Request[_SessionResponse]:
    """A request that only keeps the session alive. With the consumer protocol, the generation is the member epoch."""
    if not settings.is_classic:
        return ConsumerGroupHeartbeat(
            group_id=settings.group_id,
            member_id=identity.member_id,
            member_epoch=identity.generation,
            instance_id=identity.group_instance_id,
        )
    return api.Heartbeat(
        group_id=settings.group_id,
        generation_id=identity.generation,
        member_id=identity.member_id,
        group_instance_id=identity.group_instance_id,
    )


def farewell_of(
    settings: GroupSettings, identity: Identity, reason: str
) -> Request[_SessionResponse | api.LeaveGroupResponse] | None:
    """The request that leaves the group. A static member keeps its partitions: it is expected to return (KIP-345)."""
    is_static = identity.group_instance_id is not None
    if not identity.member_id or (is_static and settings.is_classic):
        return None
    if settings.is_classic:
        return api.LeaveGroup(
            group_id=settings.group_id, members=(api.LeavingMember(member_id=identity.member_id, reason=reason),)
        )
    epoch = STATIC_LEAVE_EPOCH if is_static else LEAVE_EPOCH
    return heartbeat_of(settings, identity._replace(generation=GenerationId(epoch)))


class Membership:
    """Calls `changed` when the next poll must act: to rejoin, drop lost partitions, or raise a fatal error."""

    def __init__(self, *, coordinator: Coordinator, settings: GroupSettings, changed: Callable[[], None]) -> None:
        self.identity = Identity(NO_GENERATION, NO_MEMBER, settings.group_instance_id)
        self.rejoin_reason: str | None = None
        self.lost = False
        """The partitions of the previous generation are lost."""
        self.fatal: ApiError | None = None
        self.joining = False
        """A join is in progress, so responses about the previous generation are irrelevant."""
        self.waiting_to_join = False
        """A JoinGroup is in flight, which keeps the session alive without heartbeats."""
        self._coordinator = coordinator
        self._settings = settings
        self._changed = changed

    @property
    def has_session(self) -> bool:
        return self.identity.generation >= 0 and not self.waiting_to_join and self.fatal is None

    def ask_to_rejoin(self, reason: str) -> None:
        """Rejoin at the next poll."""
        if self.rejoin_reason is None:
            _log.info("group %s: joining again: %s", self._settings.group_id, reason)
            self.rejoin_reason = reason
        self._changed()

    def lose(self, sent_as: Identity, code: ErrorCode) -> None:
        """Handle a response that rejects the member id or generation of `sent_as`."""
        if self.is_current(sent_as):
            _log.warning("group %s: out of the group: %s", self._settings.group_id, code.name)
            self.forget(keep_member_id=code in _STILL_LISTED)
            self.ask_to_rejoin(f"out of the group: {code.name}")

    def is_current(self, sent_as: Identity) -> bool:
        return sent_as == self.identity and sent_as.generation >= 0 and not self.joining

    def forget(self, *, keep_member_id: bool = False) -> None:
        member_id = self.identity.member_id if keep_member_id else NO_MEMBER
        self.identity = Identity(NO_GENERATION, member_id, self._settings.group_instance_id)
        self.lost = True

    def fenced(self) -> ApiError:
        return self.fail(
            FencedInstanceIdError(
                ErrorCode.FENCED_INSTANCE_ID,
                f"another consumer of group {self._settings.group_id!r} has taken group_instance_id "
                f"{self._settings.group_instance_id!r}",
            )
        )

    def fail(self, error: ApiError) -> ApiError:
        """Record a fatal error, which every later poll raises."""
        self.fatal = error
        self.lost = True
        self._changed()
        return error

    async def join(
        self, protocols: Callable[[], tuple[api.JoinGroupProtocol, ...]], assign: Assign, reason: str
    ) -> Joined | None:
        """Join the next generation, with no time limit. Return None if the member is evicted meanwhile (see `lost`).

        Raises:
            ApiError: the group permanently rejects this member.
        """
        failures = 0
        while True:
            try:
                code, joined = await self._join_once(protocols(), assign, reason)
            except ApiError as error:
                if not error.code.retriable:
                    raise
                code, joined = error.code, None
                _log.debug("group %s: not joined yet: %s", self._settings.group_id, error)
            except ProtocolError:
                raise
            except RaftKafkaError as error:
                code, joined = ErrorCode.NETWORK_EXCEPTION, None
                _log.debug("group %s: not joined yet: %s", self._settings.group_id, error)
            if joined is not None or code in OUT:
                return joined
            if code is not ErrorCode.MEMBER_ID_REQUIRED:
                failures += 1
                await sleep(self._coordinator.delay_s(failures))

    async def _join_once(
        self, protocols: tuple[api.JoinGroupProtocol, ...], assign: Assign, reason: str
    ) -> tuple[ErrorCode, Joined | None]:
        settings = self._settings
        request = api.JoinGroup(
            group_id=settings.group_id,
            session_timeout_ms=settings.session_timeout_ms,
            rebalance_timeout_ms=settings.max_poll_interval_ms,
            member_id=self.identity.member_id,
            group_instance_id=settings.group_instance_id,
            protocol_type=PROTOCOL_TYPE,
            protocols=protocols,
            reason=reason,
        )
        self.waiting_to_join = True
        try:
            response = await self._coordinator.ask(
                request,
                lambda answer: answer.error_code,
                purpose=JOIN_PURPOSE,
                timeout_s=self._patience_s,
            )
        finally:
            self.waiting_to_join = False
        code = response.error_code
        if code is ErrorCode.MEMBER_ID_REQUIRED:
            self.identity = self.identity._replace(member_id=response.member_id)
            return code, None
        if code is ErrorCode.UNKNOWN_MEMBER_ID:
            self.forget()
            return code, None
        self._check(code)
        if code is not ErrorCode.NONE:
            return code, None
        self.identity = Identity(response.generation_id, response.member_id, settings.group_instance_id)
        return await self._sync(response, assign)

    async def _sync(self, joined: api.JoinGroupResponse, assign: Assign) -> tuple[ErrorCode, Joined | None]:
        assignments = await assign(joined) if joined.leader == joined.member_id else {}
        sent_as = self.identity
        request = api.SyncGroup(
            group_id=self._settings.group_id,
            generation_id=joined.generation_id,
            member_id=joined.member_id,
            group_instance_id=self._settings.group_instance_id,
            protocol_type=joined.protocol_type,
            protocol_name=joined.protocol_name,
            assignments=tuple(
                api.SyncGroupAssignment(member_id=member_id, assignment=share)
                for member_id, share in assignments.items()
            ),
        )
        response = await self._coordinator.ask(
            request,
            lambda answer: answer.error_code,
            purpose=JOIN_PURPOSE,
            timeout_s=self._patience_s,
        )
        code = response.error_code
        if code in OUT or self.identity != sent_as:
            self.forget(keep_member_id=code is not ErrorCode.UNKNOWN_MEMBER_ID)
            return ErrorCode.ILLEGAL_GENERATION, None
        self._check(code)
        if code is not ErrorCode.NONE:
            return code, None
        return code, Joined(joined.generation_id, joined.protocol_name or "", response.assignment)

    def _check(self, code: ErrorCode) -> None:
        """Raise if the error is not retriable."""
        if code is ErrorCode.FENCED_INSTANCE_ID:
            raise self.fenced()
        if code is not ErrorCode.NONE and code not in _AGAIN:
            raise ApiError(code, _explained(code, self._settings))

    async def leave(self, reason: str) -> None:
        """Leave, so that the group rebalances immediately."""
        request = farewell_of(self._settings, self.identity, reason)
        self.forget()
        if request is None:
            return
        try:
            async with asyncio.timeout(LEAVE_TIMEOUT_S):
                await self._coordinator.ask(request, lambda answer: answer.error_code)
        except (RaftKafkaError, TimeoutError) as error:
            # The session will time out.
            _log.debug("group %s: left without an answer: %s", self._settings.group_id, error)

    @property
    def _patience_s(self) -> float:
        return self._settings.max_poll_interval_ms / 1000 + JOIN_GRACE_S


def _explained(code: ErrorCode, settings: GroupSettings) -> str:
    group = f"group {settings.group_id!r}"
    match code:
        case ErrorCode.INCONSISTENT_GROUP_PROTOCOL:
            names = ", ".join(assignor.name for assignor in settings.assignors)
            return f"{group}: the other members know none of these assignors: {names}"
        case ErrorCode.INVALID_SESSION_TIMEOUT:
            return (
                f"{group}: session_timeout_ms, {settings.session_timeout_ms}, is not between the brokers' "
                "group.min.session.timeout.ms and group.max.session.timeout.ms"
            )
        case ErrorCode.GROUP_MAX_SIZE_REACHED:
            return f"{group} has as many members as group.max.size allows"
        case _:
            return f"{group} rejects this consumer"
