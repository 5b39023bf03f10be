"""The output formats of `rk consume`, documented in docs/reference/cli-json.md and its --help. Pure."""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import Awaitable, Callable, Mapping, Sequence
from json.encoder import encode_basestring, encode_basestring_ascii
from typing import Any, Final

from raftkafka.cli.escapes import unescaped
from raftkafka.client.types import TopicPartition
from raftkafka.operations.terminal.json_text import harmless
from raftkafka.record.iterate import Record

Form = Callable[[TopicPartition, Record], bytes]
"""Gives the output of a record."""
Lines = Callable[[TopicPartition, Sequence[Record]], Awaitable[list[bytes]]]
"""Gives the output of each record."""


class MarkedRecord(Record):
    """A record of a transaction that is not committed."""

    transaction: str
    """`aborted` or `open`."""


def values(items: Sequence[bytes | None]) -> bytes:
    """The output of `value_line` for many values at once."""
    if None in items:
        items = [value or b"" for value in items]
    return b"\n".join([*items, b""])  # type: ignore[list-item]  # None was replaced


def lines(form: Form, partition: TopicPartition, records: Sequence[Record]) -> list[bytes]:
    return [form(partition, each) for each in records]


def value_line(partition: TopicPartition, record: Record) -> bytes:
    """The value and a line feed; a value that is null is an empty line."""
    return (record.value or b"") + b"\n"


def offset_line(partition: TopicPartition, record: Record) -> bytes:
    """Partition, offset and value with tabs between."""
    return b"%d\t%d\t%b\n" % (partition.partition, record.offset, record.value or b"")


def json_line(partition: TopicPartition, record: Record) -> bytes:
    """A JSON document with everything that the record holds. Encoding a dict would take over twice as long."""
    listed = ",".join([f'{{"name":{_string(name)},"value{_member(each)}}}' for name, each in record.headers])
    mark = f',"transaction":"{record.transaction}"' if isinstance(record, MarkedRecord) else ""
    return (
        f'{{"topic":{_string(partition.topic)},"partition":{partition.partition},"offset":{record.offset},'
        f'"timestamp":{record.timestamp_ms},"key{_member(record.key)},"value{_member(record.value)},'
        f'"headers":[{listed}]{mark}}}\n'
    ).encode()


def document(partition: TopicPartition, record: Record) -> dict[str, Any]:
    """The fields of `json_line`, for an output that adds to them."""
    fields: dict[str, Any] = json.loads(json_line(partition, record))
    return fields


def _member(content: bytes | None) -> str:
    """The end of a member's name, and its value. JSON has no bytes, so invalid UTF-8 gets base64 and another name."""
    if content is None:
        return '":null'
    try:
        return '":' + _string(content.decode())
    except UnicodeDecodeError:
        return f'_base64":"{b64encode(content).decode()}"'


def _string(text: str) -> str:
    """As `json_text`, but faster: ASCII needs no second pass."""
    return encode_basestring_ascii(text) if text.isascii() else harmless(encode_basestring(text))


def template(text: str) -> Form:
    r"""Compile a template with `{key}`, `{value}` and the other `FIELDS`. Escapes: `{{`, `}}`, `\n`, `\t`, `\\`, `\0`.

    Raises:
        ValueError: a field is unknown, or a brace is unmatched.
    """
    from string import Formatter

    parts: list[tuple[bytes, _Field | None]] = []
    for literal, name, specification, conversion in Formatter().parse(unescaped(text)):
        if name is not None and (name not in FIELDS or specification or conversion):
            raise ValueError(f"{{{name}}} is not one of {', '.join(f'{{{each}}}' for each in FIELDS)}")
        parts.append((literal.encode(), None if name is None else FIELDS[name]))

    def filled(partition: TopicPartition, record: Record) -> bytes:
        return b"".join([literal if field is None else literal + field(partition, record) for literal, field in parts])

    return filled


_Field = Callable[[TopicPartition, Record], bytes]

FIELDS: Final[Mapping[str, _Field]] = {
    "topic": lambda partition, record: partition.topic.encode(),
    "partition": lambda partition, record: b"%d" % partition.partition,
    "offset": lambda partition, record: b"%d" % record.offset,
    "timestamp": lambda partition, record: b"%d" % record.timestamp_ms,
    "time": lambda partition, record: _time(record.timestamp_ms),
    "key": lambda partition, record: record.key or b"",
    "value": lambda partition, record: record.value or b"",
    "headers": lambda partition, record: b",".join(
        [name.encode() + b"=" + (value or b"") for name, value in record.headers]
    ),
}
"""The fields of a template. Null values print as empty."""


def _time(timestamp_ms: int) -> bytes:
    """ISO 8601 in UTC with milliseconds, or the plain number if it is outside the calendar's range."""
    from datetime import UTC, datetime, timedelta

    try:
        at = datetime(1970, 1, 1, tzinfo=UTC) + timedelta(milliseconds=timestamp_ms)
    except OverflowError:
        return b"%d" % timestamp_ms
    return at.isoformat(timespec="milliseconds").replace("+00:00", "Z").encode()


FORMS: Final[Mapping[str, Form]] = {"value": value_line, "offset": offset_line, "json": json_line}
