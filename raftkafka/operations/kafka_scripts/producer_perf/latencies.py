"""Counts and latencies of `kafka-producer-perf-test.sh`, in Kafka's words. Pure: times are arguments, in milliseconds."""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

_SAMPLES_MAX: Final = 500_000
_PERCENTILES: Final = (0.5, 0.95, 0.99, 0.999)
_MIB: Final = 1024 * 1024


class Latencies:
    """The statistics of one run. `tell` receives one line per interval."""

    def __init__(
        self, records: int, *, began_ms: float, interval_ms: float, tell: Callable[[str], None] | None
    ) -> None:
        self.count = 0
        self._began_ms = self._window_began_ms = began_ms
        self._interval_ms = interval_ms
        self._tell = tell
        self._every = max(1, -(-records // _SAMPLES_MAX))
        self._samples: list[int] = []
        self._bytes = self._window_bytes = self._window_count = 0
        self._sum_ms = self._max_ms = self._window_sum_ms = self._window_max_ms = 0

    def add(self, count: int, size_bytes: int, sent_ms: float, now_ms: float) -> None:
        """Record the acknowledgement of `count` records that were sent at `sent_ms`."""
        latency_ms = int(now_ms - sent_ms)
        self._samples += [latency_ms] * ((self.count + count) // self._every - self.count // self._every)
        self.count += count
        self._bytes += size_bytes
        self._sum_ms += latency_ms * count
        self._max_ms = max(self._max_ms, latency_ms)
        self._window_count += count
        self._window_bytes += size_bytes
        self._window_sum_ms += latency_ms * count
        self._window_max_ms = max(self._window_max_ms, latency_ms)
        if self._tell is not None and now_ms - self._window_began_ms >= self._interval_ms:
            self._tell(self._window(now_ms))
            self._window_began_ms = now_ms
            self._window_count = self._window_bytes = self._window_sum_ms = self._window_max_ms = 0

    def _window(self, now_ms: float) -> str:
        seconds = max(now_ms - self._window_began_ms, 1) / 1000
        return (
            f"{self._window_count} records sent, {self._window_count / seconds:.1f} records/sec "
            f"({self._window_bytes / seconds / _MIB:.2f} MB/sec), {self._window_sum_ms / self._window_count:.1f} ms avg "
            f"latency, {self._window_max_ms:.1f} ms max latency."
        )

    def total(self, now_ms: float, *, kind: str = "") -> str:
        """The last line of a run."""
        seconds = max(now_ms - self._began_ms, 1) / 1000
        ordered = sorted(self._samples) or [0]
        p50, p95, p99, p999 = (ordered[int(each * len(ordered))] for each in _PERCENTILES)
        return (
            f"{self.count}{kind} records sent, {self.count / seconds:f} records/sec "
            f"({self._bytes / seconds / _MIB:.2f} MB/sec), {self._sum_ms / max(1, self.count):.2f} ms avg latency, "
            f"{self._max_ms:.2f} ms max latency, {p50} ms 50th, {p95} ms 95th, {p99} ms 99th, {p999} ms 99.9th."
        )
