"""The reads that a fetch defers, and the memory that records take.

Layer 3.
"""

from __future__ import annotations

from functools import cache
from typing import Final

from raftkafka.broker.fetch.session import FetchRow
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.fetch import FetchPartition
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import Offset
from raftkafka.replica.leader import LeaderState
from raftkafka.storage.read.planned_read import PlannedRead

GROUP_READS: Final = 32
"""One switch to a thread serves this many reads. The limit bounds the work on the loop, and the descriptors in use."""

COPY_MAX_BYTES: Final = 1 << 20

ON_LOOP_BYTES: Final = 2 << 20
"""Reading this much takes the event loop about as long as the switches to a thread and back."""


@frozen
class Deferred:
    """A read of at most `size` bytes. `planned` is None if even finding the first batch needs the device, or if the read
    may have to pass batches without records.
    """

    row: FetchRow
    wanted: FetchPartition
    partition: Partition
    leader: LeaderState | None
    """A partition gets a new one whenever its role or its epoch changes."""
    planned: PlannedRead | None
    size: int
    is_first: bool
    local_offset: Offset
    """The fetch offset, or the offset after the empty batches with which the store's part of the log ends."""


@cache
def keep_freed_buffers() -> None:
    """Make glibc reuse the buffers of large responses instead of returning them to the kernel after each one.

    It keeps free memory up to twice the largest block that it has freed, if that block is below 32 MiB. Fresh pages
    cost more than reading and checking them. This block is never touched, so it takes no memory itself.
    """
    bytes(31 << 20)


def trimmed(records: memoryview) -> tuple[bytes | memoryview, int]:
    """The records and the memory that they hold. A small part of a large buffer is copied."""
    size = len(records)
    held = len(records.obj)  # type: ignore[arg-type]
    return (records, held) if held <= size + size // 4 or size > COPY_MAX_BYTES else (bytes(records), size)
