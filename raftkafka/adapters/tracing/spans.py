"""The spans and the tracer of nodes and applications. OpenTelemetry is imported only when a tracer is made."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Final

import raftkafka
from raftkafka.adapters.tracing.environment import otel_environment
from raftkafka.model.errors import ConfigurationError
from raftkafka.ports.tracer import Attribute, Span, SpanKind

if TYPE_CHECKING:
    from opentelemetry.trace import Span as ApiSpan
    from opentelemetry.trace import Tracer as ApiTracer

MISSING: Final = (
    "traces need OpenTelemetry, which is not installed ({}): pip install 'raftkafka[otel]', or leave "
    "otel.traces.exporter at none"
)


class OpenTelemetrySpan:
    """Implements `ports.tracer.Span`."""

    __slots__ = ("api",)

    def __init__(self, api: ApiSpan) -> None:
        self.api = api

    @property
    def is_recording(self) -> bool:
        return self.api.is_recording()

    def set(self, name: str, value: Attribute) -> None:
        self.api.set_attribute(name, value)

    def fail(self, error_type: str, message: str = "") -> None:
        from opentelemetry.trace import Status, StatusCode

        self.api.set_attribute("error.type", error_type)
        self.api.set_status(Status(StatusCode.ERROR, message or error_type))

    def end(self) -> None:
        self.api.end()


class OpenTelemetryTracer:
    """Implements `ports.tracer.Tracer` with an OpenTelemetry tracer, by default the global one.

    Raises:
        ConfigurationError: OpenTelemetry is not installed.
    """

    def __init__(self, api: ApiTracer | None = None) -> None:
        try:
            with otel_environment():
                from opentelemetry import trace
                from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator
        except ImportError as error:
            raise ConfigurationError(MISSING.format(error)) from error
        self._trace = trace
        self._api = trace.get_tracer("raftkafka", raftkafka.__version__) if api is None else api
        self._propagator = TraceContextTextMapPropagator()
        self._kinds = {kind: trace.SpanKind[kind.name] for kind in SpanKind}

    def begin(self, name: str, kind: SpanKind, *, carrier: Mapping[str, str] | None = None) -> OpenTelemetrySpan:
        context = None if carrier is None else self._propagator.extract(carrier)
        return OpenTelemetrySpan(self._api.start_span(name, context=context, kind=self._kinds[kind]))

    def active(self, span: Span) -> AbstractContextManager[object]:
        assert isinstance(span, OpenTelemetrySpan)
        return self._trace.use_span(span.api, record_exception=False, set_status_on_exception=False)

    def carrier(self, span: Span) -> Mapping[str, str]:
        assert isinstance(span, OpenTelemetrySpan)
        carrier: dict[str, str] = {}
        self._propagator.inject(carrier, self._trace.set_span_in_context(span.api))
        return carrier
