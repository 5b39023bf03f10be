"""Finds the due times in the records of a schedule, without decoding them.

Layer 1, pure. The function in `_codec.c` returns the same result for every input, and is used if it was compiled. As in
Kafka's `lastHeader`, the last header of the name counts.
"""

from __future__ import annotations

from array import array
from collections.abc import Sequence
from typing import Final, NamedTuple

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.schedules import DUE_DIGITS, DUE_HEADER
from raftkafka.record import compiled
from raftkafka.record.header import Buffer
from raftkafka.record.scanning import outline
from raftkafka.record.varint import VARINT_BYTES_MAX, VARLONG_BYTES_MAX, decode_varint

_NAME: Final = DUE_HEADER.encode()
_SHOWN_BYTES: Final = 30
_UNITS: Final = {10: "seconds", 16: "microseconds", 19: "nanoseconds"}
"""By the number of digits that the present has in them."""


class DueTimes(NamedTuple):
    """The records of a section, up to the first one without a valid due time."""

    times_ms: Sequence[int]
    spans: Sequence[int]
    """Two positions for each record: where its key begins, and where its headers end."""

    def body(self, section: Buffer, index: int) -> bytes:
        """The encoded key, value and headers of a record."""
        return bytes(section[self.spans[2 * index] : self.spans[2 * index + 1]])


def due_times(section: Buffer) -> DueTimes:
    times_ms, spans = header_numbers(section, _NAME, DUE_DIGITS)
    return DueTimes(memoryview(times_ms).cast("q"), memoryview(spans).cast("q"))


def check_due_times(section: Buffer, count: int) -> None:
    """Raises ApiError (INVALID_RECORD) unless each of the `count` records has a valid due time (D6)."""
    found = due_times(section)
    valid = len(found.times_ms)
    if valid < count:
        raise ApiError(
            ErrorCode.INVALID_RECORD,
            f"each record of a schedule needs the header {DUE_HEADER}, with the milliseconds since 1970 as a text of "
            f"{DUE_DIGITS} digits; record {valid} of the batch, counted from 0, {_flaw(section, found)}",
        )


def _flaw(section: Buffer, found: DueTimes) -> str:
    """What is wrong with the record that follows the valid ones."""
    rest = bytes(section[found.spans[-1] if found.spans else 0 :])
    text = _last_header(rest, _key_position(rest, 0), _NAME)
    if text is None:
        return "has no such header"
    if not text:
        return "has an empty value"
    shown = repr(text[:_SHOWN_BYTES])[1:] + ("..." if len(text) > _SHOWN_BYTES else "")
    if not text.isdigit():
        return f"has the value {shown}, which is not a text of digits"
    if len(text) == DUE_DIGITS:
        return f"has the value {shown}, which begins with 0"
    unit = _UNITS.get(len(text))
    return f"has the value {shown}, with {len(text)} digits" + (f", like a time in {unit}" if unit else "")


def header_numbers_in_python(section: Buffer, name: bytes, digits: int, /) -> tuple[bytes, bytes]:
    """The fields of `DueTimes`, as the bytes of arrays with the type code `q`. A valid number has no leading zero."""
    content = bytes(section)
    numbers, spans = array("q"), array("q")
    at = 0
    while at < len(content):
        try:
            stop = outline(content, at)[0]
        except IndexError, ValueError:
            break
        key_at = _key_position(content, at)
        text = _last_header(content, key_at, name) or b""
        if len(text) != digits or not text.isdigit() or text.startswith(b"0"):
            break
        numbers.append(int(text))
        spans.extend((key_at, stop))
        at = stop
    return numbers.tobytes(), spans.tobytes()


def _key_position(content: bytes, at: int) -> int:
    _, at = decode_varint(content, at, VARINT_BYTES_MAX)
    _, at = decode_varint(content, at + 1, VARLONG_BYTES_MAX)
    return decode_varint(content, at, VARINT_BYTES_MAX)[1]


def _last_header(content: bytes, key_at: int, name: bytes) -> bytes | None:
    _, at = _field(content, key_at)
    _, at = _field(content, at)
    count, at = decode_varint(content, at, VARINT_BYTES_MAX)
    found = None
    for _ in range(count):
        own_name, at = _field(content, at)
        value, at = _field(content, at)
        if own_name == name:
            found = value
    return found


def _field(content: bytes, at: int) -> tuple[bytes, int]:
    """The field at `at`, which is empty if it is null, and its end."""
    length, at = decode_varint(content, at, VARINT_BYTES_MAX)
    end = at + max(length, 0)
    return content[at:end], end


if compiled.IS_COMPILED:
    from raftkafka.compiled.records._codec import header_numbers
else:
    header_numbers = header_numbers_in_python
