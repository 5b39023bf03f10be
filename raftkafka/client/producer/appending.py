"""The per-record fast path of `Producer.send`. Layer 3, pure.

It handles plain values: bytes without key, headers or explicit timestamp, when the open batch has room and no caller
waits for memory. All other records take the slow path, which also opens and closes batches, wakes the sender and raises
errors.

This is the reference implementation and the fallback for `_fast.c`; see `compiled`.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sized
from typing import TYPE_CHECKING, Generic, TypeVar

from raftkafka.client.types import WallClock
from raftkafka.record.build import RECORD_OVERHEAD_MAX

if TYPE_CHECKING:
    from raftkafka.client.producer.futures import Delivery, Outcome
    from raftkafka.record.layout import RecordFields


class Filling:
    """The part of a batch that every record changes; `encoded` is None while records may be added."""

    __slots__ = ("encoded", "outcome", "records", "size_bytes")

    records: list[RecordFields]
    encoded: bytearray | None
    outcome: Outcome
    size_bytes: int


_Filling = TypeVar("_Filling", bound=Filling)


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


class Appender(Generic[_Filling]):
    """Appends plain values to one partition's queue. `sticky` is None if the application chose the partition.

    `now_ms` is None for the system clock. A call returns the record's future, or None without side effects if the
    record needs the slow path.
    """

    __slots__ = ("_batch_bytes", "_delivery", "_now_ms", "_partition", "_room", "_sticky", "_waiting")

    def __init__(  # noqa: PLR0917 - matches the compiled signature
        self,
        waiting: deque[_Filling],
        room: Room,
        sticky: Sticky | None,
        partition: int,
        batch_bytes: int,
        delivery: type[Delivery],
        now_ms: Callable[[], int] | None,
    ) -> None:
        self._waiting = waiting
        self._room = room
        self._sticky = sticky
        self._partition = partition
        self._batch_bytes = batch_bytes
        self._delivery = delivery
        self._now_ms = now_ms or WallClock().now_ms

    def __call__(self, value: bytes | None) -> Delivery | None:
        if value is None or value.__class__ is not bytes:
            return None
        bytes_more = RECORD_OVERHEAD_MAX + len(value)
        sticky, room = self._sticky, self._room
        if sticky is not None and (sticky.current != self._partition or sticky.given_bytes >= sticky.switch_bytes):
            return None
        if room.waiters or room.used_bytes + bytes_more > room.max_bytes or not self._waiting:
            return None
        batch = self._waiting[-1]
        if batch.encoded is not None or batch.size_bytes + bytes_more >= self._batch_bytes:
            return None
        delivery = self._delivery.__new__(self._delivery)
        delivery.outcome = batch.outcome
        delivery.index = len(batch.records)
        batch.records.append((None, value, self._now_ms(), ()))
        batch.size_bytes += bytes_more
        room.used_bytes += bytes_more
        if sticky is not None:
            sticky.given_bytes += bytes_more
        return delivery
