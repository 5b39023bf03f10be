"""Keeps the garbage collector from stalling the event loop, by freezing objects that survive a slow collection.

Layer 5. A full collection visits every live object. Ten thousand partitions are half a million objects, which takes
0.2 s each time the process grows by a quarter. The survivors are long-lived, so they are frozen (`gc.freeze`). Invariant:
cycles among frozen objects are collected eventually, because `frozen_cycles` runs every THAW_INTERVAL_S.
"""

from __future__ import annotations

import asyncio
import gc
import sys
import time
from asyncio.tasks import sleep
from collections.abc import Callable
from typing import Any, Final

from raftkafka.broker import background
from raftkafka.broker.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.node.frozen_cycles import collect_frozen, count_unfrozen

LONG_S: Final = 0.002
"""A longer collection of any generation freezes its survivors. The next older one would examine several times as many."""
MIDDLE_PER_FULL: Final = 2
"""A full collection follows so many of the middle generation. With CPython's 10, a growing node waits for 40 ms."""
PILE_MAX: Final = 8_000
LOOK_S: Final = 0.05
"""CPython counts allocations minus deallocations, so young objects pile up unnoticed while they replace old ones."""
BUSY_S: Final = 0.02
"""The processor time between two counts of the pile, so that an idle node rarely counts."""
THAW_INTERVAL_S: Final = 3_600.0


class Collector:
    """Call `start` in a running loop. `now` is the processor time of the calling thread, in seconds."""

    def __init__(self, *, now: Callable[[], float] = time.thread_time) -> None:
        self._now = now
        self._began = 0.0
        self._thresholds = gc.get_threshold()
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        """Freeze all objects and start watching collections."""
        gc.freeze()
        gc.set_threshold(*self._thresholds[:2], min(self._thresholds[2], MIDDLE_PER_FULL))
        gc.callbacks.append(self._on_collection)
        self._task = background.start(TaskKind.GARBAGE_COLLECTION, self._run)

    def stop(self) -> None:
        if self._task is not None:
            gc.callbacks.remove(self._on_collection)
            gc.set_threshold(*self._thresholds)
            self._task.cancel()
            self._task = None

    def _on_collection(self, phase: str, about: dict[str, Any]) -> None:
        """Runs on the thread that happens to collect."""
        if phase == "start":
            self._began = self._now()
        elif self._now() - self._began > LONG_S and not _is_thawing():
            gc.freeze()

    async def _run(self) -> None:
        fewest, counted_at = 0, self._now()
        while True:
            for _ in range(round(THAW_INTERVAL_S / LOOK_S)):
                await sleep(LOOK_S)
                if self._now() - counted_at < BUSY_S or _is_thawing():
                    continue
                unfrozen, counted_at = count_unfrozen(), self._now()
                fewest = min(fewest, unfrozen)
                if unfrozen > fewest + PILE_MAX:
                    gc.collect()
                    fewest = count_unfrozen()
            await thaw()


def _is_thawing() -> bool:
    """Whether `thaw` is sorting objects into the generations. A freeze or a full collection would mix them again."""
    return gc.get_threshold()[2] > MIDDLE_PER_FULL


async def thaw() -> None:
    """Collect the cycles among the frozen objects."""
    await in_slices(collect_frozen, [sys.modules, asyncio.get_running_loop(), *asyncio.all_tasks()])
