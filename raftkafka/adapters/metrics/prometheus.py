"""Collects a node's metrics and renders them for Prometheus.

Everything runs on the node's event loop. Events are counted in plain numbers as they happen; gauges are read
from `BrokerStatistics` at scrape time. Each probe has its own registry, so nodes in one process stay separate.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from typing import Final

from prometheus_client import CollectorRegistry, ProcessCollector, generate_latest

from raftkafka import __version__
from raftkafka.adapters.metrics import table
from raftkafka.adapters.metrics.exposition import family, histograms, states, value
from raftkafka.adapters.metrics.histogram import Histogram
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.compiled.loader import obstacle
from raftkafka.model.compiled.status import MODULES
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.ports.probe import FetchMemoryStatistics, ReadStatistics

_NONE: Final = ErrorCode.NONE
"""An enum member lookup costs ten times as much as a global lookup."""

LATENCY_BOUNDS_S: Final = (
    0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0,
)  # fmt: skip


class PrometheusProbe:
    """Implements `ports.probe.Probe`. `expose` renders all metrics; `watch` sets the source of the gauges."""

    def __init__(self) -> None:
        self.registry = CollectorRegistry()
        """The process metrics. An embedding program may add its own collectors."""
        ProcessCollector(registry=self.registry)
        self._read: ReadStatistics | None = None
        self._requests: defaultdict[str, Histogram] = defaultdict(_latency)
        self._errors: Counter[tuple[str, ErrorCode]] = Counter()
        self._opened: Counter[str] = Counter()
        self._closed: Counter[str] = Counter()
        self._kafka_connections: Counter[str] = Counter()
        self._kafka_requests: defaultdict[str, int] = defaultdict(int)  # a Counter is slower to update
        self._plain_frames: defaultdict[str, int] = defaultdict(int)
        self._malformed: Counter[str] = Counter()
        self._login_failures: Counter[str] = Counter()
        self._log_sync = _latency()
        self._synced_files = 0
        self._raft_commit = _latency()
        self._raft_sync = _latency()
        self._loop_delay = _latency()
        self._task_failures: Counter[TaskKind] = Counter()
        self._elections = 0
        self._isr_shrinks = 0
        self._isr_expands = 0
        self._throttles: Counter[str] = Counter()
        self._throttle_s: defaultdict[str, float] = defaultdict(float)
        self._paced = 0
        self._pacing_s = 0.0
        self._read_fetch_memory: Callable[[], tuple[FetchMemoryStatistics, ...]] = tuple
        self._zookeeper_requests: defaultdict[str, Histogram] = defaultdict(_latency)
        self._zookeeper_errors: Counter[tuple[str, ZkErrorCode]] = Counter()
        self._zookeeper_expired = 0

    def watch(self, read: ReadStatistics) -> None:
        """Call `read` at each scrape to get the gauges."""
        self._read = read

    def task_failed(self, kind: TaskKind) -> None:
        self._task_failures[kind] += 1

    def expose(self) -> bytes:
        """Prometheus' text format, version 0.0.4. May pause. The gauges are read once."""
        return b"".join([lines.encode() for lines in sliced(self._families())])

    @staticmethod
    def expose_no_quorum() -> bytes:
        """Only the fact that this node has no quorum, which its health checks also tell without a login."""
        return value(table.RAFT_HAS_QUORUM, 0).encode()

    # Data for the console's charts

    @property
    def bounds(self) -> tuple[float, ...]:
        """The upper bounds of the buckets in seconds, without +Inf."""
        return LATENCY_BOUNDS_S

    def requests(self) -> dict[str, tuple[int, ...]]:
        """The bucket counts of request durations, by API."""
        return {api: seen.counts for api, seen in self._requests.items()}

    def loop_delays(self) -> tuple[int, ...]:
        return self._loop_delay.counts

    # ports.probe.Probe

    def request(self, api: str, error: ErrorCode, seconds: float, count: int = 1) -> None:
        self._requests[api].observe(seconds, count)
        if error is not _NONE:
            self._errors[api, error] += count

    def connection_opened(self, listener: str) -> None:
        self._opened[listener] += 1

    def connection_closed(self, listener: str) -> None:
        self._closed[listener] += 1

    def kafka_connections(self, listener: str, change: int) -> None:
        self._kafka_connections[listener] += change

    def kafka_request(self, api: str, count: int) -> None:
        self._kafka_requests[api] += count

    def plain_frames(self, api: str, count: int, *, is_kafka: bool) -> None:
        self._plain_frames[api] += count
        if is_kafka:
            self._kafka_requests[api] += count

    def malformed_frame(self, listener: str) -> None:
        self._malformed[listener] += 1

    def login_refused(self, listener: str) -> None:
        self._login_failures[listener] += 1

    def log_sync(self, seconds: float, files: int) -> None:
        self._log_sync.observe(seconds)
        self._synced_files += files

    def raft_commit(self, seconds: float) -> None:
        self._raft_commit.observe(seconds)

    def raft_sync(self, seconds: float) -> None:
        self._raft_sync.observe(seconds)

    def loop_delay(self, seconds: float) -> None:
        self._loop_delay.observe(seconds)

    def leader_election(self) -> None:
        self._elections += 1

    def isr_change(self, *, shrink: bool) -> None:
        if shrink:
            self._isr_shrinks += 1
        else:
            self._isr_expands += 1

    def throttled(self, quota: str, seconds: float) -> None:
        self._throttles[quota] += 1
        self._throttle_s[quota] += seconds

    def fetch_paced(self, seconds: float) -> None:
        self._paced += 1
        self._pacing_s += seconds

    def watch_fetch_memory(self, read: Callable[[], tuple[FetchMemoryStatistics, ...]]) -> None:
        self._read_fetch_memory = read

    def zookeeper_request(self, operation: str, error: ZkErrorCode, seconds: float) -> None:
        self._zookeeper_requests[operation].observe(seconds)
        if error is not ZkErrorCode.OK:
            self._zookeeper_errors[operation, error] += 1

    def zookeeper_sessions_expired(self, count: int) -> None:
        self._zookeeper_expired += count

    def _families(self) -> Iterator[str]:
        yield generate_latest(self.registry).decode()
        yield family(table.BUILD_INFO, [((__version__,), 1)])
        reason = obstacle()
        yield family(table.COMPILED_MISSING, [((reason,), len(MODULES)) if reason else (("none",), 0)])
        yield from self._events()
        if self._read is not None:
            yield from states(self._read())

    def _events(self) -> Iterator[str]:
        """Render the metrics that are counted as events happen."""
        yield histograms(table.REQUEST_SECONDS, [((api,), seen) for api, seen in sorted(self._requests.items())])
        errors = sorted(self._errors.items())
        yield family(table.REQUEST_ERRORS, [((api, code.name), count) for (api, code), count in errors])
        opened = sorted(self._opened.items())
        yield family(table.CONNECTIONS, [((name,), count - self._closed[name]) for name, count in opened])
        yield family(table.CONNECTIONS_OPENED, [((name,), count) for name, count in opened])
        kafka = sorted(self._kafka_connections.items())
        yield family(table.KAFKA_CONNECTIONS, [((name,), count) for name, count in kafka])
        yield family(table.KAFKA_REQUESTS, [((api,), count) for api, count in sorted(self._kafka_requests.items())])
        yield family(table.PLAIN_FRAMES, [((api,), count) for api, count in sorted(self._plain_frames.items())])
        yield family(table.MALFORMED_FRAMES, [((name,), count) for name, count in sorted(self._malformed.items())])
        yield family(table.LOGIN_FAILURES, [((name,), count) for name, count in sorted(self._login_failures.items())])
        yield histograms(table.LOG_SYNC_SECONDS, [((), self._log_sync)])
        yield value(table.LOG_SYNCED_FILES, self._synced_files)
        yield histograms(table.LOOP_DELAY_SECONDS, [((), self._loop_delay)])
        # Every kind starts at 0, because `increase` misses the first value of a new series.
        failures = [((kind.value, kind.unit.value), self._task_failures[kind]) for kind in TaskKind]
        yield family(table.BACKGROUND_FAILURES, failures)
        yield histograms(table.RAFT_COMMIT_SECONDS, [((), self._raft_commit)])
        yield histograms(table.RAFT_SYNC_SECONDS, [((), self._raft_sync)])
        yield value(table.LEADER_ELECTIONS, self._elections)
        yield value(table.ISR_SHRINKS, self._isr_shrinks)
        yield value(table.ISR_EXPANDS, self._isr_expands)
        yield family(table.QUOTA_THROTTLES, [((quota,), count) for quota, count in sorted(self._throttles.items())])
        yield family(table.QUOTA_THROTTLE_SECONDS, [((quota,), s) for quota, s in sorted(self._throttle_s.items())])
        shares = self._read_fetch_memory()
        yield family(table.FETCH_MEMORY, [((each.share,), each.used_bytes) for each in shares])
        yield family(table.FETCH_MEMORY_MAX, [((each.share,), each.max_bytes) for each in shares])
        yield family(table.FETCH_MEMORY_WAITING, [((each.share,), each.waiting) for each in shares])
        yield family(table.FETCH_MEMORY_WAITS, [((each.share,), each.waits) for each in shares])
        yield value(table.FETCH_PACED, self._paced)
        yield value(table.FETCH_PACING_SECONDS, self._pacing_s)
        seen = sorted(self._zookeeper_requests.items())
        yield histograms(table.ZOOKEEPER_REQUEST_SECONDS, [((operation,), each) for operation, each in seen])
        refused = sorted(self._zookeeper_errors.items())
        yield family(table.ZOOKEEPER_REQUEST_ERRORS, [((name, code.name), count) for (name, code), count in refused])
        yield value(table.ZOOKEEPER_EXPIRED, self._zookeeper_expired)


def _latency() -> Histogram:
    return Histogram(LATENCY_BOUNDS_S)
