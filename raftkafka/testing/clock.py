"""The wall clock of in-process nodes: system time plus the offset that the test has added. Layer 6."""

from __future__ import annotations

from typing import Final

from raftkafka.adapters.clock import SystemClock
from raftkafka.model.ids import TimestampMs


class MovableClock:
    """Implements `ports.clock`; one for all nodes, so that they never disagree."""

    def __init__(self) -> None:
        self._system: Final = SystemClock()
        self._moved_ms = 0

    def now_ms(self) -> TimestampMs:
        return TimestampMs(self._system.now_ms() + self._moved_ms)

    @property
    def moved_ms(self) -> int:
        return self._moved_ms

    def advance(self, seconds: float) -> None:
        self._moved_ms += round(seconds * 1000)
