"""Decodes one record that is too large for one step, because of its bytes or of the number of its headers.

Pure; may pause. It reads what `walk` reads, and raises IndexError or ValueError for a malformed record.
"""

from __future__ import annotations

from io import BytesIO
from typing import Final, NamedTuple

from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.record.header import BatchHeader
from raftkafka.record.iterate import Record
from raftkafka.record.varint import VARINT_BYTES_MAX, VARLONG_BYTES_MAX, decode_varint
from raftkafka.record.walk import Headers

NAME_BYTES_MAX: Final = 64 << 10
_COPIED_BYTES: Final = 256 << 10


class HeaderLimit(NamedTuple):
    """Only the first `most` headers of a record are read, or the last ones. A name over `NAME_BYTES_MAX` ends them.

    A batch has room for 32 million headers, which would take gigabytes as objects.
    """

    most: int
    from_end: bool = False


def large_record(record: memoryview, header: BatchHeader, offset: int, limit: HeaderLimit | None) -> tuple[Record, int]:
    """The record that fills `record`, and the number of its headers that are left out."""
    _, at = decode_varint(record, 0, VARINT_BYTES_MAX)
    time_delta, at = decode_varint(record, at + 1, VARLONG_BYTES_MAX)
    _, at = decode_varint(record, at, VARINT_BYTES_MAX)
    key, at = _field(record, at)
    value, at = _field(record, at)
    count, at = decode_varint(record, at, VARINT_BYTES_MAX)
    if not 0 <= count <= (len(record) - at) // 2:
        raise ValueError(f"{count} headers in {len(record) - at} bytes")
    headers = _headers(record, at, count, limit)
    time_ms = header.max_timestamp if header.has_log_append_time else header.base_timestamp + time_delta
    return Record(offset, time_ms, _copied(key), _copied(value), headers), count - len(headers)


def _headers(record: memoryview, at: int, count: int, limit: HeaderLimit | None) -> Headers:
    if limit is not None and limit.from_end:
        for _ in sliced_sparsely(range(count - limit.most)):
            _, at = _field(record, _field(record, at)[1])
        count = min(count, limit.most)
    headers: list[tuple[str, bytes | None]] = []
    for _ in sliced(range(count)):
        name, at = _field(record, at)
        if name is None:
            raise ValueError("a header without a name")
        if limit is not None and (len(headers) == limit.most or len(name) > NAME_BYTES_MAX):
            return tuple(headers)
        content, at = _field(record, at)
        headers.append((str(name, errors="replace"), _copied(content)))
    if at != len(record):
        raise ValueError(f"a record ends {len(record) - at} bytes before its length says")
    return tuple(headers)


def _field(record: memoryview, at: int) -> tuple[memoryview | None, int]:
    length, at = decode_varint(record, at, VARINT_BYTES_MAX)
    if length < 0:
        return None, at
    if at + length > len(record):
        raise ValueError(f"a field of {length} bytes where {len(record) - at} are left")
    return record[at : at + length], at + length


def _copied(field: memoryview | None) -> bytes | None:
    if field is None:
        return None
    if len(field) <= _COPIED_BYTES:
        return bytes(field)
    # A join, or a buffer that grows, would copy everything again in one step. `getvalue` hands this one over.
    copy = BytesIO(bytes(len(field)))
    for at in sliced(range(0, len(field), _COPIED_BYTES)):
        copy.write(field[at : at + _COPIED_BYTES])
    return copy.getvalue()
