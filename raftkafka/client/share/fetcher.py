"""Acquires records from the leaders of a member's partitions, and buffers them for the application. Layer 3.

A buffered record is locked, so no other member can work on it. The fetcher therefore asks only for what its `Demand`
wants, and divides that among the leaders.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from math import inf
from random import Random
from typing import Protocol

from raftkafka.client.connection.awaited_answers import OVERDUE_AFTER_S, AwaitedAnswers
from raftkafka.client.connection.router import Router
from raftkafka.client.share.errors import AcknowledgementFailure
from raftkafka.client.share.lots import Lot
from raftkafka.client.share.session import Sent, ShareSession, Surroundings
from raftkafka.client.share.settings import ShareSettings
from raftkafka.client.types import TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, MemberId, NodeId, TopicIdPartition


class Demand(Protocol):
    """The reader of the buffer: a poll, or the workers of `run`."""

    def wanted(self, buffered: int) -> int:
        """How many more records to fetch now."""
        ...

    def keeps(self, lot: Lot) -> bool:
        """Whether to keep the rest of a lot that has waited in the buffer for a whole lock duration."""
        ...

    def arrived(self) -> None:
        """The buffer has new records, or there is an error."""


class ShareFetcher:
    """Call `wake` after each change of a lot or of the demand. The reader raises and clears `error`."""

    def __init__(
        self,
        *,
        router: Router,
        settings: ShareSettings,
        member_id: MemberId,
        random: Random,
        failed: Callable[[AcknowledgementFailure], None],
    ) -> None:
        self.demand: Demand | None = None
        self.error: ApiError | None = None
        self._router = router
        self._settings = settings
        self._loop = asyncio.get_running_loop()
        self._assigned: tuple[TopicIdPartition, ...] = ()
        self._sessions: dict[NodeId, ShareSession] = {}
        self._buffer: deque[Lot] = deque()
        self._stepped = asyncio.Event()
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = inf
        self._is_awake = self._is_stopped = False
        self._flushes = self._retreats = 0
        self._surroundings = Surroundings(
            router=router,
            settings=settings,
            member_id=member_id,
            random=random,
            awaited=AwaitedAnswers(
                router=router,
                moved=self._has_moved,
                abandon=lambda sent: sent.channel.abort(),
                overdue_after_s=OVERDUE_AFTER_S,
            ),
            wake=self.wake,
            moved=self._place,
            received=self._received,
            failed=failed,
            refused=self.fail,
        )
        router.on_update.append(self._place)
        router.on_refused.append(self.fail)

    # Partitions

    def assign(self, partitions: Iterable[TopicIdPartition]) -> None:
        """The member keeps the records that it holds of other partitions."""
        self._assigned = tuple(partitions)
        self._place()

    def _place(self) -> None:
        placed: dict[NodeId, dict[TopicIdPartition, TopicPartition]] = {node: {} for node in self._sessions}
        for key in self._assigned:
            name, leader = self._router.view.name_of(key.topic_id), self._leader(key)
            if name is None or leader == NO_NODE:
                self._router.request_update()
            else:
                placed.setdefault(leader, {})[key] = TopicPartition(name, key.partition)
        for node, partitions in placed.items():
            if node not in self._sessions:
                self._sessions[node] = ShareSession(node, self._surroundings)
            holdings, self._sessions[node].partitions = self._sessions[node].holdings, partitions
            for lot in holdings.lots:
                if self._leader(lot.key) not in (node, NO_NODE):
                    lot.lose(ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "the partition has a new leader"))
        self.wake()

    def _leader(self, key: TopicIdPartition) -> NodeId:
        leadership = self._router.view.leadership(self._router.view.name_of(key.topic_id) or "", key.partition)
        return NO_NODE if leadership is None else leadership.leader

    def _has_moved(self, sent: Sent) -> bool:
        return any(self._leader(key) not in (sent.node, NO_NODE) for key in (*sent.parcels, *(sent.fetched or ())))

    # The buffer

    def _received(self, lot: Lot) -> None:
        self._buffer.append(lot)
        if self.demand is not None:
            self.demand.arrived()

    def fail(self, error: ApiError) -> None:
        self.error = error
        if self.demand is not None:
            self.demand.arrived()

    @property
    def buffered(self) -> int:
        return sum([lot.waiting for lot in self._buffer])

    def next_lot(self) -> Lot | None:
        """The oldest lot with records for the application. The caller advances its `taken`."""
        buffer = self._buffer
        while buffer:
            lot = buffer[0]
            # The loop may have been blocked for longer than the lock.
            if lot.taken < len(lot.records) and (lot.renewals or self._loop.time() < lot.locked_until):
                return lot
            buffer.popleft()
        return None

    # Steps

    def wake(self) -> None:
        if not self._is_awake and not self._is_stopped:
            self._is_awake = True
            self._loop.call_soon(self._step)

    def _step(self) -> None:
        self._is_awake = False
        if self._is_stopped:
            return
        now, demand, due = self._loop.time(), None if self._retreats else self.demand, inf
        for lot in self._buffer:
            if self._retreats or (now >= lot.received_at + lot.lock_s and not (demand and demand.keeps(lot))):
                lot.give_back()
        wanted = 0 if demand is None else max(0, demand.wanted(self.buffered))
        reading = [each for each in self._sessions.values() if each.partitions]
        flowing = sum([not each.is_dry for each in reading])
        for session in self._sessions.values():
            # A leader without records must not keep the others from filling the demand.
            portion = min(
                -(-wanted // max(1, len(reading) if session.is_dry else flowing)), self._settings.max_poll_records
            )
            due = min(due, session.step(now, portion, is_urgent=self._flushes > 0, ends_fetch=self._retreats > 0))
        if due < self._timer_at:
            if self._timer is not None:
                self._timer.cancel()
            self._timer, self._timer_at = self._loop.call_at(due, self._time_is_up), due
        self._stepped.set()

    def _time_is_up(self) -> None:
        self._timer, self._timer_at = None, inf
        self.wake()

    async def _until(self, condition: Callable[[], bool]) -> None:
        self.wake()
        while not self._is_stopped:
            self._stepped.clear()
            await self._stepped.wait()
            if condition():
                return

    async def flush(self) -> None:
        """Wait until the acknowledgements so far are confirmed or reported as failed."""
        lots = [lot for each in self._sessions.values() for lot in each.holdings.lots if not lot.is_settled]
        self._flushes += 1
        try:
            await self._until(lambda: all(lot.is_settled for lot in lots))
        finally:
            self._flushes -= 1

    async def retreat(self) -> None:
        """End the waiting fetches, release the buffered records and flush."""
        self._retreats += 1
        self._flushes += 1
        try:
            await self._until(lambda: not self.buffered and all(not each.fetch for each in self._sessions.values()))
            await self.flush()
        finally:
            self._retreats -= 1
            self._flushes -= 1
            self.wake()

    async def close(self) -> None:
        """Confirm the acknowledgements, and release all other records."""
        self.assign(())
        await self.retreat()
        self._is_stopped = True
        await asyncio.gather(*[each.close() for each in self._sessions.values()])

    def stop(self) -> None:
        """Follows the end of the connections. Reports the acknowledgements that were never sent."""
        self._is_stopped = True
        self._surroundings.awaited.stop()
        if self._timer is not None:
            self._timer.cancel()
        for session in self._sessions.values():
            session.holdings.lose(ApiError(ErrorCode.NETWORK_EXCEPTION, "the consumer was stopped"))
            session.holdings.tend(self._loop.time())
        self._stepped.set()
