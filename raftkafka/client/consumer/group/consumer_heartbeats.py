"""The heartbeats of a member with the consumer protocol (KIP-848), in which the coordinator assigns.

Invariant: the member reports a partition as owned from the poll that takes it until its release, and joins again only
after it has dropped all partitions.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Final
from uuid import UUID

from raftkafka.client.connection.router import Router
from raftkafka.client.consumer.group.coordinator import LATER, Coordinator
from raftkafka.client.consumer.group.heartbeats import Heartbeats
from raftkafka.client.consumer.group.member import Identity, Membership
from raftkafka.client.consumer.group.settings import GroupSettings
from raftkafka.client.types import TopicPartition
from raftkafka.model.api import consumer_groups as api
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import NO_GENERATION, GenerationId, MemberId, TopicId

_log = logging.getLogger("raftkafka.client")

_OUT: Final = frozenset({ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH})
_FIRST_INTERVAL_S: Final = 0.5
"""Applies until the coordinator has set the interval. The group's session timeout may be short."""

_Rows = tuple[api.TopicPartitions, ...]


class ConsumerHeartbeats(Heartbeats):
    """The heartbeats that join the group, receive the assignment and report the owned partitions.

    Calls `assigned` when the next poll must bring the consumer's partitions in line with `assignment`.
    """

    def __init__(
        self,
        *,
        router: Router,
        coordinator: Coordinator,
        membership: Membership,
        settings: GroupSettings,
        idle_s: Callable[[], float],
        assigned: Callable[[], None],
        member_id: UUID,
        rack: str | None,
    ) -> None:
        super().__init__(coordinator=coordinator, membership=membership, settings=settings, idle_s=idle_s)
        self._router = router
        self._assigned = assigned
        self._member_id = MemberId(str(member_id))
        self._rack = rack
        self.interval_s = min(self.interval_s, _FIRST_INTERVAL_S)
        self._news = asyncio.Event()
        self._topics: tuple[str, ...] = ()
        self._names: dict[TopicId, str] = {}
        """Outlives the metadata: a lagging node that does not know a topic must not make the member drop it."""
        self._received: _Rows = ()
        self._named: _Rows = ()
        """The part of `_received` whose topics have known names."""
        self._owned: _Rows = ()
        self._confirmed: tuple[tuple[str, ...], _Rows] | None = None
        """The subscription and the owned partitions that the coordinator is known to have."""

    @property
    def assignment(self) -> list[TopicPartition]:
        return sorted(
            [TopicPartition(self._names[each.topic_id], index) for each in self._named for index in each.partitions]
        )

    @property
    def is_applied(self) -> bool:
        return self._owned == self._named

    def subscribe(self, topics: tuple[str, ...]) -> None:
        """Send the subscription, and join if the consumer is not a member. It has no partitions then."""
        self._topics = topics
        identity = self._membership.identity
        if identity.generation < 0:
            self._membership.identity = identity._replace(member_id=self._member_id)
            self._membership.joining = True
            self._received = self._named = self._owned = ()
            self._confirmed = None
        self._news.set()

    def applied(self) -> None:
        """The consumer has exactly the partitions of `assignment`. Other members may be waiting for this report."""
        self._owned = self._named
        self._news.set()

    async def _beat_for_ever(self) -> None:
        membership, failures = self._membership, 0
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout(self._pause_s(failures)):
                    await self._news.wait()
            self._news.clear()
            if membership.fatal is not None or not (membership.joining or membership.has_session):
                continue
            if self._idle_s() * 1000 > self._settings.max_poll_interval_ms:
                membership.joining = False
                await self._give_up()
            else:
                failures = 0 if await self._beat(membership.identity) else failures + 1

    async def _beat(self, sent_as: Identity) -> bool:
        state = self._topics, self._owned
        request = self._request(sent_as, is_full=state != self._confirmed)
        self._confirmed = None
        try:
            response = await self._coordinator.ask(request, lambda answer: answer.error_code)
        except RaftKafkaError as error:
            _log.debug("group %s: a heartbeat failed: %s", self._settings.group_id, error)
            if isinstance(error, ApiError) and not error.code.retriable:
                self._membership.fail(error)
            return False
        if sent_as != self._membership.identity:
            return True  # a refused commit has ended this membership meanwhile
        if response.error_code is not ErrorCode.NONE:
            self._refused(sent_as, response)
            return False
        self._confirmed = state
        self.interval_s = response.heartbeat_interval_ms / 1000
        self._membership.identity = sent_as._replace(generation=GenerationId(response.member_epoch))
        self._membership.joining = False
        if response.assignment is not None:
            self._received = tuple(sorted(response.assignment, key=lambda each: each.topic_id))
        if self._received != self._named:
            self._name_topics()
        return True

    def _request(self, identity: Identity, *, is_full: bool) -> api.ConsumerGroupHeartbeat:
        settings = self._settings
        request = api.ConsumerGroupHeartbeat(
            group_id=settings.group_id,
            member_id=identity.member_id,
            member_epoch=api.JOIN_EPOCH if identity.generation == NO_GENERATION else identity.generation,
            instance_id=identity.group_instance_id,
        )
        if not is_full:
            return request
        return replace(
            request,
            rack_id=self._rack,
            rebalance_timeout_ms=settings.max_poll_interval_ms,
            subscribed_topic_names=self._topics,
            server_assignor=settings.remote_assignor,
            topic_partitions=self._owned,
        )

    def _refused(self, sent_as: Identity, response: api.ConsumerGroupHeartbeatResponse) -> None:
        code = response.error_code
        # After a member is removed, its group may be deleted or become classic. Only a join brings it back.
        if code in _OUT or (code is ErrorCode.GROUP_ID_NOT_FOUND and sent_as.generation >= 0):
            self._membership.lose(sent_as, code)
        elif code is ErrorCode.FENCED_INSTANCE_ID:
            self._membership.fenced()
        elif code not in LATER:
            reason = f": {response.error_message}" if response.error_message else ""
            self._membership.fail(ApiError(code, f"group {self._settings.group_id!r} rejects this consumer{reason}"))

    def _name_topics(self) -> None:
        """The coordinator may know a new topic before this client does. The next heartbeat tries again."""
        view = self._router.view
        names = self._names | {known.topic_id: name for name in self._topics if (known := view.topic(name)) is not None}
        named = tuple([each for each in self._received if each.topic_id in names])
        self._names = {each.topic_id: names[each.topic_id] for each in named}
        if named != self._received:
            self._router.request_update()
        if named != self._named:
            self._named = named
            self._assigned()
