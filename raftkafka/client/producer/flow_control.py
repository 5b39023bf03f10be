"""Admits a request to a leader when its connection is open and below the in-flight limit."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable
from functools import partial
from typing import Final

from raftkafka.client.connection.pool import Channel
from raftkafka.client.connection.router import Router
from raftkafka.client.producer.batch import PartitionQueue
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.ids import NodeId

_log = logging.getLogger("raftkafka.client")

PURPOSE: Final = "produce"

UNSENT_BYTES_MAX: Final = 4 << 20
"""Backpressure for acks=0, which has no responses: the sender pauses above this many unsent bytes."""


class FlowControl:
    """Parks queues that cannot send, and wakes them when a retry may succeed.

    `max_in_flight` limits the requests per leader; it is None for acks=0. `unreachable` is called for each queue whose
    leader cannot be reached.
    """

    def __init__(
        self,
        *,
        router: Router,
        max_in_flight: int | None,
        wake: Callable[[PartitionQueue], None],
        unreachable: Callable[[PartitionQueue, RaftKafkaError], None],
    ) -> None:
        self._router = router
        self._max_in_flight = max_in_flight
        self._wake = wake
        self._unreachable = unreachable
        self._in_flight: dict[NodeId, int] = {}
        self._channels: dict[NodeId, Channel] = {}
        """A cache that avoids building pool keys. Valid until the view changes or the connection closes."""
        self._waiting: dict[NodeId, dict[PartitionQueue, None]] = {}
        self._dialling: set[NodeId] = set()
        self._draining: dict[NodeId, asyncio.Task[None]] = {}
        self._throttled: dict[NodeId, asyncio.TimerHandle] = {}
        self._stopped = False
        router.on_update.append(self._channels.clear)

    def enter(self, leader: NodeId) -> Channel | None:
        """Return the connection for another request, or None if queues must `wait`; a wake-up is then pending."""
        channel = self._channels.get(leader)
        if channel is None or channel.closed:
            channel = self._router.live_channel(leader, purpose=PURPOSE)
            if channel is not None:
                self._channels[leader] = channel
        if leader in self._throttled:
            return None
        if channel is None:
            if leader not in self._dialling:
                self._dialling.add(leader)
                self._router.dial(leader, purpose=PURPOSE, on_done=partial(self._dialled, leader))
        elif self._max_in_flight is not None:
            if self._in_flight.get(leader, 0) >= self._max_in_flight:
                return None
        elif channel.unsent_bytes > UNSENT_BYTES_MAX:
            if leader not in self._draining:
                drain = self._drain(leader, channel)
                self._draining[leader] = asyncio.get_running_loop().create_task(drain)
            return None
        return channel

    def wait(self, leader: NodeId, queues: Iterable[PartitionQueue]) -> None:
        self._waiting.setdefault(leader, {}).update(dict.fromkeys(queues))

    def sent(self, leader: NodeId) -> None:
        self._in_flight[leader] = self._in_flight.get(leader, 0) + 1

    def answered(self, leader: NodeId) -> None:
        """A request counted by `sent` has completed or failed."""
        self._in_flight[leader] -= 1
        self._open(leader)

    def throttle(self, leader: NodeId, seconds: float) -> None:
        """Pause sending: the leader mutes a throttled connection (KIP-219), so requests would only time out."""
        earlier = self._throttled.pop(leader, None)
        if earlier is not None:
            earlier.cancel()
        loop = asyncio.get_running_loop()
        self._throttled[leader] = loop.call_later(seconds, self._listens_again, leader)

    def _listens_again(self, leader: NodeId) -> None:
        del self._throttled[leader]
        self._open(leader)

    def stop(self) -> None:
        self._stopped = True
        for timer in self._throttled.values():
            timer.cancel()
        self._router.on_update.remove(self._channels.clear)
        for task in self._draining.values():
            task.cancel()

    def _open(self, leader: NodeId) -> None:
        for queue in self._waiting.pop(leader, ()):
            self._wake(queue)

    def _dialled(self, leader: NodeId, error: RaftKafkaError | None) -> None:
        self._dialling.discard(leader)
        if self._stopped:
            return
        if error is not None:
            for queue in self._waiting.get(leader, ()):
                self._unreachable(queue, error)
        self._open(leader)

    async def _drain(self, leader: NodeId, channel: Channel) -> None:
        try:
            await channel.drain()
        except RaftKafkaError as error:
            _log.debug("broker %d: %s", leader, error)  # the next send reports it to the affected queues
        finally:
            del self._draining[leader]
        self._open(leader)
