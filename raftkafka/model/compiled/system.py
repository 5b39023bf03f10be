"""System calls for compiled code, which uses `system.pxd` instead and needs no GIL for them.

A failure is a negative errno, and an interrupted call is repeated. `at` and `size` give a window of a buffer. A call
fails with EFAULT if the window exceeds the buffer, and with ENOTSUP if the platform lacks the call.
"""

import errno
import fcntl
import os
from collections.abc import Callable

Readable = bytes | bytearray | memoryview
Writable = bytearray | memoryview


def new_buffer(size: int) -> bytearray:
    """A buffer with arbitrary content, which the caller overwrites. It needs the GIL."""
    return bytearray(size)


def copy(to: Writable, to_at: int, source: Readable, at: int, size: int) -> int:
    """Copy as `memmove` does, and return `size`. Raises IndexError if a window exceeds its buffer."""
    if not _fits(to, to_at, size) or not _fits(source, at, size):
        raise IndexError("the window exceeds the buffer")
    memoryview(to)[to_at : to_at + size] = memoryview(source)[at : at + size]
    return size


def read_into(descriptor: int, buffer: Writable, at: int, size: int, position: int) -> int:
    """`pread`. Returns the number of bytes."""
    return _read(descriptor, buffer, at, size, position, flags=0)


def read_cached(descriptor: int, buffer: Writable, at: int, size: int, position: int) -> int:
    """As `read_into`, but only from the page cache. It fails with EAGAIN if the first page is not there."""
    if not hasattr(os, "RWF_NOWAIT"):
        return -errno.ENOTSUP
    return _read(descriptor, buffer, at, size, position, flags=os.RWF_NOWAIT)


def write_from(descriptor: int, buffer: Readable, at: int, size: int) -> int:
    """`write`. Returns the number of bytes."""
    if not _fits(buffer, at, size):
        return -errno.EFAULT
    return _result(os.write, descriptor, memoryview(buffer)[at : at + size])


def take_byte(pipe: int) -> int:
    """Wait for a byte and return it. It fails with EPIPE at the end of the pipe."""
    return _result(lambda: (os.read(pipe, 1) or [-errno.EPIPE])[0])


def give_byte(pipe: int, byte: int) -> int:
    return _result(os.write, pipe, bytes([byte]))


def count_names(descriptor: int) -> int:
    """`st_nlink`. This avoids `fstat`: after a look at a file's times, Linux updates them at its next write."""
    try:
        if hasattr(os, "statx") and (names := os.statx(descriptor, os.STATX_NLINK).stx_nlink) is not None:
            return int(names)
    except OSError:
        pass  # an old kernel or a sandbox refuses the call
    return _result(lambda: os.fstat(descriptor).st_nlink)


def start_writing(descriptor: int) -> int:
    """`sync_file_range` of the whole file, without waiting. Only compiled code on Linux has it."""
    return -errno.ENOTSUP


def sync_data(descriptor: int) -> int:
    """`fdatasync`, or `fsync` where that is missing."""
    return _result(getattr(os, "fdatasync", os.fsync), descriptor)


def sync_file(descriptor: int) -> int:
    """`fsync`."""
    return _result(os.fsync, descriptor)


def sync_drive(descriptor: int) -> int:
    """`F_FULLFSYNC`, which only macOS has."""
    if not hasattr(fcntl, "F_FULLFSYNC"):
        return -errno.ENOTSUP
    return _result(fcntl.fcntl, descriptor, fcntl.F_FULLFSYNC)


def _fits(buffer: Readable, at: int, size: int) -> bool:
    return at >= 0 and 0 <= size <= len(buffer) - at


def _read(descriptor: int, buffer: Writable, at: int, size: int, position: int, *, flags: int) -> int:
    if not _fits(buffer, at, size):
        return -errno.EFAULT
    if position < 0:
        return -errno.EINVAL  # `preadv2` would take -1 for the descriptor's own position
    return _result(os.preadv, descriptor, (memoryview(buffer)[at : at + size],), position, flags)


def _result(call: Callable[..., int | None], *arguments: object) -> int:
    try:
        return call(*arguments) or 0
    except OSError as error:
        return -(error.errno or errno.EIO)
