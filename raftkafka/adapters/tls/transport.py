"""The asyncio transport of an accepted TLS connection. Layer 4.

It reads and writes on the event loop. As without TLS, a protocol may give the socket's descriptor to the workers for a
while (ADR 42). Invariants: bytes leave in the order of the writes. A view that is passed to `write` must not change until
it is sent.
"""

from __future__ import annotations

import asyncio
import select
import socket
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, Final

from raftkafka.adapters.tls.stream import Buffer, TlsStream

STEP_BYTES: Final = 256 << 10
"""The loop encrypts no more than this for a connection before it serves others."""
HIGH_BYTES: Final = 64 << 10
CLOSE_TIMEOUT_S: Final = 30.0


class EncryptedSocket(int):
    """The descriptor of a socket with TLS. A job that gets it moves bytes only through `cipher` (`_job_socket.h`)."""

    cipher: object


class AcceptedSocket(socket.socket):
    """It takes over a socket with TLS. Its descriptor carries the cipher, so the caller of a job cannot leave that out."""

    __slots__ = ("cipher",)

    def __init__(self, accepted: socket.socket) -> None:
        super().__init__(accepted.family, accepted.type, accepted.proto, accepted.detach())
        self.cipher: object = None

    def fileno(self) -> EncryptedSocket:
        descriptor = EncryptedSocket(super().fileno())
        descriptor.cipher = self.cipher
        return descriptor


class TlsTransport(asyncio.Transport):
    """It takes over `connection` and `stream` after the handshake. Writing resumes only when everything is sent.

    `shared` is a buffer for protocols without one of their own, which the transports of one loop may share.
    """

    __slots__ = (
        "_closing", "_error", "_failures", "_fd", "_has_said_goodbye", "_high_bytes", "_is_buffered", "_is_due", "_is_ended",
        "_is_paused", "_is_waiting", "_is_watching", "_is_writing_paused", "_loop", "_protocol", "_queue", "_shared",
        "_socket", "_stream", "_unsent_bytes",
    )  # fmt: skip

    def __init__(self, connection: AcceptedSocket, stream: TlsStream, shared: memoryview, peer: object) -> None:
        extra = {"socket": connection, "sockname": connection.getsockname(), "peername": peer}
        super().__init__({**extra, "ssl_object": stream.tls, "sslcontext": stream.tls.context})
        connection.cipher = stream.cipher
        self._socket, self._fd = connection, int(connection.fileno())
        self._failures = select.poll() if hasattr(select, "poll") else None  # some builds for macOS lack it
        if self._failures is not None:
            self._failures.register(self._fd, select.POLLERR | select.POLLHUP)
        self._stream, self._shared = stream, shared
        self._loop = asyncio.get_running_loop()
        self.set_protocol(asyncio.Protocol())
        self._queue: deque[Buffer] = deque()
        self._unsent_bytes = 0
        self._high_bytes = HIGH_BYTES
        self._is_watching = False  # the loop watches whether the socket is readable
        self._is_waiting = False  # for the socket to become writable, as it is whenever the queue has bytes
        self._is_paused = self._is_writing_paused = self._has_said_goodbye = self._is_ended = False
        self._is_due = False  # `_on_leftover` is scheduled
        self._closing: asyncio.TimerHandle | None = None
        self._error: Exception | None = None

    def start(self, factory: Callable[[], asyncio.BaseProtocol]) -> None:
        try:
            self.set_protocol(factory())
            self._protocol.connection_made(self)
        except Exception as error:  # noqa: BLE001 - it ends only this connection
            self._fail(error)
        self._watch()

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        self._protocol: Any = protocol
        self._is_buffered = isinstance(protocol, asyncio.BufferedProtocol)

    def get_protocol(self) -> asyncio.BaseProtocol:
        return self._protocol  # type: ignore[no-any-return]

    # Reading

    def is_reading(self) -> bool:
        return not self._is_paused and not self.is_closing()

    def pause_reading(self) -> None:
        """The socket is watched until it is readable: most pauses end sooner, and then cost no system call."""
        self._is_paused = True

    def resume_reading(self) -> None:
        if self._is_paused:
            self._is_paused = False
            self._watch()

    def _watch(self) -> None:
        if self._is_ended or self._is_paused:
            return
        if not self._is_watching:
            self._is_watching = True
            self._loop.add_reader(self._fd, self._on_readable)
        if self._stream.has_more and not self._is_due:
            self._is_due = True
            self._loop.call_soon(self._on_leftover)

    def _on_leftover(self) -> None:
        self._is_due = False
        if self._stream.has_more and self._is_watching:
            self._read()

    def _on_readable(self) -> None:
        self._read()
        # After a reset, uvloop calls this once and silently stops watching, although bytes may precede the reset.
        if self._is_watching and self._failures is not None and self._failures.poll(0):
            self._unwatch()
            self._loop.call_soon(self._watch)

    def _unwatch(self) -> None:
        self._is_watching = False
        self._loop.remove_reader(self._fd)

    def _read(self) -> None:
        stream = self._stream
        if self._is_paused or self._closing is not None:
            self._read_nothing()
            return
        try:
            buffer = self._protocol.get_buffer(-1) if self._is_buffered else self._shared
            if not buffer:
                raise RuntimeError("get_buffer() returned an empty buffer")
            count = stream.receive(buffer)
            if count and self._is_buffered:
                self._protocol.buffer_updated(count)
            elif count:
                self._protocol.data_received(bytes(buffer[:count]))
            if stream.has_ended:
                self._on_eof()
            elif stream.has_more:
                self._watch()
        except Exception as error:  # noqa: BLE001 - it ends only this connection
            self._fail(error)

    def _on_eof(self) -> None:
        """A connection does not stay half open, whatever the protocol returns."""
        if not self.is_closing():
            self._protocol.eof_received()
            self.close()

    def _read_nothing(self) -> None:
        if not self._has_said_goodbye:
            self._unwatch()
        elif not self._guarded(self._discard):
            self._end(None)

    def _discard(self) -> bool:
        """Read without decrypting. Return False if the peer has closed."""
        try:
            return self._socket.recv_into(self._shared) > 0
        except BlockingIOError:
            return True

    # Writing

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        self._high_bytes = HIGH_BYTES if high is None else high
        self._limit()

    def get_write_buffer_limits(self) -> tuple[int, int]:
        return 0, self._high_bytes

    def get_write_buffer_size(self) -> int:
        return self._unsent_bytes

    def can_write_eof(self) -> bool:
        return False

    def write(self, data: Buffer) -> None:
        if self._is_waiting or len(data) > STEP_BYTES or self._closing or self._is_ended:
            self.writelines((data,))
            return
        try:
            count = self._stream.send(data)
        except OSError as error:
            self._end(error)
            return
        if count < len(data):
            self._wait()
            self.writelines((data[count:],))

    def writelines(self, list_of_data: Iterable[Buffer]) -> None:
        if self.is_closing():
            return
        for each in list_of_data:
            self._unsent_bytes += len(each)
            self._queue.append(bytes(each) if type(each) is bytearray else each)
        if not self._is_waiting:
            self._guarded(self._send)
        self._limit()
        if 0 < self._unsent_bytes <= HIGH_BYTES and not self._is_writing_paused:
            self._queue = deque([b"".join(self._queue)])  # a view keeps its whole buffer alive

    def _limit(self) -> None:
        if self._unsent_bytes > self._high_bytes and not self._is_writing_paused and not self._is_ended:
            self._is_writing_paused = True
            self._protocol.pause_writing()

    def _send(self) -> None:
        step = self._take_step()
        count = self._stream.send(step)
        self._unsent_bytes -= count
        if count < len(step):
            self._queue.appendleft(memoryview(step)[count:])
        if self._unsent_bytes:
            self._wait()  # if the socket has room, this only lets the loop serve others
        elif self._closing is not None:
            self._finish_closing()
        elif self._is_writing_paused:
            self._is_writing_paused = False
            self._protocol.resume_writing()

    def _take_step(self) -> Buffer:
        """Buffers are joined, because the copy costs less than a record and a system call for each."""
        queue, left = self._queue, STEP_BYTES
        parts: list[Buffer] = []
        while queue and left:
            part = queue.popleft()
            if len(part) > left:
                view = memoryview(part)
                queue.appendleft(view[left:])
                part = view[:left]
            left -= len(part)
            parts.append(part)
        return parts[0] if len(parts) == 1 else b"".join(parts)

    def _wait(self) -> None:
        self._is_waiting = True
        self._loop.add_writer(self._fd, self._on_writable)

    def _on_writable(self) -> None:
        self._is_waiting = False
        self._loop.remove_writer(self._fd)
        self._guarded(self._send)

    # Closing

    def is_closing(self) -> bool:
        return self._closing is not None or self._is_ended

    def close(self) -> None:
        """Send what is queued and close_notify. Then wait for the peer to close, or a reset could overtake these."""
        if not self.is_closing():
            late = TimeoutError("the TLS connection did not close in time")
            self._closing = self._loop.call_later(CLOSE_TIMEOUT_S, self._end, late)
            if not self._is_waiting:
                self._guarded(self._send)

    def _finish_closing(self) -> None:
        if not self._has_said_goodbye:
            self._has_said_goodbye = True
            self._stream.say_goodbye()
        if not self._stream.flush():
            self._wait()
        elif self._stream.has_ended:
            self._end(None)
        else:
            self._socket.shutdown(socket.SHUT_WR)
            self._is_paused = False
            self._watch()

    def abort(self) -> None:
        self._end(None)

    def _guarded(self, step: Callable[[], Any]) -> Any:
        try:
            return step()
        except Exception as error:  # noqa: BLE001 - it ends only this connection
            self._fail(error)
            return None

    def _fail(self, error: Exception) -> None:
        if not isinstance(error, OSError):
            self._loop.call_exception_handler({"message": "a TLS connection failed", "exception": error})
        self._end(error)

    def _end(self, error: Exception | None) -> None:
        if self._is_ended:
            return
        self._is_ended, self._error, self._is_watching = True, error, False
        if self._closing is not None:
            self._closing.cancel()
        self._loop.remove_reader(self._fd)
        self._loop.remove_writer(self._fd)
        self._loop.call_soon(self._release)

    def _release(self) -> None:
        protocol, error, self._protocol, self._error = self._protocol, self._error, None, None
        self._queue.clear()
        self._unsent_bytes = 0
        self._stream.detach()
        self._socket.close()
        protocol.connection_lost(error)
