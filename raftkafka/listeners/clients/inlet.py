"""Lets a thread receive the large frames of a connection, while the loop serves other connections (ADR 41).

Layer 4. Invariant: while the thread receives, the transport's reading is paused and the ring holds at most the beginning of
one frame, so the ring's bytes do not move.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from raftkafka.listeners.clients.read_budget import READ_MAX_BYTES
from raftkafka.listeners.clients.receive_ring import ReceiveRing
from raftkafka.ports.receiver import Receiver, Receiving

LARGE_BYTES: Final = 256 << 10
"""Receiving fewer bytes takes less time than waking a thread and being woken by it."""
TOGETHER_S: Final = 0.01


class LargeFrames:
    """Tells whether several connections of a listener receive large frames. A single one would only wait for the thread."""

    __slots__ = ("_last", "_last_at", "_other_at", "receiver")

    def __init__(self, receiver: Receiver) -> None:
        self.receiver = receiver
        self._last = 0
        self._last_at = self._other_at = float("-inf")

    def has_company(self, connection_id: int) -> bool:
        """Note a large frame, and return whether another connection has had one within TOGETHER_S."""
        if connection_id != self._last:
            self._last, self._other_at = connection_id, self._last_at
        self._last_at = asyncio.get_running_loop().time()
        return self._last_at - self._other_at < TOGETHER_S


class Inlet:
    """`received` gets the number of bytes that the thread has put into the ring's free space."""

    __slots__ = ("_frames", "_received", "_receiving", "_ring", "_socket")

    def __init__(self, frames: LargeFrames, ring: ReceiveRing, socket: int, received: Callable[[int], None]) -> None:
        self._frames = frames
        self._ring = ring
        self._socket = socket
        self._received = received
        self._receiving: Receiving | None = None

    def takes_over(self) -> bool:
        """Call it when all complete frames are consumed and the open transport is paused. False if that must read on."""
        if self._receiving is not None:
            return True
        ring = self._ring
        if ring.frame_bytes < LARGE_BYTES or self._socket < 0 or not self._frames.has_company(id(self)):
            return False
        # After a large frame, the thread takes the whole next one.
        missing = ring.frame_bytes - ring.unread_bytes
        if missing < LARGE_BYTES // 2:
            return False
        try:
            # In steps, because the limit on held bytes counts only what the ring knows of.
            buffer = ring.writable(min(missing, READ_MAX_BYTES) if ring.unread_bytes else READ_MAX_BYTES)
            self._receiving = self._frames.receiver(self._socket, buffer, not ring.unread_bytes, self._on_done)
        except OSError:
            return False  # out of descriptors or threads; the transport needs neither
        return True

    def _on_done(self, count: int) -> None:
        self._receiving = None
        if self._socket >= 0:
            if not count:
                self._socket = -1  # the transport reads on, and finds the end of the stream
            self._received(count)

    def detach(self) -> None:
        """The connection is lost. What the thread is receiving is dropped, like the bytes in the socket."""
        self._socket = -1
        if self._receiving is not None:
            self._receiving.interrupt()
