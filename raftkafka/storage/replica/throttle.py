"""Throttles the replication traffic of listed replicas with a token bucket (KIP-73).

Pure. Only replicas that are listed *and* out of sync are throttled, so a throttle never pushes a replica out
of the ISR. Times are seconds of one monotonic clock.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final

UNLIMITED: Final = (1 << 63) - 1
"""Kafka's default of `leader.replication.throttled.rate` and `follower.replication.throttled.rate`."""

BURST_S: Final = 1.0
"""The largest burst after a pause, in seconds of traffic."""

PAUSE_MIN_S: Final = 0.001
"""Timers cannot wait less, so a fetcher would spin. A smaller debt is added to the next pause."""


def is_listed(text: str | None, partition: int, node_id: int) -> bool:
    """True when the list names this partition's replica on this broker."""
    if not text:
        return False
    return text == "*" or f"{partition}:{node_id}" in _replicas(text)


@lru_cache(maxsize=16)
def _replicas(text: str) -> frozenset[str]:
    """A fetch asks once for each partition of a topic, and the topic's list may name all of them."""
    return frozenset(text.split(","))


class Throttle:
    """Allows `rate` bytes per second. A batch is never split, and any excess delays the next one."""

    __slots__ = ("_at", "_tokens", "rate")

    def __init__(self, *, rate: int, now: float) -> None:
        self.rate = rate
        self._tokens = rate * BURST_S
        self._at = now

    def is_exceeded(self, now: float) -> bool:
        self._refill(now)
        return self._tokens <= 0

    def record(self, count: int, now: float) -> None:
        """Account for `count` transferred bytes."""
        self._refill(now)
        self._tokens -= count

    def pause_s(self, now: float) -> float:
        """Seconds until the next transfer is allowed."""
        self._refill(now)
        owed_s = -self._tokens / self.rate
        return owed_s if owed_s >= PAUSE_MIN_S else 0.0

    def _refill(self, now: float) -> None:
        if now > self._at:
            self._tokens = min(self.rate * BURST_S, self._tokens + (now - self._at) * self.rate)
            self._at = now
