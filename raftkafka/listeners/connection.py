"""One client connection: it decodes requests, dispatches them and sends the responses.

Layer 4. Invariants: a fault affects only its own connection. Requests in flight, received bytes and unsent bytes are
bounded. Responses leave in request order. All work of a connection is one job of `broker.turns`, so it does one thing at
a time: while a request is paused, no other request is read and no response is encoded.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from functools import partial
from typing import TYPE_CHECKING, Any, Final, cast

from raftkafka.broker.requests.pending import Pending
from raftkafka.broker.turns import turns
from raftkafka.listeners.authentication import SASL_APIS, ConnectionAuthentication
from raftkafka.listeners.held_bytes import LIGHT_BYTES
from raftkafka.listeners.hold import Hold
from raftkafka.listeners.outlet import Outlet
from raftkafka.listeners.read_budget import READ_MIN_BYTES
from raftkafka.listeners.receive_ring import ReceiveRing
from raftkafka.listeners.request_order import WRITES, is_same_api
from raftkafka.listeners.responses import ResponseQueue, Slot
from raftkafka.listeners.surroundings import ConnectionSurroundings
from raftkafka.model.api import Request, Response
from raftkafka.model.api.cluster import ApiVersions
from raftkafka.model.api.fetch import FetchResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError
from raftkafka.model.hosts import host_of
from raftkafka.model.slices import pause
from raftkafka.wire.native.versions import API_VERSIONS_RESPONSE
from raftkafka.wire.opening import speaks_kafka
from raftkafka.wire.session import Incoming, ServerSession, api_name

if TYPE_CHECKING:
    from raftkafka.wire.kafka.session import KafkaSession

_LOG: Final = logging.getLogger("raftkafka.network")

PARTS_WAITING_MAX: Final = 20_000
"""A connection stops reading when its unanswered requests have this many partitions and topics. Decoded, they take far
more memory than on the wire.
"""

_NONE: Final = ErrorCode.NONE
_ANSWERED_HERE: Final = SASL_APIS | {ApiVersions.api_key}


class ServerConnection(asyncio.BufferedProtocol):
    # Without slots, CPython reads the attributes of so large an object by a slower path.
    __slots__ = (
        "_active_at", "_address", "_admitted", "_answered", "_appending", "_appending_bytes", "_around",
        "_authentication", "_busy_poll", "_closing", "_complaint", "_context", "_established", "_hold",
        "_is_lost", "_is_tls", "_is_turn_due", "_job", "_logging_in", "_login", "_loop", "_merging", "_muted",
        "_muted_until", "_outlet", "_reads", "_responses", "_ring", "_session", "_settings", "_speaks_kafka", "_stalled", "_timer",
        "_transport", "_turn_scheduled", "_turns",
    )  # fmt: skip

    def __init__(self, surroundings: ConnectionSurroundings) -> None:
        self._around = surroundings
        self._settings = surroundings.settings
        self._loop = asyncio.get_running_loop()
        self._busy_poll = surroundings.busy_poll
        self._ring = ReceiveRing(self._settings.receive_ring_bytes)
        self._session: ServerSession | KafkaSession = ServerSession(
            request_max_bytes=surroundings.first_request_max_bytes
        )
        self._context = RequestContext(listener=surroundings.listener, client_address="", cut=self.cut)
        self._authentication = ConnectionAuthentication(surroundings, self._context, self._complain)
        self._login = self._authentication.state
        self._hold = Hold(surroundings.gate, self._context, resume=self._schedule_turn, give_up=self.close)
        self._appending: asyncio.Future[object] | None = None  # see `RequestContext.appending`
        self._appending_bytes = 0
        self._is_lost = False  # the client has left, but its last requests are not dispatched or appended yet
        self._logging_in = False
        self._transport: asyncio.Transport | None = None
        self._address = ""
        self._complaint = ""
        self._responses = ResponseQueue()
        self._answered: deque[Slot] = deque()  # their responses have arrived and are not encoded yet
        self._turns = turns()
        self._job = self._turns.job()
        self._reads = surroundings.reads
        self._is_tls = surroundings.principal_of is not None
        self._outlet = Outlet(
            self._responses,
            is_tls=self._is_tls,
            unsent_max_bytes=self._settings.unsent_max_bytes,
            wake=self._schedule_turn,
        )
        self._merging: KafkaSession | None = None
        self._admitted = False
        self._speaks_kafka = False
        self._stalled = False  # reading is paused and unread requests may wait in the ring
        self._muted: asyncio.TimerHandle | None = None  # reading resumes when it fires (KIP-219)
        self._muted_until = 0.0
        self._closing = False  # no more requests are dispatched
        self._turn_scheduled = False
        self._is_turn_due = False  # something has happened since the job began
        self._established = False
        self._active_at = self._loop.time()
        self._timer: asyncio.TimerHandle | None = None

    # The transport's side

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # uvloop's transports have the interface of asyncio.Transport but do not inherit from it.
        transport = cast(asyncio.Transport, transport)
        self._transport = transport
        peer = transport.get_extra_info("peername")
        self._address = host_of(peer)
        self._context.client_host = self._address
        self._context.client_address = f"{peer[0]}:{peer[1]}" if isinstance(peer, tuple) else ""
        principal_of = self._around.principal_of
        if principal_of is not None:
            principal = principal_of(transport)
            if principal is None:
                self._authentication.refuse_certificate("no rule of ssl.principal.mapping.rules fits its certificate")
                self._closing = True
                transport.abort()
                return
            self._context.principal = principal
        if not self._around.admit(self, self._address):
            self._closing = True
            transport.abort()
            return
        self._admitted = True
        self._around.probe.connection_opened(self._around.listener)
        self._outlet.attach(transport)
        self._timer = self._loop.call_later(self._settings.handshake_timeout_ms / 1000, self._on_timer)
        if self._around.arrivals is not None:
            self._context.throttled_s = self._around.arrivals.delay_s(self._address)
            if self._context.throttled_s:
                self._mute()

    def connection_lost(self, exc: Exception | None) -> None:
        self._outlet.detach()
        if self._appending is not None or self._job.function is not None or self._has_requests_left():
            # A producer with acks=0 may close right after its last request. The connection also keeps counting against
            # the limits, so that connecting again cannot queue more work.
            self._is_lost = True
            self._transport = None
            self._schedule_turn()
            return
        self._closing, self._is_lost = True, False
        for timer in (self._timer, self._muted):
            if timer is not None:
                timer.cancel()
        self._hold.cancel()
        self._drop_responses()
        if self._context.fetch_account is not None:
            self._context.fetch_account.close()
        self._around.held.forget(self)
        if self._around.on_closed is not None:
            self._around.on_closed(self._context, self._complaint)
        if self._admitted:
            self._admitted = False
            self._around.probe.connection_closed(self._around.listener)
            if self._speaks_kafka:
                self._around.probe.kafka_connections(self._around.listener, -1)
            self._around.gone(self, self._address)

    def eof_received(self) -> bool:
        """A client that has only finished sending still gets the responses that are ready. TLS has no such state."""
        if self._is_tls:
            return False
        self.close()
        return True

    def get_buffer(self, sizehint: int) -> memoryview:
        return self._ring.writable(self._reads.read_max_bytes, self._job.function is not None)

    def buffer_updated(self, nbytes: int) -> None:
        busy_poll = self._busy_poll
        if busy_poll is not None:
            busy_poll.woke()
        self._ring.written(nbytes)
        if self._job.function is not None or (nbytes >= READ_MIN_BYTES and not self._reads.spend(nbytes)):
            self._set_stalled(True)
            self._schedule_turn()
        elif not self._stalled and not self._turns.run(self._job, self._serve):
            self._set_stalled(True)
        if busy_poll is not None and not self._responses.slots:
            busy_poll.rest()
        if self._ring.unread_bytes >= LIGHT_BYTES:
            self._report_held()

    def pause_writing(self) -> None:
        self._outlet.pause_writing()

    def resume_writing(self) -> None:
        self._outlet.resume_writing()

    def close(self) -> None:
        """Send the responses that are ready, then close."""
        if self._closing:
            return
        self._set_stalled(True)
        self._closing = True
        if self._job.function is None and not self._answered and not self._responses.sendable_bytes:
            self._outlet.close()
        else:
            self._schedule_turn()

    def abort(self) -> None:
        self._closing = True
        if self._appending is not None:
            self._appending.cancel()
        self._outlet.abort()

    # Holder

    @property
    def held_bytes(self) -> int:
        unsent = self._outlet.unsent_bytes
        # Fetched records have a budget of their own.
        reserved = 0 if self._context.fetch_account is None else self._context.fetch_account.held_bytes
        return self._ring.unread_bytes + self._appending_bytes + max(0, self._responses.bytes + unsent - reserved)

    def cut(self, reason: str) -> None:
        self._complain(logging.WARNING, reason)
        self.abort()
        self._drop_responses()

    def _drop_responses(self) -> None:
        self._answered.clear()
        self._responses.drop()

    def _report_held(self) -> None:
        self._around.held.report(self, self.held_bytes)

    def _complain(self, level: int, reason: object) -> None:
        self._complaint = str(reason)
        context = self._context
        client = (
            " ".join([each for each in (context.client_id, *context.software) if each]) if self._speaks_kafka else ""
        )
        who = f"{context.client_address} ({client[:255]!r})" if client else context.client_address
        message = f"closing {who} on {self._around.listener}: {reason}"
        self._around.complaints.say(level, message, now=self._loop.time())

    # Requests

    def _full(self) -> bool:
        return (
            self._muted is not None
            or self._logging_in
            or self._appending is not None
            or self._hold.waiting is not None
            or self._responses.requests >= self._settings.in_flight_max
            or self._responses.parts >= PARTS_WAITING_MAX
            or self._responses.bytes + self._outlet.backlog_bytes >= self._settings.unsent_max_bytes
            or (
                self._speaks_kafka
                and len(self._responses.slots) > 0
                and (pending := self._responses.slots[-1].incoming.api_key) in WRITES
                and not is_same_api(self._ring.unread(), pending)
            )
        )

    def _has_requests_left(self) -> bool:
        """Whether received requests wait only for their turn."""
        return self._stalled and not self._closing and not self._full()

    def _schedule_turn(self) -> None:
        if self._job.function is not None:
            self._is_turn_due = True
        elif not self._turn_scheduled:
            self._turn_scheduled = True
            self._loop.call_soon(self._turn)

    def _turn(self) -> None:
        self._turn_scheduled = False
        if self._job.function is not None:
            self._is_turn_due = True
        elif self._is_lost and self._appending is None and not self._has_requests_left():
            self.connection_lost(None)
        elif self._admitted:
            if self._context.is_node and self._turns is turns():
                # Replication and heartbeats must not queue behind the work of clients.
                self._turns = self._turns.reserved
                self._job = self._turns.job()
            self._turns.run(self._job, self._serve)

    def _serve(self, takes_requests: bool = True) -> None:
        """The job of the connection. It never raises, because its caller may also serve other connections."""
        if takes_requests:
            self._is_turn_due = False
        try:
            if self._answered:
                self._encode_answers()
            if takes_requests and not self._closing:
                self._take()
            if self._responses.sendable_bytes:
                self._send()
        except Exception:  # noqa: BLE001 - a bug is logged and closes only this connection
            _LOG.exception("closing %s: its request failed by a fault of this node", self._context.client_address)
            self.abort()
        if self._closing and not self._answered and not self._responses.sendable_bytes:
            self._outlet.close()
        if (
            self._is_turn_due
            or (self._stalled and self._has_requests_left())
            or (self._is_lost and self._appending is None)
        ) and not self._turn_scheduled:
            self._turn_scheduled = True
            self._loop.call_soon(self._turn)

    def _take(self) -> None:
        """Dispatch the received requests within the limits and the slice, and pause or resume reading."""
        stalled = has_begun = False
        ring, context = self._ring, self._context
        if not self._session.opened and ring.unread_bytes:
            self._choose_protocol()
        while ring.unread_bytes and not self._closing:
            # A job that has paused is above level 0. Its slice is new, but its responses should not wait any longer.
            if self._full() or (has_begun and (self._job.level or self._turns.is_due())):
                stalled = True
                break
            has_begun = True
            if self._merging is not None:
                self._merging.merge_max = self._settings.in_flight_max - self._responses.requests
            try:
                received = self._session.receive(ring.unread(), limit=1)
            except ProtocolError as error:
                self._refuse(error)
                return
            if received.requests:
                incoming = received.requests[0]
                # First the session: even the wait of a held request would tell a stranger which topics exist.
                self._active_at = self._loop.time()
                if self._active_at >= self._login.served_until and not self._admits_without_session(incoming):
                    return
                if self._hold.keeps(incoming):
                    stalled = True
                    break
                # Dispatch before consuming the bytes: a Produce request holds views of them.
                self._answer(incoming)
            if received.consumed:
                ring.consume(received.consumed)
            if context.appending is not None:
                self._await_append(received.requests[0], received.consumed)
            if not received.requests and received.needed:
                ring.reserve(received.needed)
            if not received.consumed:
                break
        if stalled or self._stalled:
            self._set_stalled(stalled)

    def _await_append(self, incoming: Incoming, request_bytes: int) -> None:
        """Dispatch nothing until the handler has appended its copy of the request."""
        self._appending = cast("asyncio.Future[object]", self._context.appending)
        self._context.appending = None
        self._appending.add_done_callback(partial(self._on_appended, incoming))
        self._appending_bytes = request_bytes
        if request_bytes >= LIGHT_BYTES:
            self._report_held()

    def _on_appended(self, incoming: Incoming, done: asyncio.Future[object]) -> None:
        self._appending, self._appending_bytes = None, 0
        unanswered, self._context.unanswered = self._context.unanswered, _NONE
        if done.cancelled():
            self.close()
        elif (error := done.exception()) is not None:
            self._on_bug(incoming, error)
        elif unanswered is not _NONE and self._session.must_close(incoming, unanswered):
            self.close()
        if self._stalled or self._is_lost:
            self._schedule_turn()

    def _choose_protocol(self) -> None:
        names, request_max_bytes = self._around.names, self._session.request_max_bytes
        if names is not None and speaks_kafka(self._ring.unread()):
            if self._around.names_for is not None:
                names = self._around.names_for(self._context)
            # Loaded with the first Kafka client.
            from raftkafka.wire.kafka.session import KafkaSession

            self._session = KafkaSession(
                request_max_bytes=request_max_bytes, names=names, listener=self._around.listener
            )
            if self._around.merges_produce:
                self._merging = self._session
            self._context.software = ("", "")
            self._speaks_kafka = True
            self._around.probe.kafka_connections(self._around.listener, 1)

    def _set_stalled(self, stalled: bool) -> None:
        if stalled == self._stalled or self._closing:
            return
        self._stalled = stalled
        if self._transport is None or self._transport.is_closing():
            return
        if stalled:
            self._transport.pause_reading()
        else:
            self._transport.resume_reading()

    def _refuse(self, error: ProtocolError) -> None:
        self._around.probe.malformed_frame(self._around.listener)
        self._complain(logging.WARNING, error)
        self.close()

    def _answer(self, incoming: Incoming) -> None:
        around = self._around
        if incoming.client_id != self._context.client_id:
            self._context.client_id = incoming.client_id
        self._context.kafka_version = incoming.kafka_version
        self._context.requests = incoming.requests
        if not around.authentication_required:
            self._established = True
        request = incoming.request
        if request is None:
            assert incoming.error is not None
            self._ready(incoming, incoming.error)
            return
        if incoming.api_key in _ANSWERED_HERE:
            self._answer_here(incoming, request)
            return
        try:
            response = around.dispatch(self._context, request)
        except ApiError as error:
            self._ready(incoming, error)
        except Exception:  # noqa: BLE001 - a bug in a handler is logged and closes only this connection
            self._on_bug(incoming)
        else:
            if type(response) is Pending:
                self._await(incoming, response)
            elif response is not None:
                self._ready(incoming, response)  # type: ignore[arg-type]
            elif self._session.must_close(incoming, self._context.unanswered):
                self.close()
            self._context.unanswered = _NONE
            if self._context.throttled_s:
                self._mute()

    def _admits_without_session(self, incoming: Incoming) -> bool:
        """Otherwise the connection closes."""
        if self._authentication.needs_no_session(incoming):
            return True
        self._context.client_id = incoming.client_id
        if (error := self._authentication.refuse(incoming)) is not None:
            self._ready(incoming, error)
        self.close()
        return False

    def _mute(self) -> None:
        """Stop reading for the throttle time. Requests in flight are still answered."""
        seconds, self._context.throttled_s = self._context.throttled_s, 0.0
        at = self._loop.time() + seconds
        if self._muted is not None:
            if self._muted_until >= at:
                return
            self._muted.cancel()
        self._muted_until = at
        self._muted = self._loop.call_at(at, self._unmute)

    def _unmute(self) -> None:
        self._muted = None
        self._active_at = self._loop.time()
        self._schedule_turn()

    def _answer_here(self, incoming: Incoming, request: Request) -> None:
        if isinstance(request, ApiVersions):
            if request.client_software_name:
                self._context.software = request.client_software_name, request.client_software_version
            self._ready(incoming, API_VERSIONS_RESPONSE)
            return
        self._logging_in = True  # no other request is read meanwhile
        answer = Pending.of(self._authentication.answer(incoming, self._session))
        self._await(incoming, answer)
        answer.listen(self._on_login_step)

    def _on_login_step(self, done: Pending[Response]) -> None:
        self._logging_in = False
        if self._authentication.must_close:
            self.close()
        else:
            self._schedule_turn()

    # Responses

    def _await(self, incoming: Incoming, pending: Pending[Any]) -> None:
        pending.listen(partial(self._on_answer, self._responses.reserve(incoming, pending)))

    def _ready(self, incoming: Incoming, response: Response | ApiError, slot: Slot | None = None) -> None:
        """Encode a response into its slot, or else to the end of the queue."""
        try:
            frame = self._session.encode_response(incoming, response)
        except Exception as error:  # noqa: BLE001 - a response that cannot be written is a handler's bug like any other
            self._on_bug(incoming, error)
            return
        self._outlet.add(incoming, frame, response.reserved if type(response) is FetchResponse else None, slot)

    def _on_answer(self, slot: Slot, pending: Pending[Response]) -> None:
        """It dispatches no request, because its caller may be in the middle of changing a partition."""
        if pending.cancelled():
            self.close()  # if the node is stopping, this notifies the client
            return
        self._answered.append(slot)
        if self._job.function is not None or self._stalled or len(self._responses.slots) > 1:
            self._schedule_turn()  # other responses may share the send
            return
        self._turns.run(self._job, partial(self._serve, False))
        if self._busy_poll is not None:
            self._busy_poll.rest()

    def _encode_answers(self) -> None:
        answered, responses = self._answered, self._responses
        while answered:
            slot = answered.popleft()
            assert slot.pending is not None
            response: Response | ApiError
            try:
                response = slot.pending.result()
            except ApiError as error:
                response = error
            except Exception as error:  # noqa: BLE001 - a bug in a handler is logged and closes only this connection
                self._on_bug(slot.incoming, error)
                continue
            if self._context.throttled_s and not self._closing:
                self._mute()
            self._ready(slot.incoming, response, slot)
            if responses.bytes >= LIGHT_BYTES:
                self._report_held()
            if answered:
                pause()

    def _send(self) -> None:
        is_heavy = self._responses.bytes >= LIGHT_BYTES
        self._outlet.send()
        if is_heavy:
            self._report_held()

    def _on_bug(self, incoming: Incoming, error: BaseException | None = None) -> None:
        _LOG.error(
            "closing %s: its %s failed by a fault of this node",
            self._context.client_address,
            api_name(incoming.api_key),
            exc_info=error if error is not None else True,
        )
        self.close()

    # Deadlines: one coarse timer per connection

    def _on_timer(self) -> None:
        self._timer = None
        idle_s = self._settings.idle_timeout_ms / 1000
        if not self._established and self._login.user is None:
            self._complain(logging.INFO, "no request within the time for a handshake")
            self.abort()
            return
        left_s = (
            idle_s if self._responses.slots or self._muted is not None else self._active_at + idle_s - self._loop.time()
        )
        if left_s <= 0:
            _LOG.info("closing %s: idle for %g s", self._context.client_address, idle_s)
            self.abort()
            return
        self._timer = self._loop.call_later(left_s, self._on_timer)
