"""What waits for one partition: writes for their commit, and fetches for records.

Pure. Every wait has a deadline and an owner; a partition that loses its leadership or goes offline completes all its
waits (I18: the outcome of a produce that was appended is then unknown, and the error code says so).
"""

from collections.abc import Callable
from typing import Any, Final, Protocol

from raftkafka.model.errors import ErrorCode

try:
    import cython  # type: ignore[import-untyped]
except ModuleNotFoundError:
    from raftkafka.model.compiled import cython

WAIT_MAX_S: Final = 60.0
"""Caps every request's wait, because the node may not notice that a client is gone."""

OnDone = Callable[[Any, ErrorCode], None]

_NONE: Final = ErrorCode.NONE


@cython.freelist(256)
@cython.cclass
class _Wait:
    """The arguments of `CommitQueue.add`, and the next wait. A list of tuples would take three objects for each batch."""

    def begin(self, last_offset: int, on_done: OnDone, token: object) -> None:
        self.last_offset, self.on_done, self.token = last_offset, on_done, token
        self.next: _Wait | None = None


class CommitQueue:
    """The batches of one partition that wait, in offset order: appends come in that order, so completion is a pop."""

    def __init__(self) -> None:
        self._first: _Wait | None = None
        self._last: _Wait | None = None
        self._count = 0

    def __len__(self) -> int:
        return self._count

    def add(self, last_offset: int, on_done: OnDone, token: object) -> None:
        """Call `on_done(token, code)` when the high watermark has passed `last_offset`, or the wait has failed."""
        wait = _Wait.__new__(_Wait)
        wait.begin(last_offset, on_done, token)
        if self._last is None:
            self._first = wait
        else:
            self._last.next = wait
        self._last = wait
        self._count += 1

    def complete(self, high_watermark: int) -> None:
        """Answer every batch that lies wholly below the high watermark."""
        while (wait := self._first) is not None and wait.last_offset < high_watermark:
            self._unlink(None, wait)
            wait.on_done(wait.token, _NONE)

    def fail(self, code: ErrorCode) -> None:
        """Answer every batch with `code`."""
        wait, self._first, self._last, self._count = self._first, None, None, 0
        while wait is not None:
            wait.on_done(wait.token, code)
            wait = wait.next

    def discard(self, on_done: OnDone, token: object) -> bool:
        """Remove a wait that has timed out. False if it has ended already."""
        before, wait = None, self._first
        while wait is not None and not (wait.token == token and wait.on_done == on_done):
            before, wait = wait, wait.next
        if wait is not None:
            self._unlink(before, wait)
        return wait is not None

    def _unlink(self, before: _Wait | None, wait: _Wait) -> None:
        if before is None:
            self._first = wait.next
        else:
            before.next = wait.next
        if wait is self._last:
            self._last = before
        self._count -= 1


class Watcher(Protocol):
    """A subscriber to the changes of one partition."""

    def news(self, *, urgent: bool) -> None:
        """The partition has a change for the next response. If it is `urgent`, a delayed fetch may have to complete
        now. Otherwise the watcher may only take note, because the change may be incomplete.
        """


class FetchWaiters:
    """The watchers of one partition. Followers watch the log end (a new high watermark can wait for their next
    response); consumers watch the high watermark, and are told of a new log start or head without urgency.

    An urgent notification unsubscribes the watcher, which subscribes again after reading. An abandoned watcher
    therefore costs one call, not one per append.
    """

    def __init__(self) -> None:
        # Dictionaries are ordered, which keeps the simulation deterministic.
        self.followers: dict[Watcher, None] = {}
        self.consumers: dict[Watcher, None] = {}

    def __len__(self) -> int:
        return len(self.followers) + len(self.consumers)

    def join(self, watcher: Watcher, *, follower: bool) -> None:
        (self.followers if follower else self.consumers)[watcher] = None

    def leave(self, watcher: Watcher) -> None:
        self.followers.pop(watcher, None)
        self.consumers.pop(watcher, None)

    def log_end_moved(self) -> None:
        if self.followers:
            _notify(self.followers)

    def watermark_moved(self) -> None:
        if self.consumers:
            _notify(self.consumers)
        for watcher in self.followers:
            watcher.news(urgent=False)

    def details_changed(self) -> None:
        """Something that consumers are told has changed, but no fetch needs to complete for it."""
        for watcher in self.consumers:
            watcher.news(urgent=False)

    def role_changed(self) -> None:
        self.log_end_moved()
        _notify(self.consumers)


def _notify(watchers: dict[Watcher, None]) -> None:
    notified = [*watchers]
    watchers.clear()
    for watcher in notified:
        watcher.news(urgent=True)
