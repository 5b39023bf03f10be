"""One client connection: its life from admission to close, its reading, and its job in the scheduler.

Layer 4. Invariants: a fault affects only its own connection. Received bytes are bounded. All work of a connection is one
job of `broker.turns`, so it does one thing at a time: while a request is paused, no other request is decoded and no
response is encoded. A read only wakes the job, so the requests of one loop iteration are served together.
"""

from __future__ import annotations

import asyncio
import logging
from typing import Final, cast

from raftkafka.broker.turns import turns
from raftkafka.listeners.clients.exchange import APPENDING, CLOSING, MUTED, Exchange
from raftkafka.listeners.clients.outlet import Outlet
from raftkafka.listeners.clients.read_budget import READ_MIN_BYTES
from raftkafka.listeners.clients.receive_ring import ReceiveRing
from raftkafka.listeners.clients.responses import ResponseQueue
from raftkafka.listeners.clients.surroundings import ConnectionSurroundings
from raftkafka.listeners.held_bytes import LIGHT_BYTES
from raftkafka.model.context import RequestContext
from raftkafka.model.hosts import host_of

_LOG: Final = logging.getLogger("raftkafka.network")


class ServerConnection(asyncio.BufferedProtocol):
    """Implements `exchange.Owner` and `held_bytes.Holder`."""

    __slots__ = (
        "_admitted", "_around", "_busy_poll", "_complaint", "_context", "_exchange", "_has_ended",
        "_is_changing", "_is_lost", "_job", "_loop", "_muted", "_muted_until", "_outlet", "_read_ahead_bytes",
        "_reads", "_responses", "_ring", "_stalled", "_timer", "_transport", "_turns", "_waits",
    )  # fmt: skip

    def __init__(self, surroundings: ConnectionSurroundings) -> None:
        settings = surroundings.settings
        self._around = surroundings
        self._loop = asyncio.get_running_loop()
        self._busy_poll = surroundings.busy_poll
        self._reads = surroundings.reads
        self._read_ahead_bytes = min(LIGHT_BYTES, settings.receive_ring_bytes // 2)
        self._context = RequestContext(listener=surroundings.listener, client_address="", cut=self.cut)
        self._ring = ReceiveRing(settings.receive_ring_bytes, surroundings.spare)
        self._responses = ResponseQueue()
        self._outlet = Outlet(
            self._responses,
            is_tls=surroundings.principal_of is not None,
            unsent_max_bytes=settings.unsent_max_bytes,
            wake=self.wake,
            sender=surroundings.sender,
        )
        self._exchange = Exchange(
            self, surroundings, self._context, ring=self._ring, responses=self._responses, outlet=self._outlet
        )
        self._waits = self._exchange.waits
        self._turns = turns()
        self._job = self._turns.job()
        self._transport: asyncio.Transport | None = None
        self._complaint = ""
        self._admitted = False
        self._stalled = False  # reading is paused
        self._has_ended = False  # the client sends no more
        self._is_lost = False  # the client has left, but its last requests are not dispatched or appended yet
        self._is_changing = False  # the job must end with `_change`
        self._muted: asyncio.TimerHandle | None = None  # reading resumes when it fires (KIP-219)
        self._muted_until = 0.0
        self._timer: asyncio.TimerHandle | None = None

    # Reading

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._ring.writable(self._reads.read_max_bytes, self._job.worker is not None)

    def buffer_updated(self, nbytes: int) -> None:
        if self._busy_poll is not None:
            self._busy_poll.woke()
        ring = self._ring
        ring.written(nbytes)
        if (nbytes >= READ_MIN_BYTES and not self._reads.spend(nbytes)) or ring.unread_bytes >= self._read_ahead_bytes:
            self._set_stalled(True)
            if ring.unread_bytes >= LIGHT_BYTES:
                self.report_held()
        self._turns.wake(self._job, self._serve)

    def _set_stalled(self, stalled: bool) -> None:
        if stalled == self._stalled or CLOSING in self._waits:
            return
        self._stalled = stalled
        if self._transport is None or self._has_ended or self._transport.is_closing():
            return
        if stalled:
            self._transport.pause_reading()
        else:
            self._transport.resume_reading()

    def mute(self) -> None:
        """Stop reading for the throttle time. Requests in flight are still answered."""
        seconds, self._context.throttled_s = self._context.throttled_s, 0.0
        at = self._loop.time() + seconds
        if self._muted is not None:
            if self._muted_until >= at:
                return
            self._muted.cancel()
        self._waits.add(MUTED)
        self._muted_until = at
        self._muted = self._loop.call_at(at, self._unmute)

    def _unmute(self) -> None:
        self._muted = None
        self._exchange.active_at = self._loop.time()
        self._exchange.resume(MUTED)

    def pause_writing(self) -> None:
        self._outlet.pause_writing()

    def resume_writing(self) -> None:
        self._outlet.resume_writing()

    # The job

    def wake(self) -> None:
        self._turns.wake(self._job, self._serve)

    def is_slice_over(self) -> bool:
        return self._turns.is_due()

    def on_login_step(self) -> None:
        self._is_changing = True
        self.wake()

    def _serve(self) -> None:
        exchange, responses = self._exchange, self._responses
        try:
            if exchange.answered:
                exchange.encode_answers()
            has_requests_left = self._ring.unread_bytes and exchange.take()
            if responses.bytes >= LIGHT_BYTES:
                self._outlet.send()
                self.report_held()
            elif responses.sendable_bytes:
                self._outlet.send()
        except Exception:  # noqa: BLE001 - a bug is logged and closes only this connection
            self.on_bug()
            has_requests_left = False
        if has_requests_left:
            if exchange.is_full():
                self._set_stalled(True)  # the end of each wait wakes the job
            else:
                self.wake()
        elif self._stalled and not self._job.is_woken:
            self._set_stalled(False)
            self.report_held()
        if self._is_changing and not self._job.is_woken:
            self._change(bool(has_requests_left))
        if self._busy_poll is not None and not self._turns.new and not responses.slots:
            self._busy_poll.rest()

    def on_bug(self) -> None:
        _LOG.exception("closing %s: its request failed by a fault of this node", self._context.client_address)
        self.abort()

    def _change(self, has_requests_left: bool) -> None:
        """Take the steps that wait until the job has done all that it can."""
        if self._has_ended and not has_requests_left:
            self._waits.add(CLOSING)
        if CLOSING in self._waits and not self._responses.sendable_bytes:
            self._outlet.close()
        if self._is_lost:
            self._let_go()
        elif self._context.is_node and self._turns is turns():
            # Replication and heartbeats must not queue behind the work of clients.
            self._turns = self._turns.reserved
            self._job = self._turns.job()
        self._is_changing = self._has_ended or self._is_lost or CLOSING in self._waits

    # Opening and closing

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # uvloop's transports have the interface of asyncio.Transport but do not inherit from it.
        transport = cast(asyncio.Transport, transport)
        around, context = self._around, self._context
        self._transport = transport
        peer = transport.get_extra_info("peername")
        context.client_host = host_of(peer)
        context.client_address = f"{peer[0]}:{peer[1]}" if isinstance(peer, tuple) else ""
        self._admitted = self._is_identified(transport) and around.admit(self, context.client_host)
        if not self._admitted:
            self._waits.add(CLOSING)
            transport.abort()
            return
        around.probe.connection_opened(around.listener)
        self._outlet.attach(transport)
        self._timer = self._loop.call_later(around.settings.handshake_timeout_ms / 1000, self._on_timer)
        if around.arrivals is not None:
            context.throttled_s = around.arrivals.delay_s(context.client_host)
            if context.throttled_s:
                self.mute()

    def _is_identified(self, transport: asyncio.Transport) -> bool:
        """With TLS, take the user from the client's certificate."""
        if self._around.principal_of is None:
            return True
        principal = self._around.principal_of(transport)
        if principal is None:
            reason = "no rule of ssl.principal.mapping.rules fits its certificate"
            self._exchange.authentication.refuse_certificate(reason)
            return False
        self._context.principal = principal
        return True

    def eof_received(self) -> bool:
        """A client that has only finished sending still gets the responses that are ready. TLS has no such state."""
        if self._around.principal_of is not None:
            return False
        self._has_ended = self._is_changing = True
        self.wake()
        return True

    def close(self) -> None:
        """Send the responses that are ready, then close."""
        if CLOSING in self._waits:
            return
        self._set_stalled(True)
        self._waits.add(CLOSING)
        self._is_changing = True
        if self._job.function is None and not self._responses.sendable_bytes:
            self._outlet.close()
        else:
            self.wake()

    def abort(self) -> None:
        self._waits.add(CLOSING)
        self._exchange.cancel_append()
        self._outlet.abort()

    def cut(self, reason: str) -> None:
        self.complain(logging.WARNING, reason)
        self.abort()
        self._exchange.drop_responses()

    def connection_lost(self, exc: Exception | None) -> None:
        self._outlet.detach()
        self._transport = None
        self._is_lost = self._is_changing = True
        self._let_go()

    def _let_go(self) -> None:
        """In the scheduler, because thousands of clients may leave at once, each with a waiting fetch."""
        self._turns.start(self._on_last_request)

    def _on_last_request(self) -> None:
        """A producer with acks=0 may close right after its last request. Until that is appended, the connection keeps
        counting against the limits, so that connecting again cannot queue more work.
        """
        if not self._is_lost or self._job.function is not None or APPENDING in self._waits:
            return
        around, context = self._around, self._context
        self._is_lost = False
        self._waits.add(CLOSING)
        for timer in (self._timer, self._muted):
            if timer is not None:
                timer.cancel()
        self._exchange.cancel_hold()
        self._exchange.drop_responses()
        if context.fetch_account is not None:
            context.fetch_account.close()
        while context.on_close:
            context.on_close.popitem()[1]()
        around.held.forget(self)
        if around.on_closed is not None:
            around.on_closed(context, self._complaint)
        if self._admitted:
            self._admitted = False
            around.probe.connection_closed(around.listener)
            if self._exchange.speaks_kafka:
                around.probe.kafka_connections(around.listener, -1)
            around.gone(self, context.client_host)

    def complain(self, level: int, reason: object) -> None:
        self._complaint = str(reason)
        context = self._context
        names = (context.client_id, *context.software) if self._exchange.speaks_kafka else ()
        client = " ".join([each for each in names if each])
        who = f"{context.client_address} ({client[:255]!r})" if client else context.client_address
        message = f"closing {who} on {self._around.listener}: {reason}"
        self._around.complaints.say(level, message, now=self._loop.time())

    def _on_timer(self) -> None:
        """One coarse timer serves the deadlines for the handshake and for idleness."""
        self._timer = None
        exchange = self._exchange
        has_request = exchange.has_request and not self._around.authentication_required
        if not has_request and exchange.authentication.state.user is None:
            self.complain(logging.INFO, "no request within the time for a handshake")
            self.abort()
            return
        left_s = idle_s = self._around.settings.idle_timeout_ms / 1000
        if not self._responses.slots and self._muted is None:
            left_s += exchange.active_at - self._loop.time()
        if left_s <= 0:
            _LOG.info("closing %s: idle for %g s", self._context.client_address, idle_s)
            self.abort()
            return
        self._timer = self._loop.call_later(left_s, self._on_timer)

    # Memory

    @property
    def held_bytes(self) -> int:
        # Fetched records have a budget of their own.
        reserved = 0 if self._context.fetch_account is None else self._context.fetch_account.held_bytes
        unsent = max(0, self._responses.bytes + self._outlet.unsent_bytes - reserved)
        return self._ring.unread_bytes + self._exchange.appending_bytes + unsent

    def report_held(self) -> None:
        if self._admitted:
            self._around.held.report(self, self.held_bytes)
