"""Fetches the partitions that this node copies from one broker of the source, in one session.

Layer 3. The next fetch runs while the previous one is replicated and synced. A partition whose replicas fall further
behind leaves the session until they have caught up, so the link cannot push a follower out of the ISR.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from raftkafka.broker import background
from raftkafka.broker.links.copy import Copy
from raftkafka.broker.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import ApiError
from raftkafka.model.slices import sliced
from raftkafka.ports.source import FetchStream, Place, Received
from raftkafka.replica.throttle import Throttle

RESPONSE_BYTES_MIN: Final = 1 << 20
RESPONSE_BYTES_MAX: Final = 8 << 20
"""Responses grow to this size as long as they arrive within GROW_WITHIN_S, so a slow network does not time out."""
GROW_WITHIN_S: Final = 1.0
WAIT_S: Final = 0.5
HELD_WAIT_S: Final = 0.05
"""How long the source may delay a response while a partition waits for its replicas."""
COMMIT_POLL_S: Final = 0.002
SMALL_BYTES: Final = 64 << 10
SMALL_ROUND_S: Final = 0.02
"""Small responses come at most this often. That adds little lag, and saves most syncs of a trickle."""
STARVED_S: Final = 15.0
"""Longer than the window of Kafka's quotas. Kafka never sends a batch that exceeds the quota of a whole window."""
STARVED: Final = "the source's consumer_byte_rate for the link lets no records through; raise that quota"


def _problem(copy: Copy | None, error: Exception) -> str:
    if isinstance(error, ApiError):
        return error.message
    return background.report(TaskKind.LINK_COPY, error, of=copy and copy.partition)


class SourceFetcher:
    """`give_back` receives a copy that has failed here, with the reason. `start_moved` is called for a log start."""

    def __init__(
        self,
        stream: FetchStream,
        *,
        throttle: Callable[[], Throttle | None],
        give_back: Callable[[Copy, str], None],
        start_moved: Callable[[Copy], None],
    ) -> None:
        self.copies: dict[Place, Copy] = {}
        self._stream = stream
        self._throttle = throttle
        self._give_back = give_back
        self._start_moved = start_moved
        self._asked: dict[Place, Copy] = {}
        """The copies in the session. A response belongs to these, whatever has happened to `copies` meanwhile."""
        self._due: dict[Place, None] = {}
        """The places to look at before the next fetch."""
        self._added = asyncio.Event()
        self._now = asyncio.get_running_loop().time
        self._response_bytes = RESPONSE_BYTES_MIN
        self._served_at = self._now()
        self._is_starved = False
        self._unsure: list[Copy] = []

    def add(self, copy: Copy) -> None:
        self.copies[copy.place] = copy
        self._due[copy.place] = None
        self._added.set()

    def remove(self, copy: Copy) -> bool:
        """False if the copy is not here."""
        if self.copies.get(copy.place) is not copy:
            return False
        del self.copies[copy.place]
        self._asked.pop(copy.place, None)
        self._due[copy.place] = None
        return True

    async def run(self) -> None:
        """Fetch until the stream fails or no copy is left. All copies are then given back."""
        try:
            while self.copies:
                await self._round()
        except ApiError as error:
            await in_slices(self._fail_all, error.message)
        finally:
            self._stream.close()

    async def _round(self) -> None:
        max_bytes = self._response_bytes
        if (throttle := self._throttle()) is not None:
            if (pause_s := throttle.pause_s(self._now())) > 0:
                await sleep(min(pause_s, WAIT_S))  # the rate may be raised meanwhile
                return
            max_bytes = min(max_bytes, throttle.rate // 4 + 1)
        self._added.clear()
        await in_slices(self._look)
        wait_s = HELD_WAIT_S if self._due else WAIT_S
        if not self._asked:
            with suppress(TimeoutError):
                async with asyncio.timeout(wait_s):
                    await self._added.wait()
            return
        began = self._now()
        received = await self._stream.fetch(max_wait_ms=int(wait_s * 1000), max_bytes=max_bytes)
        took_s = self._now() - began
        size, slow = await in_slices(self._take, received)
        await self._note_quota(size)
        while self._unsure:
            copy = self._unsure.pop()
            try:
                await copy.find_tombstones()
            except Exception as error:  # noqa: BLE001 - the other copies continue
                self._fail(copy, _problem(copy, error))
        if throttle is not None:
            throttle.record(size, self._now())
        if took_s > GROW_WITHIN_S:
            self._response_bytes = max(self._response_bytes // 2, RESPONSE_BYTES_MIN)
        elif size >= self._response_bytes // 2:
            self._response_bytes = min(self._response_bytes * 2, RESPONSE_BYTES_MAX)
        if size < min(SMALL_BYTES, max_bytes) and took_s < SMALL_ROUND_S:
            await sleep(SMALL_ROUND_S - took_s)
        await self._await_replicas(slow)

    async def _note_quota(self, size: int) -> None:
        if size or not self._stream.is_throttled:
            self._served_at = self._now()
        was_starved, self._is_starved = self._is_starved, self._now() - self._served_at > STARVED_S

        def tell() -> None:
            for copy in sliced(list(self.copies.values())):
                copy.problem = STARVED if self._is_starved else None

        if was_starved or self._is_starved:
            await in_slices(tell)

    async def _await_replicas(self, slow: list[Copy]) -> None:
        """A short wait is cheaper than leaving the session and joining it again."""
        deadline = self._now() + HELD_WAIT_S
        while slow and self._now() < deadline:
            await sleep(COMMIT_POLL_S)
            while slow and slow[-1].is_ready:
                slow.pop()

    def _look(self) -> None:
        due, self._due = self._due, {}
        for place in sliced(due):
            copy = self.copies.get(place)
            try:
                if copy is not None and copy.is_ready and copy.follow_start():
                    self._start_moved(copy)
            except Exception as error:  # noqa: BLE001 - the other copies continue
                self._fail(copy, _problem(copy, error))
            if copy is None or self.copies.get(place) is not copy or not copy.is_ready:
                self._asked.pop(place, None)
                self._stream.forget(place)
            else:
                if place not in self._asked:
                    self._stream.forget(place)  # the session may have it for an earlier copy
                self._asked[place] = copy
                self._stream.want(place, copy.wanted(RESPONSE_BYTES_MAX))
            if copy is not None and place in self.copies and (not copy.is_ready or copy.is_behind_start):
                self._due[place] = None

    def _take(self, received: dict[Place, Received]) -> tuple[int, list[Copy]]:
        """The bytes of the response, and the copies that now wait for their replicas."""
        size, slow = 0, []
        for place, each in sliced(received.items()):
            size += len(each.records)
            if (copy := self._asked.get(place)) is None:
                continue
            try:
                copy.take(each)
            except Exception as error:  # noqa: BLE001 - the other copies continue
                self._fail(copy, _problem(copy, error))
                continue
            if copy.divergence is not None:
                self.remove(copy)
            elif len(each.records) or copy.is_behind_start:
                self._due[place] = None
                if not copy.is_ready:
                    slow.append(copy)
                if copy.needs_tombstones:
                    self._unsure.append(copy)
        return size, slow

    def _fail(self, copy: Copy | None, problem: str) -> None:
        if copy is not None and self.remove(copy):
            self._give_back(copy, problem)

    def _fail_all(self, problem: str) -> None:
        while self.copies:
            for copy in sliced(list(self.copies.values())):
                self._fail(copy, problem)
