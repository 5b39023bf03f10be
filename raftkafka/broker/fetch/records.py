"""The reads that a fetch leaves to threads, and the memory that records take.

Layer 3.
"""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache
from typing import Any, Final, NamedTuple

from raftkafka.broker.fetch.session import FetchRow
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.fetch import FetchPartition
from raftkafka.storage.planned_read import PlannedRead, ReadResult, read_off_loop

GROUP_BYTES: Final = 16 << 20
GROUP_READS: Final = 64
"""One switch to a thread serves this much. The limits bound the wait of other fetches, and the work on the loop."""

COPY_MAX_BYTES: Final = 1 << 20


class Deferred(NamedTuple):
    """A read of at most `size` bytes. `planned` is None if even finding the first batch needs the device."""

    row: FetchRow
    wanted: FetchPartition
    partition: Partition
    planned: PlannedRead | None
    size: int
    may_stay: bool
    is_first: bool


def in_groups(reads: list[Deferred]) -> Iterator[list[Deferred]]:
    start = size = 0
    for stop, each in enumerate(reads, 1):
        size += each.size
        if size >= GROUP_BYTES or stop - start >= GROUP_READS or stop == len(reads):
            yield reads[start:stop]
            start, size = stop, 0


async def read_group(group: list[Deferred]) -> list[ReadResult | Exception | None]:
    """None stands for a read that has no valid plan."""
    plans = [each.planned for each in group]
    wanted = [(each.planned, each.size, each.may_stay) for each in group if each.planned is not None]
    reads = iter(await read_off_loop(wanted))
    return [None if plan is None else next(reads) for plan in plans]


@cache
def keep_freed_buffers() -> None:
    """Make glibc reuse the buffers of large responses instead of returning them to the kernel after each one.

    It keeps free memory up to twice the largest block that it has freed, if that block is below 32 MiB. Fresh pages
    cost more than reading and checking them. This block is never touched, so it takes no memory itself.
    """
    bytes(31 << 20)


def trimmed(records: Any) -> tuple[Any, int]:
    """The records and the memory that they hold. A small part of a large buffer is copied."""
    size = len(records)
    if type(records) is not memoryview:
        return records, size
    held = len(records.obj)  # type: ignore[arg-type]
    return (records, held) if held <= size + size // 4 or size > COPY_MAX_BYTES else (bytes(records), size)
