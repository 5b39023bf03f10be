"""Decrypts what a socket receives, and encrypts what it sends. It knows no event loop and never blocks. Layer 4.

OpenSSL works on buffers in memory, not on the socket. A read from the socket would not return for as long as a peer
sends records without content, such as key updates. Invariant: one thread at a time uses a stream. Only `queue` and
`unsent_bytes` may be used while another thread is in `send`.
"""

from __future__ import annotations

import socket
import ssl
from collections import deque
from contextlib import suppress
from typing import Final

Buffer = bytes | bytearray | memoryview

RECEIVE_BYTES: Final = 64 << 10
"""The size of one read from the socket. OpenSSL's buffer for it never shrinks."""
JOINED_BYTES: Final = 64 << 10
"""Smaller buffers are joined before they are encrypted: the copy costs less than another release of the GIL."""
_NOTHING: Final = memoryview(b"")


class TlsStream:
    """The server's end of a connection. `landing` has RECEIVE_BYTES, and the streams of one thread may share it.

    Methods raise OSError, which includes `ssl.SSLError`. The public attributes are read-only.
    """

    __slots__ = (
        "_incoming", "_landing", "_outgoing", "_plain", "_queued_bytes", "_sealed", "_taken_bytes", "has_ended",
        "has_more", "socket", "tls",
    )  # fmt: skip

    def __init__(self, connection: socket.socket, context: ssl.SSLContext, landing: memoryview) -> None:
        self.socket = connection
        self._landing = landing
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        self._plain: deque[Buffer] = deque()
        self._sealed = _NOTHING  # encrypted, but not yet accepted by the socket
        # Two counters, so that each has one writer.
        self._queued_bytes = self._taken_bytes = 0
        self.has_more = True
        """Whether `receive` may return bytes although the socket is not readable. They may arrive with the handshake."""
        self.has_ended = False
        """Whether the peer has closed, and `receive` has returned all that it sent."""

    def shake_hands(self) -> bool:
        """Take the next step, and return whether the handshake is complete. The caller then calls `flush`."""
        with suppress(BlockingIOError):
            if not self._fill():
                raise ConnectionResetError("the peer has closed the connection")
        try:
            self.tls.do_handshake()
        except ssl.SSLWantReadError:
            return False
        return True

    def _fill(self) -> int:
        count = self.socket.recv_into(self._landing)
        self._incoming.write(self._landing[:count])
        return count

    def receive(self, buffer: memoryview) -> int:
        """Decrypt into `buffer`, which must not be empty, and return the number of bytes."""
        size, filled, incoming, read = len(buffer), 0, self._incoming, self.tls.read
        while True:
            before, received = filled, RECEIVE_BYTES
            if not self.has_more:
                try:
                    received = self._fill()
                except BlockingIOError:
                    return filled
                except OSError:
                    if not filled:
                        raise
                    received = 0  # the bytes before a reset may be requests with acks=0
                if not received:
                    self.has_ended = True
                    return filled
            try:
                while filled < size:
                    # Each call returns one record at most.
                    count: int = read(size - filled, buffer[filled:] if filled else buffer)  # type: ignore[assignment]
                    if not count:
                        self.has_ended = True
                        return filled
                    filled += count
                    if not incoming.pending:
                        break
            except ssl.SSLWantReadError:
                pass
            except ssl.SSLZeroReturnError:
                self.has_ended = True
                return filled
            self.has_more = filled == size
            # Small records cost far more per byte than large ones, so they get only one read from the socket.
            if self.has_more or received < RECEIVE_BYTES or filled - before < RECEIVE_BYTES // 2:
                return filled

    def discard(self) -> bool:
        """Read without decrypting. Return False if the peer has closed."""
        try:
            return self.socket.recv_into(self._landing) > 0
        except BlockingIOError:
            return True

    @property
    def owed_bytes(self) -> int:
        """What OpenSSL has written by itself, such as an alert, and `flush` has not taken yet."""
        return self._outgoing.pending

    @property
    def unsent_bytes(self) -> int:
        return self._queued_bytes - self._taken_bytes + len(self._sealed)

    def queue(self, plain: Buffer) -> None:
        """A view is kept until `send` has encrypted it."""
        if size := len(plain):
            self._queued_bytes += size
            self._plain.append(bytes(plain) if type(plain) is bytearray else plain)

    def copy_queue(self) -> None:
        """Replace the queued views by a copy, because a view keeps its whole buffer alive."""
        if self._plain:
            self._plain = deque([b"".join(self._plain)])

    def seal(self, plain: Buffer) -> bytes:
        """Encrypt a few bytes, if nothing is unsent. The caller sends them, or passes them to `offer` or `keep`."""
        self.tls.write(plain)
        return self._outgoing.read()

    def keep(self, rest: bytes) -> None:
        """Take back what the caller of `seal` could not send."""
        self._sealed = memoryview(rest)

    def send(self, piece_bytes: int, pieces_max: int) -> bool:
        """Encrypt and send queued bytes, in pieces. Return False if the socket is full.

        The GIL is released to encrypt a piece and to send it. OpenSSL's buffer keeps the size of the largest.
        """
        has_room = self.flush()
        while has_room and pieces_max and self._plain:
            self._encrypt(piece_bytes)
            has_room = self.flush()
            pieces_max -= 1
        return has_room

    def _encrypt(self, left: int) -> None:
        plain = self._plain
        small: list[Buffer] = []
        while plain and left:
            part = plain.popleft()
            if len(part) > left:
                view = memoryview(part)
                plain.appendleft(view[left:])
                part = view[:left]
            left -= len(part)
            self._taken_bytes += len(part)
            if len(part) < JOINED_BYTES:
                small.append(part)
                continue
            if small:
                self.tls.write(b"".join(small))
                small.clear()
            self.tls.write(part)
        if small:
            self.tls.write(b"".join(small))

    def flush(self) -> bool:
        """Send what is encrypted. Return False if the socket is full."""
        if self._sealed:
            if not self.offer(self._sealed):
                return False
            self._sealed = _NOTHING
        return not self._outgoing.pending or self.offer(self._outgoing.read())

    def offer(self, sealed: bytes | memoryview) -> bool:
        """Send encrypted bytes. Return False, and keep the rest, if the socket is full."""
        try:
            count = self.socket.send(sealed)
        except BlockingIOError:
            count = 0
        if count == len(sealed):
            return True
        self._sealed = memoryview(sealed)[count:]
        return False

    def say_goodbye(self) -> None:
        """Write the alert close_notify, after all queued bytes have been encrypted. The caller then calls `flush`."""
        with suppress(ssl.SSLError):  # it also looks for the peer's alert, which need not be next
            self.tls.unwrap()

    def close(self) -> None:
        self._plain.clear()
        self._sealed, self._taken_bytes = _NOTHING, self._queued_bytes
        self.socket.close()
