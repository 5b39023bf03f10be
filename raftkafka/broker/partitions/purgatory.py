"""Delayed responses: a produce waits for its followers, a fetch for data.

Layer 3. Every wait has a deadline and an owner; a partition that loses its leadership or goes offline completes all its
waits (I18: the outcome of a produce that was appended is then unknown, and the error code says so).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Final, Protocol

from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import Offset

WAIT_MAX_S: Final = 60.0
"""Caps every request's wait, because the node may not notice that a client is gone."""


class CommitWait:
    """One appended batch that waits until the high watermark has passed it."""

    __slots__ = ("last_offset", "on_done")

    def __init__(self, last_offset: Offset, on_done: Callable[[ErrorCode], None]) -> None:
        self.last_offset = last_offset
        self.on_done = on_done


_NEVER_USED: Final[deque[CommitWait]] = deque()
"""Stays empty. A deque takes 760 bytes, and most replicas never have a waiting batch."""


class CommitQueue:
    """The batches of one partition that wait, in offset order: appends come in that order, so completion is a pop."""

    __slots__ = ("_queue",)

    def __init__(self) -> None:
        self._queue = _NEVER_USED

    def __len__(self) -> int:
        return len(self._queue)

    def add(self, wait: CommitWait) -> None:
        if self._queue is _NEVER_USED:
            self._queue = deque()
        self._queue.append(wait)

    def complete(self, high_watermark: Offset) -> None:
        """Answer every batch that lies wholly below the high watermark."""
        queue = self._queue
        while queue and queue[0].last_offset < high_watermark:
            queue.popleft().on_done(ErrorCode.NONE)

    def fail(self, code: ErrorCode) -> None:
        """Answer every batch with `code`."""
        queue, self._queue = self._queue, _NEVER_USED
        for wait in queue:
            wait.on_done(code)

    def discard(self, wait: CommitWait) -> None:
        """Remove a wait that has timed out."""
        try:
            self._queue.remove(wait)
        except ValueError:
            return


class Watcher(Protocol):
    """A subscriber to the changes of one partition."""

    def news(self, *, urgent: bool) -> None:
        """The partition has a change for the next response. If it is `urgent`, a delayed fetch may have to complete
        now.
        """


class FetchWaiters:
    """The watchers of one partition. Followers watch the log end (a new high watermark can wait for their next
    response); consumers watch only the high watermark.

    An urgent notification unsubscribes the watcher, which subscribes again after reading. An abandoned watcher
    therefore costs one call, not one per append.
    """

    __slots__ = ("_consumers", "_followers")

    def __init__(self) -> None:
        self._followers: dict[Watcher, None] = {}  # ordered, for deterministic simulation
        self._consumers: dict[Watcher, None] = {}  # ordered, for deterministic simulation

    def __len__(self) -> int:
        return len(self._followers) + len(self._consumers)

    def join(self, watcher: Watcher, *, follower: bool) -> None:
        (self._followers if follower else self._consumers)[watcher] = None

    def leave(self, watcher: Watcher) -> None:
        self._followers.pop(watcher, None)
        self._consumers.pop(watcher, None)

    def log_end_moved(self) -> None:
        if self._followers:
            watchers, self._followers = self._followers, {}
            for watcher in watchers:
                watcher.news(urgent=True)

    def watermark_moved(self) -> None:
        if self._consumers:
            watchers, self._consumers = self._consumers, {}
            for watcher in watchers:
                watcher.news(urgent=True)
        for watcher in self._followers:
            watcher.news(urgent=False)

    def role_changed(self) -> None:
        self.log_end_moved()
        watchers, self._consumers = self._consumers, {}
        for watcher in watchers:
            watcher.news(urgent=True)
