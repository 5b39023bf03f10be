"""The memory into which connections receive. It passes large frames to the session without copying them.

All connections of a node read into one shared buffer. A connection copies its bytes if they are few, and otherwise takes
that buffer over until it has served them. An idle connection therefore has no buffer. Buffers are anonymous
mappings, whose pages are allocated lazily, so a peer that announces a large frame and never sends it costs almost nothing.
Invariants: unread bytes are contiguous. A view that outlives its frame never shows the bytes of another connection.
"""

from __future__ import annotations

import asyncio
import mmap
from contextlib import suppress
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.model.slices import sliced

BUFFER_BYTES: Final = 1 << 20
COPIED_MAX_BYTES: Final = 64 << 10
SPARE_MAX_BYTES: Final = 32 << 20
REUSED_MAX_BYTES: Final = 4 << 20
"""Larger frames are rare, and one of their buffers would take the place of all others."""
SHRINK_EVERY_S: Final = 1.0

_EMPTY: Final = memoryview(b"")
_NOT_RESIZED: Final = BufferError, AttributeError, OSError
"""Since Python 3.15, a system that cannot resize mappings lacks the method."""


class BufferPool:
    """The receive buffers of a node. It reuses them, because fresh pages cost several times as much as receiving."""

    def __init__(self, buffer_bytes: int) -> None:
        self.buffer_bytes = min(buffer_bytes, REUSED_MAX_BYTES)
        self.copied_max_bytes = min(COPIED_MAX_BYTES, buffer_bytes // 4)
        self._shared = _mapping(self.buffer_bytes)
        self.shared = memoryview(self._shared)
        self._spare: list[mmap.mmap] = []
        self._unused = 0  # the spare buffers that were not needed in this period
        self._borrowers: dict[ReceiveBuffer, bool] = {}  # True if it has had its buffer for a whole period
        self._is_timed = False

    def lend_shared(self, borrower: ReceiveBuffer) -> mmap.mmap:
        lent, self._shared = self._shared, self.lend(borrower, self.buffer_bytes)
        self.shared = memoryview(self._shared)[: self.buffer_bytes]
        return lent

    def lend(self, borrower: ReceiveBuffer, size: int) -> mmap.mmap:
        self._borrowers[borrower] = False
        self._shrink_later()
        while self._spare:
            buffer = self._spare.pop()
            self._unused = min(self._unused, len(self._spare))
            if _is_reusable(buffer, size):
                return buffer
        return _mapping(size)

    def take_back(self, borrower: ReceiveBuffer, buffer: mmap.mmap) -> None:
        self._borrowers.pop(borrower, None)
        self.recycle(buffer)

    def recycle(self, buffer: mmap.mmap) -> None:
        if len(buffer) <= REUSED_MAX_BYTES and len(buffer) + sum(map(len, self._spare)) <= SPARE_MAX_BYTES:
            self._spare.append(buffer)

    def _shrink_later(self) -> None:
        if not self._is_timed:
            self._is_timed = True
            asyncio.get_running_loop().call_later(SHRINK_EVERY_S, in_slices, self.shrink)

    def shrink(self) -> None:
        """Return to the system what was not needed since the last call. May pause."""
        del self._spare[: self._unused]
        self._unused = len(self._spare)
        for each in sliced(list(self._borrowers)):
            if self._borrowers.get(each):
                each.drop_free_pages()
            elif each in self._borrowers:
                self._borrowers[each] = True
        self._is_timed = False
        if self._spare or self._borrowers:
            self._shrink_later()


class ReceiveBuffer:
    """The unread bytes of one connection. A read calls `writable` and `written` before any other connection reads.

    `unread()` is valid until the next `writable()`, which may move the bytes to the front unless they are pinned.
    `unread_bytes` is read-only. It is a plain attribute because every request reads it several times.
    """

    def __init__(self, pool: BufferPool) -> None:
        self._pool = pool
        self._view = _EMPTY
        self._borrowed: mmap.mmap | None = None  # behind `_view`, unless that is a copy
        self._start = self.unread_bytes = 0
        self._frame_bytes = 0  # the size of the first frame, if it was found incomplete

    def unread(self) -> memoryview:
        start = self._start
        if not start and self._borrowed is None:
            return self._view  # a copy has exactly these bytes
        return self._view[start : start + self.unread_bytes]

    def writable(self, max_bytes: int = BUFFER_BYTES, is_pinned: bool = False) -> memoryview:
        """The free space to receive into. It is never empty, so the caller must limit the unread bytes."""
        pool, unread = self._pool, self.unread_bytes
        if not unread:
            return pool.shared if max_bytes >= pool.buffer_bytes else pool.shared[:max_bytes]
        if self._borrowed is None:
            pool.shared[:unread] = self.unread()
            return pool.shared[unread : unread + max_bytes]
        # A read stops at the end of a large frame, so that the next one need not be moved.
        size = self._frame_bytes if self._frame_bytes > unread else unread + pool.copied_max_bytes
        if self._start + size > len(self._view):
            self._move(size, is_pinned)
        return self._view[self._start + unread : self._start + min(size, unread + max_bytes)]

    def written(self, count: int) -> None:
        self.unread_bytes = unread = self.unread_bytes + count
        if self._borrowed is None:
            pool, self._start = self._pool, 0
            if unread <= pool.copied_max_bytes:
                self._view = memoryview(bytearray(pool.shared[:unread]))
            else:
                self._view = pool.shared
                self._borrowed = pool.lend_shared(self)

    def consume(self, count: int) -> None:
        self._frame_bytes = 0
        if count < self.unread_bytes:
            self._start += count
            self.unread_bytes -= count
            return
        self._view, self.unread_bytes = _EMPTY, 0
        if self._borrowed is not None:
            self._pool.take_back(self, self._borrowed)
            self._borrowed = None

    def clear(self) -> None:
        self.consume(self.unread_bytes)

    def expect(self, frame_bytes: int) -> None:
        """The unread bytes begin a frame of this size, which has been checked against the limit. 0 if it is unknown."""
        if (self._start or self._borrowed is not None) and self.unread_bytes <= self._pool.copied_max_bytes:
            rest = memoryview(bytearray(self.unread()))  # the client may never send the others
            self.clear()
            self._view, self._start, self.unread_bytes = rest, 0, len(rest)
        self._frame_bytes = frame_bytes

    def drop_free_pages(self) -> None:
        """A reused buffer has the pages of earlier frames."""
        buffer, page = self._borrowed, mmap.PAGESIZE
        assert buffer is not None
        end = (self._start + self.unread_bytes + page - 1) // page * page
        for start, stop in (0, self._start // page * page), (end, len(buffer)):
            if start < stop:
                with suppress(OSError):  # the process has locked its memory
                    buffer.madvise(mmap.MADV_DONTNEED, start, stop - start)

    def _move(self, size: int, is_pinned: bool) -> None:
        pool, old, unread = self._pool, self._borrowed, self.unread()
        assert old is not None
        if is_pinned or size > len(old):
            self._borrowed = pool.lend(self, max(size, pool.buffer_bytes))
            self._view = memoryview(self._borrowed)
            pool.recycle(old)
        else:
            self._view = memoryview(old)
            if self._start + size <= len(old):
                return
        self._view[: len(unread)] = unread
        self._start = 0


def _is_reusable(buffer: mmap.mmap, size: int) -> bool:
    """Grow the buffer to `size`. A mapping refuses any resize while a view of an old frame exists."""
    try:
        buffer.resize(max(size, len(buffer)))
    except SystemError:  # there is no view, but the system cannot resize mappings
        return size <= len(buffer)
    except _NOT_RESIZED:
        return False
    return True


def _mapping(size: int) -> mmap.mmap:
    # The default, a shared mapping, is a file in memory: its page faults are slower, and a forked child shares it.
    mapping = mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE)
    if hasattr(mmap, "MADV_NOHUGEPAGE"):
        with suppress(OSError):  # the kernel has no huge pages
            mapping.madvise(mmap.MADV_NOHUGEPAGE)  # otherwise the first byte may take 2 MiB
    return mapping
