"""Decodes and encodes whole frames of ordinary Produce requests, compiled (`_produce.c`) or in Python.

Layer 2. A request is ordinary if it is well-formed, all its topics exist and no row is refused for its form.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from struct import Struct
from typing import Final

from raftkafka.compiled import COMPILED, load
from raftkafka.model.api.produce import Produce, ProducePartition, ProduceResponse
from raftkafka.model.errors import ErrorCode, ProtocolError
from raftkafka.wire.kafka import produce
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.produce import Asked

_HEAD: Final = Struct(">ihhih")  # size, API key, version, correlation id, length of the client id

Decoded = tuple[int, int, str, Produce, list[Asked], int]
"""Correlation id, version, client id, request, its topics, and the end of its frame."""
ReadFrame = Callable[[memoryview, TopicNames, int, int], Decoded | None]
WriteFrame = Callable[[int, int, list[Asked], ProduceResponse], bytes | None]
"""(correlation id, version, topics, response): the frame, or None if it is left to `produce.write`."""


def read_frame(view: memoryview, names: TopicNames, elements_max: int, size_max: int) -> Decoded | None:
    """The request at the start of `view`, or None unless it is a complete and ordinary Produce request."""
    if len(view) < _HEAD.size:
        return None
    size, key, version, correlation_id, name_bytes = _HEAD.unpack_from(view)
    end = 4 + size
    if key or not produce.SERVED_FROM <= version <= produce.HIGH or not 0 <= size <= min(size_max, len(view) - 4):
        return None
    given = Cursor(view[:end], _HEAD.size, flexible=version >= produce.FLEXIBLE, elements_max=elements_max)
    try:
        client_id = str(given.take(max(0, name_bytes)), "utf-8")
        given.tags()
        topics, request = produce.read(given, version, names)
    except (ProtocolError, UnicodeDecodeError):
        return None
    if any(topic.missing or topic.refused for topic in topics):
        return None
    return correlation_id, version, client_id, request, topics, end


IN_PYTHON: Final[tuple[ReadFrame, WriteFrame]] = read_frame, lambda *_: None

if load("append._produce"):
    from raftkafka.compiled.append import _produce

    _MODELS: Final = Produce, ProducePartition, Asked, produce.NOTHING_REFUSED, ErrorCode.NONE
    FASTEST: tuple[ReadFrame, WriteFrame] = partial(_produce.read_frame, _MODELS), _produce.write_frame
else:
    FASTEST = IN_PYTHON


def chosen() -> tuple[ReadFrame, WriteFrame]:
    return FASTEST if COMPILED.get() else IN_PYTHON
