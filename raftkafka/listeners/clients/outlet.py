"""Sends the responses of one connection, and closes its transport. Layer 4.

The transport writes small responses at once. Large ones go to the sender (ADR 41). Invariants: only one of the two has
unsent bytes at any time, so the bytes leave in order. While one is busy, responses stay in the queue, where they count
against the budget.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, Final

from raftkafka.listeners.clients.responses import ResponseQueue, Slot, copy_tail
from raftkafka.listeners.held_bytes import LIGHT_BYTES
from raftkafka.model.fetch_memory import Reserved
from raftkafka.model.slices import pause
from raftkafka.ports.sender import Sender, Sending
from raftkafka.wire.session import Incoming

WRITE_MAX_BYTES: Final = 1 << 20
TRANSPORT_MAX_BYTES: Final = 64 << 10
"""While the transport holds more, responses stay in the queue: what the transport sends later is outside the budget."""
SENDER_MIN_BYTES: Final = LIGHT_BYTES
"""Writing fewer bytes takes less time than waking a thread and being woken by it."""
PROGRESS_EVERY_S: Final = 1.0


class Outlet:
    """`wake` asks the connection to call `send` again. The public attributes are read-only."""

    __slots__ = (
        "_is_tls",
        "_progress",
        "_responses",
        "_sender",
        "_sending",
        "_socket",
        "_transport",
        "_transport_max_bytes",
        "_wake",
        "backlog_bytes",
        "is_closed",
    )  # fmt: skip

    def __init__(
        self,
        responses: ResponseQueue,
        *,
        is_tls: bool,
        unsent_max_bytes: int,
        wake: Callable[[], None],
        sender: Sender | None,
    ) -> None:
        self._responses = responses
        self._is_tls = is_tls
        self._wake = wake
        self._sender = sender
        self._sending: Sending | None = None
        self._socket = -1  # the transport's descriptor, valid while the transport is not closing
        self._transport: asyncio.Transport | None = None
        self._progress: asyncio.TimerHandle | None = None
        self._transport_max_bytes = max(1, min(TRANSPORT_MAX_BYTES, unsent_max_bytes))
        self.backlog_bytes = 0
        """What the transport or the sender counts against the limit on unsent bytes: 0 unless responses must wait."""
        self.is_closed = False
        """True once no more responses are sent."""

    def attach(self, transport: asyncio.Transport) -> None:
        self._transport = transport
        if self._sender is not None and (socket := transport.get_extra_info("socket")) is not None:
            self._socket = socket.fileno()
        transport.set_write_buffer_limits(high=self._transport_max_bytes)

    def detach(self) -> None:
        """The connection is lost. `send` discards the responses from now on."""
        self.is_closed = True
        self._transport = None
        if self._progress is not None:
            self._progress.cancel()
        if self._sending is not None:
            self._sending.interrupt()

    @property
    def unsent_bytes(self) -> int:
        """The bytes that have left the queue, but not the process."""
        if self._transport is None:
            return 0
        return self._transport.get_write_buffer_size() or self.backlog_bytes

    def add_fetched(self, incoming: Incoming, frame: list[Any], reserved: Reserved | None, slot: Slot | None) -> None:
        """Put the response to a fetch into its slot, or else at the end of the queue."""
        if reserved is not None and self._sender is None and not self._is_tls and reserved.size_bytes > LIGHT_BYTES:
            # The memory of a fetch is released when the transport holds no more than the tail of its frame.
            copy_tail(frame, self._transport_max_bytes)
        if slot is None:
            self._responses.add(incoming, frame, reserved)
        else:
            self._responses.fill(slot, frame, reserved)

    def send(self) -> None:
        """Responses that are ready together leave together, and large ones in pieces. It may pause."""
        responses, transport = self._responses, self._transport
        if (
            self.backlog_bytes
            or self.is_closed
            or responses.reserved
            or responses.sendable_bytes > TRANSPORT_MAX_BYTES
            or transport is None
            or transport.is_closing()
        ):
            self._send_in_steps()
            return
        out: list[Any] = responses.take_all()
        transport.write(b"".join(out))

    def _send_in_steps(self) -> None:
        responses = self._responses
        while responses.sendable_bytes and (self.is_closed or not self.backlog_bytes):
            transport = self._transport
            if transport is None or self.is_closed or transport.is_closing():
                responses.take_all()
                return
            if responses.sendable_bytes >= SENDER_MIN_BYTES and self._hand_over(transport):
                return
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
        if self._sender is None:
            return False
        if transport.get_write_buffer_size():
            transport.set_write_buffer_limits(high=0)  # it pauses now, and resumes when it is empty
            return True
        responses = self._responses
        try:
            self._sending = self._sender(self._socket, responses.sendable, self._on_sent)
        except OSError:
            return False  # out of descriptors or threads; the transport needs neither
        self.backlog_bytes = responses.sendable_bytes
        responses.take_all()
        return True

    def _on_sent(self, unsent_bytes: int, failure: Exception | None) -> None:
        if unsent_bytes and failure is None:
            self._responses.note_progress()
            return
        self._sending, self.backlog_bytes = None, 0
        if failure is not None:
            self.abort()
            return
        self._responses.confirm_sent()
        if not self.is_closed:
            self._wake()
        elif self._transport is not None:
            self._transport.close()

    def pause_writing(self) -> None:
        self.backlog_bytes = self._transport_max_bytes
        if self._is_tls and self._progress is None:
            self._watch_progress(self.unsent_bytes)

    def _watch_progress(self, before_bytes: int) -> None:
        """A TLS transport resumes only when a whole write is sent. A slow client must not count as stalled until then."""
        self._progress = None
        if self.backlog_bytes and self._responses.reserved:
            unsent_bytes = self.unsent_bytes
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
            if self._sending is None:
                self._transport.close()

    def abort(self) -> None:
        self.is_closed = True
        if self._sending is not None:
            self._sending.interrupt()
        if self._transport is not None:
            self._transport.abort()
