"""The export pipeline: samples a node's spans, queues them, sends them from an SDK thread and counts them.

This module needs the extra, so only `tracing` imports it, and only if tracing is on. Invariants: every dropped
span is counted, whether the queue was full or the export failed; the SDK's own queue, which drops silently, never
fills.
"""

from __future__ import annotations

import logging
import os
from collections.abc import Sequence
from typing import Final

from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import ReadableSpan, SpanProcessor, TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor, SpanExporter, SpanExportResult
from opentelemetry.sdk.trace.sampling import ParentBased, Sampler, TraceIdRatioBased

import raftkafka
from raftkafka.model.ids import NodeId
from raftkafka.ports.probe import TraceStatistics

_log = logging.getLogger("raftkafka.tracing")

QUEUE_MAX: Final = 2_048
"""OpenTelemetry's default. `OTEL_BSP_MAX_QUEUE_SIZE` overrides it."""


class Pipeline:
    """The parts that export traces. `provider` makes tracers; their spans go through `queue` and `exporter`."""

    def __init__(self, provider: TracerProvider, queue: BoundedQueue, exporter: CountingExporter) -> None:
        self.provider = provider
        self._queue = queue
        self._exporter = exporter

    def statistics(self) -> TraceStatistics:
        return TraceStatistics(
            exported=self._exporter.exported, refused=self._exporter.refused, overflowed=self._queue.overflowed
        )

    def give_up(self) -> None:
        """Let the exporter's thread exit without sending the remaining spans."""
        self._exporter.shutdown()


class CountingExporter(SpanExporter):
    """Counts exported and dropped spans. Logs once when exports start to fail, and once when they recover."""

    def __init__(self, inner: SpanExporter) -> None:
        self._inner = inner
        self._failing = False
        self.taken = 0
        self.exported = 0
        self.refused = 0

    def export(self, spans: Sequence[ReadableSpan]) -> SpanExportResult:
        self.taken += len(spans)
        try:
            result = self._inner.export(spans)
        except Exception as error:  # noqa: BLE001 - counted as a failed export; it must not stop the thread
            _log.debug("exporting spans: %r", error)
            result = SpanExportResult.FAILURE
        failed = result is not SpanExportResult.SUCCESS
        if failed:
            self.refused += len(spans)
        else:
            self.exported += len(spans)
        if failed is not self._failing:
            self._failing = failed
            if failed:
                _log.warning("the collector does not take traces: they are dropped, and counted, until it does")
            else:
                _log.info("the collector takes traces again")
        return result

    def shutdown(self) -> None:
        self._inner.shutdown()


class BoundedQueue(SpanProcessor):
    """Passes spans to the SDK's queue while it has room. Call `on_end` only on the loop's thread."""

    def __init__(self, inner: BatchSpanProcessor, exporter: CountingExporter, queue_max: int) -> None:
        self._inner = inner
        self._exporter = exporter
        self._queue_max = queue_max
        self._queued = 0
        self.overflowed = 0

    def on_end(self, span: ReadableSpan) -> None:
        if span.context is None or not span.context.trace_flags.sampled:
            return
        if self._queued - self._exporter.taken >= self._queue_max:
            self.overflowed += 1
            return
        self._queued += 1
        self._inner.on_end(span)

    def shutdown(self) -> None:
        self._inner.shutdown()  # type: ignore[no-untyped-call]

    def force_flush(self, timeout_millis: int | None = 30_000) -> bool:
        return self._inner.force_flush(timeout_millis)


def pipeline(inner: SpanExporter, *, sampled: float, node_id: NodeId) -> Pipeline:
    """Build a pipeline that ends in `inner`. `sampled` is the sampling ratio for traces that start on this node;
    `OTEL_TRACES_SAMPLER` overrides it.

    Raises:
        ValueError: an `OTEL_BSP_*` variable contains an invalid number.
    """
    exporter = CountingExporter(inner)
    queue_max = int(os.environ.get("OTEL_BSP_MAX_QUEUE_SIZE", QUEUE_MAX))
    queue = BoundedQueue(BatchSpanProcessor(exporter, max_queue_size=queue_max), exporter, queue_max)
    sampler: Sampler | None = None if "OTEL_TRACES_SAMPLER" in os.environ else ParentBased(TraceIdRatioBased(sampled))
    # The node shuts the provider down itself.
    provider = TracerProvider(sampler=sampler, resource=_resource(node_id), shutdown_on_exit=False)
    provider.add_span_processor(queue)
    return Pipeline(provider, queue, exporter)


def otlp_exporter(endpoint: str) -> SpanExporter:
    """Export to `<endpoint>/v1/traces`. Without an endpoint, use `OTEL_EXPORTER_OTLP_*` or local port 4318."""
    # Silence the SDK's line for each failed batch: `CountingExporter` counts failures and logs them once.
    logging.getLogger("opentelemetry.exporter").setLevel(logging.CRITICAL)
    return OTLPSpanExporter(endpoint=f"{endpoint.rstrip('/')}/v1/traces" if endpoint else None)


def _resource(node_id: NodeId) -> Resource:
    attributes: dict[str, str] = {"service.version": raftkafka.__version__, "service.instance.id": str(node_id)}
    named = "OTEL_SERVICE_NAME" in os.environ or "service.name=" in os.environ.get("OTEL_RESOURCE_ATTRIBUTES", "")
    if not named:
        attributes["service.name"] = "raftkafka"
    return Resource.create(attributes)
