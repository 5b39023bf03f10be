"""OpenTelemetry tracing: the tracer, and the export of a node's spans to a collector (OTLP over HTTP).

OpenTelemetry is an extra (`raftkafka[otel]`) and is imported only if tracing is on. An SDK thread exports
spans from a bounded queue. Spans are dropped and counted if the queue is full or the export fails. The node waits for
the collector only at shutdown, for at most STOP_MAX_S.

Settings, environment variables and attributes use OpenTelemetry's names. Broker attributes have no convention, so they
use `raftkafka.*`. The default sampling rate is 1%, because a broker serves many short requests.
"""

from __future__ import annotations

import asyncio
import logging
import threading
from asyncio.tasks import sleep
from typing import TYPE_CHECKING, Final

from raftkafka.adapters.tracing.environment import otel_environment
from raftkafka.adapters.tracing.spans import MISSING, OpenTelemetryTracer
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.ids import NodeId
from raftkafka.ports.probe import TraceStatistics
from raftkafka.settings.values import TracingSettings

if TYPE_CHECKING:
    from raftkafka.adapters.tracing.export import Pipeline

__all__ = ["OpenTelemetryTracer", "Tracing"]

_log = logging.getLogger("raftkafka.tracing")

STOP_MAX_S: Final = 2.0
STOP_POLL_S: Final = 0.01


class Tracing:
    """A node's tracing: `tracer` creates spans, `statistics` counts exports and drops, and `stop` flushes the queue."""

    def __init__(self, pipeline: Pipeline) -> None:
        from raftkafka.adapters.tracing.sampling import SamplingTracer

        self._pipeline = pipeline
        self.tracer = SamplingTracer(pipeline.provider)

    @classmethod
    def to_collector(cls, settings: TracingSettings, *, node_id: NodeId) -> Tracing:
        """Configure the export from the settings, with the `OTEL_*` variables as the fallback.

        Raises:
            ConfigurationError: the extra is not installed, or a variable is invalid.
        """
        try:
            with otel_environment():
                from raftkafka.adapters.tracing.export import otlp_exporter, pipeline
        except ImportError as error:
            raise ConfigurationError(MISSING.format(error)) from error
        try:
            with otel_environment():
                return cls(pipeline(otlp_exporter(settings.endpoint), sampled=settings.sampled, node_id=node_id))
        except ValueError as error:
            raise ConfigurationError(f"traces: {error}") from error

    def statistics(self) -> TraceStatistics:
        return self._pipeline.statistics()

    async def stop(self) -> None:
        """Flush the queued spans, waiting at most STOP_MAX_S."""
        stopped = threading.Event()

        def shut_down() -> None:
            self._pipeline.provider.shutdown()
            stopped.set()

        # Use a daemon thread: a thread of the loop's pool would delay the exit of the process.
        threading.Thread(target=shut_down, name="end of traces", daemon=True).start()
        loop = asyncio.get_running_loop()
        deadline = loop.time() + STOP_MAX_S
        while not stopped.is_set():
            if loop.time() >= deadline:
                _log.warning("the trace collector does not answer: unsent spans are lost")
                self._pipeline.give_up()
                return
            await sleep(STOP_POLL_S)
