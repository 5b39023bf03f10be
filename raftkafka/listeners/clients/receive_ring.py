"""The receive buffer of one connection, which passes frames to the session without copying them.

Layer 4. It is an anonymous mapping rather than a bytearray, because its pages are allocated lazily. An idle connection
costs almost nothing, and so does a peer that announces a large frame and never sends it. Invariant: unread bytes are
contiguous.
"""

from __future__ import annotations

import mmap
from typing import Final

SPARE_MAX_BYTES: Final = 16 << 20
REUSED_MAX_BYTES: Final = 4 << 20
"""Larger frames are rare, and one of their buffers would take the place of all others."""


class SpareBuffers:
    """The buffers of frames that were larger than a ring, for the next such frames of a listener's connections.

    Fresh pages cost several times as much as receiving into them.
    """

    __slots__ = ("_max_bytes", "_spare")

    def __init__(self, max_bytes: int = SPARE_MAX_BYTES) -> None:
        self._max_bytes = max_bytes
        self._spare: list[mmap.mmap] = []

    def take(self, size: int) -> mmap.mmap:
        while self._spare:
            buffer = self._spare.pop()
            try:
                buffer.resize(max(size, len(buffer)))
            except (BufferError, SystemError, AttributeError, OSError):
                # Either a view of the old frame still exists, which must never show another client's bytes, or the
                # system cannot resize mappings (AttributeError since Python 3.15).
                continue
            return buffer
        return _mapping(size)

    def give(self, buffer: mmap.mmap) -> None:
        if len(buffer) <= REUSED_MAX_BYTES and len(buffer) + sum(map(len, self._spare)) <= self._max_bytes:
            self._spare.append(buffer)


class ReceiveRing:
    """`unread()` is valid until the next `writable()`, which may move the tail to the front unless it is pinned.

    The attributes are read-only. They are plain attributes because every request reads `unread_bytes` several times.
    """

    __slots__ = ("_borrowed", "_ring", "_spare", "_start", "_view", "frame_bytes", "unread_bytes")

    def __init__(self, ring_bytes: int, spare: SpareBuffers | None = None) -> None:
        self._view = self._ring = memoryview(_mapping(ring_bytes))
        self._spare = spare or SpareBuffers(0)
        self._borrowed: mmap.mmap | None = None  # behind `_view`, unless that is the ring
        self._start = 0
        self.unread_bytes = 0
        self.frame_bytes = 0
        """After `reserve`, the size of the incomplete frame. In an empty ring, the size of the last frame."""

    def unread(self) -> memoryview:
        start = self._start
        return self._view[start : start + self.unread_bytes]

    def writable(self, max_bytes: int = 1 << 62, is_pinned: bool = False) -> memoryview:
        """The free space to receive into. It is empty only when the ring is full of unconsumed bytes."""
        if not self.unread_bytes:
            return self._view[:max_bytes]
        size = len(self._view)
        free = size - self._start - self.unread_bytes
        if self._start and free < size >> 2:
            if not is_pinned:
                self._to_front()
            elif not free:
                self._move_to_new(size)
        end = self._start + self.unread_bytes
        return self._view[end : end + max_bytes]

    def written(self, count: int) -> None:
        self.unread_bytes += count

    def consume(self, count: int) -> None:
        if count < self.unread_bytes:
            self._start += count
            self.unread_bytes -= count
            return
        self._start = self.unread_bytes = 0  # so small requests stay in the first page
        self.frame_bytes = count
        if self._borrowed is not None:
            self._spare.give(self._borrowed)
            self._view, self._borrowed = self._ring, None

    def reserve(self, frame_bytes: int) -> None:
        """Make room for a frame that begins with the unread bytes; its length has been checked against the limit."""
        self.frame_bytes = frame_bytes
        if frame_bytes > len(self._view):
            self._move_to_new(frame_bytes)
        elif self._start and (self.unread_bytes <= mmap.PAGESIZE or frame_bytes > len(self._view) - self._start):
            self._to_front()

    def rewound(self) -> memoryview | None:
        """The whole ring, with the unread bytes at its front. None while a larger frame replaces it."""
        if self._borrowed is not None:
            return None
        self._to_front()
        return self._ring

    def _move_to_new(self, size: int) -> None:
        self._borrowed = self._spare.take(size)
        view = memoryview(self._borrowed)[:size]
        view[: self.unread_bytes] = self.unread()
        self._view, self._start = view, 0

    def _to_front(self) -> None:
        self._view[: self.unread_bytes] = self.unread()
        self._start = 0


def _mapping(size: int) -> mmap.mmap:
    # The default, a shared mapping, is a file in memory: its page faults are slower, and a forked child shares it.
    return mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE)
