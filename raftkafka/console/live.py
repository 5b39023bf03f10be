"""Live events for one caller's open pages: this node's statistics every second, and topic changes.

Measuring runs only while a stream is open, and the caller's streams share it. Each stream has a short queue that drops events
when full, since newer statistics supersede older ones.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.console.api.schema import as_json
from raftkafka.console.streams import Event
from raftkafka.console.throughput import Throughput
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.ports.caller_view import CallerView, Changed, Traffic
from raftkafka.ports.clock import Clock

INTERVAL_S: Final = 1.0
QUEUE_MAX: Final = 100
CHANGED_NAMES_MAX: Final = 100
_BETWEEN_CHANGES_S: Final = 0.25


@frozen
class Stats:
    """This node's figures for the last second, and the latest cluster-wide rates. Latencies are None without samples."""

    time_ms: int
    records_in_per_s: float
    bytes_in_per_s: float
    bytes_out_per_s: float
    requests_per_s: float
    produce_p50_ms: float | None
    produce_p99_ms: float | None
    fetch_p99_ms: float | None
    loop_delay_p99_ms: float | None
    raft_term: int
    controller_id: int | None
    cluster_records_in_per_s: float | None
    cluster_bytes_in_per_s: float | None


class Live:
    def __init__(self, view: CallerView, clock: Clock, throughput: Throughput) -> None:
        self._view = view
        self._clock = clock
        self._throughput = throughput
        self._queues: list[asyncio.Queue[Event]] = []
        self._measuring: asyncio.Task[None] | None = None
        self._changed: set[str] = set()
        self._everything = False
        self._telling: asyncio.TimerHandle | None = None
        self._index = 0

    @contextmanager
    def listening(self) -> Iterator[asyncio.Queue[Event]]:
        """Yield a queue that receives events until the context exits."""
        queue: asyncio.Queue[Event] = asyncio.Queue(QUEUE_MAX)
        self._queues.append(queue)
        if self._measuring is None:
            self._measuring = background.start(TaskKind.CONSOLE, self._measure, of="statistics")
        try:
            yield queue
        finally:
            self._queues.remove(queue)
            if not self._queues:
                self.stop()

    def stop(self) -> None:
        self._changed, self._everything = set(), False
        if self._measuring is not None:
            self._measuring.cancel()
            self._measuring = None
        if self._telling is not None:
            self._telling.cancel()
            self._telling = None

    def tell(self, event: Event) -> None:
        """Send the event to every stream whose queue has room."""
        for queue in self._queues:
            if not queue.full():
                queue.put_nowait(event)

    async def _measure(self) -> None:
        loop = asyncio.get_running_loop()
        before, before_at = self._traffic(), loop.time()
        while True:
            await runner.pause(INTERVAL_S)
            now, at = self._traffic(), loop.time()
            if before is not None and now is not None:
                self.tell(("stats", as_json(self._stats(before, now, max(at - before_at, 0.001)))))
            before, before_at = now, at

    def _traffic(self) -> Traffic | None:
        """None for a caller who may not see it. That caller's streams carry the other events."""
        return self._view.traffic() if self._view.offers(AclOperation.DESCRIBE, AclResourceType.CLUSTER) else None

    def _stats(self, before: Traffic, now: Traffic, seconds: float) -> Stats:
        bounds = now.bounds
        cluster = self._throughput.total

        def rate(after: int, earlier: int) -> float:
            # Removing a replica can lower the counter; report zero for that second.
            return round(max(0, after - earlier) / seconds, 1)

        def quantile_ms(api: str, quantile: float) -> float | None:
            return _quantile_ms(bounds, before.requests.get(api), now.requests.get(api), quantile)

        return Stats(
            time_ms=self._clock.now_ms(),
            records_in_per_s=rate(now.records_in, before.records_in),
            bytes_in_per_s=rate(now.bytes_in, before.bytes_in),
            bytes_out_per_s=rate(now.bytes_out, before.bytes_out),
            requests_per_s=rate(sum(map(sum, now.requests.values())), sum(map(sum, before.requests.values()))),
            produce_p50_ms=quantile_ms("PRODUCE", 0.5),
            produce_p99_ms=quantile_ms("PRODUCE", 0.99),
            fetch_p99_ms=quantile_ms("FETCH", 0.99),
            loop_delay_p99_ms=_quantile_ms(bounds, before.loop_delays, now.loop_delays, 0.99),
            raft_term=now.term,
            controller_id=now.leader_id,
            cluster_records_in_per_s=None if cluster is None else round(cluster.records_per_s, 1),
            cluster_bytes_in_per_s=None if cluster is None else round(cluster.bytes_per_s, 1),
        )

    def changed(self, changed: Changed) -> None:
        """Report the change to the open streams, together with those that follow shortly."""
        if not self._queues:
            return
        self._index = changed.index
        self._everything = self._everything or changed.topics is None
        self._changed.update(changed.topics or ())
        if self._telling is None:
            self._telling = asyncio.get_running_loop().call_later(_BETWEEN_CHANGES_S, self._tell_changes)

    def _tell_changes(self) -> None:
        self._telling = None
        many = self._everything or len(self._changed) > CHANGED_NAMES_MAX
        topics = None if many else sorted(self._changed)
        self._changed, self._everything = set(), False
        self.tell(("metadata", {"index": self._index, "topics": topics}))


def _quantile_ms(
    bounds: tuple[float, ...], before: tuple[int, ...] | None, now: tuple[int, ...] | None, quantile: float
) -> float | None:
    """The quantile of the samples between two snapshots, interpolated within its bucket as Prometheus does."""
    if now is None:
        return None
    counts = [after - earlier for after, earlier in zip(now, before or (0,) * len(now), strict=True)]
    total = sum(counts)
    if total <= 0:
        return None
    wanted, passed = quantile * total, 0
    for at, count in enumerate(counts):
        if passed + count >= wanted and count:
            low = bounds[at - 1] if at else 0.0
            high = bounds[at] if at < len(bounds) else bounds[-1]
            return round(1_000 * (low + (high - low) * (wanted - passed) / count), 3)
        passed += count
    return round(1_000 * bounds[-1], 3)
