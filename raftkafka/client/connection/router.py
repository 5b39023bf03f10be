"""Routes requests to brokers and keeps the view of the cluster up to date.

Only one metadata refresh runs at a time. It queries several nodes, staggered, so a dead or suspended node only delays
it by a fraction of a second. Consecutive refreshes back off to avoid flooding a leaderless cluster. The backoff resets
after an idle period or when leadership moves.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Iterable, Sequence
from random import Random
from typing import Final, cast

from raftkafka.client.connection.address import Address
from raftkafka.client.connection.cluster_view import ClusterView, in_parts
from raftkafka.client.connection.loop_thread import LoopThread
from raftkafka.client.connection.missing_partitions import MissingPartitions
from raftkafka.client.connection.pool import PERMANENT, Channel, ChannelPool, Connect
from raftkafka.client.connection.unreadable import UnreadableTopics
from raftkafka.client.types import NoTokenError, NotReachableError, UnusableBrokerError
from raftkafka.model.api import Request, Response
from raftkafka.model.api.cluster import Metadata, MetadataResponse
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import LeaderEpoch, NodeId, PartitionIndex, TopicId

_log = logging.getLogger("raftkafka.client")

CONTROL: Final = "control"
"""The connection purpose for requests that the broker answers immediately."""

METADATA_TIMEOUT_S: Final = 2.0
REFRESH_BACKOFF: Final = Backoff(first_s=0.02, max_s=0.2)
CALM_AFTER_S: Final = 1.0


class Router:
    """The brokers of one cluster, for one client. `start` before use, `stop` closes all connections."""

    def __init__(
        self,
        *,
        bootstrap: Sequence[Address],
        connect: Connect,
        random: Random,
        metadata_max_age_s: float = 300.0,
        allow_auto_topic_creation: bool = False,
        on_abandoned: Callable[[], Awaitable[None] | None] = lambda: None,
    ) -> None:
        """`on_abandoned` is called when the event loop ends although `stop` was not called. It may delay that end."""
        self.thread = LoopThread()
        self.view = ClusterView()
        self.unreadable = UnreadableTopics()
        self.on_update: list[Callable[[], None]] = []
        """Called after every refresh that brought an answer."""
        self.on_refused: list[Callable[[ApiError], None]] = []
        """Called after every refresh that failed with an error of `PERMANENT`."""
        self._bootstrap = tuple(bootstrap)
        self._missing = MissingPartitions(self.view)
        self._pool = ChannelPool(
            connect=connect,
            on_close=self.request_update,  # a leader may have died: refresh now
            is_advertised=lambda address: address not in self._bootstrap,
        )
        self._random = random
        self._metadata_max_age_s = metadata_max_age_s
        self._allow_auto_topic_creation = allow_auto_topic_creation
        self._topics: set[str] = set()
        self._demand = asyncio.Event()
        self._waiters: list[asyncio.Future[None]] = []
        self._refresher: asyncio.Task[None] | None = None
        self._stopping = self._was_started = False
        self._on_abandoned = on_abandoned
        self._last_failure: RaftKafkaError | None = None
        self._failures = 0
        self._last_was_in_vain = False
        """A partitioned node keeps sending useless responses, so the next request does not prefer connected nodes."""

    async def start(self) -> None:
        """Also revives a router whose tasks `asyncio.run` has cancelled at its end, so that a client can stop in order."""
        self._stopping = False
        if self._refresher is None or self._refresher.cancelling():
            if self._was_started:
                self.request_update()  # the cancellation may have interrupted one
            self._was_started = True
            self._refresher = asyncio.get_running_loop().create_task(self._refresh_until_stopped())

    async def rest(self) -> None:
        """Stop refreshing until the next `start`."""
        refresher, self._refresher = self._refresher, None
        if refresher is not None and refresher is not asyncio.current_task():
            refresher.cancel()
            await asyncio.gather(refresher, return_exceptions=True)

    async def stop(self) -> None:
        self._stopping = True
        await self.rest()
        await self._pool.close()
        waiters, self._waiters = self._waiters, []
        for waiter in waiters:
            if not waiter.done():
                waiter.set_exception(NotReachableError("the client was stopped"))

    # The view

    def track(self, topics: Iterable[str]) -> None:
        """Ask for these topics too from now on."""
        new = set(topics) - self._topics
        if new:
            self._topics |= new
            self.request_update()

    def track_only(self, topics: Iterable[str]) -> None:
        """Ask for these topics and no others from now on."""
        wanted = set(topics)
        grown = bool(wanted - self._topics)
        self._topics = wanted
        self.view.forget_except(wanted)
        if grown:
            self.request_update()

    def request_update(self) -> None:
        """Schedule a refresh because the view is stale or incomplete. Cheap to call repeatedly."""
        self._demand.set()

    async def updated(self) -> None:
        """Request a refresh and wait until one succeeds. Raises the errors of `PERMANENT`."""
        waiter = asyncio.get_running_loop().create_future()
        self._waiters.append(waiter)
        self.request_update()
        try:
            await waiter
        finally:
            if waiter in self._waiters:
                self._waiters.remove(waiter)

    async def wait_until(self, condition: Callable[[], bool], *, timeout_s: float) -> bool:
        """Refresh until `condition` holds. Return False on timeout."""
        try:
            async with asyncio.timeout(timeout_s):
                while not condition():
                    await self.updated()
        except TimeoutError:
            return condition()
        return True

    async def refreshed(self, *, timeout_s: float) -> None:
        """Like `updated`, with a timeout. Raises ApiError: BROKER_NOT_AVAILABLE, or an error of `PERMANENT`."""
        try:
            async with asyncio.timeout(timeout_s):
                await self.updated()
        except TimeoutError:
            raise self.unanswered(timeout_s) from self._last_failure

    def unanswered(self, timeout_s: float) -> ApiError:
        """The error for a caller that has waited in vain for a refresh."""
        silent = f"no broker answered within {timeout_s:g} s: {', '.join(map(str, self._candidates()))}"
        return ApiError(ErrorCode.BROKER_NOT_AVAILABLE, str(self._last_failure or silent))

    @property
    def last_failure(self) -> RaftKafkaError | None:
        """Why the last refresh failed; None when it did not."""
        return self._last_failure

    def hint(self, topic_id: TopicId, partition: PartitionIndex, leader: NodeId, leader_epoch: LeaderEpoch) -> bool:
        """As `ClusterView.hint`; a hint that cannot be used asks for a refresh."""
        used = self.view.hint(topic_id, partition, leader, leader_epoch)
        if not used:
            self.request_update()
        return used

    def why_missing(self, topic: str, partition: int) -> ApiError | None:
        """Return the error for a partition that is missing from the view; None while it may still appear."""
        return self._missing.refusal(topic, partition, asyncio.get_running_loop().time())

    # Connections

    def address(self, node_id: NodeId) -> Address | None:
        broker = self.view.brokers.get(node_id)
        return None if broker is None else Address(broker.host, broker.port)

    def live_channel(self, node_id: NodeId, *, purpose: str) -> Channel | None:
        """An open connection, without waiting; None when there is none yet (see `dial`)."""
        address = self.address(node_id)
        return None if address is None else self._pool.live(address, purpose)

    def dial(self, node_id: NodeId, *, purpose: str, on_done: Callable[[RaftKafkaError | None], None]) -> None:
        """Connect in the background and call `on_done` with None or the error. A failure also schedules a refresh."""
        address = self.address(node_id)
        if address is None:
            self.request_update()
            asyncio.get_running_loop().call_soon(on_done, NotReachableError(f"broker {node_id} is not known"))
            return

        def done(task: asyncio.Task[Channel]) -> None:
            if task.cancelled():
                if not self._stopping:
                    on_done(NotReachableError(f"the attempt to connect to broker {node_id} was cancelled"))
                return
            error = cast(RaftKafkaError | None, task.exception())
            if error is not None:
                _log.debug("broker %d: %s", node_id, error)
                self.request_update()
            on_done(error)

        self._pool.connecting(address, purpose).add_done_callback(done)

    async def channel(self, node_id: NodeId, *, purpose: str = CONTROL) -> Channel:
        """An open connection to a broker.

        Raises:
            RaftKafkaError: the broker is not known or not reachable.
        """
        address = self.address(node_id)
        if address is None:
            self.request_update()
            raise NotReachableError(f"broker {node_id} is not known")
        return await self._pool.get(address, purpose)

    async def ask_any[Reply: Response](self, request: Request[Reply], *, timeout_s: float) -> Reply:
        """Send to one responsive node, preferring connected ones. The request is sent at most once.

        Raises:
            NotReachableError: no node responded, so the request was not sent.
            RaftKafkaError: the response did not arrive; the outcome is unknown (I18).
        """
        candidates = self._candidates()
        try:
            async with asyncio.timeout(timeout_s):
                channel = await self._pool.first(
                    candidates, self._answering, connected_first=not self._last_was_in_vain
                )
        except TimeoutError as error:
            asked = ", ".join(map(str, candidates))
            raise NotReachableError(f"no broker answered within {timeout_s:g} s: {asked}") from error
        self._last_was_in_vain = True
        response = await channel.request(request, timeout_s=timeout_s)
        self._last_was_in_vain = getattr(response, "error_code", ErrorCode.NONE) is not ErrorCode.NONE
        return response

    def ask_elsewhere(self) -> None:
        """The last response to `ask_any` was of no use, so the next request does not prefer the connected nodes."""
        self._last_was_in_vain = True

    async def _answering(self, address: Address) -> Channel:
        """Return a connection to a responsive node. The kernel accepts connections even for a suspended process."""
        channel = await self._pool.get(address, CONTROL)
        await channel.request(Metadata(topics=()), timeout_s=METADATA_TIMEOUT_S)
        return channel

    def _candidates(self) -> list[Address]:
        """The addresses to query: known brokers, then the bootstrap servers."""
        brokers = [Address(broker.host, broker.port) for broker in self.view.brokers.values()]
        bootstrap = list(self._bootstrap)
        self._random.shuffle(brokers)
        self._random.shuffle(bootstrap)
        return list(dict.fromkeys(brokers + bootstrap))

    # Refreshing

    async def _refresh_until_stopped(self) -> None:
        try:
            await self._refresh_for_ever()
        except asyncio.CancelledError:
            if self._refresher is asyncio.current_task() and (ending := self._on_abandoned()) is not None:
                await ending
            raise

    async def _refresh_for_ever(self) -> None:
        loop = asyncio.get_running_loop()
        in_a_row = 0
        last_s = loop.time() - CALM_AFTER_S
        while True:
            try:
                async with asyncio.timeout(self._metadata_max_age_s):
                    await self._demand.wait()
            except TimeoutError:
                pass
            in_a_row = 0 if loop.time() - last_s >= CALM_AFTER_S else in_a_row + 1
            if in_a_row:
                await sleep(REFRESH_BACKOFF.delay_s(in_a_row, self._random))
            self._demand.clear()
            moved = await self._refresh()
            if moved:
                in_a_row = 0
            last_s = loop.time()

    async def _refresh(self) -> bool:
        asked = tuple(sorted(self._topics))
        request = Metadata(topics=asked, allow_auto_topic_creation=self._allow_auto_topic_creation)
        try:
            response = await self._pool.first(
                self._candidates(),
                lambda address: self._ask(address, request),
                connected_first=not self._last_was_in_vain,
            )
        except RaftKafkaError as error:
            self._failures += 1
            # The second attempt knows more than the first: see `first_contact`.
            if self._failures == 2 and not isinstance(error, UnusableBrokerError):
                lacks_token = isinstance(error.__cause__, NoTokenError)  # then no broker is at fault
                _log.warning("%s" if lacks_token else "no answer to Metadata: %s", error)
            self._last_failure = error
            self._demand.set()
            if isinstance(error, PERMANENT):
                self._tell_refused(error)
            return False
        self._last_failure, self._failures = None, 0
        moved = await self._apply(response)
        self._missing.refreshes += 1
        self._last_was_in_vain = not moved
        self._pool.keep_only(self._candidates())
        waiters, self._waiters = self._waiters, []
        for waiter in waiters:
            if not waiter.done():
                waiter.set_result(None)
        for callback in self.on_update:
            callback()
        return moved

    async def _apply(self, response: MetadataResponse) -> bool:
        """A few partitions at a time, because a node's console runs this client on the node's event loop."""
        moved = False
        for number, part in enumerate(in_parts(response)):
            if number:
                await sleep(0)
            moved |= self.view.apply(part)
        return moved

    def _tell_refused(self, error: ApiError) -> None:
        waiters, self._waiters = self._waiters, []
        for waiter in waiters:
            if not waiter.done():
                waiter.set_exception(error)
        for callback in self.on_refused:
            callback(error)

    async def _ask(self, address: Address, request: Metadata) -> MetadataResponse:
        channel = await self._pool.get(address, CONTROL)
        return await channel.request(request, timeout_s=METADATA_TIMEOUT_S)
