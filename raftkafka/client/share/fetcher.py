"""Drives the state machine of a share consumer with the event loop's clock and the router's connections.

It decides nothing: it reports events to the `ShareMachine`, and carries out the effects of each step.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable
from functools import partial
from math import inf
from random import Random
from typing import Final

from raftkafka.client.connection.awaited_answers import OVERDUE_AFTER_S, AwaitedAnswers
from raftkafka.client.connection.pool import Channel
from raftkafka.client.connection.router import Router
from raftkafka.client.share.errors import AcknowledgementFailure
from raftkafka.client.share.machine import ShareMachine
from raftkafka.client.share.session import Partitions, Sent, Surroundings, is_denied_retry
from raftkafka.client.share.settings import ShareSettings
from raftkafka.client.types import TopicPartition
from raftkafka.model.api import Response
from raftkafka.model.api.share_fetch import (
    ShareAcknowledgeResponse,
    ShareFetch,
    ShareFetchPartitionResponse,
    ShareFetchResponse,
)
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import NO_NODE, MemberId, NodeId, PartitionIndex, TopicIdPartition

_log = logging.getLogger("raftkafka.client")

PURPOSE: Final = "share"


class ShareFetcher:
    """Call `wake` after each change of a lot or of the demand. The reader sets `on_step`, and raises and clears `error`."""

    def __init__(
        self,
        *,
        router: Router,
        settings: ShareSettings,
        member_id: MemberId,
        random: Random,
        failed: Callable[[AcknowledgementFailure], None],
    ) -> None:
        self.machine = ShareMachine(
            Surroundings(settings=settings, member_id=member_id, random=random, failed=failed, refused=self.fail)
        )
        self.settings = settings
        self.failed = failed
        self.error: ApiError | None = None
        self.on_step: Callable[[], None] = lambda: None
        self.on_denied_retry: Callable[[str], None] = lambda _: None
        self._router = router
        self._loop = asyncio.get_running_loop()
        self._assigned: tuple[TopicIdPartition, ...] = ()
        self._channels: dict[NodeId, Channel] = {}
        self._dialling: set[NodeId] = set()
        self._awaited: AwaitedAnswers[Sent] = AwaitedAnswers(
            router=router, moved=self._has_moved, abandon=self._abort, overdue_after_s=OVERDUE_AFTER_S
        )
        self._stepped = asyncio.Event()
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = inf
        self._is_awake = self._is_stopped = False
        self._flushes = self._retreats = 0
        router.on_update.append(self._place)
        router.on_refused.append(self.fail)

    def fail(self, error: ApiError) -> None:
        self.error = error
        self.wake()

    # Partitions

    def assign(self, partitions: Iterable[TopicIdPartition]) -> None:
        self._assigned = tuple(partitions)
        self._place()

    def _place(self) -> None:
        placed: dict[NodeId, Partitions] = {}
        for key in self._assigned:
            name, leader = self._router.view.name_of(key.topic_id), self._leader(key)
            if name is None or leader == NO_NODE:
                self._router.request_update()
            else:
                placed.setdefault(leader, {})[key] = TopicPartition(name, key.partition)
        self.machine.place(placed, self._leader)
        self.wake()

    def _leader(self, key: TopicIdPartition) -> NodeId:
        leadership = self._router.view.leadership(self._router.view.name_of(key.topic_id) or "", key.partition)
        return NO_NODE if leadership is None else leadership.leader

    def _has_moved(self, sent: Sent) -> bool:
        return any(self._leader(key) not in (sent.node, NO_NODE) for key in (*sent.parcels, *sent.fetched))

    def _follow_hints(self, answer: ShareFetchResponse | ShareAcknowledgeResponse) -> None:
        has_moved = False
        for row in answer.partitions:
            other = row.acknowledge_error_code if isinstance(row, ShareFetchPartitionResponse) else row.error_code
            if row.error_code.retriable or other.retriable:
                index = PartitionIndex(row.partition)
                has_moved |= self._router.hint(row.topic_id, index, row.current_leader, row.current_leader_epoch)
        if has_moved:
            self._place()

    # Connections

    def _connect(self, node: NodeId) -> None:
        if (channel := self._router.live_channel(node, purpose=PURPOSE)) is not None:
            self._channels[node], self.machine.sessions[node].is_connected = channel, True
            channel.on_close.append(partial(self._disconnected, node))
            self.wake()
        elif node not in self._dialling:
            self._dialling.add(node)
            self._router.dial(node, purpose=PURPOSE, on_done=partial(self._dialled, node))

    def _dialled(self, node: NodeId, error: RaftKafkaError | None) -> None:
        self._dialling.remove(node)
        if error is not None:
            self.machine.sessions[node].back_off(self._loop.time())
        self.wake()

    def _disconnected(self, node: NodeId, channel: Channel) -> None:
        del self._channels[node]
        self.machine.sessions[node].disconnected(self._loop.time())
        self.wake()

    def _abort(self, sent: Sent) -> None:
        if (channel := self._channels.get(sent.node)) is not None:
            channel.abort()

    def _send(self, sent: Sent, channel: Channel) -> None:
        wait_s = sent.request.max_wait_ms / 1000 if isinstance(sent.request, ShareFetch) else 0.0
        self._awaited.add(sent, due_s=wait_s)
        timeout_s = self.settings.request_timeout_s + wait_s
        channel.ask(sent.request, timeout_s=timeout_s, on_answer=partial(self._answered, sent, channel))

    def _answered(self, sent: Sent, channel: Channel, answer: Response | RaftKafkaError) -> None:
        self._awaited.discard(sent)
        self.machine.answered(sent, answer, self._loop.time())
        if isinstance(answer, ShareFetchResponse | ShareAcknowledgeResponse):
            self._follow_hints(answer)
            for row in answer.partitions:
                key = TopicIdPartition(row.topic_id, PartitionIndex(row.partition))
                if row.error_code is ErrorCode.KAFKA_STORAGE_ERROR and key in sent.fetched:
                    self._router.unreadable.refused(channel, sent.fetched[key])
                elif key in sent.fetched and is_denied_retry(sent.fetched[key], row.error_code):
                    self.on_denied_retry(sent.fetched[key].topic)
        elif not isinstance(answer, ApiError):
            channel.abort()
        self.wake()

    # Steps

    def wake(self) -> None:
        if not self._is_awake and not self._is_stopped:
            self._is_awake = True
            self._loop.call_soon(self._step)

    def _step(self) -> None:
        self._is_awake = False
        if self._is_stopped:
            return
        dials, requests, due = self.machine.step(
            self._loop.time(), is_flushing=self._flushes > 0, is_retreating=self._retreats > 0
        )
        for sent, channel in [(sent, self._channels[sent.node]) for sent in requests]:
            self._send(sent, channel)
        for node in dials:
            self._connect(node)
        if due < self._timer_at:
            if self._timer is not None:
                self._timer.cancel()
            self._timer, self._timer_at = self._loop.call_at(due, self._time_is_up), due
        self.on_step()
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
        lots = [lot for lot in self.machine.lots() if not lot.is_settled]
        self._flushes += 1
        try:
            await self._until(lambda: all(lot.is_settled for lot in lots))
        finally:
            self._flushes -= 1

    async def retreat(self) -> None:
        """End the waiting fetches, give back the records that have not started, and flush."""
        machine = self.machine
        self._retreats += 1
        try:
            await self._until(lambda: not (machine.buffer.waiting or any(s.fetch for s in machine.sessions.values())))
            await self.flush()
        finally:
            self._retreats -= 1
            self.wake()

    async def close(self) -> None:
        """Confirm the acknowledgements, and release all other records."""
        self.assign(())
        await self.retreat()
        self._is_stopped = True
        await asyncio.gather(*[self._close_session(node, channel) for node, channel in self._channels.items()])

    async def _close_session(self, node: NodeId, channel: Channel) -> None:
        if (request := self.machine.sessions[node].closing_request()) is not None:
            try:
                await channel.request(request, timeout_s=self.settings.request_timeout_s)
            except RaftKafkaError as error:
                _log.debug("group %s: the share session was not closed: %s", self.settings.group_id, error)

    def stop(self) -> None:
        """Follows the end of the connections. Reports the acknowledgements that were never sent."""
        self._is_stopped = True
        self._awaited.stop()
        if self._timer is not None:
            self._timer.cancel()
        for session in self.machine.sessions.values():
            session.holdings.lose(ApiError(ErrorCode.NETWORK_EXCEPTION, "the consumer was stopped"))
            session.holdings.tend(self._loop.time())
        self._stepped.set()
