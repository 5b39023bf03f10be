"""A node's tracer, which knows the sampler's decision from one random number, before any span exists.

This module needs the extra. Invariant: `draw` returns 0 only for a trace id that the sampler would drop, and the
sampler still decides on every other one. So the sampled share is the sampler's own.
"""

from __future__ import annotations

from contextlib import AbstractContextManager
from random import getrandbits
from typing import Final

from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.id_generator import RandomIdGenerator
from opentelemetry.sdk.trace.sampling import ALWAYS_OFF, ParentBased, Sampler, TraceIdRatioBased
from opentelemetry.trace import NonRecordingSpan, NoOpTracer, SpanContext, use_span

import raftkafka
from raftkafka.adapters.tracing.spans import OpenTelemetrySpan, OpenTelemetryTracer
from raftkafka.ports.tracer import SpanKind

_LOW_BITS: Final = TraceIdRatioBased.TRACE_ID_LIMIT.bit_length()
"""A ratio keeps the traces whose ids are below its bound in these bits."""
_UNSAMPLED: Final = NonRecordingSpan(SpanContext(trace_id=(1 << 128) - 1, span_id=1, is_remote=False))
"""Its children are dropped both by a sampler that follows the parent, and by a ratio below 1."""


class _DrawnIds(RandomIdGenerator):
    """The SDK takes the id of a new trace only from its generator."""

    drawn = 0

    def generate_trace_id(self) -> int:
        return self.drawn or super().generate_trace_id()


class SamplingTracer(OpenTelemetryTracer):
    """Implements `ports.tracer.RequestTracer`. It replaces the provider's generator of ids."""

    def __init__(self, provider: TracerProvider) -> None:
        self._ids = provider.id_generator = _DrawnIds()
        api = provider.get_tracer("raftkafka", raftkafka.__version__)
        super().__init__(api)
        self._bound = 0 if isinstance(api, NoOpTracer) else _bound_of(provider.sampler)  # OTEL_SDK_DISABLED

    def draw(self) -> int:
        low = getrandbits(_LOW_BITS)
        if low >= self._bound:
            return 0
        return getrandbits(128 - _LOW_BITS) << _LOW_BITS | low

    def begin_trace(self, name: str, trace_id: int) -> OpenTelemetrySpan:
        self._ids.drawn = trace_id
        try:
            return self.begin(name, SpanKind.SERVER)
        finally:
            self._ids.drawn = 0

    def unsampled(self) -> AbstractContextManager[object]:
        return use_span(_UNSAMPLED, record_exception=False, set_status_on_exception=False)


def _bound_of(sampler: Sampler) -> int:
    """A sampler that may decide by anything but the id has to see every request."""
    if isinstance(sampler, ParentBased):
        sampler = getattr(sampler, "_root", sampler)  # the SDK has no public name for it
    if type(sampler) is TraceIdRatioBased:
        return sampler.bound
    return 0 if sampler is ALWAYS_OFF else 1 << _LOW_BITS
