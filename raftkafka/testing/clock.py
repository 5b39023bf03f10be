"""The wall clock of in-process nodes: system time plus the offset that the test has added."""

from __future__ import annotations

import ctypes
import time
from typing import Final

from raftkafka.model.ids import TimestampMs

_clock_gettime: Final = ctypes.PyDLL(None).clock_gettime
_Timespec: Final = ctypes.c_long * 2


def real_time_s() -> float:
    """`time.time()`, read from the C library. Tests that freeze time mean their application, not the broker."""
    now = _Timespec()
    _clock_gettime(time.CLOCK_REALTIME, now)
    return float(now[0] + now[1] / 1e9)


class MovableClock:
    """Implements `ports.clock`; one for all nodes, so that they never disagree."""

    def __init__(self) -> None:
        self._moved_ms = 0

    def now_ms(self) -> TimestampMs:
        return TimestampMs(int(real_time_s() * 1000) + self._moved_ms)

    @property
    def moved_ms(self) -> int:
        return self._moved_ms

    def advance(self, seconds: float) -> None:
        self._moved_ms += round(seconds * 1000)
