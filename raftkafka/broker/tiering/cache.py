"""Downloaded objects in memory, and the downloads that are running.

Layer 3. Invariants: the values, with those being downloaded, stay within the capacity (O8). A download outlives the request
that has started it, so a client's short timeouts cannot keep it from finishing (O7). A value is *held* until its reader is
done with it or stays away, so more readers than fit take turns instead of evicting each other's downloads.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Hashable
from contextlib import suppress
from dataclasses import field
from functools import partial
from typing import Any, Final, TypeVar

from raftkafka.broker import background
from raftkafka.broker.task_kinds import TaskKind
from raftkafka.model.frozen import mutable
from raftkafka.ports.object_store import StoreError

HOLD_S: Final = 3.0
IDLE_S: Final = 600.0
"""A value is forgotten if nothing has used it for so long."""
RETRY_S: Final = 1.0
"""A failure is reported for so long. The next reader then starts another download."""
SLOT_BYTES_MIN: Final = 16 << 10

_T = TypeVar("_T")
Load = Callable[[], Awaitable[tuple[Any, int]]]
"""Returns the value and the memory that it takes."""
Waiters = dict[Callable[[], object], None]


class NotLoadedError(Exception):
    """A value is on its way, or there is no room for it. `waiters` are called once when that changes."""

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
        with suppress(TimeoutError):
            async with asyncio.timeout(HOLD_S):  # no event tells that a reader has stayed away
                await changed.wait()
        waiters.pop(changed.set, None)


@mutable
class Slot:
    size: int
    used_at: float
    value: Any = None
    error: StoreError | None = None
    is_wanted: bool = False
    """False while it is only read ahead."""
    depth: int = 1
    """How far its reader reads ahead."""
    waiters: Waiters = field(default_factory=dict)

    def get(self) -> Any:
        """Raises NotLoadedError or StoreError."""
        if self.error is not None:
            raise type(self.error)(str(self.error))
        if self.value is None:
            raise NotLoadedError(self.waiters)
        return self.value


class Cache:
    def __init__(self, capacity_bytes: int) -> None:
        self.capacity_bytes = capacity_bytes
        self.size_bytes = 0
        self._now = asyncio.get_running_loop().time
        self._held: OrderedDict[Hashable, Slot] = OrderedDict()
        self._spent: OrderedDict[Hashable, Slot] = OrderedDict()
        self._starved: Waiters = {}
        self._tasks = background.Tasks()

    def peek(self, key: Hashable) -> Slot | None:
        return self._held.get(key) or self._spent.get(key)

    def readers(self) -> int:
        """How many values are being read or waited for."""
        return len(self._starved) + sum([each.is_wanted for each in self._held.values()])

    def hold(self, key: Hashable, size: int, load: Load) -> Slot:
        """The slot of `key`, whose download begins if it is new. Raises NotLoadedError if there is no room."""
        slot, now = self.peek(key), self._now()
        if slot is not None and slot.error is not None:
            if now - slot.used_at < RETRY_S:
                return slot
            self._forget(key)
            slot = None
        if slot is None:
            if not self._make_room(size := max(size, SLOT_BYTES_MIN)):
                raise NotLoadedError(self._starved)
            slot = Slot(size=size, used_at=now)
            self.size_bytes += size
            self._tasks.start(
                TaskKind.TIER_DOWNLOAD,
                partial(self._download, key, slot, load),
                on_failure=lambda problem: self._fail(key, slot, StoreError(problem)),
            )
        self._spent.pop(key, None)
        self._held[key], slot.used_at = slot, now
        self._held.move_to_end(key)
        return slot

    def release(self, key: Hashable) -> None:
        """The value stays only while there is room."""
        if (slot := self._held.pop(key, None)) is not None:
            self._spent[key], slot.is_wanted, slot.depth = slot, False, 1
            _wake(self._starved)

    def get(self, key: Hashable, load: Load) -> Any:
        """A small value of unknown size, which is not held after this. Raises as `Slot.get`."""
        value = self.hold(key, 0, load).get()
        self.release(key)
        return value

    def put(self, key: Hashable, value: Any, size: int) -> None:
        if self.peek(key) is None and self._make_room(size := max(size, SLOT_BYTES_MIN)):
            self._spent[key] = Slot(size=size, used_at=self._now(), value=value)
            self.size_bytes += size

    def tidy(self) -> None:
        self._release_abandoned()
        before = self._now() - IDLE_S
        for key in [key for key, slot in self._spent.items() if slot.used_at < before]:
            self._forget(key)

    async def stop(self) -> None:
        await self._tasks.stop()

    async def _download(self, key: Hashable, slot: Slot, load: Load) -> None:
        try:
            slot.value, size = await load()
        except StoreError as error:
            self._fail(key, slot, error)
            return
        self.size_bytes += max(0, size - slot.size)
        slot.size, slot.used_at = max(size, slot.size), self._now()
        self._held.move_to_end(key)
        self._make_room(0)
        _wake(slot.waiters)

    def _fail(self, key: Hashable, slot: Slot, error: StoreError) -> None:
        slot.error, slot.used_at = type(error)(str(error)), self._now()  # without the frames and their buffers
        self.size_bytes -= slot.size - SLOT_BYTES_MIN
        slot.size = SLOT_BYTES_MIN
        _wake(slot.waiters)
        self.release(key)

    def _make_room(self, size: int) -> bool:
        """A value that exceeds the capacity gets room once it is alone."""
        if self.size_bytes + size > self.capacity_bytes:
            self._release_abandoned()
        while self._spent and self.size_bytes + size > self.capacity_bytes:
            self._forget(next(iter(self._spent)))
        return self.size_bytes + size <= self.capacity_bytes or not self._held

    def _release_abandoned(self) -> None:
        before, abandoned = self._now() - HOLD_S, []
        for key, slot in self._held.items():
            if slot.used_at >= before:
                break
            if slot.value is not None:
                abandoned.append(key)
        for key in abandoned:
            self.release(key)

    def _forget(self, key: Hashable) -> None:
        self.size_bytes -= self._spent.pop(key).size


def _wake(waiters: Waiters) -> None:
    """Later, because a waiter may use the cache at once."""
    for wake in waiters:
        asyncio.get_running_loop().call_soon(wake)
    waiters.clear()
