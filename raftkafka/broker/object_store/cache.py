"""Downloaded objects in memory, and the downloads that are running.

Layer 3. Invariants: the values, with those being downloaded, stay within the capacity (O8). A download outlives the request
that has started it, so a client's short timeouts cannot keep it from finishing (O7). A value is *held* until its reader is
done with it. Downloads that find no room begin in order, and take the room of readers that are slow or have had their turn.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Hashable
from dataclasses import field
from functools import partial
from typing import Any, Final, TypeVar

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.frozen import mutable
from raftkafka.ports.object_store import StoreError

HOLD_S: Final = 3.0
PAUSE_S: Final = 0.25
"""While others wait for room, a reader keeps a value for HOLD_S at most, and may pause for PAUSE_S between two reads."""
IDLE_S: Final = 600.0
"""A value is forgotten if nothing has used it for so long."""
RETRY_S: Final = 1.0
"""A failure is reported for so long. The next reader then starts another download."""
SLOT_BYTES_MIN: Final = 2 << 10
DOWNLOADS_MIN, DOWNLOADS_MAX = 4, 128
"""Fewer run at once while they take long. On a slow network, they would otherwise all time out."""

_T = TypeVar("_T")
Load = Callable[[], Awaitable[tuple[Any, int]]]
"""Returns the value and the memory that it takes."""
Waiters = dict[Callable[[], object], None]


class NotLoadedError(Exception):
    """A value is on its way, or waits for room. `waiters` are called once, when they should ask again."""

    def __init__(self, waiters: Waiters) -> None:
        self.waiters = waiters


async def loaded(work: Callable[[], _T]) -> _T:
    """Repeat `work` until it finds all that it needs in the caches."""
    while True:
        try:
            return work()
        except NotLoadedError as missing:
            waiters, changed = missing.waiters, asyncio.Event()
        waiters[changed.set] = None
        await runner.idle(changed.wait())


@mutable
class Slot:
    size: int
    used_at: float
    value: Any = None
    error: StoreError | None = None
    held_at: float = 0.0
    is_read: bool = False
    depth: int = 1
    """How many blocks its reader reads ahead. With 0, that is left to a later block."""
    waiters: Waiters = field(default_factory=dict)

    def get(self) -> Any:
        """Raises NotLoadedError or StoreError."""
        if self.error is not None:
            raise type(self.error)(str(self.error))
        if self.value is None:
            raise NotLoadedError(self.waiters)
        self.is_read = True
        return self.value

    def is_overdue(self, now: float) -> bool:
        return (self.is_read and self.used_at < now - PAUSE_S) or (
            self.value is not None and self.held_at < now - HOLD_S
        )


class Cache:
    def __init__(self, capacity_bytes: int) -> None:
        self.capacity_bytes = capacity_bytes
        self.size_bytes, self._downloads, self._downloads_max = 0, 0, DOWNLOADS_MAX
        self.notes: dict[Hashable, Any] = {}
        """Small things that readers may lose at any time."""
        self.now = asyncio.get_running_loop().time
        self._held: OrderedDict[Hashable, Slot] = OrderedDict()
        self._spent: OrderedDict[Hashable, Slot] = OrderedDict()
        self._queue: OrderedDict[Hashable, tuple[Slot, Load]] = OrderedDict()
        self._timer: asyncio.TimerHandle | None = None
        self._tasks = background.Tasks()

    def spare(self) -> tuple[int, int]:
        """The bytes and the downloads that no reader uses or waits for."""
        before = self.now() - HOLD_S
        used = sum([each.size for each in self._held.values() if each.value is None or each.used_at > before])
        return (0, 0) if self._queue else (self.capacity_bytes - used, self._downloads_max - self._downloads)

    def hold(self, key: Hashable, size: int, load: Load) -> Slot:
        """The slot of `key`. If it is new, its download begins as soon as there is room."""
        slot, now = self._held.get(key) or self._spent.get(key), self.now()
        if slot is not None and slot.error is not None:
            if now - slot.used_at < RETRY_S:
                return slot
            self._forget(key)
            slot = None
        if slot is None:
            slot = self._queue.setdefault(key, (Slot(size=max(size, SLOT_BYTES_MIN), used_at=now), load))[0]
            if len(self._queue) == 1:
                self._admit()
        elif self._spent.pop(key, None):
            self._held[key], slot.held_at = slot, now
        else:
            self._held.move_to_end(key)
        slot.used_at = now
        return slot

    def release(self, key: Hashable) -> None:
        """The value stays only while there is room."""
        if (slot := self._held.pop(key, None)) is not None:
            self._spent[key], slot.depth = slot, 1
        self._admit()

    def get(self, key: Hashable, load: Callable[[], Awaitable[tuple[_T, int]]]) -> _T:
        """A small value of unknown size. Raises as `Slot.get`."""
        return self.hold(key, 0, load).get()  # type: ignore[no-any-return]

    def put(self, key: Hashable, value: Any, size: int) -> None:
        if not (self._queue or key in self._held or key in self._spent) and self._make_room(size):
            self._spent[key] = Slot(size=size, used_at=self.now(), value=value)
            self.size_bytes += size

    def tidy(self) -> None:
        self.notes.clear()
        before = self.now() - IDLE_S
        for key, slot in [*self._held.items(), *self._spent.items()]:
            if slot.used_at < before and (slot.value is not None or slot.error is not None):
                self._forget(key)

    async def stop(self) -> None:
        self._queue.clear()
        if self._timer is not None:
            self._timer.cancel()
        await self._tasks.stop()

    def _admit(self) -> None:
        while self._queue and self._downloads < self._downloads_max:
            key, (slot, load) = next(iter(self._queue.items()))
            if not self._make_room(slot.size):
                break
            self._held[key], slot.held_at = self._queue.pop(key)[0], self.now()
            self.size_bytes, self._downloads = self.size_bytes + slot.size, self._downloads + 1
            crashed = partial(self._end, key, slot, 0, StoreError)
            self._tasks.start(TaskKind.TIER_DOWNLOAD, partial(self._download, key, slot, load), on_failure=crashed)
        if self._queue and self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(PAUSE_S, self._review)

    def _review(self) -> None:
        """No event tells that a reader has stayed away. One that still waits is woken, and asks again."""
        self._timer, before = None, self.now() - HOLD_S / 3
        for key, slot in [(key, slot) for key, (slot, _) in self._queue.items() if slot.used_at < before]:
            if not slot.waiters:
                del self._queue[key]
            _wake(slot.waiters)
        self._admit()

    async def _download(self, key: Hashable, slot: Slot, load: Load) -> None:
        try:
            slot.value, size = await load()
        except StoreError as error:
            self._end(key, slot, 0, type(error), str(error))  # without the frames and their buffers
        else:
            self._end(key, slot, size)

    def _end(self, key: Hashable, slot: Slot, size: int, error: type[StoreError] | None = None, why: str = "") -> None:
        size, now = max(size, SLOT_BYTES_MIN), self.now()
        self.size_bytes, self._downloads = self.size_bytes + size - slot.size, self._downloads - 1
        step = -1 if now - slot.held_at > 2 * HOLD_S else 1
        self._downloads_max = max(DOWNLOADS_MIN, min(self._downloads_max + step, DOWNLOADS_MAX))
        slot.size, slot.error, slot.used_at, slot.held_at = size, error(why) if error else None, now, now
        (self._spent if error else self._held)[key] = self._held.pop(key)
        self._make_room(0)
        _wake(slot.waiters)
        self._admit()

    def _make_room(self, size: int) -> bool:
        """A value that exceeds the capacity gets room once it is alone."""
        now = self.now()
        while self.size_bytes + size > self.capacity_bytes:
            overdue = (key for key, slot in self._held.items() if slot.is_overdue(now))
            if (key := next(iter(self._spent or overdue), None)) is None:
                return not self._held
            self._forget(key)
        return True

    def _forget(self, key: Hashable) -> None:
        self.size_bytes -= (self._held.pop(key, None) or self._spent.pop(key)).size


def _wake(waiters: Waiters) -> None:
    """Later, because a waiter may use the cache at once."""
    for wake in waiters:
        asyncio.get_running_loop().call_soon(wake)
    waiters.clear()
