"""Encodes the records of a batch, after room for its header (https://kafka.apache.org/documentation/#record).

Pure. The buffer is allocated once, for the estimated size, and cut to what was written.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from raftkafka.model.compiled import objects
from raftkafka.record.header import HEADER_BYTES

Headers = Sequence[tuple[str, bytes | None]]
RecordFields = tuple[bytes | None, bytes | None, int, Headers]
"""`(key, value, timestamp in milliseconds since the epoch UTC, headers)`."""

RECORD_OVERHEAD_MAX: Final = 36
"""The most bytes that a record without headers takes beyond its key and value."""

_RECORD_OVERHEAD_MAX: Final = RECORD_OVERHEAD_MAX  # a C number, which other modules cannot import
_HEADER_OVERHEAD_MAX: Final = 10
_CHARACTER_BYTES_MAX: Final = 4
_TIME_MAX: Final = 0x7FFF_FFFF_FFFF_FFFF
_NO_HEADERS: Final = ()  # comparing with it is faster than asking for truth, and other empty headers work too
_NULL: Final = 1  # the varint of the length -1
_GAP: Final = bytes(HEADER_BYTES)


def estimated_size(key: bytes | None, value: bytes | None, headers: Headers = ()) -> int:
    """An upper bound on the bytes that a record adds to a batch. It is cheap enough to call for every record."""
    size = _RECORD_OVERHEAD_MAX
    if key is not None:
        size += objects.size_of(key)
    if value is not None:
        size += objects.size_of(value)
    if headers is not _NO_HEADERS:
        for name, content in headers:
            size += _HEADER_OVERHEAD_MAX + _CHARACTER_BYTES_MAX * len(name)
            if content is not None:
                size += objects.size_of(content)
    return size


def timestamps_of(records: Sequence[RecordFields]) -> list[int]:
    return [record[2] for record in records]


def lay_out_values(values: Sequence[bytes]) -> bytearray:
    """Encode the values as records with one timestamp, null keys and no headers. Raises TypeError for other types.

    The length of such a record is known in advance, which saves a third of the time that `_put_record` would take.
    """
    out = objects.unfilled(len(_GAP) + len(values) * _RECORD_OVERHEAD_MAX + objects.total_size(values))
    at = objects.put_bytes(out, 0, _GAP)
    for offset_delta, value in enumerate(values):
        size = objects.size_of(value)
        # The attributes, the time delta, the key and the number of headers take one byte each.
        at = _put_varint(out, at, 4 + _length_size(offset_delta) + _length_size(size) + size)
        out[at] = out[at + 1] = 0  # the attributes and the time delta
        at = _put_varint(out, at + 2, offset_delta)
        out[at] = _NULL  # the key
        at = objects.put_bytes(out, _put_varint(out, at + 1, size), value)
        out[at] = 0  # the number of headers
        at += 1
    del out[at:]
    return out


def lay_out_records(records: Sequence[RecordFields], estimated_bytes: int = 0) -> tuple[bytearray, int, int]:
    """Encode at least one record. Also return the first and the largest timestamp.

    `estimated_bytes` is at least the sum of `estimated_size`, or 0 if the caller does not know that.

    Raises:
        TypeError, ValueError: a record does not have the form of `RecordFields`.
        OverflowError: a timestamp does not fit 64 bits.
    """
    if not estimated_bytes:
        for key, value, _, headers in records:
            estimated_bytes += estimated_size(key, value, headers)
    out = objects.unfilled(len(_GAP) + estimated_bytes)
    at = objects.put_bytes(out, 0, _GAP)
    base_ms = newest_ms = objects.int64(records[0][2])
    for offset_delta, (key, value, timestamp, headers) in enumerate(records):
        time_ms = objects.int64(timestamp)
        newest_ms = max(newest_ms, time_ms)
        at = _put_record(out, at, _time_delta(time_ms, base_ms), offset_delta, key, value, headers)
    del out[at:]
    return out, base_ms, newest_ms


def _time_delta(time_ms: int, base_ms: int) -> int:
    """A difference beyond 64 bits wraps, as in Java. The broker then refuses the batch for its timestamps."""
    if base_ms < 0 and time_ms > _TIME_MAX + base_ms:
        return (time_ms - _TIME_MAX - 1) - (base_ms + _TIME_MAX + 1)
    if base_ms > 0 and time_ms < base_ms - _TIME_MAX - 1:
        return (time_ms + _TIME_MAX + 1) - (base_ms - _TIME_MAX - 1)
    return time_ms - base_ms


# Each of the following functions returns the position after what it wrote.


def _put_record(  # noqa: PLR0917 - a C function has no keywords
    out: bytearray,
    start: int,
    time_delta: int,
    offset_delta: int,
    key: bytes | None,
    value: bytes | None,
    headers: Headers,
) -> int:
    """The length comes first but is written last, so that the record need not be measured."""
    # It nearly always takes as many bytes as that of its value. Otherwise the body moves.
    body_at = start + (1 if value is None else _length_size(objects.size_of(value)))
    out[body_at] = 0  # the attributes are unused
    at = _put_varint(out, body_at + 1, time_delta)
    at = _put_varint(out, at, offset_delta)
    at = _put_field(out, at, key)
    at = _put_field(out, at, value)
    at = _put_varint(out, at, 0) if headers is _NO_HEADERS else _put_headers(out, at, headers)
    length = at - body_at
    if body_at != start + _length_size(length):
        objects.move(out, start + _length_size(length), body_at, length)
    return _put_varint(out, start, length) + length


def _put_headers(out: bytearray, at: int, headers: Headers) -> int:
    at = _put_varint(out, at, len(headers))
    for name, content in headers:
        at = _put_varint(out, at, objects.text_size(name))
        at = objects.put_text(out, at, name)
        at = _put_field(out, at, content)
    return at


def _put_field(out: bytearray, at: int, content: bytes | None) -> int:
    if content is None:
        out[at] = _NULL
        return at + 1
    return objects.put_bytes(out, _put_varint(out, at, objects.size_of(content)), content)


def _put_varint(out: bytearray, at: int, number: int) -> int:
    """Write a zigzag varint. Nearly all take one or two bytes, so this part is small enough to be inlined."""
    if 0 <= number < 1 << 6:
        out[at] = number * 2
        return at + 1
    if 0 <= number < 1 << 13:
        out[at] = (number & 0x3F) * 2 | 0x80
        out[at + 1] = number >> 6
        return at + 2
    return _put_any_varint(out, at, number)


def _put_any_varint(out: bytearray, at: int, number: int) -> int:
    """The first byte has the sign and six bits: shifting the whole number could overflow."""
    rest = ~number if number < 0 else number
    byte = (rest & 0x3F) * 2 + (number < 0)
    rest >>= 6
    while rest:
        out[at] = byte | 0x80
        at += 1
        byte = rest & 0x7F
        rest >>= 7
    out[at] = byte
    return at + 1


def _length_size(length: int) -> int:
    """The number of bytes that `_put_varint` writes for a length."""
    if length < 1 << 13:
        return 1 if length < 1 << 6 else 2
    return 3 if length < 1 << 20 else 4 if length < 1 << 27 else 5
