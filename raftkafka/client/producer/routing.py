"""Puts the producer's accepted records into the queues of their partitions.

Invariant: a route is cached only while records may be sent, because a record with a cached route skips further checks.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from random import Random
from typing import TYPE_CHECKING

from raftkafka.client.connection.router import Router
from raftkafka.client.losses import Losses
from raftkafka.client.producer.accumulator import Accumulator
from raftkafka.client.producer.awaiting_metadata import AwaitingMetadata
from raftkafka.client.producer.futures import Delivery, Waiter
from raftkafka.client.producer.partitioner import Partitioner, StickyChoice
from raftkafka.client.producer.schedules import Schedules
from raftkafka.client.producer.sender import Sender
from raftkafka.client.producer.topic_route import Route
from raftkafka.client.types import RecordMetadata
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.layout import RecordFields

if TYPE_CHECKING:
    from raftkafka.client.producer.transactions import Transactions


class Routing:
    """The routes of a running producer's topics, and the records that wait until their topic's partitions are known.

    `routes` is the cache of routes by topic. The producer reads it directly, so that `send` needs no call.
    `targets` is that of `Schedules`. `admit` takes the topic, the partition and a record that joins no open batch.
    """

    def __init__(
        self,
        *,
        router: Router,
        accumulator: Accumulator,
        sender: Sender,
        transactions: Transactions | None,
        routes: dict[str, Route],
        targets: Mapping[str, str],
        partitioner: Partitioner,
        random: Random,
        now_ms: Callable[[], int] | None,
        admit: Callable[[str, int | None, RecordFields], Delivery[RecordMetadata]],
        max_block_s: float,
        losses: Losses,
    ) -> None:
        self._router = router
        self._accumulator = accumulator
        self._sender = sender
        self._transactions = transactions
        self._routes = routes
        self._partitioner = partitioner
        self._random = random
        self._now_ms = now_ms
        self._admit = admit
        self._max_block_s = max_block_s
        self._sticky: dict[str, StickyChoice] = {}
        """The partition that gets each topic's keyless records. It outlasts the topic's routes."""
        self._may_cache = True
        self.awaiting_metadata = AwaitingMetadata(
            settle=self._settle_topic,
            route=self._append,
            drop=accumulator.release,
            request_update=router.request_update,
            max_block_s=max_block_s,
            losses=losses,
            on_failure=None if transactions is None else transactions.record_failed,
        )
        self.schedules = Schedules(router, targets, self.awaiting_metadata.look)
        # Partitions may have been added, or the topic recreated.
        router.on_update += [routes.clear, self.awaiting_metadata.look]
        router.on_refused.append(self.awaiting_metadata.give_up)

    def stop_caching(self) -> None:
        """The producer accepts no more records. Those that wait for metadata are still routed."""
        self._may_cache = False
        self._routes.clear()

    def take(
        self,
        topic: str,
        partition: int | None,
        record: RecordFields,
        size_bytes: int,
        future: Waiter,
    ) -> None:
        """Accept a record whose bytes are reserved. It never overtakes a record of its topic that waits for metadata."""
        if topic not in self._routes and (topic in self.awaiting_metadata or self.route(topic) is None):
            self.awaiting_metadata.add(topic, partition, record, size_bytes, future)
            self._ask_for(topic)
            return
        try:
            self._append(topic, partition, record, size_bytes, future)
        except Exception:  # of a custom partitioner
            self._accumulator.release(size_bytes)
            raise

    def route(self, topic: str) -> Route | None:
        """Where the records of a topic go; None while its partitions are not known."""
        route = self._routes.get(topic)
        if route is not None:
            return route
        view = self._router.view.topic(topic)
        if view is None or not view.partitions or self.schedules.unprepared_target(topic) is not None:
            return None
        sticky = self._sticky.get(topic)
        if sticky is None:
            sticky = StickyChoice(switch_bytes=self._accumulator.batch_size, random=self._random)
            self._sticky[topic] = sticky
        admit = partial(self._admit, topic)
        route = Route(view, self._accumulator, sticky, self._partitioner, now_ms=self._now_ms, admit=admit)
        if self._may_cache and (self._transactions is None or self._transactions.is_open):
            self._routes[topic] = route
        return route

    async def partitions_for(self, topic: str) -> int:
        """The topic's partition count, after a wait of at most `max_block_s` for its metadata. Raises ApiError."""
        self._router.track((topic,))

        def settled() -> bool:
            return self.route(topic) is not None or self._hopeless(topic)

        if not settled():
            await self._router.wait_until(settled, timeout_s=self._max_block_s)
        route = self.route(topic)
        if route is None:
            raise self._why_not(topic)
        return route.partitions

    def _ask_for(self, topic: str) -> None:
        target = self.schedules.unprepared_target(topic)
        if target is None:
            self._router.track((topic,))
        else:
            self._router.track((target,))
            self._router.request_update()  # even if the target is known: a refresh leads to `_settle_schedule`

    def _append(
        self,
        topic: str,
        partition: int | None,
        record: RecordFields,
        size_bytes: int,
        future: Waiter,
    ) -> None:
        route = self._routes.get(topic) or self.route(topic)
        assert route is not None, "the caller has seen it"
        queue = route.queue(record[0], size_bytes) if partition is None else route.lane_of(partition)
        if self._accumulator.append(queue, record, size_bytes, future):
            self._sender.wake(queue)

    def _hopeless(self, topic: str) -> bool:
        code = self._router.view.error(topic)
        return code is not ErrorCode.NONE and not code.retriable

    def _settle_topic(self, topic: str, final: bool) -> bool | ApiError:
        """Return True if the topic's records can be routed, or an error if they never can or the wait is `final`."""
        if self.route(topic) is not None:
            return True
        if (target := self.schedules.unprepared_target(topic)) is not None:
            return self._settle_schedule(topic, target, final)
        if final or self._hopeless(topic):
            return self._why_not(topic)
        return False

    def _settle_schedule(self, schedule: str, target: str, final: bool) -> bool | ApiError:
        """The target comes first, and is created or refused as for an ordinary record."""
        if (outcome := self._settle_topic(target, final)) is not True:
            return outcome
        return self.schedules.timed_out(schedule) if final else self.schedules.prepare(schedule) or False

    def _why_not(self, topic: str) -> ApiError:
        code = self._router.view.error(topic)
        if code is ErrorCode.NONE:
            code = ErrorCode.REQUEST_TIMED_OUT
        message = f"topic {topic!r} cannot be used"
        if self._router.last_failure:
            message += f": {self._router.last_failure}"
        return ApiError(code, message)
