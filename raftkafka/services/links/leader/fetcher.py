"""Fetches the partitions that this node copies from one broker of the source, in one session.

The next fetch runs while the previous one is replicated and synced. A partition whose replicas fall further
behind leaves the session until they have caught up, so the link cannot push a follower out of the ISR. One that the
broker passes over leaves it for `stragglers`, so it cannot hold up the others.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Callable, Iterable
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import ApiError
from raftkafka.model.slices import sliced
from raftkafka.ports.source import FetchStream, Received, TopicPartitionTuple
from raftkafka.services.links.leader.broker_copies import (
    HUNG_S,
    RESPONSE_BYTES_MAX,
    WAIT_S,
    BrokerCopies,
    Pace,
    is_behind,
    within_throttle,
)
from raftkafka.services.links.leader.partition_copy import Copy
from raftkafka.services.links.leader.serving_order import ServingOrder
from raftkafka.services.links.leader.stragglers import STARVED, Stragglers
from raftkafka.storage.replica.read_size import CONSUMER_BYTES, ReadSize
from raftkafka.storage.replica.throttle import Throttle

GROW_WITHIN_S: Final = 1.0
"""Responses grow as long as they arrive within this time, so a slow network does not time out."""
ROTATION_BYTES: Final = 256 << 20
"""If many partitions are behind, each gets its share of this per turn, so none waits long."""
THROTTLED_ROTATION_S: Final = 8
"""Under a throttle, the shares are so small that all partitions get a turn within this time."""
THROTTLED_SHARE_MIN_BYTES: Final = 128 << 10
HELD_WAIT_S: Final = 0.05
"""How long the source may delay a response while a partition waits for its replicas."""
COMMIT_POLL_S: Final = 0.002
SMALL_BYTES: Final = 64 << 10
SMALL_ROUND_S: Final = 0.02
"""Small responses come at most this often. That adds little lag, and saves most syncs of a trickle."""
STARVED_S: Final = 15.0
"""Longer than the window of Kafka's quotas. Kafka never sends a batch that exceeds the quota of a whole window."""


class SourceFetcher:
    """The fetch session with one broker of the source. `give_back` and `start_moved` are those of `BrokerCopies`."""

    def __init__(
        self,
        open_stream: Callable[[], FetchStream],
        *,
        link_name: str,
        throttle: Callable[[], Throttle | None],
        give_back: Callable[[Copy, str], None],
        start_moved: Callable[[Copy], object],
    ) -> None:
        self._broker_copies = BrokerCopies(give_back=give_back, start_moved=start_moved, removed=self._removed)
        self.copies = self._broker_copies.copies
        self._stream = open_stream()
        self._stragglers = Stragglers(
            open_stream(), self._broker_copies, link_name=link_name, throttle=throttle, release=self._admit
        )
        self._order = ServingOrder()
        self._throttle = throttle
        self._asked: dict[TopicPartitionTuple, Copy] = {}
        """The copies in the session. A response belongs to these, whatever has happened to `copies` meanwhile."""
        self._due: dict[TopicPartitionTuple, None] = {}
        """The partitions whose entries in the session must be renewed before the next fetch."""
        self._added = asyncio.Event()
        self._now = asyncio.get_running_loop().time
        self._response_size = ReadSize(CONSUMER_BYTES, least=CONSUMER_BYTES, most=RESPONSE_BYTES_MAX)
        self._served_at = self._now()
        """Since then, a quota of the source has emptied every response."""

    @property
    def is_throttled(self) -> bool:
        """Whether a quota of the source delays the session."""
        return self._stream.is_throttled

    def add(self, copy: Copy, pace: Pace) -> None:
        self._broker_copies.add(copy, pace)
        self._admit(copy)

    def remove(self, copy: Copy) -> bool:
        """False if the copy is not here."""
        return self._broker_copies.remove(copy)

    def _admit(self, copy: Copy) -> None:
        self._due[copy.source_partition] = None
        self._added.set()

    def _removed(self, copy: Copy) -> None:
        self._stragglers.remove(copy)
        self._leave_session(copy)

    def _leave_session(self, copy: Copy) -> None:
        self._order.forget(copy)
        self._asked.pop(copy.source_partition, None)
        self._due[copy.source_partition] = None

    async def run(self) -> None:
        """Fetch until the stream fails or no copy is left. All copies are then given back."""
        try:
            while self.copies:
                await self._round()
                runner.progressed()
        except ApiError as error:
            self._stragglers.stop()
            await in_slices(self._fail_all, error.message)
        finally:
            self._stragglers.stop()
            self._stream.close()

    async def _round(self) -> None:
        """Renew the session, fetch once, and append the response."""
        throttle = self._throttle()
        if throttle is not None:
            pause_s = throttle.pause_s(self._now())
            if pause_s > 0:
                await runner.pause(min(pause_s, WAIT_S))  # The rate may be raised meanwhile.
                return
        max_bytes = within_throttle(self._response_size.bytes, throttle)

        self._added.clear()
        await in_slices(self._renew_session)
        wait_s = HELD_WAIT_S if self._due and not self._order.waiting else WAIT_S
        if not self._asked:
            self._served_at = self._now()
            await runner.pause(wait_s, wake=self._added)
            return

        began = self._now()
        received = await self._fetch(wait_s, max_bytes)
        took_s = self._now() - began
        size, held = await in_slices(self._take, received)
        await self._broker_copies.find_tombstones()
        if throttle is not None:
            throttle.record(size, self._now())

        self._adapt_response_size(size, took_s)
        if size < min(SMALL_BYTES, max_bytes) and took_s < SMALL_ROUND_S:
            await sleep(SMALL_ROUND_S - took_s)
        await self._await_replicas(held)

    async def _fetch(self, wait_s: float, max_bytes: int) -> dict[TopicPartitionTuple, Received]:
        began = self._now()
        try:
            return await self._stream.fetch(max_wait_ms=int(wait_s * 1000), max_bytes=max_bytes)
        except ApiError:
            if self._now() - began >= HUNG_S:
                # In the next session, the partition that the broker cannot read would hold up the others again.
                await in_slices(self._set_aside, list(self._order.waiting))
            raise

    def _adapt_response_size(self, size: int, took_s: float) -> None:
        half = self._response_size.bytes // 2
        if took_s > GROW_WITHIN_S:
            self._response_size.lower(half, self._now())
        elif size >= half:
            self._response_size.grow(self._now())

    async def _await_replicas(self, held: list[Copy]) -> None:
        """A short wait is cheaper than leaving the session and joining it again."""
        deadline = self._now() + HELD_WAIT_S
        while held and self._now() < deadline:
            await sleep(COMMIT_POLL_S)
            while held and held[-1].is_ready:
                held.pop()

    # Before a fetch

    def _renew_session(self) -> None:
        due = self._due
        self._due = {}
        share = self._share_of_each(len(due) + len(self._order.waiting) + 1)
        for name in sliced(due):
            copy = self.copies.get(name)
            if copy is not None and copy not in self._stragglers and copy.is_behind_start:
                self._broker_copies.follow_start(copy)
            # That step may have failed or paused, so the copy may have left.
            if copy is None or self.copies.get(name) is not copy or copy in self._stragglers:
                self._stream.forget(name)
            else:
                self._ask_for(copy, share)

    def _share_of_each(self, count: int) -> int:
        """The bytes that each of `count` partitions may get in its turn."""
        share = max(CONSUMER_BYTES, ROTATION_BYTES // count)
        throttle = self._throttle()
        if throttle is None:
            return share
        return min(share, max(THROTTLED_SHARE_MIN_BYTES, throttle.rate * THROTTLED_ROTATION_S // count))

    def _ask_for(self, copy: Copy, share: int) -> None:
        name = copy.source_partition
        pace = self._broker_copies.paces[copy]
        # A copy that waits for its replicas reads only its last batch, and only if it has records to delete (L7).
        needs_verification = not copy.is_verified and copy.partition.earliest_offset < copy.source_start
        if not (copy.is_ready or needs_verification):
            self._leave_session(copy)
            self._stream.forget(name)
            return
        if pace.is_straggler:
            self._stream.forget(name)
            self._stragglers.add(copy)
            return
        if name not in self._asked:
            self._stream.forget(name)  # The session may have it for an earlier copy.
        self._asked[name] = copy
        max_bytes = min(share, pace.size.bytes) if copy.is_ready else 1
        self._stream.want(name, copy.wanted(max_bytes))
        self._note_wait(copy)

    def _note_wait(self, copy: Copy) -> None:
        """Note what a copy in the session still waits for: its turn, or a new log start."""
        if is_behind(copy):
            self._order.wait(copy, self._now())
        else:
            self._order.waiting.pop(copy, None)
        if copy.is_behind_start:
            self._due[copy.source_partition] = None

    # After a fetch

    def _take(self, response: dict[TopicPartitionTuple, Received]) -> tuple[int, list[Copy]]:
        """Return the bytes of the response, and the copies that now wait for their replicas."""
        size = 0
        held = []
        for name, received in sliced(response.items()):
            size += len(received.records)
            copy = self._asked.get(name)
            if copy is None:
                continue
            has_moved = self._broker_copies.take(copy, received)
            if name not in self._asked:
                continue  # It has failed, or has left at a yield point.
            if not has_moved:
                self._note_wait(copy)
                continue
            self._order.served(copy)
            self._due[name] = None
            if not copy.is_ready:
                held.append(copy)
        self._end_round(size)
        return size, held

    def _end_round(self, size: int) -> None:
        """Turn the copies that the broker does not serve into stragglers."""
        now = self._now()
        is_throttled = self._stream.is_throttled
        if size or not is_throttled:
            self._served_at = now
        passed_over = self._order.end_round(now, is_empty=not size and not is_throttled)
        if passed_over:
            if not size:
                self._response_size.lower(self._response_size.bytes // 2, now)
            self._set_aside(passed_over)
        if now - self._served_at > STARVED_S:
            # A throttled response does not tell which partitions have records.
            self._set_aside(list(self._asked.values()), STARVED)

    def _set_aside(self, copies: Iterable[Copy], problem: str | None = None) -> None:
        for copy in sliced(copies):
            if self._asked.get(copy.source_partition) is copy:
                self._broker_copies.paces[copy].is_straggler = True
                copy.problem = problem or copy.problem
                self._leave_session(copy)

    def _fail_all(self, problem: str) -> None:
        while self.copies:  # More may be added at a yield point.
            for copy in sliced(list(self.copies.values())):
                self._broker_copies.fail(copy, problem)
