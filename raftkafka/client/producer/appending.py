# cython: binding=False
"""What the producer does for each record: check it, choose its partition, count its bytes, and add it to a batch.

These rules stand only here. `Appender` applies them to a record that joins an open batch, and the rest of the producer
calls them for records that open a batch, wait, or are refused.

Methods are called through their class here, because compiled code would otherwise look for an override in each call.
"""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import Callable, Sequence
from typing import Final

from raftkafka.client.producer.futures import Delivery, LazyDelivery, Outcome, Waiter
from raftkafka.client.types import Headers, RecordMetadata
from raftkafka.model.compiled import objects
from raftkafka.record import layout
from raftkafka.record.header import HEADER_BYTES
from raftkafka.record.layout import RecordFields

Admit = Callable[[int | None, RecordFields], Delivery[RecordMetadata]]
"""Takes the partition and a checked record of one topic. It accepts the record or raises the reason."""

_BUFFERS: Final = bytes | bytearray | memoryview
_DELIVERY: Final[type[Delivery[RecordMetadata]]] = LazyDelivery
_OUTCOME: Final = vars(Delivery)["outcome"]
_INDEX: Final = vars(Delivery)["index"]
_SEED: Final = 0x9747B28C
_MULTIPLIER: Final = 0x5BD1E995
_MASK: Final = 0xFFFFFFFF


def checked_record(key: bytes | None, value: bytes | None, timestamp_ms: int, headers: Headers) -> RecordFields:
    """Validate a record. Buffers are copied, so that the caller may reuse them.

    Raises:
        TypeError: key or value is not bytes, a header is not `(str, bytes or None)`, or the time is not an integer.
        ValueError: the time does not fit 64 bits, or a header's name cannot be encoded.
    """
    value, key = _checked_field(value), _checked_field(key)
    try:
        time_ms = objects.int64(timestamp_ms)
    except OverflowError:
        raise ValueError(f"timestamp_ms is {timestamp_ms}, which does not fit 64 bits") from None
    if type(timestamp_ms) is not int:
        timestamp_ms = time_ms
    return objects.untracked((key, value, timestamp_ms, _checked_headers(headers) if headers else ()))


def _checked_field(given: object) -> bytes | None:
    if given is None or type(given) is bytes:
        return given
    if isinstance(given, _BUFFERS):
        return bytes(given)
    raise TypeError(f"expected bytes, not {type(given).__name__}")


def _checked_headers(given: Headers) -> Headers:
    headers = tuple(given)
    for header in headers:
        if type(header) is not tuple or _checked_header(header) is not header:
            return tuple([_checked_header(each) for each in headers])
    return objects.untracked(headers)


def _checked_header(header: tuple[str, bytes | None]) -> tuple[str, bytes | None]:
    """The header itself if it is immutable, otherwise a copy."""
    name, given = header
    if not isinstance(name, str):
        raise TypeError(f"a header's name must be a str, not {type(name).__name__}")
    objects.text_size(name)  # a lone surrogate would otherwise fail the whole batch, when it is sent
    content = _checked_field(given)
    return header if type(header) is tuple and content is given else (name, content)


def murmur2(key: bytes) -> int:
    """MurmurHash2, 32 bits, seed 0x9747b28c, as a signed integer: `org.apache.kafka.common.utils.Utils.murmur2`."""
    exact = key if type(key) is bytes else memoryview(key).tobytes()
    length = len(exact)
    whole = length & ~3
    hashed = _SEED ^ (length & _MASK)
    for at in range(0, whole, 4):
        word = _multiplied(_two_bytes(exact, at) + _two_bytes(exact, at + 2) * 0x10000)
        hashed = _multiplied(hashed) ^ _multiplied(word ^ word >> 24)
    if length != whole:
        for at in range(whole, length):
            hashed ^= exact[at] << 8 * (at - whole)
        hashed = _multiplied(hashed)
    hashed = _multiplied(hashed ^ hashed >> 13)
    hashed ^= hashed >> 15
    return hashed - _MASK - 1 if hashed >> 31 else hashed


def _multiplied(word: int) -> int:
    return word * _MULTIPLIER & _MASK


def _two_bytes(key: bytes, at: int) -> int:
    return key[at] + key[at + 1] * 0x100


def partition_by_key(key: bytes, partitions: int) -> int:
    """The partition that the Java client would choose, so that producers of both kinds agree."""
    return (murmur2(key) & 0x7FFFFFFF) % partitions


class Filling:
    """The part of a batch that every record changes. `encoded` is None while records may be added."""

    def __init__(self, outcome: Outcome) -> None:
        self.outcome = outcome
        self.records: list[RecordFields] = []
        self.encoded: bytearray | None = None
        self.size_bytes = HEADER_BYTES
        """An upper bound of the encoded size. It counts against the memory limit."""

    def takes(self, size_bytes: int, batch_size: int) -> bool:
        return self.encoded is None and self.size_bytes + size_bytes <= batch_size

    def add(self, record: RecordFields, size_bytes: int) -> int:
        """Return the record's index."""
        self.records.append(record)
        self.size_bytes += size_bytes
        return len(self.records) - 1


class Room:
    """The memory that all batches of a producer share, and the callers that wait for some bytes of it."""

    def __init__(self, max_bytes: int) -> None:
        self.max_bytes = max_bytes
        self.used_bytes = 0
        self.waiters: deque[tuple[int, asyncio.Future[None]]] = deque()

    def fits(self, size_bytes: int) -> bool:
        """An empty buffer takes a batch of any size, so that nothing waits for ever."""
        return size_bytes <= self.max_bytes - self.used_bytes or not self.used_bytes

    def reserve_now(self, size_bytes: int) -> bool:
        """Reserve `size_bytes`. Return False if they do not fit, or if other callers are already waiting."""
        if self.waiters or not Room.fits(self, size_bytes):
            return False
        self.used_bytes += size_bytes
        return True


class Sticky:
    """The partition for keyless records, until it has received `switch_bytes`."""

    def __init__(self, switch_bytes: int) -> None:
        self.switch_bytes = switch_bytes
        self.current = -1
        self.given_bytes = 0

    def stays(self, partitions: int) -> bool:
        return self.given_bytes < self.switch_bytes and 0 <= self.current < partitions


class Appender:
    """Takes the records of one topic. `queues` has the waiting batches of each partition, or None.

    `hashes_keys` is False for a custom partitioner, and `now_ms` is None for the system clock. `admit` gets the records
    that need more than a place in an open batch.
    """

    def __init__(
        self,
        *,
        queues: Sequence[Sequence[Filling] | None],
        room: Room,
        sticky: Sticky,
        hashes_keys: bool,
        batch_size: int,
        now_ms: Callable[[], int] | None,
        admit: Admit,
    ) -> None:
        self._queues = queues
        self._room = room
        self._sticky = sticky
        self._hashes_keys = hashes_keys
        self._batch_size = batch_size
        self._now_ms = now_ms
        self._admit = admit
        self._time_ms = self._shared_time = 0
        """The last time of the system clock, as a C number and as the object that the records of that millisecond share."""

    def append(
        self,
        value: bytes | None,
        key: bytes | None,
        partition: int | None,
        timestamp_ms: int | None,
        headers: Headers,
        /,
    ) -> Delivery[RecordMetadata]:
        """Return the record's future. Raises like `checked_record` and `admit`, and has then taken nothing."""
        # Whatever may run the program's code comes before the choice of the batch, which it could outdate.
        record = checked_record(key, value, self._now() if timestamp_ms is None else timestamp_ms, headers)
        size_bytes = layout.estimated_size(record[0], record[1], record[3])
        delivery = _DELIVERY.__new__(_DELIVERY)
        batch = self._reserve_place(record[0], partition, size_bytes)
        if batch is None:
            return self._admit(partition, record)
        objects.set_slot(_OUTCOME, delivery, batch.outcome)
        objects.set_slot(_INDEX, delivery, Filling.add(batch, record, size_bytes))
        return delivery

    def take(self, partition: int | None, record: RecordFields, size_bytes: int, waiter: Waiter, /) -> bool:
        """Add a record that another thread has checked. False if it needs more than a place in an open batch."""
        batch = self._reserve_place(record[0], partition, size_bytes)
        if batch is None:
            return False
        batch.outcome.futures[Filling.add(batch, record, size_bytes)] = waiter
        return True

    def _reserve_place(self, key: bytes | None, partition: int | None, size_bytes: int) -> Filling | None:
        """The open batch to which the caller must add the record. With None, nothing is reserved."""
        batch = self._last_batch(key, partition)
        # A record that fills its batch must wake the sender, hence one more byte.
        if batch is None or not Filling.takes(batch, size_bytes + 1, self._batch_size):
            return None
        if not Room.reserve_now(self._room, size_bytes):
            return None
        if key is None and partition is None:
            self._sticky.given_bytes += size_bytes
        return batch

    def _now(self) -> int:
        if self._now_ms is not None:
            return self._now_ms()
        time_ms = time.time_ns() // 1_000_000
        if time_ms != self._time_ms:
            self._time_ms = self._shared_time = time_ms
        return self._shared_time

    def _last_batch(self, key: bytes | None, partition: int | None) -> Filling | None:
        """None if the record's partition has no batch, or if `admit` must choose or check the partition."""
        partitions = len(self._queues)
        if partition is not None:
            chosen = partition if type(partition) is int and 0 <= partition < partitions else -1
        elif key is None:
            chosen = self._sticky.current if Sticky.stays(self._sticky, partitions) else -1
        else:
            chosen = partition_by_key(key, partitions) if self._hashes_keys else -1
        waiting = None if chosen < 0 else self._queues[chosen]
        return waiting[-1] if waiting else None
