"""Decrypts what a socket receives, and encrypts what it sends. It knows no event loop and never blocks.

OpenSSL does not read the socket itself: it would not return for as long as a peer sends records without content, such as
key updates. See docs/design/connections.md.

Four records leave in one system call, because that call costs more than their encryption. Outgoing connections keep the
event loop's transports, so a follower decrypts on its loop.
"""

from __future__ import annotations

import errno
import os
import socket
import ssl
from contextlib import suppress
from typing import Final

Buffer = bytes | bytearray | memoryview

PIECE_BYTES: Final = 64 << 10
"""The size of one read from the socket, and of one write."""
RECORD_BYTES: Final = (16 << 10) + 29
"""A full record with AES-GCM. A `MemoryBIO` never shrinks, so the incoming one never gets more than this.

The outgoing one gets a whole piece, because joining single records costs 8% more time.
"""
KEPT_MAX_BYTES: Final = 256 << 10
"""A peer that provokes alerts without reading them is cut off."""
_NOTHING: Final = memoryview(b"")


class SslStream:
    """The server's end of a connection. Methods raise OSError, which includes `ssl.SSLError`.

    The public attributes are read-only.
    """

    __slots__ = (
        "_error", "_incoming", "_is_over", "_kept", "_outgoing", "_socket", "_uncounted", "_unread", "has_ended",
        "has_more", "tls",
    )  # fmt: skip

    def __init__(self, connection: socket.socket, context: ssl.SSLContext) -> None:
        self._socket = connection
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self.tls = context.wrap_bio(self._incoming, self._outgoing, server_side=True)
        self._unread = _NOTHING  # received, but not yet in `_incoming`
        self._kept = b""  # encrypted, but not yet accepted by the socket
        self._uncounted = 0  # plain bytes that are encrypted, but that `send` has not reported as sent
        self._is_over = False
        self._error: OSError | None = None
        self.has_more = True
        """Whether `receive` may have something to report although the socket is not readable."""
        self.has_ended = False
        """Whether the peer has closed, and an earlier `receive` has returned the last bytes that it sent."""

    def shake_hands(self) -> None:
        """Take the next step. It raises `ssl.SSLWantReadError` unless that is the last. The caller then calls `flush`."""
        with suppress(BlockingIOError):
            if not self._incoming.write(self._socket.recv(RECORD_BYTES)):
                raise ConnectionResetError("the peer has closed the connection")
        self.tls.do_handshake()

    def _fill(self) -> int:
        self._unread = memoryview(self._socket.recv(PIECE_BYTES))
        return len(self._unread)

    def receive(self, buffer: memoryview, /) -> int:
        """Decrypt into `buffer`, which must not be empty, and return the number of bytes.

        The end of the stream or a failure is reported only after the bytes before it. They may be requests with acks=0.
        """
        filled = 0 if self._is_over else self._decrypt(buffer)
        if self._outgoing.pending:
            self._answer_peer()
        self.has_more = filled == len(buffer) or (self._is_over and filled > 0)
        if self._is_over and not filled:
            if self._error is not None:
                raise self._error
            self.has_ended = True
        return filled

    def _decrypt(self, buffer: memoryview) -> int:
        filled, must_fill = 0, not self.has_more
        try:
            while True:
                before, received = filled, self._fill() if must_fill else PIECE_BYTES
                self._is_over, must_fill = not received, True
                while filled < len(buffer) and not self._is_over and (count := self._read_record(buffer[filled:])):
                    filled += count
                # Small records cost far more per byte than large ones, so they get only one read from the socket.
                is_bulk = received == PIECE_BYTES and filled - before >= PIECE_BYTES // 2
                if self._is_over or filled == len(buffer) or not is_bulk:
                    break
        except BlockingIOError:
            pass
        except ssl.SSLZeroReturnError:
            self._is_over = True
        except OSError as error:
            self._is_over, self._error = True, error.with_traceback(None)
        return filled

    def _read_record(self, buffer: memoryview) -> int:
        """Decrypt at most one record. Return 0 if the received bytes are used up, or at the end of the stream."""
        while True:
            if unread := self._unread:
                taken = self._incoming.write(unread[: RECORD_BYTES - self._incoming.pending])
                self._unread = unread[taken:] or _NOTHING  # an empty view would keep the bytes alive
            try:
                count: int = self.tls.read(len(buffer), buffer)  # type: ignore[assignment]
            except ssl.SSLWantReadError:
                if not self._unread:
                    return 0
            else:
                self._is_over = not count
                return count

    def _answer_peer(self) -> None:
        """Send what OpenSSL has written by itself, such as an alert. If the socket is full, the next write sends it."""
        with suppress(OSError):  # the next write fails too
            self.flush()
        if len(self._kept) > KEPT_MAX_BYTES:
            raise OSError(errno.ENOBUFS, os.strerror(errno.ENOBUFS))

    def send(self, plain: Buffer, /) -> int:
        """Return how many of the bytes are in the socket, which is fewer than all only if it is full.

        The next call must begin with the others, because some of them may be encrypted already.
        """
        view, sent = memoryview(plain), 0
        while self.flush() and sent < len(view):
            if self._uncounted:
                count = min(self._uncounted, len(view) - sent)
                self._uncounted -= count
                sent += count
            else:
                self._uncounted = self.tls.write(view[sent : sent + PIECE_BYTES])
        return sent

    def flush(self) -> bool:
        """Send what is encrypted. Return False if the socket is full."""
        if self._outgoing.pending:
            self._kept += self._outgoing.read()
        if self._kept:
            with suppress(BlockingIOError):
                self._kept = self._kept[self._socket.send(self._kept) :]
        return not self._kept

    def say_goodbye(self) -> None:
        """Write the alert close_notify. The caller then calls `flush`."""
        with suppress(ssl.SSLError):  # it also looks for the peer's alert, which need not be next
            self.tls.unwrap()

    def detach(self) -> None:
        """The caller closes the socket next, so another connection may get the number of its descriptor."""
        self._unread, self._kept, self._error = _NOTHING, b"", None
