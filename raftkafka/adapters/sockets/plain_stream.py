"""The stream of a connection without TLS."""

from __future__ import annotations

import socket


class PlainStream:
    """Implements `ports.tls.Stream` with the socket's own calls."""

    __slots__ = ("_socket", "has_ended", "has_more", "tls")

    def __init__(self, connection: socket.socket) -> None:
        self._socket = connection
        self.tls = None
        self.has_ended = self.has_more = False

    def receive(self, buffer: memoryview, /) -> int:
        try:
            count = self._socket.recv_into(buffer)
        except BlockingIOError:
            return 0
        self.has_ended = not count
        return count

    def send(self, plain: bytes | bytearray | memoryview, /) -> int:
        try:
            return self._socket.send(plain)
        except BlockingIOError:
            return 0

    def flush(self) -> bool:
        return True

    def say_goodbye(self) -> None:
        """TCP's own end of the stream is enough."""

    def detach(self) -> None:
        """A closed socket object refuses every call."""
