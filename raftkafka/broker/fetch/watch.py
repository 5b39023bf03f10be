"""What wakes a fetch that waits: the changes of its partitions, and the time."""

import asyncio
from typing import Protocol

from raftkafka.storage.replica.waiters import FetchWaiters


class Waiting(Protocol):
    """Implemented by `delayed.DelayedFetch`."""

    def wake(self) -> None: ...

    def interrupt(self) -> None: ...

    def time_is_up(self) -> None: ...


class Watch:
    """Passes news on to the fetch that waits for it."""

    def __init__(self) -> None:
        self.delayed: Waiting | None = None
        self.has_news = False
        """Whether something has happened since the current attempt began that would wake a delayed fetch."""

    def look_again(self) -> None:
        self.has_news = True
        if self.delayed is not None:
            self.delayed.wake()


class Subscription:
    """That of a connection to one partition. Implements `waiters.Watcher`."""

    def __init__(self, watch: Watch) -> None:
        self._watch = watch
        self.has_news = True
        """False if the partition has not changed since the last `join`, which therefore still holds."""

    def news(self, *, urgent: bool) -> None:
        self.has_news = True
        if urgent:
            self._watch.look_again()


class ConnectionWatch(Watch):
    """The timer of one fetch at a time, and its subscriptions if it has no session.

    With `is_kept`, both outlast the fetch, because the connection's next one probably needs the same.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, *, is_kept: bool) -> None:
        Watch.__init__(self)
        self.is_taken = False
        self._is_kept = is_kept
        self._joined: dict[FetchWaiters, Subscription] = {}
        """It refers to nothing else of a partition, which may be deleted while the connection is idle."""
        self._loop = loop
        self._timer: asyncio.TimerHandle | None = None
        self._deadline = self._timer_at = 0.0

    def join(self, waiters: FetchWaiters) -> Subscription:
        """Subscribe to future changes. The caller has seen the partition's current state."""
        subscription = self._joined.get(waiters)
        if subscription is None:
            subscription = self._joined[waiters] = Subscription(self)
        if subscription.has_news:
            subscription.has_news = False
            waiters.join(subscription, follower=False)
        return subscription

    def set_alarm(self, delay_s: float) -> None:
        """Call `time_is_up` of the fetch that still waits then. Most waits end early, so one timer serves many."""
        self._deadline = self._loop.time() + delay_s
        if self._timer is None or self._deadline < self._timer_at:
            self._set_timer()

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer_at = self._deadline
        self._timer = self._loop.call_at(self._deadline, self._on_timer)

    def _on_timer(self) -> None:
        self._timer = None
        if self.delayed is not None and self._deadline > self._timer_at:
            self._set_timer()
        elif self.delayed is not None:
            self.delayed.time_is_up()

    def give_back(self, rows: int) -> None:
        """A fetch of so many rows has ended. The partitions that the client has left do not pile up."""
        self.is_taken, self.delayed = False, None
        if not self._is_kept or len(self._joined) > 2 * rows:
            while self._joined:
                waiters, subscription = self._joined.popitem()
                waiters.leave(subscription)
        if not self._is_kept and self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def close(self) -> None:
        """The connection has ended."""
        self._is_kept = False
        if not self.is_taken:
            self.give_back(0)
