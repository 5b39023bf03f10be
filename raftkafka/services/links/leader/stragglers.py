"""Reads the partitions that a broker of the source passes over in the session, on a connection of their own.

Kafka answers without records and without an error if a read from tiered storage takes too long. Such a
partition delays each response, and can use up its size limit or its only remote read. Here it comes first in a request,
with ever smaller sizes. It returns to the session, with that size, as soon as it gets records.

A partition counts as passed over if it is behind, and gets no records for a second.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from itertools import islice
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError
from raftkafka.model.slices import sliced
from raftkafka.ports.source import FetchStream, Received, TopicPartitionTuple
from raftkafka.services.links.leader.broker_copies import HUNG_S, WAIT_S, BrokerCopies, is_behind, within_throttle
from raftkafka.services.links.leader.partition_copy import Copy
from raftkafka.storage.replica.read_size import CONSUMER_BYTES
from raftkafka.storage.replica.throttle import Throttle

AT_ONCE: Final = 200
"""The partitions of one request, if none of them has failed yet."""
POLL_S: Final = 0.05
RETRIES: Final = Backoff(first_s=0.1, max_s=3.0)

EMPTY: Final = (
    "the source answers without records although it has more; if the topic has tiered storage there, check that object store, "
    "remote.fetch.max.wait.ms and remote.log.manager.fetch.max.bytes.per.second"
)
HUNG: Final = "the source does not answer fetches in time; check its broker, its tiered storage and the network"
STARVED: Final = "the source's consumer_byte_rate for the link lets no records through; raise that quota"


class Stragglers:
    """The copies that have left one broker's session. `release` receives a copy that can be read there again."""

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
        """The copies that have not failed here. Most of them were only held up by another one."""
        self._failed: dict[Copy, float] = {}
        """The copies that have failed here, with the time of their next read."""
        self._asked: dict[TopicPartitionTuple, Copy] = {}
        """The copies of the latest request that are still here."""
        self._is_sorted = True
        """Whether `_fresh` is in the order of its lags."""
        self._prefers_fresh = True
        self._asks_singly = False
        """A request of several has hung or was throttled, and any of them may be the cause."""
        self._now = asyncio.get_running_loop().time
        self._task = background.Single(TaskKind.LINK_FETCHER, self._run, of=link_name, on_failure=self._fail_all)

    def __contains__(self, copy: Copy) -> bool:
        return copy in self._fresh or copy in self._failed

    def add(self, copy: Copy) -> None:
        pace = self._broker_copies.paces[copy]
        pace.size.lower(CONSUMER_BYTES, self._now())
        if pace.failures:
            self._failed[copy] = self._now()
        else:
            self._fresh[copy] = None
            self._is_sorted = False
        self._task.start()

    def remove(self, copy: Copy) -> None:
        self._fresh.pop(copy, None)
        self._failed.pop(copy, None)
        self._asked.pop(copy.source_partition, None)

    def stop(self) -> None:
        self._task.cancel()
        self._stream.close()

    async def _run(self) -> None:
        while self._fresh or self._failed:
            throttle = self._throttle()
            pause_s = 0.0 if throttle is None else throttle.pause_s(self._now())
            if pause_s > 0:
                await runner.pause(min(pause_s, WAIT_S))
                continue
            copies = self._next_request()
            if not copies:
                await runner.pause(POLL_S)
                continue
            size = await self._read(copies, throttle)
            runner.progressed()
            if throttle is not None:
                throttle.record(size, self._now())

    def _next_request(self) -> list[Copy]:
        """The copies to read now. Those that have failed are read singly, and take turns with the others."""
        self._prefers_fresh = not self._prefers_fresh
        if not self._fresh:
            self._asks_singly = False
        is_turn_of_fresh = self._prefers_fresh and bool(self._fresh)
        oldest = min(self._failed, key=self._failed.__getitem__, default=None)
        if oldest is not None and self._failed[oldest] <= self._now() and not is_turn_of_fresh:
            return [oldest]
        if not self._is_sorted:
            # A partition with little lag is on the broker's own disk, and was only held up by the others.
            by_lag = sorted(self._fresh, key=lambda each: each.source_end - each.partition.log.log_end_offset)
            self._fresh = dict.fromkeys(by_lag)
            self._is_sorted = True
        return list(islice(self._fresh, 1 if self._asks_singly else AT_ONCE))

    async def _read(self, copies: list[Copy], throttle: Throttle | None) -> int:
        """Only the first partition of a request is sure to be read, so only that one can fail. Returns the bytes read."""
        first = copies[0]
        is_alone = len(copies) == 1
        began = self._now()
        try:
            response = await self._fetch(copies, within_throttle(self._broker_copies.paces[first].size.bytes, throttle))
        except ApiError as error:
            if self._now() - began < HUNG_S:
                await in_slices(self._fail_all, error.message)
            elif self._blame(first, HUNG, is_alone=is_alone):
                self._broker_copies.fail(first, HUNG)  # The partition may have another leader.
            return 0
        size = await in_slices(self._take, response)
        await self._broker_copies.find_tombstones()
        # If the first copy has got records, it has left, and is not blamed.
        is_starved = self._stream.is_throttled and not size
        self._blame(first, STARVED if is_starved else EMPTY, is_alone=is_alone)
        return size

    async def _fetch(self, copies: list[Copy], max_bytes: int) -> dict[TopicPartitionTuple, Received]:
        self._asked = {each.source_partition: each for each in copies}
        for copy in copies:
            self._stream.want(copy.source_partition, copy.wanted(max_bytes if copy.is_ready else 1))
        max_wait_ms = int(WAIT_S * 1000) if is_behind(copies[0]) else 0
        try:
            return await self._stream.fetch(max_wait_ms=max_wait_ms, max_bytes=max_bytes)
        finally:
            for copy in copies:
                self._stream.forget(copy.source_partition)

    def _take(self, response: dict[TopicPartitionTuple, Received]) -> int:
        size = 0
        for name, received in sliced(response.items()):
            size += len(received.records)
            copy = self._asked.get(name)
            if copy is None:
                continue
            # The copy may leave in each of these steps.
            has_moved = self._broker_copies.take(copy, received)
            if name in self._asked and not has_moved and copy.is_behind_start:
                self._broker_copies.follow_start(copy)
            if name in self._asked and (has_moved or not is_behind(copy)):
                self._return_to_session(copy)
        return size

    def _return_to_session(self, copy: Copy) -> None:
        pace = self._broker_copies.paces[copy]
        pace.is_straggler = False
        pace.failures = 0
        pace.why = None
        self.remove(copy)
        self._release(copy)

    def _blame(self, copy: Copy, why: str, *, is_alone: bool) -> bool:
        """Note that the read of `copy` has failed. False if it has left, or if another one may be the cause."""
        if self._asked.get(copy.source_partition) is not copy:
            return False
        if why is not EMPTY and not is_alone:
            self._asks_singly = True
            return False
        now = self._now()
        pace = self._broker_copies.paces[copy]
        pace.failures += 1
        pace.why = why
        pace.size.lower(pace.size.bytes // 4, now)
        self._fresh.pop(copy, None)
        self._failed[copy] = now + RETRIES.delay_s(pace.failures)
        return True

    def _fail_all(self, problem: str) -> None:
        for copy in sliced([*self._fresh, *self._failed]):
            self._broker_copies.fail(copy, problem)
