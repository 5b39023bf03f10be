"""Converts messages to and from the API's format. Pure."""

from __future__ import annotations

import base64
import binascii
import codecs
from typing import Annotated, Final, Literal

from raftkafka.client.consumer.marking import Mark
from raftkafka.console.api.errors import bad_request
from raftkafka.console.api.schema import Says
from raftkafka.console.deliveries import Delivery
from raftkafka.model.frozen import frozen
from raftkafka.record.iterate import Record
from raftkafka.schemas.decoder import Decoded, DecodedRecord

SHOWN_BYTES_MAX: Final = 64 << 10
"""Per key, value or header in a list."""
HEADERS_SHOWN_MAX: Final = 100
HEADERS_SHOWN_BYTES: Final = 256 << 10
"""A list shows no further header of a message once its headers have taken this much."""
_OVERHEAD_BYTES: Final = 200
_HEADER_OVERHEAD_BYTES: Final = 60


@frozen
class Readable:
    """A key, value or header as the decoder reads it."""

    format: Literal["json", "avro", "protobuf", "json-schema", "bytes"]
    text: Annotated[str | None, Says("JSON; null if the format is bytes")]
    truncated: bool
    schema_id: int | None
    problem: Annotated[str | None, Says("why the schema could not be applied, or why `text` may be wrong")]
    message: Annotated[str | None, Says("the full name of the Protobuf message, if its schema has several")] = None


@frozen
class Text:
    """Bytes that are UTF-8."""

    text: str
    size: Annotated[int, Says("the full size in bytes, including any truncated part")]
    truncated: bool
    decoded: Annotated[Readable | None, Says("null for plain text, and for bytes that name no schema")] = None


@frozen
class Binary:
    """Bytes that are not valid UTF-8."""

    base64: str
    size: Annotated[int, Says("the full size in bytes, including any truncated part")]
    truncated: bool
    decoded: Annotated[Readable | None, Says("null for plain text, and for bytes that name no schema")] = None


@frozen
class Message:
    partition: int
    offset: int
    timestamp_ms: int
    key: Text | Binary | None
    value: Text | Binary | None
    headers: Annotated[tuple[tuple[str, Text | Binary | None], ...], Says("in a list, at most a hundred")]
    transaction: Annotated[Mark | None, Says("null if it is committed, or not in a transaction")] = None
    headers_omitted: Annotated[int, Says("further headers; even a whole message has at most 100,000")] = 0
    delivery: Annotated[
        Delivery | None, Says("only in lists of a schedule's committed records; `ended` is delivered or cancelled")
    ] = None


def message(partition: int, record: Record, decoded: DecodedRecord, mark: Mark | None, unread: int = 0) -> Message:
    """A message as a list shows it. `unread` counts the headers that `record` lacks."""
    headers: list[tuple[str, Text | Binary | None]] = []
    room = HEADERS_SHOWN_BYTES
    for (name, raw), (_, value) in zip(record.headers[:HEADERS_SHOWN_MAX], decoded.headers, strict=False):
        if room <= 0:
            break
        headers.append((name, content(raw, SHOWN_BYTES_MAX, value)))
        room -= len(name) + min(len(raw or b""), SHOWN_BYTES_MAX)
    return Message(
        partition=partition,
        offset=record.offset,
        timestamp_ms=record.timestamp_ms,
        key=content(record.key, SHOWN_BYTES_MAX, decoded.key),
        value=content(record.value, SHOWN_BYTES_MAX, decoded.value),
        headers=tuple(headers),
        transaction=mark,
        headers_omitted=unread + len(record.headers) - len(headers),
    )


def shown_bytes(shown: Message) -> int:
    """The approximate size of a message in a response."""
    parts = [each for each in (shown.key, shown.value, *[value for _, value in shown.headers]) if each is not None]
    texts = [each.decoded.text or each.decoded.problem or "" for each in parts if each.decoded is not None]
    overhead = _OVERHEAD_BYTES + sum([_HEADER_OVERHEAD_BYTES + len(name) for name, _ in shown.headers])
    return overhead + sum([min(each.size, SHOWN_BYTES_MAX) for each in parts]) + len("".join(texts).encode())


def content(found: bytes | None, most: int | None, decoded: Decoded | None = None) -> Text | Binary | None:
    if found is None:
        return None
    cut = most is not None and len(found) > most
    part = found[:most] if cut else found
    readable = None if decoded is None else _readable(decoded, most)
    try:
        # Truncation may split a character, which is then dropped.
        text = codecs.getincrementaldecoder("utf-8")().decode(part, final=not cut)
    except UnicodeDecodeError:
        return Binary(base64=base64.b64encode(part).decode(), size=len(found), truncated=cut, decoded=readable)
    return Text(text=text, size=len(found), truncated=cut, decoded=readable)


def _readable(decoded: Decoded, most: int | None) -> Readable | None:
    schema_id, problem = decoded.schema_id, decoded.problem
    if decoded.format == "text" or decoded.text is None:
        if problem is None:
            return None
        return Readable(format="bytes", text=None, truncated=False, schema_id=schema_id, problem=problem)
    start = decoded.text if most is None else decoded.text[: most + 1]
    whole = start.encode(errors="backslashreplace")  # JSON may hold half of a surrogate pair
    text, cut = whole[:most].decode(errors="ignore"), most is not None and len(whole) > most
    return Readable(
        format=decoded.format, text=text, truncated=cut, schema_id=schema_id, problem=problem, message=decoded.message
    )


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
