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
from itertools import takewhile
from typing import Any, Final, TypeVar

from raftkafka.broker import background
from raftkafka.broker.task_kinds import TaskKind
from raftkafka.model.frozen import mutable
from raftkafka.ports.object_store import StoreError

HOLD_S: Final = 3.0
"""A value stays held for so long without a read. While others wait for room, this also limits a reader's turn."""
PAUSE_S: Final = 0.25
"""While others wait for room, a reader may pause for so long between two reads of a value."""
ASKS_S: Final = 1.0
"""A download that waits for room is dropped unless its reader asks again at this interval."""
IDLE_S: Final = 600.0
"""A value is forgotten if nothing has used it for so long."""
RETRY_S: Final = 1.0
"""A failure is reported for so long. The next reader then starts another download."""
SLOT_BYTES_MIN: Final = 4 << 10
DOWNLOADS_MAX: Final = 64
"""Each takes a connection, and a share of the bandwidth that must let it end before its timeout."""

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
        await changed.wait()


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
    cursor: tuple[int, int] = (0, 0)
    waiters: Waiters = field(default_factory=dict)

    def get(self) -> Any:
        """Raises NotLoadedError or StoreError."""
        if self.error is not None:
            raise type(self.error)(str(self.error))
        if self.value is None:
            raise NotLoadedError(self.waiters)
        self.is_read = True
        return self.value


class Cache:
    def __init__(self, capacity_bytes: int) -> None:
        self.capacity_bytes = capacity_bytes
        self.size_bytes = self._held_bytes = self._downloads = 0
        self.now = asyncio.get_running_loop().time
        self._held: OrderedDict[Hashable, Slot] = OrderedDict()
        self._spent: OrderedDict[Hashable, Slot] = OrderedDict()
        self._queue: OrderedDict[Hashable, tuple[Slot, Load]] = OrderedDict()
        self._timer: asyncio.TimerHandle | None = None
        self._tasks = background.Tasks()

    def peek(self, key: Hashable) -> Slot | None:
        return self._held.get(key) or self._spent.get(key)

    def spare_bytes(self) -> int:
        """The size of a download that could begin without taking anything from a reader."""
        self._release_abandoned()
        return 0 if self._queue or self._downloads >= DOWNLOADS_MAX else self.capacity_bytes - self._held_bytes

    def hold(self, key: Hashable, size: int, load: Load) -> Slot:
        """The slot of `key`. If it is new, its download begins as soon as there is room."""
        slot, now = self.peek(key), self.now()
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
            self._held_bytes += slot.size
        else:
            self._held.move_to_end(key)
        slot.used_at = now
        return slot

    def release(self, key: Hashable) -> None:
        """The value stays only while there is room."""
        self._let_go(key)
        self._admit()

    def get(self, key: Hashable, load: Load) -> Any:
        """A small value of unknown size. Raises as `Slot.get`."""
        return self.hold(key, 0, load).get()

    def put(self, key: Hashable, value: Any, size: int) -> None:
        if not (self._queue or self.peek(key)) and self._make_room(size := max(size, SLOT_BYTES_MIN)):
            self._spent[key] = Slot(size=size, used_at=self.now(), value=value)
            self.size_bytes += size

    def tidy(self) -> None:
        self._release_abandoned()
        before = self.now() - IDLE_S
        for key in [key for key, slot in self._spent.items() if slot.used_at < before]:
            self._forget(key)

    async def stop(self) -> None:
        self._queue.clear()
        if self._timer is not None:
            self._timer.cancel()
        await self._tasks.stop()

    def _admit(self) -> None:
        while self._queue and self._downloads < DOWNLOADS_MAX:
            key, (slot, load) = next(iter(self._queue.items()))
            if not self._make_room(slot.size):
                break
            self._held[key] = self._queue.pop(key)[0]
            self._downloads += 1
            self._count(slot.size)
            self._tasks.start(
                TaskKind.TIER_DOWNLOAD,
                partial(self._download, key, slot, load),
                on_failure=partial(self._crash, key, slot),
            )
        if self._queue and self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(PAUSE_S, self._review)

    def _review(self) -> None:
        """No event tells that a reader has stayed away. One that still waits asks again when it is woken."""
        self._timer, before = None, self.now() - ASKS_S
        for key, slot in [(key, slot) for key, (slot, _) in self._queue.items() if slot.used_at < before]:
            if not slot.waiters:
                del self._queue[key]
            _wake(slot.waiters)
        self._admit()

    async def _download(self, key: Hashable, slot: Slot, load: Load) -> None:
        try:
            slot.value, size = await load()
        except StoreError as error:
            slot.error, size = type(error)(str(error)), 0  # without the frames and their buffers
        self._end(key, slot, size)

    def _crash(self, key: Hashable, slot: Slot, problem: str) -> None:
        slot.error = StoreError(problem)
        self._end(key, slot, 0)

    def _end(self, key: Hashable, slot: Slot, size: int) -> None:
        self._downloads -= 1
        self._count((size := max(size, SLOT_BYTES_MIN)) - slot.size)
        slot.size = size
        slot.used_at = slot.held_at = self.now()
        self._held.move_to_end(key)
        self._make_room(0)
        if slot.error is not None:
            self._let_go(key)
        _wake(slot.waiters)
        self._admit()

    def _make_room(self, size: int) -> bool:
        """A value that exceeds the capacity gets room once it is alone."""
        while self.size_bytes + size > self.capacity_bytes:
            if not self._spent:
                now = self.now()
                for key, slot in self._held.items():
                    is_paused = slot.is_read and slot.used_at < now - PAUSE_S
                    if is_paused or (slot.value is not None and slot.held_at < now - HOLD_S):
                        self._let_go(key)
                        break
                else:
                    return not self._held
            self._forget(next(iter(self._spent)))
        return True

    def _release_abandoned(self) -> None:
        before = self.now() - HOLD_S
        for key, slot in list(takewhile(lambda each: each[1].used_at < before, self._held.items())):
            if slot.value is not None:
                self._let_go(key)

    def _count(self, size: int) -> None:
        self.size_bytes += size
        self._held_bytes += size

    def _let_go(self, key: Hashable) -> None:
        if (slot := self._held.pop(key, None)) is not None:
            self._spent[key], slot.depth = slot, 1
            self._held_bytes -= slot.size

    def _forget(self, key: Hashable) -> None:
        self.size_bytes -= self._spent.pop(key).size


def _wake(waiters: Waiters) -> None:
    """Later, because a waiter may use the cache at once."""
    for wake in waiters:
        asyncio.get_running_loop().call_soon(wake)
    waiters.clear()
