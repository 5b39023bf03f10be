"""Writes the responses of one connection to its transport, and closes the transport. Layer 4.

Invariant: while the transport is over its limit, responses stay in the queue, where they count against the budget.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from raftkafka.listeners.held_bytes import LIGHT_BYTES
from raftkafka.listeners.responses import ResponseQueue, Slot, copy_tail
from raftkafka.model.fetch_memory import Reserved
from raftkafka.model.slices import pause
from raftkafka.wire.native.codec import Buffer
from raftkafka.wire.session import Incoming

WRITE_MAX_BYTES: Final = 1 << 20
TLS_WRITE_MAX_BYTES: Final = 64 << 10
"""The size of one write. TLS encrypts all of it at once, and its buffer never shrinks."""
TRANSPORT_MAX_BYTES: Final = 64 << 10
"""While the transport holds more, responses stay in the queue: what the transport sends later is outside the budget."""


class Outlet:
    """`wake` asks the connection to call `send` again. The public attributes are read-only."""

    __slots__ = (
        "_is_tls", "_responses", "_transport", "_transport_max_bytes", "_wake", "_write_max_bytes", "backlog_bytes",
        "is_closed",
    )  # fmt: skip

    def __init__(
        self, responses: ResponseQueue, *, is_tls: bool, unsent_max_bytes: int, wake: Callable[[], None]
    ) -> None:
        self._responses = responses
        self._is_tls = is_tls
        self._wake = wake
        self._transport: asyncio.Transport | None = None
        self._write_max_bytes = TLS_WRITE_MAX_BYTES if is_tls else WRITE_MAX_BYTES
        self._transport_max_bytes = max(1, min(TRANSPORT_MAX_BYTES, unsent_max_bytes))
        self.backlog_bytes = 0
        """What the transport counts against the connection's limit on unsent bytes: 0 unless writing is paused."""
        self.is_closed = False
        """True once no more responses are sent."""

    def attach(self, transport: asyncio.Transport) -> None:
        self._transport = transport
        transport.set_write_buffer_limits(high=self._transport_max_bytes)

    def detach(self) -> None:
        """The connection is lost. `send` discards the responses from now on."""
        self.is_closed = True
        self._transport = None

    @property
    def unsent_bytes(self) -> int:
        """The bytes that have left the queue, but not the process."""
        return 0 if self._transport is None else self._transport.get_write_buffer_size()

    def add(self, incoming: Incoming, frame: list[Buffer], reserved: Reserved | None, slot: Slot | None) -> None:
        """Put a response into its slot, or else at the end of the queue."""
        # The memory of a fetch is released when the transport holds no more than the tail of its frame.
        if reserved is not None and not self._is_tls and reserved.size_bytes > LIGHT_BYTES:
            copy_tail(frame, self._transport_max_bytes)
        if slot is None:
            self._responses.add(incoming, frame, reserved)
        else:
            self._responses.fill(slot, frame, reserved)

    def send(self) -> None:
        """Responses that are ready together leave in one `writelines`, and large ones in pieces. It may pause."""
        responses = self._responses
        while responses.sendable_bytes and (self.is_closed or not self.backlog_bytes):
            out = responses.take(self._write_max_bytes)
            transport = self._transport
            if transport is None or self.is_closed or transport.is_closing():
                continue
            if len(out) == 1:
                transport.write(out[0])
            else:
                transport.writelines(out)
            if responses.reserved and not self.backlog_bytes:
                responses.confirm_sent()
            if responses.sendable_bytes:
                pause()

    def pause_writing(self) -> None:
        self.backlog_bytes = self._transport_max_bytes

    def resume_writing(self) -> None:
        self.backlog_bytes = 0
        self._responses.confirm_sent()
        self._wake()

    def close(self) -> None:
        """Close once the bytes that have left the queue are sent."""
        if not self.is_closed and self._transport is not None:
            self.is_closed = True
            self._transport.close()

    def abort(self) -> None:
        self.is_closed = True
        if self._transport is not None:
            self._transport.abort()
