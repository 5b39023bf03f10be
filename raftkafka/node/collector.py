"""Keeps the garbage collector from stalling the event loop, by freezing objects that survive a slow collection.

Layer 5. A full collection visits every live object. Ten thousand partitions are a million objects, which takes 0.2 s
each time the process grows by a quarter. The survivors are long-lived, so they are frozen (`gc.freeze`). Invariant:
cycles among frozen objects are collected eventually, because the objects are unfrozen after THAW_INTERVAL_S.
"""

from __future__ import annotations

import asyncio
import gc
import time
from collections.abc import Callable
from typing import Any, Final

LONG_S: Final = 0.01
"""A full collection that takes longer than this freezes its survivors."""
THAW_INTERVAL_S: Final = 3_600.0


class Collector:
    """Call `start` in a running loop. `now` is any clock in seconds."""

    def __init__(self, *, now: Callable[[], float] = time.perf_counter) -> None:
        self._now = now
        self._began = 0.0
        self._loop: asyncio.AbstractEventLoop | None = None
        self._timer: asyncio.TimerHandle | None = None

    def start(self) -> None:
        """Freeze all live objects and start watching collections."""
        self._loop = asyncio.get_running_loop()
        gc.collect()
        gc.freeze()
        gc.callbacks.append(self._on_collection)

    def stop(self) -> None:
        if self._loop is not None:
            gc.callbacks.remove(self._on_collection)
            self._loop = None
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _on_collection(self, phase: str, about: dict[str, Any]) -> None:
        if phase == "start":
            self._began = self._now()
        elif about["generation"] == 2 and self._now() - self._began > LONG_S and self._loop is not None:
            gc.freeze()
            if self._timer is None:
                self._timer = self._loop.call_later(THAW_INTERVAL_S, self._thaw)

    def _thaw(self) -> None:
        """Unfreeze all objects for the next full collection, which follows soon."""
        self._timer = None
        gc.unfreeze()
