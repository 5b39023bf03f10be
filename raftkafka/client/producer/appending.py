"""The per-record fast path of `Producer.send`. Layer 3, pure.

It takes a record of bytes when its partition's open batch has room and no caller waits for memory. All other records
take the slow path, which also opens and closes batches, wakes the sender and raises errors.

This is the reference implementation and the fallback for `_fast.c`; see `compiled`.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sized
from struct import iter_unpack
from typing import TYPE_CHECKING, Final

from raftkafka.client.types import Headers, RecordMetadata, WallClock
from raftkafka.client.validation import TIMESTAMPS
from raftkafka.record.build import estimated_size

if TYPE_CHECKING:
    from raftkafka.client.producer.futures import Delivery, Outcome
    from raftkafka.record.layout import RecordFields

_SEED: Final = 0x9747B28C
_M: Final = 0x5BD1E995
_MASK: Final = 0xFFFFFFFF


def murmur2(key: bytes) -> int:
    """MurmurHash2, 32 bits, seed 0x9747b28c, as a signed integer: `org.apache.kafka.common.utils.Utils.murmur2`."""
    length = len(key)
    whole = length & ~3
    hashed = _SEED ^ length
    for (word,) in iter_unpack("<I", key[:whole]):
        word = word * _M & _MASK  # noqa: PLW2901 - the mixed word, as the reference calls it
        hashed = (hashed * _M & _MASK) ^ ((word ^ word >> 24) * _M & _MASK)
    if length != whole:
        hashed = (hashed ^ int.from_bytes(key[whole:], "little")) * _M & _MASK
    hashed = (hashed ^ hashed >> 13) * _M & _MASK
    hashed ^= hashed >> 15
    return hashed - (1 << 32) if hashed & 0x80000000 else hashed


class Filling:
    """The part of a batch that every record changes; `encoded` is None while records may be added."""

    __slots__ = ("encoded", "outcome", "records", "size_bytes")

    records: list[RecordFields]
    encoded: bytearray | None
    outcome: Outcome
    size_bytes: int


class Room:
    """The memory that all batches of a producer share, and the callers waiting for it."""

    __slots__ = ("max_bytes", "used_bytes", "waiters")

    waiters: Sized
    used_bytes: int
    max_bytes: int


class Sticky:
    """The partition for keyless records, until it has received `switch_bytes`."""

    __slots__ = ("current", "given_bytes", "switch_bytes")

    current: int
    given_bytes: int
    switch_bytes: int


class Appender[FillingT: Filling]:
    """Appends records to the queues of one topic. `queues` has the waiting batches of each partition, or None.

    `hashes_keys` is False for a custom partitioner, and `now_ms` is None for the system clock.
    """

    __slots__ = ("_batch_bytes", "_delivery", "_hashes_keys", "_now_ms", "_queues", "_room", "_sticky")

    def __init__(  # noqa: PLR0917 - matches the compiled signature
        self,
        queues: list[deque[FillingT] | None],
        room: Room,
        sticky: Sticky,
        hashes_keys: bool,
        batch_bytes: int,
        delivery: type[Delivery[RecordMetadata]],
        now_ms: Callable[[], int] | None,
    ) -> None:
        self._queues = queues
        self._room = room
        self._sticky = sticky
        self._hashes_keys = hashes_keys
        self._batch_bytes = batch_bytes
        self._delivery = delivery
        self._now_ms = now_ms or WallClock().now_ms

    def append(
        self,
        value: bytes | None,
        key: bytes | None,
        partition: int | None,
        timestamp_ms: int | None,
        headers: Headers,
        /,
    ) -> Delivery[RecordMetadata] | None:
        """Return the record's future, or None without side effects if the record needs the slow path."""
        if not (_is_field(value) and _is_field(key) and _are_plain(headers)):
            return None
        time_ms = self._now_ms() if timestamp_ms is None else timestamp_ms
        if type(time_ms) is not int or time_ms not in TIMESTAMPS:
            return None
        bytes_more = estimated_size(key, value, headers)
        is_sticky = partition is None and key is None
        batch = self._open_batch(self._partition(key) if partition is None else partition, bytes_more)
        if batch is None:
            return None
        delivery = self._delivery.__new__(self._delivery)
        delivery.outcome = batch.outcome
        delivery.index = len(batch.records)
        batch.records.append((key, value, time_ms, tuple(headers)))
        batch.size_bytes += bytes_more
        self._room.used_bytes += bytes_more
        if is_sticky:
            self._sticky.given_bytes += bytes_more
        return delivery

    def _partition(self, key: bytes | None) -> int:
        """-1 if the slow path must choose."""
        if key is None:
            return self._sticky.current if self._sticky.given_bytes < self._sticky.switch_bytes else -1
        return (murmur2(key) & 0x7FFFFFFF) % len(self._queues) if self._hashes_keys and self._queues else -1

    def _open_batch(self, partition: int, bytes_more: int) -> FillingT | None:
        if type(partition) is not int or not 0 <= partition < len(self._queues):
            return None
        room, waiting = self._room, self._queues[partition]
        if room.waiters or room.used_bytes + bytes_more > room.max_bytes or not waiting:
            return None
        batch = waiting[-1]
        return batch if batch.encoded is None and batch.size_bytes + bytes_more < self._batch_bytes else None


def _is_field(given: object) -> bool:
    return given is None or type(given) is bytes


def _are_plain(headers: object) -> bool:
    """Whether each header is immutable, and needs no check by the slow path. A name beyond ASCII may not be encodable."""
    if type(headers) is not tuple and type(headers) is not list:
        return False
    return not headers or all(
        type(each) is tuple and len(each) == 2 and type(each[0]) is str and each[0].isascii() and _is_field(each[1])
        for each in headers
    )
