"""The system calls that make files durable, and the loop of a thread that makes them. Compiled, that loop needs no GIL.

macOS has no `fdatasync`, and its `fsync` leaves the data in the drive's cache; only `F_FULLFSYNC` flushes that cache.
Invariant: a failed sync is never retried. `fsync` replaces `F_FULLFSYNC` only on a file system that does not support it.
"""

import errno
import os
from array import array
from collections.abc import Sequence
from typing import Final

from raftkafka.model.compiled import system

try:
    import cython  # type: ignore[import-untyped]
except ModuleNotFoundError:
    from raftkafka.model.compiled import cython

# A C function cannot look into a set without the GIL, so these are tables of flags by errno.
_IS_UNSUPPORTED: Final = bytes(
    [n in (errno.ENOTSUP, errno.EOPNOTSUPP, errno.ENOTTY, errno.EINVAL) for n in range(4096)]
)
_IS_FAILED_WRITE: Final = bytes([n in (errno.EIO, errno.ENOSPC, errno.EDQUOT) for n in range(4096)])

# The columns of a `SyncTable`.
_COUNT: Final = 0
_CALL: Final = 1  # see `current_call`
_ERROR: Final = 2  # the errno of the first failure
_FAILED_AT: Final = 3  # the place of its file
_FILES: Final = 4  # the descriptors begin here
_REMOVED: Final = -1
"""This replaces the descriptor of a file that was synced and has no name."""


def sync_content(descriptor: int) -> None:
    """Make the content and the size of a file durable. Raises OSError."""
    _sync_or_raise(descriptor, False)


def sync_fully(descriptor: int) -> None:
    """Make a file or directory durable, including its metadata. Raises OSError."""
    _sync_or_raise(descriptor, True)


def _sync_or_raise(descriptor: int, with_metadata: bool) -> None:
    with cython.nogil:
        result = _sync(descriptor, with_metadata)
    if result < 0:
        raise OSError(-result, os.strerror(-result))


def _sync(descriptor: int, with_metadata: bool) -> int:
    result = system.sync_drive(descriptor)
    if result >= 0 or not _IS_UNSUPPORTED[-result]:
        return result
    return system.sync_file(descriptor) if with_metadata else system.sync_data(descriptor)


class SyncTable:
    """Numbers that the loop shares with threads. A row is one job: it syncs up to `files_max` files.

    From `put` until its job has ended, only one thread writes to a row.
    """

    def __init__(self, rows: int, files_max: int) -> None:
        self._width = _FILES + files_max
        self._cells = array("i", [0]) * (rows * self._width)

    def put(self, row: int, descriptors: Sequence[int]) -> None:
        start = row * self._width
        if len(descriptors) > self._width - _FILES:
            raise ValueError("the row has no room for so many files")
        self._cells[start + _COUNT] = len(descriptors)
        self._cells[start + _ERROR] = 0
        for at in range(len(descriptors)):
            self._cells[start + _FILES + at] = descriptors[at]

    def current_call(self, row: int) -> int:
        """The number of the call under way, from 1, or 0. The calls go round the files in order."""
        return self._cells[row * self._width + _CALL]

    def outcome(self, row: int) -> tuple[int, int, list[int]]:
        """The errno or 0, the place of the file that failed, and the places of the synced files that have no name."""
        start = row * self._width
        removed = [at for at in range(self._cells[start + _COUNT]) if self._cells[start + _FILES + at] == _REMOVED]
        return self._cells[start + _ERROR], self._cells[start + _FAILED_AT], removed

    def sync(self, row: int) -> None:
        """Run the job of a row in the calling thread."""
        with cython.nogil:
            self._run(row * self._width)

    def serve(self, jobs: int, ended: int) -> None:
        """Run each row whose number arrives as a byte in the pipe `jobs`, and then write that byte to `ended`.

        It returns at the end of the pipe, or after a byte that is not the number of a row.
        """
        rows = len(self._cells) // self._width
        with cython.nogil:
            row = system.take_byte(jobs)
            while 0 <= row < rows:
                self._run(row * self._width)
                system.give_byte(ended, row)
                row = system.take_byte(jobs)

    def _run(self, start: int) -> int:
        result = self._start_writing(start) if self._cells[start + _COUNT] > 1 else 0
        if result == 0:
            result = self._sync_each(start)
        self._cells[start + _ERROR] = -result
        self._cells[start + _CALL] = 0
        return 0

    def _start_writing(self, start: int) -> int:
        """Start to write all files before waiting for the first. The device then gets their pages together, and a
        journal commits them together. Only the sync makes them durable, so a file system may lack this call.
        """
        for at in range(self._cells[start + _COUNT]):
            result = system.start_writing(self._begin_call(start, at))
            if result < 0 and _IS_FAILED_WRITE[-result]:
                return result
        return 0

    def _sync_each(self, start: int) -> int:
        for at in range(self._cells[start + _COUNT]):
            descriptor = self._begin_call(start, at)
            result = _sync(descriptor, False)
            if result >= 0:
                result = system.count_names(descriptor)
            if result < 0:
                return result
            if result == 0:
                self._cells[start + _FILES + at] = _REMOVED
        return 0

    def _begin_call(self, start: int, at: int) -> int:
        """Note a call for the file at a place, and return its descriptor."""
        self._cells[start + _CALL] += 1
        self._cells[start + _FAILED_AT] = at
        return self._cells[start + _FILES + at]
