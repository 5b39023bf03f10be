"""Checks the records of a batch in one pass, without decoding keys, values or headers.

Layer 1, pure. The functions in `_codec.c` return the same results for every input, and are used if they were compiled.
As in Kafka, a header name may be any bytes, and every negative length of a key or value means null.
"""

from __future__ import annotations

from array import array
from typing import Final

from raftkafka.model.ids import NO_TIMESTAMP
from raftkafka.record import compiled
from raftkafka.record.header import Buffer
from raftkafka.record.varint import VARINT_BYTES_MAX, VARLONG_BYTES_MAX, decode_varint, encode_varint

TIME_MIN: Final = -(1 << 63)
TIME_MAX: Final = (1 << 63) - 1
_LENGTH_MIN: Final = -(1 << 31)

SOUND: Final = 0
MISNUMBERED: Final = 1
"""The offset deltas do not ascend within the batch."""
KEYLESS: Final = 2
UNTIMELY: Final = 3
MALFORMED: Final = 4
"""The bytes are not the stated number of records."""

NAMED_MAX: Final = 3
"""The most records that an error message lists, as in Kafka."""

Scan = tuple[int, int, int, tuple[tuple[int, int], ...]]
"""The worst flaw; the largest timestamp, at least -1; how many records have the flaw; index and time of the first ones.

A scan stops at a MALFORMED record. If bytes follow the last record, the index is the number of records.
"""


def scan_in_python(  # noqa: PLR0917 - matches the compiled signature
    section: Buffer, count: int, last_delta: int, base_ms: int, earliest_ms: int, latest_ms: int, needs_keys: bool, /
) -> Scan:
    """Check that `section` holds `count` records with times from `earliest_ms` to `latest_ms`, or without a time."""
    content = bytes(section)
    worst = flawed = at = 0
    named: list[tuple[int, int]] = []
    previous, largest_ms = -1, int(NO_TIMESTAMP)
    for index in range(count):
        try:
            at, time_delta, delta, has_key = outline(content, at)
        except IndexError, ValueError:
            return MALFORMED, largest_ms, 1, ((index, NO_TIMESTAMP),)
        exact_ms = base_ms + time_delta
        time_ms = max(TIME_MIN, min(exact_ms, TIME_MAX))
        largest_ms = max(largest_ms, time_ms)
        if needs_keys and not has_key:
            flaw = KEYLESS
        elif not earliest_ms <= exact_ms <= latest_ms and exact_ms != NO_TIMESTAMP:
            flaw = UNTIMELY
        else:
            flaw = SOUND if previous < delta <= last_delta else MISNUMBERED
        previous = delta
        if flaw > worst:
            worst, flawed, named = flaw, 0, []
        if flaw and flaw == worst:
            flawed += 1
            if flawed <= NAMED_MAX:
                named.append((index, time_ms))
    if at != len(content):
        return MALFORMED, largest_ms, 1, ((count, NO_TIMESTAMP),)
    return worst, largest_ms, flawed, tuple(named)


def list_bad_in_python(  # noqa: PLR0917 - matches the compiled signature
    section: Buffer,
    count: int,
    base_ms: int,
    earliest_ms: int,
    latest_ms: int,
    needs_keys: bool,
    lists_all: bool,
    named_max: int,
    explained_max: int,
    /,
) -> tuple[int, bytes, bytes, bytes]:
    """List the KEYLESS and UNTIMELY records, or with `lists_all` every record, up to a malformed one.

    Returns their number, the indexes of the first `named_max`, and for the first `explained_max` whether they are KEYLESS
    and their times. These are the bytes of arrays with the type codes `i`, `B` and `q`.
    """
    content = bytes(section)
    listed = at = 0
    indexes, keyless, times_ms = array("i"), bytearray(), array("q")
    for index in range(count):
        try:
            at, time_delta, _, has_key = outline(content, at)
        except IndexError, ValueError:
            break
        exact_ms, lacks_key = base_ms + time_delta, needs_keys and not has_key
        if lists_all or lacks_key or (not earliest_ms <= exact_ms <= latest_ms and exact_ms != NO_TIMESTAMP):
            listed += 1
            if listed <= named_max:
                indexes.append(index)
            if listed <= explained_max:
                keyless.append(lacks_key)
                times_ms.append(max(TIME_MIN, min(exact_ms, TIME_MAX)))
    return listed, indexes.tobytes(), bytes(keyless), times_ms.tobytes()


def renumber_in_python(section: Buffer, /) -> bytes:
    """The records of `section` with the offset deltas 0, 1, 2 and so on.

    Raises:
        ValueError: a record is malformed.
    """
    content = bytes(section)
    parts: list[bytes] = []
    at = 0
    while at < len(content):
        try:
            stop = outline(content, at)[0]
        except IndexError:
            raise ValueError("a malformed record") from None
        _, start = decode_varint(content, at, VARINT_BYTES_MAX)
        _, delta_at = decode_varint(content, start + 1, VARLONG_BYTES_MAX)
        _, key_at = decode_varint(content, delta_at, VARINT_BYTES_MAX)
        body = content[start:delta_at] + encode_varint(len(parts)) + content[key_at:stop]
        parts.append(encode_varint(len(body)) + body)
        at = stop
    return b"".join(parts)


def outline(content: bytes, at: int) -> tuple[int, int, int, bool]:
    """The end, time delta and offset delta of the record at `at`, and whether it has a key."""
    length, at = decode_varint(content, at, VARINT_BYTES_MAX)
    stop = at + length
    time_delta, at = decode_varint(content, at + 1, VARLONG_BYTES_MAX)
    delta, at = decode_varint(content, at, VARINT_BYTES_MAX)
    has_key, at = _field(content, at)
    _, at = _field(content, at)
    headers, at = decode_varint(content, at, VARINT_BYTES_MAX)
    for _ in range(headers):
        has_name, at = _field(content, at)
        if not has_name or at > stop:
            raise ValueError("a malformed header")
        _, at = _field(content, at)
    # Every field moves `at` forward, so none of them has left a record that ends where its length says.
    if at != stop or stop > len(content) or headers < 0 or not TIME_MIN <= time_delta <= TIME_MAX:
        raise ValueError("a malformed record")
    return stop, time_delta, delta, has_key


def _field(content: bytes, at: int) -> tuple[bool, int]:
    """Whether the field at `at` is not null, and its end."""
    length, at = decode_varint(content, at, VARINT_BYTES_MAX)
    if length < _LENGTH_MIN:
        raise ValueError("a length beyond 32 bits")
    return length >= 0, at + max(length, 0)


if compiled.IS_COMPILED:
    from raftkafka.compiled.records._codec import list_bad, renumber, scan
else:
    list_bad, renumber, scan = list_bad_in_python, renumber_in_python, scan_in_python

__all__ = [
    "KEYLESS",
    "MALFORMED",
    "MISNUMBERED",
    "SOUND",
    "TIME_MAX",
    "TIME_MIN",
    "UNTIMELY",
    "Scan",
    "list_bad",
    "renumber",
    "scan",
]
