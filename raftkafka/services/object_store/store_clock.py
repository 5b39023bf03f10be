"""Confirms a node's clock by the store's, before retention deletes uploaded records by it.

A node that starts with a clock far ahead cannot tell that from a long stop. The store can: the controller keeps
writing the object `owner`, and the store dates each write. Invariant: it confirms no time that is more than `SLACK_MS` after
one that the store has reached.
"""

from __future__ import annotations

import asyncio
from typing import Final, NamedTuple

from raftkafka.model.ids import TimestampMs
from raftkafka.ports.object_store import StoreError
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.object_store.steady_clock import SteadyClock
from raftkafka.storage.tier import names

SLACK_MS: Final = 3_600_000
"""It covers the age of the last write, and clocks that are a little off."""
AGAIN_S: Final = 1.0
"""The least time between two reads, so that many partitions share one."""


class Doubt(NamedTuple):
    """Why a time is not confirmed."""

    reached_ms: TimestampMs
    """A time that has passed by the store's clock, or 0 if none is known."""
    cause: str


class StoreClock:
    """What one node knows of the store's time. While the two clocks agree, one read serves until the node stops."""

    def __init__(self, objects: Objects, clock: SteadyClock) -> None:
        self._objects = objects
        self._clock = clock
        self._now = asyncio.get_running_loop().time
        self._reading = asyncio.Lock()
        self._read_at = float("-inf")
        self._offset_ms: int | None = None
        """The store's time is at least this far ahead of `SteadyClock.elapsed_ms`."""
        self._tells_time = True
        self._failure: str | None = None
        """Why the last read has given no time."""

    async def doubt(self, now_ms: TimestampMs) -> Doubt | None:
        """None if the store confirms that it is `now_ms` or later, or if it has no clock."""
        async with self._reading:
            if not self._confirms(now_ms) and self._now() >= self._read_at + AGAIN_S:
                await self._read()
                self._read_at = self._now()
        if self._confirms(now_ms):
            return None
        reached_ms = self._reached_ms()
        if self._failure is not None:
            return Doubt(
                reached_ms, f"retention.ms waits until the object store confirms this node's clock: {self._failure}"
            )
        return Doubt(
            reached_ms,
            f"this node's clock is {(now_ms - reached_ms) // 3_600_000} h ahead of the object store's last write of the object "
            f"{names.OWNER}, so retention.ms goes by the object store's time; correct the clock that is wrong, or see "
            "whether the controller has a problem with its claim",
        )

    def _confirms(self, now_ms: TimestampMs) -> bool:
        return not self._tells_time or now_ms <= self._reached_ms() + SLACK_MS

    def _reached_ms(self) -> TimestampMs:
        return TimestampMs(0 if self._offset_ms is None else self._clock.elapsed_ms() + self._offset_ms)

    async def _read(self) -> None:
        store = self._objects.store
        name = f"{self._objects.prefix()}/{names.OWNER}"
        try:
            found = await store.get_versioned(name)
        except StoreError as error:
            self._failure = str(error)
            return
        if found is None:
            self._failure = f"{store.describe(name)} is missing"
            return
        self._failure = None
        if found.modified_ms is None:
            self._tells_time = False
            return
        offset_ms = found.modified_ms + self._clock.moved_ms() - self._clock.elapsed_ms()
        self._offset_ms = offset_ms if self._offset_ms is None else max(self._offset_ms, offset_ms)
