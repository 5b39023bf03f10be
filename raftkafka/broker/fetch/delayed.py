"""A fetch that waits for records, for memory or for the threads that read.

Layer 3. Invariants: a fetch that waits for records holds no memory. At most one attempt of a fetch is queued or running,
so a burst of appends costs one read.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from raftkafka.broker.fetch.lane import Lane
from raftkafka.broker.fetch.request import FetchRequest
from raftkafka.broker.responses.pending import Pending
from raftkafka.model.api.fetch import FetchResponse
from raftkafka.replica.waiters import WAIT_MAX_S

REREAD_FREE_BYTES: Final = 1 << 20
REREAD_BYTES_PER_S: Final = 50 << 20
"""A delayed fetch reads its records again at every wake-up. Above REREAD_FREE_BYTES it does so at this rate at most."""

MEMORY_WAIT_MAX_S: Final = 15.0
"""A fetch without memory then gets a response without records, before its client times out (30 s by default)."""


class DelayedFetch:
    """Continues a fetch after its first attempt. Fetches that have new records run in the lane `woken`, and those that
    have got memory in `granted`. `on_answer` is called just before a response is delivered.
    """

    __slots__ = (
        "_fetch",
        "_granted",
        "_is_final",
        "_is_queued",
        "_is_running",
        "_may_read",
        "_on_answer",
        "_paused",
        "_reading",
        "_timer",
        "_waited_s",
        "_waits_for_memory",
        "_woken",
        "pending",
    )

    def __init__(
        self, fetch: FetchRequest, *, woken: Lane, granted: Lane, on_answer: Callable[[FetchRequest], None] | None
    ) -> None:
        self._fetch = fetch
        self._woken = woken
        self._granted = granted
        self._on_answer = on_answer
        self._is_final = fetch.max_wait_s <= 0
        self._may_read = True
        self._waited_s = 0.0
        self._is_queued = self._is_running = self._waits_for_memory = False
        self._timer: asyncio.TimerHandle | None = None
        self._paused: asyncio.TimerHandle | None = None
        self._reading: asyncio.Future[FetchResponse] | None = None
        self.pending: Pending[FetchResponse] = Pending(on_cancel=self._abandon)

    def wait(self) -> Pending[FetchResponse]:
        """The first attempt has found too few records, or no memory."""
        self._start_waiting()
        self._wait()
        return self.pending

    def postpone(self) -> Pending[FetchResponse]:
        """Leave even the first attempt to the lane `woken`."""
        self._start_waiting()
        self.wake()
        return self.pending

    def _start_waiting(self) -> None:
        self._fetch.session.delayed = self
        self._set_timer(min(self._fetch.max_wait_s, WAIT_MAX_S))

    def _set_timer(self, total_s: float) -> None:
        """Call `_time_is_up` when the timers of this fetch have run for `total_s` in all."""
        self._timer = asyncio.get_running_loop().call_later(total_s - self._waited_s, self._time_is_up)
        self._waited_s = total_s

    def read_deferred(self) -> Pending[FetchResponse]:
        """The attempt has found records that threads must read."""
        self._stop_waiting()
        self._is_running = True
        self._reading = asyncio.ensure_future(self._fetch.answer_deferred())
        self._reading.add_done_callback(self._after_reading)
        return self.pending

    def wake(self) -> None:
        """Something changed on a partition of this fetch."""
        if not self._waits_for_memory and (self._paused is None or self._is_final):
            self._queue(self._woken)

    def interrupt(self) -> None:
        """The session has a newer request, or has ended. Its rows stay due, so an empty response loses nothing."""
        self._is_final = True
        if self._fetch.is_whole or self._is_running:
            self.wake()
        else:
            self._fetch.discard()
            self._deliver(self._fetch.response(()))

    def _queue(self, lane: Lane) -> None:
        if not self._is_queued and not self._is_running:
            self._is_queued = True
            lane.add(self._attempt)

    def _attempt(self) -> None:
        self._is_queued = False
        if self.pending.done():
            return
        fetch = self._fetch
        self._is_running = True
        try:
            is_ready = fetch.attempt(may_read=self._may_read)
            if self.pending.done():
                fetch.abandon()
            elif fetch.lacks_memory or not (is_ready or self._is_final):
                self._is_running = False
                self._wait()
            elif fetch.needs_threads():
                self.read_deferred()
            else:
                self._deliver(fetch.answer())
        except Exception as error:  # noqa: BLE001 - a bug: the connection logs it and closes
            self._fail(error)

    def _wait(self) -> None:
        fetch = self._fetch
        read_bytes = fetch.size_bytes
        fetch.discard()
        if fetch.lacks_memory:
            self._waits_for_memory = True
            if self._timer is None:
                self._set_timer(max(MEMORY_WAIT_MAX_S, self._waited_s + 1))
            fetch.reservation.wait(self._on_grant)
        elif read_bytes > REREAD_FREE_BYTES:
            self._paused = asyncio.get_running_loop().call_later(read_bytes / REREAD_BYTES_PER_S, self._resume)
        elif fetch.session.has_news:
            self.wake()

    def _on_grant(self) -> None:
        self._waits_for_memory = False
        self._queue(self._granted)

    def _resume(self) -> None:
        self._paused = None
        if self._fetch.session.has_news:
            self.wake()

    def _time_is_up(self) -> None:
        self._is_final, self._timer = True, None
        if self._waits_for_memory and self._waited_s < MEMORY_WAIT_MAX_S:
            self._set_timer(MEMORY_WAIT_MAX_S)
        elif self._waits_for_memory:
            self._fetch.reservation.give_up()
            self._waits_for_memory = self._may_read = False
        self.wake()

    def _after_reading(self, done: asyncio.Future[FetchResponse]) -> None:
        self._reading = None
        if done.cancelled():
            self.pending.cancel()
        elif (error := done.exception()) is not None:
            self._fail(error)
        else:
            self._deliver(done.result())

    def _deliver(self, response: FetchResponse) -> None:
        self._stop_waiting()
        if self.pending.cancelled():
            self._fetch.reservation.release()
            return
        if self._on_answer is not None:
            self._on_answer(self._fetch)
        self.pending.set_result(response)
        if not self._is_running and not self._fetch.session.is_kept:
            self._woken.add(self._fetch.abandon)

    def _fail(self, error: BaseException) -> None:
        self._stop_waiting()
        self._fetch.abandon()
        self.pending.set_exception(error)

    def _abandon(self) -> None:
        """An attempt or a read from disk that has begun cleans up when it ends."""
        self._stop_waiting()
        if not self._is_running:
            self._fetch.reservation.release()
            self._woken.add(self._fetch.abandon)

    def _stop_waiting(self) -> None:
        for timer in (self._timer, self._paused):
            if timer is not None:
                timer.cancel()
        self._timer = self._paused = None
        if self._fetch.session.delayed is self:
            self._fetch.session.delayed = None
