"""Sends the responses of one connection, and closes its transport.

The transport writes small responses at once. Large ones and regions of files go to the sender
(docs/design/connections.md). Invariants: only one of the two has unsent bytes at any time, so the bytes leave in order.
While one is busy, responses stay in the queue, where they count against the budget.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from functools import partial
from typing import Any, Final

from raftkafka.adapters.sockets.transport import SocketTransport
from raftkafka.listeners.clients.responses import ResponseQueue
from raftkafka.listeners.held_bytes import LIGHT_BYTES
from raftkafka.model.file_region import FileRegion
from raftkafka.model.slices import pause
from raftkafka.ports.sender import Sender

_LOG: Final = logging.getLogger("raftkafka.network")

WRITE_MAX_BYTES: Final = 1 << 20
TRANSPORT_MAX_BYTES: Final = 64 << 10
"""While the transport holds more, responses stay in the queue: what the transport sends later is outside the budget."""
SENDER_MIN_BYTES: Final = LIGHT_BYTES
"""Writing fewer bytes takes less time than waking a thread and being woken by it."""
PROGRESS_EVERY_S: Final = 1.0


def _nothing(*_: object) -> None:
    """Stands for a callback before the connection begins, and after it has ended."""


class Outlet:
    """The sending side of a connection. `wake` asks the connection to call `send` again. Attributes are read-only."""

    def __init__(
        self, responses: ResponseQueue, *, unsent_max_bytes: int, wake: Callable[[], None], sender: Sender | None
    ) -> None:
        self._responses = responses
        self._wake = wake
        self._sender = sender
        self._transport: asyncio.Transport | None = None
        self._progress: asyncio.TimerHandle | None = None
        self._transport_max_bytes = max(1, min(TRANSPORT_MAX_BYTES, unsent_max_bytes))
        self.write: Callable[[bytes], None] = _nothing
        """Sends a small response without the queue, which must be empty, like the backlog."""
        self.backlog_bytes = 0
        """What the transport or the sender counts against the limit on unsent bytes: 0 unless responses must wait."""
        self.is_closed = False
        """True once no more responses are sent."""
        self.is_lent = False
        """True while the sender has the socket."""

    def attach(self, transport: asyncio.Transport) -> None:
        self._transport = transport
        self.write = transport.write
        transport.set_write_buffer_limits(high=self._transport_max_bytes)

    def detach(self) -> None:
        """The connection is lost. `send` discards the responses from now on."""
        if self._progress is not None:
            self._progress.cancel()
        self.is_closed, self.backlog_bytes = True, 0
        self._transport = self._progress = None

    def release(self) -> None:
        """The outlet is detached, and the sender has returned the socket."""
        self._wake = _nothing

    @property
    def has_sender(self) -> bool:
        """Whether the sender can serve this connection. Only the sender can send regions."""
        return self._sender is not None and isinstance(self._transport, SocketTransport) and self._transport.can_lend

    @property
    def unsent_bytes(self) -> int:
        """The bytes that have left the queue, but not the process."""
        if self._transport is None or (self._transport.is_closing() and self.is_lent):
            return 0
        return self._transport.get_write_buffer_size() or self.backlog_bytes

    def send(self) -> None:
        """Responses that are ready together leave together, and large ones in pieces. It may pause."""
        responses = self._responses
        if self.backlog_bytes or self.is_closed or responses.reserved or responses.sendable_bytes > TRANSPORT_MAX_BYTES:
            self._send_in_steps()
        else:
            out: list[Any] = responses.take_all()
            self.write(b"".join(out))

    def _send_in_steps(self) -> None:
        responses = self._responses
        while responses.sendable_bytes and (self.is_closed or not self.backlog_bytes):
            transport = self._transport
            if transport is None or self.is_closed or transport.is_closing():
                responses.take_all()
                responses.confirm_sent()
                return
            has_regions = FileRegion in map(type, responses.sendable)  # such a frame always has a reservation
            if (has_regions or responses.sendable_bytes >= SENDER_MIN_BYTES) and self._hand_over(transport):
                return
            if has_regions:
                self._fail("no thread can be started to send its records")
                continue
            out: list[Any] = responses.take(WRITE_MAX_BYTES)
            if len(out) == 1:
                transport.write(out[0])
            else:
                transport.writelines(out)
            if responses.reserved and not self.backlog_bytes:
                responses.confirm_sent()
            if responses.sendable_bytes:
                pause()

    def _hand_over(self, transport: asyncio.Transport) -> bool:
        """Give all sendable bytes to the sender, or wait for the transport to drain first. False without a sender."""
        if self._sender is None or not isinstance(transport, SocketTransport) or not transport.can_lend:
            return False
        if transport.get_write_buffer_size():
            transport.set_write_buffer_limits(high=0)  # it pauses now, and resumes when it is empty
            return True
        responses = self._responses
        try:
            self._sender(transport.lend(), responses.sendable, partial(self._on_sent, transport))
        except OSError:
            transport.accepted.take_back()
            return False  # out of threads; the transport needs none
        self.is_lent, self.backlog_bytes = True, responses.sendable_bytes
        responses.take_all()
        if self._progress is None:
            self._watch_progress(0)
        return True

    def _on_sent(self, transport: SocketTransport, unsent_bytes: int, failure: Exception | None) -> None:
        if unsent_bytes and failure is None:
            self._responses.note_progress()
            return
        transport.accepted.take_back()
        self.is_lent, self.backlog_bytes = False, 0
        self._responses.confirm_sent()
        if isinstance(failure, OSError):
            transport.fail_writing(failure)
        elif failure is not None:
            self._fail(failure)
        if self.is_closed:
            transport.close()
        self._wake()

    def _fail(self, reason: object) -> None:
        """A part of the frame may have left, so it cannot become an error response. The client fetches again."""
        _LOG.warning("closing a connection: %s", reason)
        self.abort()

    def pause_writing(self) -> None:
        self.backlog_bytes = self._transport_max_bytes
        if self._progress is None:
            self._watch_progress(0)

    def _watch_progress(self, before_bytes: int) -> None:
        """A full socket takes more only after megabytes have left. A slow client must not count as stalled until then."""
        self._progress = None
        if self.backlog_bytes and self._responses.reserved:
            unsent_bytes = self.unsent_bytes
            if isinstance(self._transport, SocketTransport):
                unsent_bytes += self._transport.accepted.queued_bytes()
            if unsent_bytes < before_bytes:
                self._responses.note_progress()
            self._progress = asyncio.get_running_loop().call_later(PROGRESS_EVERY_S, self._watch_progress, unsent_bytes)

    def resume_writing(self) -> None:
        self.backlog_bytes = 0
        if self._sender is not None and self._transport is not None and not self._transport.is_closing():
            self._transport.set_write_buffer_limits(high=self._transport_max_bytes)  # see `_hand_over`
        self._responses.confirm_sent()
        self._wake()

    def close(self) -> None:
        """Close once the bytes that have left the queue are sent."""
        if not self.is_closed and self._transport is not None:
            self.is_closed = True
            if not self.is_lent:
                self._transport.close()

    def abort(self) -> None:
        self.is_closed = True
        if self._transport is not None:
            self._transport.abort()
