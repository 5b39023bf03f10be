"""The asyncio transport of an accepted connection, with or without TLS (docs/design/connections.md).

Invariants: bytes leave in the order of the writes. A view that is passed to `write` must not change until it is sent.
Unless the protocol closes first, it gets all bytes that arrived before the end, even after a reset or a failed write.
"""

from __future__ import annotations

import asyncio
import errno
import socket
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, Final

from raftkafka.adapters.sockets.accepted import AcceptedSocket
from raftkafka.ports.tls import Stream

Buffer = bytes | bytearray | memoryview

STEP_BYTES: Final = 256 << 10
"""The loop sends no more than this for a connection before it serves others."""
TLS_TURN_BYTES: Final = 128 << 10
"""The backlogs of a port's connections with TLS share this much in each turn of the loop, which encrypts them."""
TLS_STEP_MIN_BYTES: Final = 32 << 10
"""A smaller share would spend more time on system calls than on encryption."""
HIGH_BYTES: Final = 64 << 10
CLOSE_TIMEOUT_S: Final = 30.0


class SocketTransport(asyncio.Transport):
    """Moves the bytes between a stream and a protocol. Writing resumes only when everything is sent."""

    __slots__ = (
        "_closing", "_error", "_has_said_goodbye", "_high_bytes", "_is_buffered", "_is_due", "_is_ended", "_is_paused",
        "_is_waiting", "_is_watching", "_is_writing_paused", "_loop", "_protocol", "_queue", "_stream", "_unsent_bytes",
        "accepted",
    )  # fmt: skip

    def __init__(self, accepted: AcceptedSocket, stream: Stream) -> None:
        extra: dict[str, object] = {"socket": accepted.socket, "peername": accepted.peer}
        if stream.tls is not None:
            extra |= {"ssl_object": stream.tls, "sslcontext": stream.tls.context}
        super().__init__(extra)
        self.accepted, self._stream = accepted, stream
        accepted.on_abort = self.abort
        self._loop = asyncio.get_running_loop()
        self.set_protocol(asyncio.Protocol())
        self._queue: deque[Buffer] = deque()
        self._unsent_bytes = 0
        self._high_bytes = HIGH_BYTES
        self._is_watching = False  # whether the socket is readable
        self._is_waiting = False  # for the socket to become writable, as it is whenever the queue has bytes
        self._is_paused = self._is_writing_paused = self._has_said_goodbye = self._is_ended = False
        self._is_due = False  # `_on_leftover` is scheduled
        self._closing: asyncio.TimerHandle | None = None
        self._error: OSError | None = None  # of a write; later writes are discarded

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

    def _poll(self, *, reads: bool, writes: bool) -> None:
        if not self._is_ended and (reads != self._is_watching or writes != self._is_waiting):
            self._is_watching, self._is_waiting = reads, writes
            self.accepted.watch(self._read if reads else None, self._send if writes else None)

    # Reading

    def is_reading(self) -> bool:
        return not (self._is_paused or self._stream.has_ended or self.is_closing())

    def pause_reading(self) -> None:
        """The socket is watched until it is readable: most pauses end sooner, and then cost no system call."""
        self._is_paused = True

    def resume_reading(self) -> None:
        if self._is_paused:
            self._is_paused = False
            self._watch()

    def _watch(self) -> None:
        if not self.is_reading():
            return
        self._poll(reads=True, writes=self._is_waiting)
        if self._stream.has_more and not self._is_due:
            self._is_due = True
            self._loop.call_soon(self._on_leftover)

    def _on_leftover(self) -> None:
        self._is_due = False
        if self._stream.has_more and self.is_reading():
            self._read()

    def _read(self) -> None:
        if self._is_paused:
            self._poll(reads=False, writes=self._is_waiting)
            return
        stream, protocol = self._stream, self._protocol
        try:
            if self._is_buffered:
                if count := stream.receive(protocol.get_buffer(-1)):
                    protocol.buffer_updated(count)
            elif count := stream.receive(scratch := self.accepted.group.scratch):
                protocol.data_received(bytes(scratch[:count]))
            if stream.has_more:
                self._watch()
            elif stream.has_ended:
                self._poll(reads=False, writes=self._is_waiting)
                if self._error is not None or not protocol.eof_received():
                    self.close()
        except Exception as error:  # noqa: BLE001 - it ends only this connection
            self._fail(error)

    # Writing

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        self._high_bytes = HIGH_BYTES if high is None else high
        self._limit()

    def get_write_buffer_limits(self) -> tuple[int, int]:
        return 0, self._high_bytes

    def get_write_buffer_size(self) -> int:
        return self._unsent_bytes

    def can_write_eof(self) -> bool:
        return self._stream.tls is None and not self._unsent_bytes

    def write_eof(self) -> None:
        self.accepted.shut_down(socket.SHUT_WR)

    def write(self, data: Buffer) -> None:
        if self._is_waiting or len(data) > STEP_BYTES or self._closing or self._error or self._is_ended:
            self.writelines((data,))
            return
        try:
            count = self._stream.send(data)
        except OSError as error:
            self.fail_writing(error)
            return
        if count < len(data):
            self._poll(reads=self._is_watching, writes=True)
            self.writelines((data[count:],))

    def writelines(self, list_of_data: Iterable[Buffer]) -> None:
        if self.is_closing() or self._error:
            return
        for each in list_of_data:
            self._unsent_bytes += len(each)
            self._queue.append(bytes(each) if type(each) is bytearray else each)
        if not self._is_waiting:
            self._send()
        self._limit()
        if 0 < self._unsent_bytes <= HIGH_BYTES and not self._is_writing_paused:
            self._queue = deque([b"".join(self._queue)])  # a view keeps its whole buffer alive

    def _limit(self) -> None:
        if self._unsent_bytes > self._high_bytes and not self._is_writing_paused and not self._is_ended:
            self._is_writing_paused = True
            self._protocol.pause_writing()

    def _send(self) -> None:
        step = self._take_step()
        try:
            count = self._stream.send(step) if step else 0
            self._unsent_bytes -= count
            if count < len(step):
                self._queue.appendleft(memoryview(step)[count:])
            self._note_backlog(has_one=count == len(step) and self._unsent_bytes > 0)
            # If the socket has room, the wait only lets the loop serve others.
            self._poll(reads=self._is_watching, writes=self._unsent_bytes > 0)
            if self._unsent_bytes:
                return
            if self._closing is not None:
                self._finish_closing()
            else:
                self._resume_writing()
        except OSError as error:
            self.fail_writing(error)
        except Exception as error:  # noqa: BLE001 - it ends only this connection
            self._fail(error)

    def _resume_writing(self) -> None:
        if self._is_writing_paused:
            self._is_writing_paused = False
            self._protocol.resume_writing()

    def fail_writing(self, error: OSError) -> None:
        """Discard all output. Reading goes on to the end, because the socket may hold requests with acks=0."""
        if self.is_closing() or self._stream.has_ended:
            self._fail(error)
            return
        self._error, self._unsent_bytes = error.with_traceback(None), 0
        self._queue.clear()
        self._note_backlog(has_one=False)
        self.accepted.shut_down(socket.SHUT_RDWR)
        self._poll(reads=self._is_watching, writes=False)
        self._resume_writing()

    @property
    def can_lend(self) -> bool:
        """Whether a thread can send on this socket. With TLS, only the loop can."""
        return self._stream.tls is None

    def lend(self) -> socket.socket:
        """The socket, for a thread that sends. It stays open until `accepted.take_back`."""
        if not self.can_lend:
            raise OSError(errno.EOPNOTSUPP, "a thread would send plain bytes on a socket with TLS")
        return self.accepted.lend()

    def _note_backlog(self, *, has_one: bool) -> None:
        """A connection whose socket is full does not count, so that slow clients do not reduce the others' shares."""
        if has_one and self._stream.tls is not None:
            self.accepted.group.encrypting.add(self.accepted)
        else:
            self.accepted.group.encrypting.discard(self.accepted)

    def _step_bytes(self) -> int:
        if self._stream.tls is None:
            return STEP_BYTES
        return max(TLS_STEP_MIN_BYTES, TLS_TURN_BYTES // max(1, len(self.accepted.group.encrypting)))

    def _take_step(self) -> Buffer:
        """Buffers are joined, because the copy costs less than a record and a system call for each."""
        queue, left = self._queue, self._step_bytes()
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

    # Closing

    def is_closing(self) -> bool:
        return self._closing is not None or self._is_ended

    def close(self) -> None:
        """Stop reading, and send what is queued and the end of the stream."""
        if self._error is not None:
            self._end(self._error)
        elif not self.is_closing():
            late = TimeoutError("the connection did not close in time")
            self._closing = self._loop.call_later(CLOSE_TIMEOUT_S, self._end, late)
            self._poll(reads=False, writes=self._is_waiting)
            self._send()

    def _finish_closing(self) -> None:
        if not self._has_said_goodbye:
            self._has_said_goodbye = True
            self._stream.say_goodbye()
        if self._stream.flush():
            self._end(None, lingers=not self._stream.has_ended)
        else:
            self._poll(reads=False, writes=True)

    def abort(self) -> None:
        self._end(None)

    def _fail(self, error: Exception) -> None:
        if not isinstance(error, OSError):
            self._loop.call_exception_handler({"message": "a connection failed", "exception": error})
        self._end(error)

    def _end(self, error: Exception | None, *, lingers: bool = False) -> None:
        """Every end leads here. Afterwards, the transport refers to nothing that refers to it."""
        if self._is_ended:
            return
        if self._closing is not None:
            self._closing.cancel()
        self._is_ended, self._closing, self._unsent_bytes = True, None, 0
        self._queue.clear()
        self._note_backlog(has_one=False)
        self._stream.detach()
        self._loop.call_soon(self._protocol.connection_lost, error)
        self._protocol = None
        if lingers:
            self.accepted.linger()
        else:
            self.accepted.close()
