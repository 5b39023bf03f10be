"""The receive buffer of one connection, which passes frames to the session without copying them.

Layer 4. It is an anonymous mapping rather than a bytearray, because its pages are allocated lazily. An idle connection
costs almost nothing, and so does a peer that announces a large frame and never sends it. Invariant: unread bytes are
contiguous.
"""

from __future__ import annotations

import mmap


class ReceiveRing:
    """`unread()` is valid until the next `writable()`, which may move the tail to the front unless it is pinned.

    `unread_bytes` is read-only. It is a plain attribute because every request reads it several times.
    """

    __slots__ = ("_end", "_ring", "_start", "_view", "unread_bytes")

    def __init__(self, ring_bytes: int) -> None:
        self._ring = memoryview(mmap.mmap(-1, ring_bytes))
        self._view = self._ring
        self._start = 0
        self._end = 0
        self.unread_bytes = 0

    def unread(self) -> memoryview:
        return self._view[self._start : self._end]

    def writable(self, max_bytes: int = 1 << 62, is_pinned: bool = False) -> memoryview:
        """The free space to receive into. It is empty only when the ring is full of unconsumed bytes."""
        if self._start and len(self._view) - self._end < len(self._view) >> 2:
            if not is_pinned:
                self._to_front()
            elif self._end == len(self._view):
                self._move_to_new(len(self._view))
        return self._view[self._end : self._end + max_bytes]

    def written(self, count: int) -> None:
        self._end += count
        self.unread_bytes += count

    def consume(self, count: int) -> None:
        self._start += count
        self.unread_bytes -= count
        if not self.unread_bytes:
            # Rewind, so that small requests stay in the first page, and drop the buffer of a large frame.
            self._start = self._end = 0
            self._view = self._ring

    def reserve(self, frame_bytes: int) -> None:
        """Make room for a frame that begins with the unread bytes; its length has been checked against the limit."""
        if frame_bytes > len(self._view):
            self._move_to_new(frame_bytes)
        elif frame_bytes > len(self._view) - self._start:
            self._to_front()

    def _move_to_new(self, size: int) -> None:
        own = memoryview(mmap.mmap(-1, size))
        count = self.unread_bytes
        own[:count] = self._view[self._start : self._end]
        self._view, self._start, self._end = own, 0, count

    def _to_front(self) -> None:
        count = self.unread_bytes
        self._view[:count] = self._view[self._start : self._end]
        self._start, self._end = 0, count
