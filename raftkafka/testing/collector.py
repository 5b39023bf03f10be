"""Keeps Python's cycle collector off the threads of clusters.

The collector runs in whichever thread happens to allocate, and runs destructors there. The destructor of an unclosed
confluent-kafka consumer waits for its pending offset commit. On the thread of that broker, it would freeze the
cluster until the client times out. So while a cluster thread runs, a separate thread does the automatic collections.
`gc.collect()` and `gc.disable()` work as usual.
"""

from __future__ import annotations

import gc
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from threading import Event, Lock, Thread
from typing import Final

_POLL_S: Final = 0.05
_GROWTH: Final = 1.25
"""A full collection pauses every thread, so it waits until the heap has grown by this factor."""
_JOIN_S: Final = 5.0
"""A destructor may be waiting for a cluster that has stopped; the test does not wait for its timeout."""


class _Collector:
    """The thresholds belong to the process: the first cluster saves them and the last one restores them."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._clusters = 0
        self._thresholds = gc.get_threshold()
        os.register_at_fork(after_in_child=self._reset)

    @contextmanager
    def running(self) -> Iterator[None]:
        stopped = Event()
        thread = Thread(target=self._collect, args=(stopped,), name="raftkafka-collector", daemon=True)
        thread.start()
        with self._lock:
            if not self._clusters:
                self._thresholds = gc.get_threshold()
                gc.set_threshold(0)
            self._clusters += 1
        try:
            yield
        finally:
            stopped.set()
            thread.join(_JOIN_S)
            with self._lock:
                self._clusters -= 1
                if not self._clusters:
                    gc.set_threshold(*self._thresholds)

    def _collect(self, stopped: Event) -> None:
        """Collect the oldest generation that is over its threshold, as the interpreter does."""
        blocks = sys.getallocatedblocks()
        while not stopped.wait(_POLL_S):
            due = [age for age, count in enumerate(gc.get_count()) if 0 < self._thresholds[age] < count]
            if 0 not in due or not gc.isenabled():
                continue
            if 2 in due and sys.getallocatedblocks() >= blocks * _GROWTH:
                gc.collect()
                blocks = sys.getallocatedblocks()
            else:
                gc.collect(1 if 1 in due else 0)

    def _reset(self) -> None:
        """A forked child has none of the threads."""
        if self._clusters:
            gc.set_threshold(*self._thresholds)
        self._lock, self._clusters = Lock(), 0


collecting_elsewhere: Final = _Collector().running
