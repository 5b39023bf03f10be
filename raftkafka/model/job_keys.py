"""The headers that make a record serial or unique (docs/design/share-groups.md#keys).

They count in a topic with `share.keys.enable`. `serial` has no value, because it refers to the record's key. The value of
`unique` is the unique key. A record that arrives late, as from a schedule, has `unique-since` too: the end offset that
its partition had when the job was enqueued.
"""

from __future__ import annotations

from collections.abc import Sequence
from hashlib import blake2b
from typing import Final, NamedTuple

SERIAL_HEADER: Final = "serial"
UNIQUE_HEADER: Final = "unique"
SINCE_HEADER: Final = "unique-since"
_OFFSET_DIGITS_MAX: Final = 19

_Headers = Sequence[tuple[str, bytes | None]]


class JobKeys(NamedTuple):
    """The keys are digests, so that a long one takes no more memory. The job was enqueued before the offset `since` was
    committed.
    """

    serial: bytes | None
    unique: bytes | None
    since: int


def is_serial(headers: _Headers) -> bool:
    """A worker does not know the topic's configs, so a header with a value, such as a serial number, must not count."""
    return any(name == SERIAL_HEADER and not value for name, value in headers)


def keys_of(offset: int, key: bytes | None, headers: _Headers) -> JobKeys | None:
    """None for a record that is neither serial nor unique."""
    values = dict(headers)
    serial = _digest(key or b"") if is_serial(headers) else None
    unique, since = values.get(UNIQUE_HEADER), values.get(SINCE_HEADER) or b""
    if serial is None and unique is None:
        return None
    if since.isdigit() and len(since) <= _OFFSET_DIGITS_MAX:
        offset = min(offset, int(since))
    return JobKeys(serial, None if unique is None else _digest(unique), offset)


def _digest(key: bytes) -> bytes:
    return blake2b(key, digest_size=16).digest()
