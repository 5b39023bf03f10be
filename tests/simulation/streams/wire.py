"""The node's end of a connection without a network. Bytes arrive exactly when and as a script cuts them."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Any


class Wire(asyncio.Transport):
    """`server` is a listening socket of the simulator. `receive` gets what the node sends, and None when it closes."""

    def __init__(self, server: Any, receive: Callable[[bytes | None], None]) -> None:
        super().__init__()
        self._receive = receive
        self._context = server.context.copy()
        self._inbox: deque[bytes | None] = deque()
        self._unsent = bytearray()
        self._high = 64 << 10
        self._is_reading = True
        self._is_paused = self._is_closing = self._is_lost = self.is_stalled = False
        self.protocol = self._context.run(server.factory)
        self._context.run(self.protocol.connection_made, self)

    # The client's side

    def arrive(self, piece: bytes | None) -> None:
        """None ends the input, and leaves the other direction open."""
        self._inbox.append(piece)
        self._soon(self._deliver)

    def drain(self) -> None:
        """The client reads again after `is_stalled`."""
        self.is_stalled = False
        unsent, self._unsent = bytes(self._unsent), bytearray()
        self._receive(unsent)
        if self._is_closing:
            self.abort()
        elif self._is_paused:
            self._is_paused = False
            self._soon(self.protocol.resume_writing)

    def _soon(self, callback: Callable[..., object], *arguments: object) -> None:
        asyncio.get_running_loop().call_soon(callback, *arguments, context=self._context)

    def _deliver(self) -> None:
        """As a socket, it reads once in a loop iteration."""
        if not self._inbox or not self._is_reading or self._is_closing:
            return
        if (piece := self._inbox.popleft()) is None:
            self.protocol.eof_received()
            return
        room = self.protocol.get_buffer(-1)
        size = min(len(room), len(piece))
        room[:size] = piece[:size]
        del room
        if piece[size:]:
            self._inbox.appendleft(piece[size:])
        self.protocol.buffer_updated(size)
        self._soon(self._deliver)

    # The node's side

    def get_extra_info(self, name: str, default: Any = None) -> Any:
        return ("clients", 40_000) if name == "peername" else default

    def get_write_buffer_size(self) -> int:
        return len(self._unsent)

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        self._high = self._high if high is None else high

    def is_closing(self) -> bool:
        return self._is_closing

    def pause_reading(self) -> None:
        self._is_reading = False

    def resume_reading(self) -> None:
        self._is_reading = True
        self._soon(self._deliver)

    def write(self, data: Any) -> None:
        if self._is_closing:
            return
        if not self.is_stalled:
            self._receive(bytes(data))
            return
        self._unsent += data
        if len(self._unsent) > self._high and not self._is_paused:
            self._is_paused = True
            self.protocol.pause_writing()

    def close(self) -> None:
        self._is_closing = True
        if not self._unsent:
            self.abort()

    def abort(self) -> None:
        if not self._is_lost:
            self._is_closing = self._is_lost = True
            self._unsent.clear()
            self._soon(self.protocol.connection_lost, None)
            self._receive(None)
