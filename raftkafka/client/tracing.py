"""Optional tracing: the producer puts its trace context into record headers, and the consumer continues it.

The `traceparent` and `tracestate` headers follow W3C Trace Context, so other clients understand them. Producers that do
not trace are unaffected.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from datetime import datetime
from functools import partial
from typing import Final

from raftkafka.client.producer.due_times import Delay
from raftkafka.client.producer.futures import observe
from raftkafka.client.producer.producer import Producer
from raftkafka.client.types import ConsumerRecord, Headers, RecordMetadata
from raftkafka.model.errors import ApiError
from raftkafka.ports.tracer import Span, SpanKind, Tracer

CARRIED: Final = frozenset({"traceparent", "tracestate"})
CARRIED_MAX_BYTES: Final = 512
"""The `tracestate` length that W3C Trace Context asks implementations to propagate."""


class TracedProducer:
    """Wraps `producer`, which the caller must still start and stop.

    Each record gets a span `send <topic>` under the caller's active span, which ends with the acknowledgement. The
    span's context replaces any trace headers of the record.
    """

    def __init__(self, producer: Producer, tracer: Tracer) -> None:
        self._producer = producer
        self._tracer = tracer

    def send(
        self,
        topic: str,
        value: bytes | None,
        *,
        key: bytes | None = None,
        partition: int | None = None,
        timestamp_ms: int | None = None,
        headers: Headers = (),
        delay: Delay | None = None,
        at: datetime | None = None,
    ) -> asyncio.Future[RecordMetadata]:
        """As `Producer.send`."""
        span = self._begin(topic, value)
        try:
            future = self._producer.send(
                topic,
                value,
                key=key,
                partition=partition,
                timestamp_ms=timestamp_ms,
                headers=self._with_context(headers, span),
                delay=delay,
                at=at,
            )
        except BaseException as error:
            _failed(span, error)
            raise
        observe(future, partial(_sent, span))
        return future

    async def send_and_wait(
        self,
        topic: str,
        value: bytes | None,
        *,
        key: bytes | None = None,
        partition: int | None = None,
        timestamp_ms: int | None = None,
        headers: Headers = (),
        delay: Delay | None = None,
        at: datetime | None = None,
    ) -> RecordMetadata:
        """As `Producer.send_and_wait`."""
        span = self._begin(topic, value)
        try:
            metadata = await self._producer.send_and_wait(
                topic,
                value,
                key=key,
                partition=partition,
                timestamp_ms=timestamp_ms,
                headers=self._with_context(headers, span),
                delay=delay,
                at=at,
            )
        except BaseException as error:
            _failed(span, error)
            raise
        _acknowledged(span, metadata)
        return metadata

    def _begin(self, topic: str, value: bytes | None) -> Span:
        span = self._tracer.begin(f"send {topic}", SpanKind.PRODUCER)
        if span.is_recording:
            _describe(span, "send", topic)
            span.set("messaging.message.body.size", 0 if value is None else len(value))
        return span

    def _with_context(self, headers: Headers, span: Span) -> Headers:
        carrier = self._tracer.carrier(span)
        own = [(name, value.encode("ascii")) for name, value in carrier.items()]
        return [*(each for each in headers if each[0] not in CARRIED), *own] if own else headers


@contextmanager
def process(tracer: Tracer, record: ConsumerRecord, *, group_id: str | None = None) -> Iterator[Span]:
    """The span `process <topic>` for handling one record. It continues the trace in the record's headers."""
    span = tracer.begin(f"process {record.topic}", SpanKind.CONSUMER, carrier=carrier_of(record))
    if span.is_recording:
        _describe(span, "process", record.topic)
        span.set("messaging.destination.partition.id", str(record.partition))
        span.set("messaging.kafka.offset", record.offset)
        span.set("messaging.message.body.size", 0 if record.value is None else len(record.value))
        if group_id is not None:
            span.set("messaging.consumer.group.name", group_id)
    try:
        with tracer.active(span):
            yield span
    except BaseException as error:
        _failed(span, error)
        raise
    span.end()


def carrier_of(record: ConsumerRecord) -> Mapping[str, str] | None:
    """The trace context in the record's headers, if any."""
    found = {
        name: value.decode("ascii", "replace")
        for name, value in record.headers
        if name in CARRIED and value is not None and len(value) <= CARRIED_MAX_BYTES
    }
    return found if "traceparent" in found else None


def _describe(span: Span, operation: str, topic: str) -> None:
    span.set("messaging.system", "kafka")
    span.set("messaging.operation.name", operation)
    span.set("messaging.operation.type", operation)
    span.set("messaging.destination.name", topic)


def _sent(span: Span, outcome: RecordMetadata | BaseException) -> None:
    if isinstance(outcome, BaseException):
        _failed(span, outcome)
    else:
        _acknowledged(span, outcome)


def _acknowledged(span: Span, metadata: RecordMetadata) -> None:
    if span.is_recording:
        span.set("messaging.destination.partition.id", str(metadata.partition))
        span.set("messaging.kafka.offset", metadata.offset)
    span.end()


def _failed(span: Span, error: BaseException) -> None:
    span.fail(error.code.name if isinstance(error, ApiError) else type(error).__qualname__, str(error))
    span.end()
