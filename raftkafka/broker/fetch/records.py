"""The limits of reads, and the memory that records take."""

from functools import cache
from typing import Final

GROUP_READS: Final = 32
"""One switch to a thread serves this many reads. The limit bounds the work on the loop, and the descriptors in use."""

COPY_MAX_BYTES: Final = 1 << 20

ON_LOOP_BYTES: Final = 2 << 20
"""Reading this much takes the event loop about as long as the switches to a thread and back."""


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
