"""Converts messages to and from the API's format. Layer 4, pure."""

from __future__ import annotations

import base64
import binascii
import codecs
from typing import Annotated, Final

from raftkafka.console.api.errors import bad_request
from raftkafka.console.api.schema import Says
from raftkafka.model.frozen import frozen
from raftkafka.record.iterate import Record

SHOWN_BYTES_MAX: Final = 64 << 10
"""Per key, value or header in a list."""
HEADERS_SHOWN_MAX: Final = 100
_OVERHEAD_BYTES: Final = 200


@frozen
class Text:
    """Bytes that are UTF-8."""

    text: str
    size: Annotated[int, Says("the full size in bytes, including any truncated part")]
    truncated: bool


@frozen
class Binary:
    """Bytes that are not valid UTF-8."""

    base64: str
    size: Annotated[int, Says("the full size in bytes, including any truncated part")]
    truncated: bool


@frozen
class Message:
    partition: int
    offset: int
    timestamp_ms: int
    key: Text | Binary | None
    value: Text | Binary | None
    headers: Annotated[tuple[tuple[str, Text | Binary | None], ...], Says("at most a hundred")]


def message(partition: int, record: Record, most: int | None = SHOWN_BYTES_MAX) -> Message:
    """`most`: bytes shown of each part; None shows everything."""
    return Message(
        partition=partition,
        offset=record.offset,
        timestamp_ms=record.timestamp_ms,
        key=content(record.key, most),
        value=content(record.value, most),
        headers=tuple([(name, content(value, most)) for name, value in record.headers[:HEADERS_SHOWN_MAX]]),
    )


def shown_bytes(record: Record) -> int:
    """The approximate size of a message in a response."""
    parts = (record.key, record.value, *[value for _, value in record.headers[:HEADERS_SHOWN_MAX]])
    return _OVERHEAD_BYTES + sum([min(len(part), SHOWN_BYTES_MAX) for part in parts if part is not None])


def content(found: bytes | None, most: int | None) -> Text | Binary | None:
    if found is None:
        return None
    cut = most is not None and len(found) > most
    part = found[:most] if cut else found
    try:
        # Truncation may split a character, which is then dropped.
        text = codecs.getincrementaldecoder("utf-8")().decode(part, final=not cut)
    except UnicodeDecodeError:
        return Binary(base64=base64.b64encode(part).decode(), size=len(found), truncated=cut)
    return Text(text=text, size=len(found), truncated=cut)


def taken(text: str | None, encoding: str, where: str) -> bytes | None:
    """Decode text or base64 from a request."""
    if text is None:
        return None
    if encoding == "text":
        return text.encode()
    try:
        return base64.b64decode(text, validate=True)
    except (binascii.Error, ValueError) as error:
        raise bad_request(f"{where}: is not valid base64: {error}") from error
