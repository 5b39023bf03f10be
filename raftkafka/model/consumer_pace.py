"""Paces a librdkafka consumer that reads a backlog, so that its queue does not fill up (docs/design/fetch.md).

librdkafka stops fetching for a second whenever its queue is full. An application that empties the queue sooner idles for
the rest of that second. The pause reveals the application's speed: it has taken everything that was sent, except for
one full queue. Amounts here are in units of one such queue.

Invariants: a consumer is paced only after a pause, and only until it has caught up. The pace is higher than the
throughput that the consumer reached with that pause.

Responses report no throttle time. Pacing from the first fetch would slow down consumers that never pause.
"""

from __future__ import annotations

from typing import Final

QUEUE_RECORDS: Final = 100_000
QUEUE_BYTES: Final = 64 << 20
"""librdkafka's defaults for `queued.min.messages` and `queued.max.messages.kbytes`."""
PAUSE_MIN_S: Final = 0.95
PAUSE_MAX_S: Final = 1.5
"""A gap between these limits counts as librdkafka's default `fetch.queue.backoff.ms`."""
MARGIN: Final = 0.9
"""The pace starts at this share of the application's speed, which varies."""
GROWTH_PER_S: Final = 0.05
"""The pace keeps rising, in case the estimate was too low."""
DELAY_MAX_S: Final = 0.1
CREDIT_S: Final = 0.01
"""A consumer may make up for this much lost time, because timers fire late."""


def is_librdkafka(software_name: str) -> bool:
    """Confluent's bindings report their own names (KIP-511)."""
    return "rdkafka" in software_name or software_name.startswith("confluent-kafka")


class ConsumerPace:
    """One connection's progress through a backlog. Times are in seconds."""

    __slots__ = ("_began_at", "_due_at", "_queues", "_queues_per_s", "_sent_at")

    def __init__(self, now: float) -> None:
        self._began_at = self._sent_at = self._due_at = now
        self._queues = 0.0  # sent since the last pause
        self._queues_per_s = 0.0  # 0: not paced

    def delay_s(self, *, records: int, size_bytes: int, asked_at: float, now: float) -> float:
        """Count a response, and return how long the next request must wait."""
        if asked_at - self._sent_at >= PAUSE_MIN_S:
            self._queues_per_s = self._pace_after(asked_at - self._sent_at)
            self._began_at, self._queues = now, 0.0
        queues = max(records / QUEUE_RECORDS, size_bytes / QUEUE_BYTES)
        self._queues += queues
        self._sent_at = now
        if not self._queues_per_s:
            return 0.0
        pace = self._queues_per_s * (1 + GROWTH_PER_S * (now - self._began_at))
        self._due_at = min(max(self._due_at, now - CREDIT_S) + queues / pace, now + DELAY_MAX_S)
        return max(0.0, self._due_at - now)

    def _pace_after(self, pause_s: float) -> float:
        busy_s = self._sent_at - self._began_at
        if pause_s > PAUSE_MAX_S or busy_s <= 0:
            return 0.0
        speed = (self._queues - 1) / busy_s
        reached = self._queues / (busy_s + pause_s)
        # A slower application is still working through its queue when the pause ends, and loses nothing.
        return max(MARGIN * speed, (speed + reached) / 2) if speed > reached else 0.0
