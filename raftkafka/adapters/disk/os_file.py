"""One file of `os_disk`, and the errors that its system calls become."""

from __future__ import annotations

import contextlib
import errno
import os
import resource
from collections.abc import Iterator, Sequence
from typing import Final, Protocol

from raftkafka.adapters.disk import reservations
from raftkafka.adapters.disk.open_files import NO_DESCRIPTOR, REMEDY, OpenFiles
from raftkafka.model.errors import (
    DiskFullError,
    FileError,
    InvariantViolationError,
    NoDescriptorError,
    StorageError,
    SyncFailedError,
    UnreadableError,
)
from raftkafka.ports.disk import Bytes

_FULL: Final = frozenset({errno.ENOSPC, errno.EDQUOT})
_OF_ONE_FILE: Final = frozenset(
    {
        *(errno.EACCES, errno.EPERM, errno.ETXTBSY),
        *(errno.ENAMETOOLONG, errno.EINVAL, errno.EILSEQ, errno.ENOENT, errno.EEXIST),
        *(errno.ENOTDIR, errno.EISDIR, errno.ENOTEMPTY, errno.ELOOP, errno.EMLINK, errno.EFBIG),
        *(errno.EXDEV, errno.EBUSY),
    }
)
"""The errors of a file's rights, its name, its type or size, and its place in a mount or in the layer of an image."""
_UNREADABLE: Final = frozenset({errno.EIO, errno.EBADMSG, errno.ENODATA, getattr(errno, "EUCLEAN", errno.EIO)})
"""How drives and file systems answer a read of a bad sector, or of a block that fails their checksum."""
FILE_FLAGS: Final = os.O_RDWR | os.O_APPEND | os.O_NOFOLLOW | os.O_CLOEXEC
NO_NOWAIT: Final = frozenset({errno.ENOTSUP, errno.EOPNOTSUPP, errno.EINVAL, errno.ENOSYS})
"""How a system answers if it cannot read only from the page cache."""
_KNOWS_NOWAIT: Final = hasattr(os, "RWF_NOWAIT")


class failures:  # noqa: N801 - named like `contextlib.suppress`
    """Turns an OSError of its block into a StorageError. A generator would cost as much as the system call."""

    __slots__ = ("_action", "_path")

    def __init__(self, action: str, path: str) -> None:
        self._action = action
        self._path = path

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        if isinstance(error, OSError):
            raise _failure(self._action, self._path, error) from error


def _failure(action: str, path: str, error: OSError) -> StorageError:
    if error.errno in NO_DESCRIPTOR:
        allowed = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
        return NoDescriptorError(f"cannot {action} {path}: {error.strerror}, {allowed} are allowed ({REMEDY})")
    kind = StorageError
    if error.errno in _FULL:
        kind = DiskFullError
    elif error.errno in _OF_ONE_FILE:
        kind = FileError
    elif error.errno in _UNREADABLE and action in ("read", "list"):
        kind = UnreadableError
    return kind(f"cannot {action} {path}: {error.strerror or error}")


@contextlib.contextmanager
def failed_syncs(path: str) -> Iterator[None]:
    """Treat even a full disk as a failed sync: the unwritten data is lost from the cache too."""
    try:
        yield
    except (FileNotFoundError, NotADirectoryError, PermissionError) as error:
        raise _failure("sync", path, error) from error  # it could not be opened, so no sync has begun
    except OSError as error:
        raise SyncFailedError(f"cannot fsync {path}: {error.strerror or error}") from error


class Descriptors(Protocol):
    """The disk, as a file sees it."""

    open_files: OpenFiles

    def open_descriptor(self, path: str, flags: int) -> int: ...
    def close_descriptor(self, fd: int, size_bytes: int) -> None: ...


class OsFile:
    """One open file. Only the loop's thread appends, truncates and closes. Public attributes are read-only."""

    __slots__ = (
        "_cuts",
        "_disk",
        "_in_use",
        "_inode",
        "_keeps_reservations",
        "_nowait_works",
        "_reserved",
        "_synced",
        "descriptor",
        "is_closed",
        "is_new",
        "path",
        "size",
        "truncated",
    )

    def __init__(self, disk: Descriptors, path: str, fd: int, status: os.stat_result, *, new: bool) -> None:
        self._disk = disk
        self.path = path
        self.descriptor = fd  # -1 while the idle file has no descriptor
        self._inode = (status.st_dev, status.st_ino)
        self.size = self._reserved = status.st_size
        self._cuts = 0
        self._synced = (status.st_size, 0)  # size and truncation count at the last sync, or at opening
        self.is_new = new
        """True until its directory entry is known to be durable."""
        self._nowait_works = _KNOWS_NOWAIT
        self._keeps_reservations: bool | None = None
        self._in_use = 0
        self.is_closed = False
        self.truncated = bytearray(1)
        """Set, and replaced, before the file shrinks. Regions keep the flag that was current when they were made."""

    @property
    def is_idle(self) -> bool:
        """True when its descriptor may be closed: it is not in use, and everything in the file is synced."""
        return self._in_use == 0 and self._synced == (self.size, self._cuts)

    @property
    def is_removed(self) -> bool:
        fd = self.descriptor if self.descriptor >= 0 else self._opened()
        with failures("look up", self.path):
            return os.fstat(fd).st_nlink == 0

    @property
    def keeps_reservations(self) -> bool:
        if self._keeps_reservations is None:
            self._keeps_reservations = reservations.are_kept(
                self.descriptor if self.descriptor >= 0 else self._opened()
            )
        return self._keeps_reservations

    def rest(self) -> None:
        """Close the descriptor until the file is used again."""
        os.close(self.descriptor)
        self.descriptor = -1

    def _opened(self) -> int:
        """Reopen an idle file and return its descriptor.

        Raises:
            NoDescriptorError: no descriptor is available.
            StorageError: the file was closed, replaced or removed.
        """
        if self.is_closed:
            raise StorageError(f"{self.path} is closed")
        with failures("open", self.path):
            fd = self._disk.open_descriptor(self.path, FILE_FLAGS)
            status = os.fstat(fd)
        if (status.st_dev, status.st_ino) != self._inode:
            os.close(fd)
            raise UnreadableError(f"{self.path} was replaced by another file")
        self.descriptor = fd
        self._disk.open_files.opened(self)
        return fd

    def append(self, buffers: Sequence[Bytes]) -> None:
        fd = self.descriptor if self.descriptor >= 0 else self._opened()
        try:
            if len(buffers) == 1:
                wanted = len(buffers[0])
                written = os.write(fd, buffers[0])
            else:
                wanted = sum(map(len, buffers))
                written = os.writev(fd, buffers)
            if written != wanted:
                self._append_rest(b"".join(buffers), written)
        except OSError as error:
            raise self._failed_write(error) from error
        self.size += wanted

    def _failed_write(self, error: OSError) -> StorageError:
        self._cut_partial_write(error)
        return _failure("write to", self.path, error)

    def _append_rest(self, whole: Bytes, written: int) -> None:
        """Complete a short write. If the disk is full, the next write raises the error."""
        rest = memoryview(whole)[written:]
        while rest:
            rest = rest[os.write(self.descriptor, rest) :]

    def _cut_partial_write(self, cause: OSError) -> None:
        try:
            self._reserved = self.size
            os.ftruncate(self.descriptor, self.size)
        except OSError as error:
            raise StorageError(
                f"cannot write to {self.path} ({cause.strerror or cause}), and cannot truncate the partial write: {error}"
            ) from error

    def write_at(self, position: int, content: Bytes) -> None:
        raise InvariantViolationError(f"{self.path} is open only for appending")

    def read(self, position: int, count: int) -> bytes:
        fd = self.descriptor if self.descriptor >= 0 else self._opened()
        try:
            chunk = os.pread(fd, count, position)
            if len(chunk) == count or not chunk:
                return chunk
            parts = [chunk]
            missing = count - len(chunk)
            while missing:
                chunk = os.pread(fd, missing, position + count - missing)
                if not chunk:
                    break
                parts.append(chunk)
                missing -= len(chunk)
            return b"".join(parts)
        except OSError as error:
            raise _failure("read", self.path, error) from error

    def read_cached(self, position: int, count: int) -> bytes | memoryview | None:
        count = min(count, self.size - position)
        if count <= 0:
            return b""
        if not self._nowait_works:
            return self.read(position, count)
        buffer = bytearray(count)
        fd = self.descriptor if self.descriptor >= 0 else self._opened()
        try:
            got = os.preadv(fd, (buffer,), position, os.RWF_NOWAIT)
        except BlockingIOError:
            return None
        except OSError as error:
            if error.errno in NO_NOWAIT:
                self._nowait_works = False  # per file: other files may be on other file systems
                return self.read(position, count)
            raise _failure("read", self.path, error) from error
        return memoryview(buffer).toreadonly() if got == count else None

    def truncate(self, size: int) -> None:
        fd = self.descriptor if self.descriptor >= 0 else self._opened()
        with failures("truncate", self.path):
            before = os.fstat(fd)
            if size < before.st_size:
                self.truncated[0] = 1
                self.truncated = bytearray(1)
            os.ftruncate(fd, size)
            if before.st_size == size:
                # Only reserved space was released. Keep the mtime: retention uses it for records without timestamps.
                with contextlib.suppress(OSError):  # only the owner may, and a later time only keeps records longer
                    os.utime(fd, ns=(before.st_atime_ns, before.st_mtime_ns))
        self.size = self._reserved = size
        self._cuts += 1

    def preallocate(self, size: int) -> bool:
        if size > (start := max(self._reserved, self.size)):
            fd = self.descriptor if self.descriptor >= 0 else self._opened()
            if error := reservations.reserve(fd, start, size - start):
                if error not in _FULL:
                    self._keeps_reservations = False
                return False  # the next call requests this range again
            self._reserved = size
        return True

    def close(self) -> None:
        if not self.is_closed:
            self.is_closed = True
            if self._in_use == 0:
                self._let_go_for_good()

    def _let_go_for_good(self) -> None:
        if self.descriptor >= 0:
            self._disk.open_files.closed(self)
            fd, self.descriptor = self.descriptor, -1
            self._disk.close_descriptor(fd, self.size)

    def hold(self) -> int:
        """Return the descriptor and keep it open until `let_go`. Call only on the loop's thread."""
        if self.is_closed and not self._in_use:
            raise StorageError(f"{self.path} is closed")
        fd = self.descriptor if self.descriptor >= 0 else self._opened()
        if not self._in_use:
            self._disk.open_files.hold_began()
        self._in_use += 1
        return fd

    def let_go(self) -> None:
        self._in_use -= 1
        if not self._in_use:
            self._disk.open_files.hold_ended()
            if self.is_closed:
                self._let_go_for_good()

    def state(self) -> tuple[int, int]:
        """Return the state that a sync started now would cover, to pass to `note_synced`."""
        return self.size, self._cuts

    def note_synced(self, state: tuple[int, int]) -> None:
        self._synced = state

    def entry_is_durable(self) -> None:
        self.is_new = False


class InPlaceFile(OsFile):
    """A file that can be overwritten. Its size does not show unsynced bytes, so it never gives up its descriptor."""

    __slots__ = ()

    @property
    def is_idle(self) -> bool:
        return False

    def append(self, buffers: Sequence[Bytes]) -> None:
        try:
            self._write(self.size, b"".join(buffers))
        except OSError as error:
            raise self._failed_write(error) from error

    def write_at(self, position: int, content: Bytes) -> None:
        try:
            self._write(position, content)
        except OSError as error:
            raise _failure("write to", self.path, error) from error

    def _write(self, position: int, content: Bytes) -> None:
        fd = self.descriptor if self.descriptor >= 0 else self._opened()
        written = os.pwrite(fd, content, position)
        while written < len(content):
            written += os.pwrite(fd, memoryview(content)[written:], position + written)
        self.size = max(self.size, position + written)
