"""The interface to tracing, which records the steps of a request and their durations.

Tracing is off by default and then costs nothing: its wrappers around the dispatch, the controller's queue and
the producer (`handlers.requests.tracing`, `client.tracing`) are not installed. Span and attribute names follow OpenTelemetry's
semantic conventions where they exist.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import AbstractContextManager
from enum import Enum
from typing import Protocol

Attribute = str | int | float | bool


class SpanKind(Enum):
    INTERNAL = "internal"
    SERVER = "server"
    PRODUCER = "producer"
    CONSUMER = "consumer"


class Span(Protocol):
    """One piece of work, from `Tracer.begin` to `end`."""

    @property
    def is_recording(self) -> bool:
        """False if the span was not sampled. Its attributes are discarded, so the caller need not compute them."""
        ...

    def set(self, name: str, value: Attribute) -> None: ...

    def fail(self, error_type: str, message: str = "") -> None:
        """Mark the span as failed. `error_type` comes from a small set of names, such as Kafka's error codes."""
        ...

    def end(self) -> None: ...


class Tracer(Protocol):
    """Decides which spans are sampled. It never blocks or raises because of the export."""

    def begin(self, name: str, kind: SpanKind, *, carrier: Mapping[str, str] | None = None) -> Span:
        """Start a span. Its parent is the remote span in `carrier` if given, and otherwise the active span."""
        ...

    def active(self, span: Span) -> AbstractContextManager[object]:
        """Make `span` the parent of spans that this task or callback starts within the block."""
        ...

    def carrier(self, span: Span) -> Mapping[str, str]:
        """Return `traceparent` and, if set, `tracestate` (W3C Trace Context), to continue the trace in another process."""
        ...


class RequestTracer(Tracer, Protocol):
    """A node's tracer. It decides before a request is decoded, so that a request without a trace needs no span."""

    def draw(self) -> int:
        """Return the id for the trace of one request, or 0 if the sampler would drop that trace."""
        ...

    def begin_trace(self, name: str, trace_id: int) -> Span:
        """Start the server span of a request, with an id from `draw`."""
        ...

    def unsampled(self) -> AbstractContextManager[object]:
        """Drop the spans that this task or callback starts within the block, as parts of a request without a trace."""
        ...
