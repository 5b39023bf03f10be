"""Reads the partitions that a broker of the source passes over in the session, on a connection of their own.

Layer 3. Kafka answers without records and without an error if a read from tiered storage takes too long. Such a
partition delays each response, and can use up its size limit or its only remote read. Here it comes first in a request,
with ever smaller sizes. It returns to the session, with that size, as soon as it gets records.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from itertools import islice
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.links.leader.broker_copies import HUNG_S, WAIT_S, BrokerCopies, is_behind
from raftkafka.broker.links.leader.copy import Copy
from raftkafka.broker.turns import in_slices
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError
from raftkafka.model.slices import sliced
from raftkafka.ports.source import FetchStream, Received, TopicPartitionTuple
from raftkafka.replica.read_size import CONSUMER_BYTES
from raftkafka.replica.throttle import Throttle

AT_ONCE: Final = 200
"""The partitions of one request, if none of them has failed yet."""
POLL_S: Final = 0.05
RETRIES: Final = Backoff(first_s=0.1, max_s=3.0)

EMPTY: Final = (
    "the source answers without records although it has more; if the topic has tiered storage there, check that store, "
    "remote.fetch.max.wait.ms and remote.log.manager.fetch.max.bytes.per.second"
)
HUNG: Final = "the source does not answer fetches in time; check its broker, its tiered storage and the network"
STARVED: Final = "the source's consumer_byte_rate for the link lets no records through; raise that quota"


class Stragglers:
    """`release` receives a copy that can be read again."""

    def __init__(
        self,
        stream: FetchStream,
        broker_copies: BrokerCopies,
        *,
        link_name: str,
        throttle: Callable[[], Throttle | None],
        release: Callable[[Copy], None],
    ) -> None:
        self._stream = stream
        self._broker_copies = broker_copies
        self._throttle = throttle
        self._release = release
        self._fresh: dict[Copy, None] = {}
        self._tried: dict[Copy, float] = {}
        """Those that have failed here, with the time of their next read."""
        self._asked: dict[TopicPartitionTuple, Copy] = {}
        self._is_sorted = self._prefers_fresh = True
        self._asks_singly = False
        """A request of several has hung or was throttled, and any of them may be the cause."""
        self._now = asyncio.get_running_loop().time
        self._task = background.Single(TaskKind.LINK_FETCHER, self._run, of=link_name, on_failure=self._fail_all)

    def __contains__(self, copy: Copy) -> bool:
        return copy in self._fresh or copy in self._tried

    def add(self, copy: Copy) -> None:
        pace = self._broker_copies.paces[copy]
        pace.size.lower(CONSUMER_BYTES, self._now())
        if pace.failures:
            self._tried[copy] = self._now()
        else:
            self._fresh[copy], self._is_sorted = None, False
        self._task.start()

    def remove(self, copy: Copy) -> None:
        self._fresh.pop(copy, None)
        self._tried.pop(copy, None)
        self._asked.pop(copy.place, None)

    def stop(self) -> None:
        self._task.cancel()
        self._stream.close()

    async def _run(self) -> None:
        while self._fresh or self._tried:
            throttle = self._throttle()
            if throttle is not None and (pause_s := throttle.pause_s(self._now())) > 0:
                await runner.pause(min(pause_s, WAIT_S))
            elif copies := self._next():
                size = await self._read(copies, throttle)
                runner.progressed()
                if throttle is not None:
                    throttle.record(size, self._now())
            else:
                await runner.pause(POLL_S)

    def _next(self) -> list[Copy]:
        """Those that have failed and the others take turns."""
        oldest = min(self._tried, key=self._tried.__getitem__, default=None)
        self._prefers_fresh = not self._prefers_fresh
        self._asks_singly = self._asks_singly and bool(self._fresh)
        if oldest is not None and self._tried[oldest] <= self._now() and not (self._prefers_fresh and self._fresh):
            return [oldest]
        if not self._is_sorted:
            # A partition with little lag is on the broker's own disk, and was only held up by the others.
            by_lag = sorted(self._fresh, key=lambda each: each.source_end - each.partition.log.log_end_offset)
            self._fresh, self._is_sorted = dict.fromkeys(by_lag), True
        return list(islice(self._fresh, 1 if self._asks_singly else AT_ONCE))

    async def _read(self, copies: list[Copy], throttle: Throttle | None) -> int:
        """Only the first partition of a request is sure to be read, so only that one can fail. Returns the bytes read."""
        first, stream, began = copies[0], self._stream, self._now()
        max_bytes = self._broker_copies.paces[first].size.bytes
        if throttle is not None:
            max_bytes = min(max_bytes, throttle.rate // 4 + 1)
        self._asked = {each.place: each for each in copies}
        for copy in copies:
            stream.want(copy.place, copy.wanted(max_bytes if copy.is_ready else 1))
        try:
            received = await stream.fetch(max_wait_ms=int(WAIT_S * 1000) * is_behind(first), max_bytes=max_bytes)
        except ApiError as error:
            if self._now() - began < HUNG_S:
                await in_slices(self._fail_all, error.message)
            elif self._blame(first, HUNG, is_alone=len(copies) == 1):
                self._broker_copies.fail(first, HUNG)  # the partition may have another leader
            return 0
        finally:
            for copy in copies:
                stream.forget(copy.place)
        size = await in_slices(self._take, received)
        await self._broker_copies.find_tombstones()
        self._blame(first, STARVED if stream.is_throttled and not size else EMPTY, is_alone=len(copies) == 1)
        return size

    def _take(self, received: dict[TopicPartitionTuple, Received]) -> int:
        size = 0
        for place, each in sliced(received.items()):
            size += len(each.records)
            if (copy := self._asked.get(place)) is None:
                continue
            has_moved = self._broker_copies.take(copy, each)
            if place in self._asked and not has_moved and copy.is_behind_start:
                self._broker_copies.follow_start(copy)
            if place in self._asked and (has_moved or not is_behind(copy)):
                pace = self._broker_copies.paces[copy]
                pace.is_straggler, pace.failures, pace.why = False, 0, None
                self.remove(copy)
                self._release(copy)
        return size

    def _blame(self, copy: Copy, why: str, *, is_alone: bool) -> bool:
        """Note that the read of `copy` has failed. False if it has left, or if another one may be the cause."""
        if self._asked.get(copy.place) is not copy:
            return False
        if why is not EMPTY and not is_alone:
            self._asks_singly = True
            return False
        pace, now = self._broker_copies.paces[copy], self._now()
        pace.failures, pace.why = pace.failures + 1, why
        pace.size.lower(pace.size.bytes // 4, now)
        self._fresh.pop(copy, None)
        self._tried[copy] = now + RETRIES.delay_s(pace.failures)
        return True

    def _fail_all(self, problem: str) -> None:
        for copy in sliced([*self._fresh, *self._tried]):
            self._broker_copies.fail(copy, problem)
