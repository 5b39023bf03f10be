"""A connection to another node, which receives large responses into the same memory again and again.

A follower appends the records of a response and then drops them. Fresh pages for each response would cost more
than receiving it. Invariant: the buffer is reused only when no view of it is left.
"""

from __future__ import annotations

from typing import Final

from raftkafka.client.connection.connection import Connection

KEEP_S: Final = 1.0
"""The buffer is freed by the first small response after this time without a large one."""


class PeerConnection(Connection):
    _spare: bytearray | None = None
    _spare_until = 0.0

    def _frame_buffer(self, size: int) -> memoryview:
        spare = self._spare
        if spare is None or len(spare) < size or _has_views(spare):
            # With some room, responses that grow slowly do not each need a new buffer.
            spare = self._spare = bytearray(size + size // 4)
        self._spare_until = self.last_received_at + KEEP_S
        return memoryview(spare)[:size]

    def _on_scratch(self) -> None:
        if self.last_received_at > self._spare_until:
            self._spare = None
        super()._on_scratch()

    def connection_lost(self, exc: Exception | None) -> None:
        self._spare = None
        super().connection_lost(exc)


def _has_views(buffer: bytearray) -> bool:
    """A bytearray refuses to change its size while a view of it exists."""
    try:
        buffer.append(buffer.pop())
    except BufferError:
        return True
    return False
