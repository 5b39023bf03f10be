"""The clock follows the system clock, and a test can move it."""

from __future__ import annotations

import time

from raftkafka.testing.clock import MovableClock


def test_it_moves_and_goes_on() -> None:
    clock = MovableClock()
    assert _between(clock, 0)
    clock.advance(3_600)
    assert _between(clock, 3_600_000)
    clock.advance(-0.5)
    assert _between(clock, 3_599_500)


def _between(clock: MovableClock, moved_ms: int) -> bool:
    """Whether the clock is exactly `moved_ms` ahead, as far as two readings of the system clock can tell."""
    before = time.time_ns() // 1_000_000
    now = clock.now_ms()
    return before <= now - moved_ms <= time.time_ns() // 1_000_000
