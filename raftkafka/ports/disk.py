"""The interface to the disk. The real and the simulated disk implement these Protocols.

Paths are absolute strings. Synchronous calls touch only the page cache or a directory entry, and may run on
the event loop. Calls that may wait for a device (syncs, cold reads) are `async` and run off the loop. A failure raises
`StorageError`, a full disk `DiskFullError`, and a failed sync `SyncFailedError`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Hashable, Sequence
from typing import Literal, NamedTuple, Protocol

from raftkafka.model.errors import StorageError
from raftkafka.model.file_region import FileRegion

Bytes = bytes | bytearray | memoryview

Run = tuple[int, int, int, int, int]
"""Consecutive valid batches (`storage.read.runs`): their size in bytes, their first offset, the next offset, what follows,
and how many of them have no records.

What follows is -1 for damage, 0 for a batch that reaches the end offset, or else the bytes that the next batch needs.
"""


class File(Protocol):
    """One open file; `position` and counts are in bytes."""

    @property
    def path(self) -> str: ...

    @property
    def size(self) -> int:
        """The size of the content, without preallocated space."""
        ...

    @property
    def descriptor(self) -> int:
        """For compiled code to read with, until the next call on the disk. Negative if the file has none."""
        ...

    @property
    def is_removed(self) -> bool:
        """Whether the file has lost its name. A sync of it then fails."""
        ...

    @property
    def keeps_reservations(self) -> bool:
        """Whether a write into preallocated space succeeds on a full disk."""
        ...

    def append(self, buffers: Sequence[Bytes]) -> None:
        """Write all buffers at the end, in one call where possible.

        Raises:
            DiskFullError: nothing counts as appended; a partial write has been cut off again.
            StorageError: the device failed.
        """
        ...

    def write_at(self, position: int, content: Bytes) -> None:
        """Write to a file that was opened `in_place`, at a position up to its size.

        Raises:
            DiskFullError, StorageError: a part may have been written.
        """
        ...

    def read(self, position: int, count: int) -> bytes:
        """Up to `count` bytes from `position`; fewer only at the end. May wait for the device: cold paths only."""
        ...

    def read_cached(self, position: int, count: int) -> bytes | memoryview | None:
        """As `read` when every byte is in the page cache, None otherwise (then use `Disk.read_cold`)."""
        ...

    def truncate(self, size: int) -> None: ...

    def preallocate(self, size: int) -> bool:
        """Reserve space up to `size` without changing the file's size. A refusal is not an error, and returns False."""
        ...

    def close(self) -> None: ...


Stretch = tuple[File, int, int, bytes]
"""A part of a file that begins with a batch: file, position, size, and the rules of `storage.read.runs.rules_of`."""

RunRead = tuple[Run, bytes | FileRegion]
"""A run with the bytes in which it was verified, or with its region if the caller has allowed that."""


Action = Literal["read", "write", "sync"]


class Wait(NamedTuple):
    """One system call that is under way. `call` distinguishes it from other calls on the same path."""

    action: Action
    path: str
    call: Hashable


class Lock(Protocol):
    def release(self) -> None: ...


class Disk(Protocol):
    @property
    def files_max(self) -> int:
        """The most files that can have unsynced bytes at once."""
        ...

    def isolate(self, directories: Sequence[str]) -> None:
        """From now on, calls off the loop in one of these directories never wait for calls in another."""
        ...

    def waits(self) -> list[Wait]:
        """The system calls that are under way off the loop. Work that only waits for a thread is not listed."""
        ...

    def open(self, path: str, *, create: bool = False, in_place: bool = False) -> File:
        """Open for reading and appending; no symbolic link is followed. `create` makes a missing file (mode 0600).

        With `in_place`, the file can also be overwritten, and keeps its descriptor until it is closed.
        """
        ...

    def exists(self, path: str) -> bool: ...

    def real_path(self, path: str) -> str:
        """Where the symbolic link at `path` leads, or `path` itself: an operator may move a directory to another file system."""
        ...

    def list_dir(self, path: str) -> list[str]:
        """Names in the directory, sorted."""
        ...

    def make_dir(self, path: str) -> None:
        """Make the directory (mode 0700) and its missing parents; an existing one is fine."""
        ...

    def remove(self, path: str) -> None:
        """Remove a file; a missing one is fine."""
        ...

    def remove_tree(self, path: str) -> None: ...

    def rename(self, source: str, target: str) -> None:
        """Atomic; replaces a file at `target`. Durable after `sync_dir` of the parent."""
        ...

    def file_size(self, path: str) -> int: ...

    def modified_ms(self, path: str) -> int:
        """When the content of the file changed last, in milliseconds since the epoch, UTC."""
        ...

    def drop_cached(self, path: str) -> None:
        """Make the next reads of the file come from the device, if the system supports that.

        After a failed sync, the page cache still contains the unwritten data and marks it clean, so recovery must not
        trust it. Dirty pages are kept. A missing file or a failure is ignored.
        """
        ...

    def free_bytes(self, path: str) -> int:
        """The space available to this process on the file system of `path`."""
        ...

    def total_bytes(self, path: str) -> int:
        """The size of the file system of `path`."""
        ...

    def read_file(self, path: str) -> bytes: ...

    def write_atomic(self, path: str, data: Bytes) -> None:
        """Write and sync a new file, rename it over `path` and sync the directory. A crash leaves the old or the new
        file.
        """
        ...

    async def replace(self, path: str, data: Bytes) -> None:
        """Like `write_atomic`, but off the loop, for frequently rewritten files. Only one call per path may run at a
        time.
        """
        ...

    def sync_dir(self, path: str) -> None:
        """Make the names in a directory durable.

        Raises:
            SyncFailedError: as in `sync`.
        """
        ...

    async def sync_names(self, path: str) -> None:
        """`sync_dir`, off the loop."""
        ...

    def lock(self, path: str) -> Lock:
        """Lock the file against other processes, creating it if necessary.

        Raises:
            StartupError: another process holds the lock.
        """
        ...

    def sync(self, files: Sequence[File]) -> Awaitable[None]:
        """Make the content of `files` durable (fdatasync), off the loop. For new files, also sync their directory
        entries and those of directories that `make_dir` created. Closed files are skipped. Never retry a failure: a
        second attempt can succeed although the data is lost.

        An implementation may return a coroutine, which starts when awaited. The real disk returns a future, to avoid a
        task.

        Raises:
            SyncFailedError: the log directory must go offline.
            FileError: one file cannot be opened, or was removed. The device has not failed, so the others may be synced again.
        """
        ...

    def sync_now(self, files: Sequence[File]) -> None:
        """Make the content of `files` durable on the loop, but not their names. Raises as `sync`."""
        ...

    def sync_then(self, files: Sequence[File], then: Callable[[BaseException | None], None]) -> None:
        """Like `sync`, but call `then` with None or the failure, in the loop turn that learns the result.

        A `CancelledError` means that the loop is closing.
        """
        ...

    async def read_cold(self, file: File, position: int, count: int) -> bytes:
        """`File.read`, off the loop."""
        ...

    def read_runs(
        self, stretches: Sequence[Stretch], *, as_regions: bool = False
    ) -> Awaitable[list[RunRead | StorageError]]:
        """Read and verify the run at the start of each stretch, off the loop. The files may be closed meanwhile."""
        ...

    def read_cached_run(self, stretch: Stretch, *, as_region: bool = False) -> RunRead | None:
        """Read and verify the run of one stretch, on the loop. None if it is not in the page cache."""
        ...
