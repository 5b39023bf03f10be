"""Takes a fetch from its first attempt to its response. It waits for records, for memory and for the threads that read.

Invariants: a fetch that waits for records holds no memory. At most one attempt of a fetch is queued or running, so a
burst of appends costs one read.
"""

import asyncio
from collections.abc import Callable
from typing import Any, Final

from raftkafka.broker.fetch.deferred import DeferredReads
from raftkafka.broker.fetch.lane import Lane
from raftkafka.broker.fetch.request import FetchRequest
from raftkafka.storage.replica.waiters import WAIT_MAX_S

REREAD_FREE_BYTES: Final = 1 << 20
REREAD_BYTES_PER_S: Final = 50 << 20
"""A delayed fetch reads its records again at every wake-up. Above REREAD_FREE_BYTES it does so at this rate at most."""

MEMORY_WAIT_MAX_S: Final = 15.0
"""A fetch without memory then gets a response without records, before its client times out (30 s by default)."""


class DelayedFetch:
    """Implements `watch.Waiting`. A fetch with news runs in its table's round, or else in the lane `woken`. One that has
    got memory runs in `granted`. `on_answer` is called just before the table is finished.
    """

    def __init__(
        self, fetch: FetchRequest, woken: Lane, granted: Lane, on_answer: Callable[[DelayedFetch], None]
    ) -> None:
        self.fetch = fetch
        self.asked_at = 0.0
        self.has_waited = False
        """Whether the fetch has waited for records."""
        self._woken = woken
        self._granted = granted
        self._on_answer = on_answer
        self._may_read = True
        self._waited_s = 0.0
        self._is_final = self._is_delayed = self._is_over = self._has_alarm = False
        self._is_queued = self._is_running = self._waits_for_memory = False
        self._paused: asyncio.TimerHandle | None = None
        self._reading: asyncio.Future[None] | None = None

    def start(self, now: float, is_postponed: bool) -> None:
        """With `is_postponed`, even the first attempt is left to the lane `woken`. May pause."""
        table = self.fetch.table
        self.asked_at, table.is_waiting, table.on_cancel = now, True, self._cancel
        if is_postponed:
            self._begin_waiting()
            self.wake()
        else:
            self._attempt(table.may_pause)

    def wake(self) -> None:
        """Something changed on a partition of this fetch."""
        if self._waits_for_memory or (self._paused is not None and not self._is_final):
            return
        in_round = self.fetch.table.in_round
        if in_round is None or (self.fetch.is_follower and self._woken.is_gathering):
            self._queue(self._woken)
        elif not self._is_queued and not self._is_running:
            self._is_queued = True
            in_round(self._attempt_in_round)

    def interrupt(self) -> None:
        """The session has a newer request, or has ended. Its rows stay due, so an empty response loses nothing."""
        self._is_final = True
        if self.fetch.is_whole or self._is_running:
            self.wake()
        else:
            self.fetch.discard()
            self.fetch.size_bytes = 0
            self._deliver()

    def time_is_up(self) -> None:
        self._is_final, self._has_alarm = True, False
        if self._waits_for_memory and self._waited_s < MEMORY_WAIT_MAX_S:
            self._set_alarm(MEMORY_WAIT_MAX_S)
        elif self._waits_for_memory:
            self.fetch.reservation.give_up()
            self._waits_for_memory = self._may_read = False
        self.wake()

    # Attempts

    def _queue(self, lane: Lane) -> None:
        if not self._is_queued and not self._is_running:
            self._is_queued = True
            lane.add(self._attempt_in_lane)

    def _attempt_in_lane(self) -> None:
        self._attempt(True)

    def _attempt_in_round(self) -> int:
        table = self.fetch.table
        table.cost = 0
        self._attempt(False)
        return table.cost

    def _attempt(self, may_pause: bool) -> None:
        self._is_queued = False
        if self._is_over and not self._is_running:
            return
        fetch = self.fetch
        self._is_running = True
        try:
            if not self._is_over and not fetch.attempt(self._may_read, may_pause):
                fetch.subscribe()
                self._woken.add(self._attempt_in_lane)
            elif self._is_over:
                self._abandon()
            elif fetch.lacks_memory or not (self._is_final or fetch.is_ready() or self._never_waits()):
                self._is_running = False
                fetch.subscribe()
                self._wait()
            elif fetch.deferred:
                fetch.subscribe()
                self._stop_waiting()
                self._reading = asyncio.ensure_future(DeferredReads(fetch).settle())
                self._reading.add_done_callback(self._after_reading)
            else:
                fetch.settle()
                self._deliver()
        except Exception as error:  # noqa: BLE001 - a bug: the connection logs it and closes
            self._fail(error)
        except BaseException:
            self._abandon()
            raise

    def _never_waits(self) -> bool:
        """Kafka answers a fetch without partitions at once."""
        fetch = self.fetch
        return fetch.max_wait_s <= 0 or (fetch.is_whole and fetch.table.kafka_version >= 0 and not fetch.table.rows)

    def _after_reading(self, done: asyncio.Future[None]) -> None:
        self._reading = None
        if done.cancelled():
            self._fail(asyncio.CancelledError())
        elif (error := done.exception()) is not None:
            self._fail(error)
        else:
            self._deliver()

    # Waits

    def _begin_waiting(self) -> None:
        fetch = self.fetch
        self._is_delayed = True
        fetch.source.delayed = fetch.watch.delayed = self
        self._set_alarm(min(fetch.max_wait_s, WAIT_MAX_S))

    def _set_alarm(self, total_s: float) -> None:
        """Call `time_is_up` when the alarms of this fetch have run for `total_s` in all."""
        self.fetch.watch.set_alarm(total_s - self._waited_s)
        self._waited_s, self._has_alarm = total_s, True

    def _wait(self) -> None:
        fetch = self.fetch
        if not self._is_delayed:
            self._begin_waiting()
        read_bytes = fetch.size_bytes
        fetch.discard()
        if fetch.lacks_memory:
            self._waits_for_memory = True
            if not self._has_alarm:
                self._set_alarm(max(MEMORY_WAIT_MAX_S, self._waited_s + 1))
            fetch.reservation.wait(self._on_grant)
            return
        self.has_waited = True
        if read_bytes > REREAD_FREE_BYTES:
            self._paused = asyncio.get_running_loop().call_later(read_bytes / REREAD_BYTES_PER_S, self._resume)
        elif fetch.source.has_news:
            self.wake()

    def _on_grant(self) -> None:
        self._waits_for_memory = False
        self._queue(self._granted)

    def _resume(self) -> None:
        self._paused = None
        if self.fetch.source.has_news:
            self.wake()

    def _stop_waiting(self) -> None:
        if self._paused is not None:
            self._paused.cancel()
            self._paused = None
        if self._is_delayed:
            self._is_delayed, self.fetch.watch.delayed = False, None
            if self.fetch.source.delayed is self:
                self.fetch.source.delayed = None

    # Ends

    def _deliver(self) -> None:
        fetch, table = self.fetch, self.fetch.table
        if self._is_over:
            self._abandon()
            return
        table.reserved = fetch.reservation.answered()
        self._end()
        self._on_answer(self)
        table.finish()

    def _fail(self, error: BaseException) -> None:
        self._abandon()
        self.fetch.table.failure = error
        self.fetch.table.finish()

    def _cancel(self) -> None:
        """An attempt or a read from disk that has begun cleans up when it ends."""
        self._is_over = True
        self._stop_waiting()
        if not self._is_running:
            self._abandon()

    def _abandon(self) -> None:
        self.fetch.reservation.release()
        self._end()

    def _end(self) -> None:
        fetch = self.fetch
        session: Any = fetch.session
        self._is_over, self._is_running = True, False
        self._stop_waiting()
        fetch.watch.give_back(len(fetch.table.rows))
        if session is not None and not session.is_kept:
            self._woken.add(session.clear)
