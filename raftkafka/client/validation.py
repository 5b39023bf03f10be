"""Rejects records and names that cannot be encoded, while the error can still reach the caller. Layer 3, pure."""

from __future__ import annotations

from operator import index
from typing import Final

from raftkafka.client.types import Headers
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import NAME_MAX_CHARS
from raftkafka.record.layout import RecordFields

TIMESTAMPS: Final = range(-1 << 63, 1 << 63)
_BUFFERS: Final = bytes | bytearray | memoryview


def checked_topic(name: str) -> str:
    """Check that the name fits in a request. A broker refuses an undecodable request and every request after it.

    Raises:
        TypeError: the name is not a str.
        ApiError: INVALID_TOPIC_EXCEPTION if the name is too long.
    """
    if not isinstance(name, str):
        raise TypeError(f"a topic's name must be a str, not {type(name).__name__}")
    if len(name) > NAME_MAX_CHARS:
        raise ApiError(
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            f"a topic's name has at most {NAME_MAX_CHARS} characters, not {len(name)}",
        )
    return name


def checked_record(key: bytes | None, value: bytes | None, timestamp_ms: int, headers: Headers) -> RecordFields:
    """Validate a record. Buffers are copied, so that the caller may reuse them.

    Raises:
        TypeError: key or value is not bytes, a header is not `(str, bytes or None)`, or the time is not an integer.
        ValueError: the time does not fit 64 bits, or a header's name cannot be encoded.
    """
    if value.__class__ is not bytes and value is not None:
        value = _as_bytes(value)
    if key.__class__ is not bytes and key is not None:
        key = _as_bytes(key)
    if (timestamp_ms := index(timestamp_ms)) not in TIMESTAMPS:
        raise ValueError(f"timestamp_ms is {timestamp_ms}, which does not fit 64 bits")
    if not headers:
        return key, value, timestamp_ms, ()
    copied = [(_as_name(name), None if content is None else _as_bytes(content)) for name, content in headers]
    return key, value, timestamp_ms, tuple(copied)


def _as_bytes(given: object) -> bytes:
    if isinstance(given, _BUFFERS):
        return bytes(given)
    raise TypeError(f"expected bytes, not {type(given).__name__}")


def _as_name(given: object) -> str:
    if isinstance(given, str):
        if not given.isascii():
            given.encode()  # a lone surrogate would otherwise fail the whole batch, when it is sent
        return given
    raise TypeError(f"a header's name must be a str, not {type(given).__name__}")
