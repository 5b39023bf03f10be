"""The reads that a fetch leaves to threads, and the memory that records take.

Layer 3.
"""

from __future__ import annotations

from functools import cache
from typing import Any, Final

from raftkafka.broker.fetch.session import FetchRow
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.fetch import FetchPartition
from raftkafka.model.frozen import frozen
from raftkafka.replica.leader import LeaderState
from raftkafka.storage.planned_read import PlannedRead, ReadResult, read_off_loop

GROUP_READS: Final = 32
"""One switch to a thread serves this many reads. The limit bounds the work on the loop, and the descriptors in use."""

COPY_MAX_BYTES: Final = 1 << 20


@frozen
class Deferred:
    """A read of at most `size` bytes. `planned` is None if even finding the first batch needs the device."""

    row: FetchRow
    wanted: FetchPartition
    partition: Partition
    leader: LeaderState | None
    """A partition gets a new one whenever its role or its epoch changes."""
    planned: PlannedRead | None
    size: int
    is_first: bool

    def is_undisturbed(self) -> bool:
        """Whether the checks that came before the plan still hold."""
        return (
            self.leader is not None
            and self.partition.leader is self.leader
            and self.row.asked is self.wanted
            and self.wanted.fetch_offset >= self.partition.log.log_start_offset
            and self.planned is not None
            and not self.planned.is_stale
        )


async def read_group(group: list[Deferred]) -> list[ReadResult | Exception | None]:
    """None stands for a read that has no valid plan."""
    reads = iter(await read_off_loop([each.planned for each in group if each.planned is not None]))
    return [None if each.planned is None else next(reads) for each in group]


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
