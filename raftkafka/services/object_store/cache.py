"""Downloaded objects in memory, and the downloads that are running or waiting.

A value's slot is in one of three states:
- *queued*: its download waits for free bytes, or for other downloads to end. Queued downloads begin in order.
- *held*: it is being downloaded, or a reader needs it. A queued download evicts it only if its reader is slow or has had
  its turn.
- *released*: its reader is done with it. Such values are evicted first, the least recently used one before the others.

No method waits. One that lacks a value raises `NotLoadedError`, and `loaded` repeats a call until it succeeds.

Invariants: the values, with those being downloaded, stay within the capacity (O8). A download outlives the request that has
started it, so a client's short timeouts cannot keep it from finishing (O7).
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Hashable
from dataclasses import field
from functools import partial
from typing import Any, Final, NamedTuple

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.frozen import mutable
from raftkafka.ports.object_store import StoreError

HOLD_S: Final = 3.0
"""While downloads are queued, a reader keeps a value for this long at most."""
PAUSE_S: Final = 0.25
"""While downloads are queued, a reader may pause for this long between two reads of a value."""
IDLE_S: Final = 600.0
"""A value is dropped if nothing has used it for so long."""
RETRY_S: Final = 1.0
"""A failure is reported for so long. The next reader then starts another download."""
SLOT_BYTES_MIN: Final = 2 << 10
"""Every slot counts at least so much, so the capacity also limits their number."""
DOWNLOADS_MIN: Final = 4
DOWNLOADS_MAX: Final = 128
"""The limit of running downloads moves within these bounds. On a slow network, too many at once would all time out."""

Load = Callable[[], Awaitable[tuple[Any, int]]]
"""A download. It returns the value and the bytes of memory that this takes."""
Waiters = dict[Callable[[], object], None]
"""An ordered set of callbacks. Each is called once, when its reader should ask again."""


class NotLoadedError(Exception):
    """A value is being downloaded, or its download is queued. A reader that wants to be woken adds itself to `waiters`."""

    def __init__(self, waiters: Waiters) -> None:
        self.waiters = waiters


async def loaded[T](work: Callable[[], T]) -> T:
    """Repeat `work` until it finds all that it needs in the caches."""
    while True:
        try:
            return work()
        except NotLoadedError as missing:
            waiters = missing.waiters
        changed = asyncio.Event()
        waiters[changed.set] = None
        await runner.idle(changed.wait())  # The download is a job with an alarm of its own.


@mutable
class Slot:
    """One value of a cache, from the request for its download until its eviction. Times are those of the event loop."""

    size: int
    """The bytes that it counts against the capacity. Until the download ends, this is an estimate."""
    used_at: float
    """When a reader last asked for it, or its download ended."""
    value: Any = None
    """None unless the download has succeeded."""
    error: StoreError | None = None
    held_at: float = 0.0
    """When its download began or ended, or a reader took it again after its release."""
    is_read: bool = False
    """Whether a reader has got the value. False for one that was only downloaded ahead."""
    depth: int = 1
    """For a block of records: how many blocks its reader downloads ahead. With 0, that is left to a later block."""
    waiters: Waiters = field(default_factory=dict)

    def get(self) -> Any:
        """The value. Raises NotLoadedError, or the StoreError of its download."""
        if self.error is not None:
            raise type(self.error)(str(self.error))  # A copy, so that the slot keeps no traceback.
        if self.value is None:
            raise NotLoadedError(self.waiters)
        self.is_read = True
        return self.value

    def is_overdue(self, now: float) -> bool:
        """Whether a queued download may evict it although it is held."""
        if self.is_read and self.used_at < now - PAUSE_S:
            return True
        return self.value is not None and self.held_at < now - HOLD_S


class Spare(NamedTuple):
    """What a cache has left for downloads that no reader needs yet."""

    size_bytes: int
    downloads: int


class Cache:
    """Values from the object store, within a limit of memory. Readers of the same key share one download."""

    def __init__(self, capacity_bytes: int) -> None:
        self.capacity_bytes = capacity_bytes
        self.size_bytes = 0
        """The size of the held and the released slots."""
        self.notes: dict[Hashable, Any] = {}
        """Small things that readers keep between two calls, and may lose at any time."""
        self.now = asyncio.get_running_loop().time
        self._queue: OrderedDict[Hashable, tuple[Slot, Load]] = OrderedDict()
        self._held: OrderedDict[Hashable, Slot] = OrderedDict()
        self._released: OrderedDict[Hashable, Slot] = OrderedDict()
        self._downloads = 0
        self._downloads_limit = DOWNLOADS_MAX
        self._review_timer: asyncio.TimerHandle | None = None
        self._tasks = background.Tasks()

    def hold(self, key: Hashable, size: int, load: Load) -> Slot:
        """The slot of `key`. If there is none, `load` is queued with an estimate of `size` bytes."""
        now = self.now()
        slot = self._held.get(key) or self._released.get(key)
        if slot is not None and slot.error is not None:
            if now - slot.used_at < RETRY_S:
                return slot
            self._evict(key)
            slot = None

        if slot is None:
            slot = self._enqueue(key, size, load, now)
        elif key in self._released:
            self._held[key] = self._released.pop(key)
            slot.held_at = now
        else:
            self._held.move_to_end(key)
        slot.used_at = now
        return slot

    def release(self, key: Hashable) -> None:
        """The reader is done with the value. It stays until its memory is needed."""
        slot = self._held.pop(key, None)
        if slot is not None:
            self._released[key] = slot
            slot.depth = 1
        self._start_downloads()

    def get[T](self, key: Hashable, load: Callable[[], Awaitable[tuple[T, int]]]) -> T:
        """Hold a small value of unknown size, and return it. Raises as `Slot.get`."""
        value: T = self.hold(key, 0, load).get()
        return value

    def put(self, key: Hashable, value: Any, size: int) -> None:
        """Offer a value that this node has just written, to save its download. Queued downloads take precedence."""
        if self._queue or key in self._held or key in self._released:
            return
        if self._free_bytes_for(size):
            self._released[key] = Slot(size=size, used_at=self.now(), value=value)
            self.size_bytes += size

    def spare(self) -> Spare:
        """The bytes and the downloads that no reader uses or waits for."""
        if self._queue:
            return Spare(size_bytes=0, downloads=0)
        used_since = self.now() - HOLD_S
        used_bytes = sum([each.size for each in self._held.values() if each.value is None or each.used_at > used_since])
        return Spare(size_bytes=self.capacity_bytes - used_bytes, downloads=self._downloads_limit - self._downloads)

    def drop_idle(self) -> None:
        """Drop the notes, and the values that nothing has used for `IDLE_S`."""
        self.notes.clear()
        used_since = self.now() - IDLE_S
        for key, slot in [*self._held.items(), *self._released.items()]:
            is_downloading = slot.value is None and slot.error is None
            if slot.used_at < used_since and not is_downloading:
                self._evict(key)

    async def stop(self) -> None:
        """Cancel all downloads."""
        self._queue.clear()
        if self._review_timer is not None:
            self._review_timer.cancel()
        await self._tasks.stop()

    def _enqueue(self, key: Hashable, size: int, load: Load, now: float) -> Slot:
        """Queue a download, unless it is queued already."""
        if key not in self._queue:
            self._queue[key] = (Slot(size=max(size, SLOT_BYTES_MIN), used_at=now), load)
        slot, _ = self._queue[key]
        if len(self._queue) == 1:  # Otherwise the first in the queue is known to be waiting.
            self._start_downloads()
        return slot

    def _start_downloads(self) -> None:
        """Start the queued downloads in order, as far as the capacity and the limit of downloads allow."""
        while self._queue and self._downloads < self._downloads_limit:
            key, (slot, load) = next(iter(self._queue.items()))
            if not self._free_bytes_for(slot.size):
                break
            del self._queue[key]
            self._held[key] = slot
            slot.held_at = self.now()
            self.size_bytes += slot.size
            self._downloads += 1
            download = partial(self._download, key, slot, load)
            self._tasks.start(TaskKind.TIER_DOWNLOAD, download, on_failure=partial(self._download_crashed, key, slot))
        if self._queue and self._review_timer is None:
            self._review_timer = asyncio.get_running_loop().call_later(PAUSE_S, self._review_queue)

    def _review_queue(self) -> None:
        """Drop the queued downloads whose readers have left, and use the memory of the values that have become overdue.

        No event tells that a reader has left. So readers that have waited for a while are woken, and must ask again.
        """
        self._review_timer = None
        asked_since = self.now() - HOLD_S / 3
        for key, (slot, _) in list(self._queue.items()):
            if slot.used_at >= asked_since:
                continue
            if slot.waiters:
                _wake(slot.waiters)
            else:
                del self._queue[key]
        self._start_downloads()

    async def _download(self, key: Hashable, slot: Slot, load: Load) -> None:
        try:
            slot.value, size = await load()
        except StoreError as error:
            slot.error = type(error)(str(error))  # A copy, without the frames and their buffers.
            size = 0
        self._download_ended(key, slot, size)

    def _download_crashed(self, key: Hashable, slot: Slot, cause: str) -> None:
        """Readers take an unexpected exception for a failure of the store, and retry."""
        slot.error = StoreError(cause)
        self._download_ended(key, slot, 0)

    def _download_ended(self, key: Hashable, slot: Slot, size: int) -> None:
        """Replace the slot's estimate with its true size, wake its readers, and start the next downloads."""
        now = self.now()
        self._downloads -= 1
        self._adapt_limit(download_s=now - slot.held_at)

        size = max(size, SLOT_BYTES_MIN)
        self.size_bytes += size - slot.size
        slot.size = size
        slot.used_at = now
        slot.held_at = now
        if slot.error is None:
            self._held.move_to_end(key)
        else:
            self._released[key] = self._held.pop(key)
        self._free_bytes_for(0)  # The value may be larger than its estimate.

        _wake(slot.waiters)
        self._start_downloads()

    def _adapt_limit(self, *, download_s: float) -> None:
        """Allow one download less after a slow one, and one more after any other."""
        step = -1 if download_s > 2 * HOLD_S else 1
        self._downloads_limit = max(DOWNLOADS_MIN, min(self._downloads_limit + step, DOWNLOADS_MAX))

    def _free_bytes_for(self, size: int) -> bool:
        """Evict values until `size` more bytes fit. False if held values are in the way."""
        now = self.now()
        while self.size_bytes + size > self.capacity_bytes:
            key = self._next_to_evict(now)
            if key is None:
                return not self._held  # A value that exceeds the whole capacity is accepted once it is alone.
            self._evict(key)
        return True

    def _next_to_evict(self, now: float) -> Hashable | None:
        if self._released:
            return next(iter(self._released))
        for key, slot in self._held.items():
            if slot.is_overdue(now):
                return key
        return None

    def _evict(self, key: Hashable) -> None:
        slot = self._held.pop(key, None) or self._released.pop(key)
        self.size_bytes -= slot.size


def _wake(waiters: Waiters) -> None:
    """Call the waiters in a later iteration of the loop, because a waiter may use the cache at once."""
    for wake in waiters:
        asyncio.get_running_loop().call_soon(wake)
    waiters.clear()
