"""The asyncio transport of an accepted TLS connection. Large writes are encrypted and sent in threads (ADR 42).

Layer 4. Invariants: while a thread has the stream, the event loop only adds to its queue, and does not close it. Bytes
leave in the order of the writes. A view that is passed to `write` must not change until it is sent.
"""

from __future__ import annotations

import asyncio
import socket
from collections.abc import Callable, Iterable
from typing import Any, Final

from raftkafka.adapters.tls_stream import Buffer, TlsStream
from raftkafka.adapters.tls_threads import PIECE_MIN_BYTES, TlsThreads
from raftkafka.ports.sender import AddToGroup

ON_LOOP_BYTES: Final = 2 * PIECE_MIN_BYTES
"""Up to this size, sending takes the event loop no longer than handing the work to a thread."""
OWED_MAX_BYTES: Final = 64 << 10
"""A peer that provokes alerts without reading them is cut off."""
CLOSE_TIMEOUT_S: Final = 30.0


class TlsTransport(asyncio.Transport):
    """It takes over `stream` after the handshake. Writing resumes only when everything is sent."""

    __slots__ = (
        "_add_to_group", "_closing", "_error", "_fd", "_has_said_goodbye", "_high_bytes", "_is_buffered", "_is_due",
        "_is_ended", "_is_lent", "_is_paused", "_is_waiting", "_is_watching", "_is_writing_paused", "_loop",
        "_protocol", "_stream", "_threads",
    )  # fmt: skip

    def __init__(self, stream: TlsStream, threads: TlsThreads, peer: object) -> None:
        own = stream.socket
        extra = {"socket": own, "sockname": own.getsockname(), "peername": peer}
        super().__init__({**extra, "ssl_object": stream.tls, "sslcontext": stream.tls.context})
        self._stream, self._threads, self._fd = stream, threads, own.fileno()
        self._loop = asyncio.get_running_loop()
        self.set_protocol(asyncio.Protocol())
        self._high_bytes = PIECE_MIN_BYTES
        self._is_lent = False  # a thread has the stream
        self._is_watching = False  # the loop watches whether the socket is readable
        self._is_waiting = False  # for the socket to become writable, or for a group to send the last write
        self._add_to_group: AddToGroup | None = None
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
        if self._is_ended or self._is_lent or self._is_paused:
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
            self._on_readable()

    def _on_readable(self) -> None:
        stream = self._stream
        if self._is_paused or self._is_lent or self._closing is not None:
            self._read_nothing()
            return
        try:
            buffer = self._protocol.get_buffer(-1) if self._is_buffered else self._threads.plain
            if not buffer:
                raise RuntimeError("get_buffer() returned an empty buffer")
            count = stream.receive(buffer)
            if stream.owed_bytes:
                self._answer_peer()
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

    def _answer_peer(self) -> None:
        if self._stream.owed_bytes > OWED_MAX_BYTES:
            raise ConnectionAbortedError("the peer does not read the answers to its TLS messages")
        if not self._is_waiting and not self._stream.flush():
            self._wait()

    def _on_eof(self) -> None:
        """A connection does not stay half open, whatever the protocol returns."""
        if not self.is_closing():
            self._protocol.eof_received()
            self.close()

    def _read_nothing(self) -> None:
        if not self._has_said_goodbye:
            self._is_watching = False
            self._loop.remove_reader(self._fd)
        elif not self._guarded(self._stream.discard):
            self._end(None)

    # Writing

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        self._high_bytes = PIECE_MIN_BYTES if high is None else high

    def get_write_buffer_limits(self) -> tuple[int, int]:
        return 0, self._high_bytes

    def get_write_buffer_size(self) -> int:
        return self._stream.unsent_bytes

    def can_write_eof(self) -> bool:
        return False

    def write(self, data: Buffer) -> None:
        if self._is_lent or self._is_waiting or not 0 < len(data) <= PIECE_MIN_BYTES or self._closing or self._is_ended:
            self.writelines((data,))
            return
        try:
            sealed = self._stream.seal(data)
            if self._add_to_group is not None and self._add_to_group(self, self._fd, sealed):
                self._is_waiting = True
            elif not self._stream.offer(sealed):
                self._wait()
                self._limit()
        except OSError as error:
            self._end(error)

    def join_groups(self, add: AddToGroup) -> None:
        self._add_to_group = add

    def on_group_sent(self, rest: bytes) -> None:
        stream, self._is_waiting = self._stream, False
        if not self._is_ended and (rest or stream.unsent_bytes or stream.owed_bytes or self._closing is not None):
            stream.keep(rest)
            self._guarded(self._send)
            self._limit()

    def writelines(self, list_of_data: Iterable[Buffer]) -> None:
        if self.is_closing():
            return
        for each in list_of_data:
            self._stream.queue(each)
        if not self._is_lent and not self._is_waiting:
            self._guarded(self._send)
        self._limit()

    def _limit(self) -> None:
        if self._is_writing_paused or not (unsent := self._stream.unsent_bytes) or self._is_ended:
            return
        if unsent > self._high_bytes:
            self._is_writing_paused = True
            self._protocol.pause_writing()
        elif unsent <= PIECE_MIN_BYTES and not self._is_lent:
            self._stream.copy_queue()

    def _send(self) -> None:
        stream = self._stream
        if stream.unsent_bytes <= ON_LOOP_BYTES:
            self._after_send(stream.send(PIECE_MIN_BYTES, ON_LOOP_BYTES // PIECE_MIN_BYTES))
        else:
            self._threads.send(stream).add_done_callback(self._on_returned)
            self._is_lent = True

    def _on_returned(self, sending: asyncio.Future[bool]) -> None:
        if isinstance(error := sending.exception(), Exception):
            self._fail(error)
        self._is_lent = False
        if self._is_ended:
            self._release()
            return
        self._guarded(self._after_send, sending.result())
        self._watch()

    def _after_send(self, has_room: bool) -> None:
        if not has_room or self._stream.unsent_bytes:
            self._wait()  # if the socket has room, this only lets the loop read before the next job
        elif self._closing is not None:
            self._finish_closing()
        elif self._is_writing_paused:
            self._is_writing_paused = False
            self._protocol.resume_writing()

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
            if not self._is_lent and not self._is_waiting:
                self._guarded(self._send)

    def _finish_closing(self) -> None:
        if not self._has_said_goodbye:
            self._has_said_goodbye = True
            self._stream.say_goodbye()
            self._after_send(self._stream.flush())
        elif self._stream.has_ended:
            self._end(None)
        else:
            self._stream.socket.shutdown(socket.SHUT_WR)
            self._is_paused = False
            self._watch()

    def abort(self) -> None:
        self._end(None)

    def _guarded(self, step: Callable[..., Any], *arguments: object) -> Any:
        try:
            return step(*arguments)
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
        if not self._is_lent:
            self._loop.call_soon(self._release)

    def _release(self) -> None:
        protocol, error, self._protocol, self._error = self._protocol, self._error, None, None
        self._threads.forget(self._stream)
        self._stream.close()
        protocol.connection_lost(error)
