"""Verified record batches that stay in their file until a transport sends them (ADR 41).

Layer 0. Invariant: the descriptor of a region is open for as long as the region exists.
"""

from __future__ import annotations

from typing import Final, Protocol

from raftkafka.model.errors import StorageError

TRUSTED_S: Final = 1.0
"""An older region is verified again before it is sent: its pages may have been evicted and read from the device."""


class RegionFile(Protocol):
    """The part of an open file that a region uses."""

    @property
    def path(self) -> str: ...

    @property
    def truncated(self) -> bytearray:
        """A flag of one byte that threads can read. Before the file shrinks, it sets the flag and takes a new one."""
        ...

    def hold(self) -> int:
        """Return the descriptor and keep it open until `let_go`."""
        ...

    def let_go(self) -> None: ...

    def read(self, position: int, count: int) -> bytes: ...


class FileRegion:
    """A run of whole batches whose checksums were right at `verified_at` (seconds of the monotonic clock).

    It stands for records in a fetch response and in its frame. Only its reader sets attributes. Dropping the last
    reference releases the file, so code that gives `descriptor` to a thread keeps the region until the thread is done.
    """

    __slots__ = ("descriptor", "file", "position", "rules", "size", "truncated", "verified_at")

    def __init__(self, file: RegionFile, position: int, size: int, verified_at: float, rules: bytes = b"") -> None:
        self.descriptor = file.hold()
        self.file = file
        self.position = position
        self.size = size
        self.rules = rules
        """What the batches were verified against (`storage.read.runs.rules_of`)."""
        self.verified_at = verified_at
        self.truncated = file.truncated

    def __del__(self) -> None:
        if hasattr(self, "file"):  # `hold` may have failed
            self.file.let_go()

    def __len__(self) -> int:
        return self.size

    @property
    def path(self) -> str:
        return self.file.path

    @property
    def is_truncated(self) -> bool:
        """Whether the file has shrunk since the region was created. Other batches may then be in its place."""
        return bool(self.truncated[0])

    def __bytes__(self) -> bytes:
        """Read the batches without verifying them again. It may wait for the device.

        Raises:
            StorageError: the file was truncated, or the read failed.
        """
        content = self.file.read(self.position, self.size)
        if self.is_truncated or len(content) != self.size:
            raise StorageError(f"{self.path} was truncated before its records were sent")
        return content
