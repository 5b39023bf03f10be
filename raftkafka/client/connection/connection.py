"""One pipelined connection to a broker, driven by the sans-IO `wire.session.ClientSession`.

Invariants: responses resolve in request order. Every request ends with a response, a timeout or a closed connection.
While responses are pending, all requests of one loop iteration go out in one `writelines`. Records are not copied.
"""

from __future__ import annotations

import asyncio
import secrets
from asyncio.tasks import sleep
from collections import deque
from collections.abc import Callable
from functools import partial
from ssl import SSLCertVerificationError, SSLContext, SSLEOFError, SSLError
from typing import TYPE_CHECKING, Any, Final, cast

from raftkafka.client.connection.names import connect
from raftkafka.client.connection.refused_certificates import refused_certificate
from raftkafka.client.types import AuthenticationFailedError, NoTokenError
from raftkafka.model.api import Request, Response
from raftkafka.model.api.sasl import (
    CLUSTER_SECRET,
    SaslAuthenticate,
    SaslHandshake,
)
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError, RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.model.hosts import host_of
from raftkafka.model.ids import NodeId
from raftkafka.wire.busy_poll import BusyPoll
from raftkafka.wire.native.codec import Buffer
from raftkafka.wire.node_auth import NONCE_BYTES, Acting, NodeAuthClient, NodeIdentity, tls_mark
from raftkafka.wire.session import PREFACE, ClientSession

if TYPE_CHECKING:
    from raftkafka.client.connection.login import Login

SCRATCH_BYTES: Final = 32 << 10
RESPONSE_MAX_BYTES: Final = 128 << 20
WRITE_HIGH_WATER_BYTES: Final = 4 << 20
TIMEOUT_STEP_S: Final = 0.01
"""The resolution of the single timer that enforces a connection's timeouts."""
TOKEN_RETRY_S: Final = 1.0
"""How long one connection attempt retries a token issuer. It is short, because clients repeat their attempts."""


class ConnectionFailedError(RaftKafkaError):
    """The connection attempt was refused, timed out, found no route, or failed authentication."""


class ConnectionClosedError(RaftKafkaError):
    """The connection closed before the answer came; the request may have been carried out."""


class RequestTimedOutError(RaftKafkaError):
    """No answer in time; the request may have been carried out. The connection stays open."""


@frozen
class NodeCredentials:
    """Credentials for authentication between nodes. `expected` is the required peer; None accepts any node."""

    node_id: NodeId
    secret: bytes
    expected: NodeId | None = None
    cluster_id: str = ""
    acting: Acting | None = None


OnAnswer = Callable[[Response | RaftKafkaError], None]
"""Called once, with the response or an error."""


class _Pending:
    """A pending request. After a timeout it stays in the queue until its response arrives."""

    __slots__ = ("deadline", "tell", "told")

    def __init__(self, tell: OnAnswer, deadline: float) -> None:
        self.tell = tell
        self.deadline = deadline
        self.told = False

    def end(self, answer: Response | RaftKafkaError) -> None:
        if not self.told:
            self.told = True
            self.tell(answer)


def _settle(future: asyncio.Future[Any], answer: Response | RaftKafkaError) -> None:
    if future.done():
        return  # the caller has cancelled
    if not isinstance(answer, RaftKafkaError):
        future.set_result(answer)
        return
    future.set_exception(answer)
    if isinstance(answer, ConnectionClosedError):
        future.exception()  # mark as retrieved: asyncio must not log it if the caller is gone


def _current_task() -> asyncio.Task[None] | None:
    try:
        return asyncio.current_task()
    except RuntimeError:
        return None  # the loop has ended


_TLS_ALERT: Final = b"\x15\x03"


def _hint(received: memoryview) -> str:
    """Why a broker may close a connection before it has answered anything."""
    if bytes(received[:2]) == _TLS_ALERT:
        return " before any answer: it expects TLS there, see security_protocol"
    return " before any answer; it may expect TLS or a login there, see security_protocol"


def _refusal(error: BaseException) -> str | None:
    """Describe a permanent TLS failure; None if a retry may succeed."""
    if isinstance(error, SSLError) and not isinstance(error, SSLEOFError):
        return f"the TLS handshake failed: {error.reason or error}"
    return error.message if isinstance(error, AuthenticationFailedError) else None


class Connection(asyncio.BufferedProtocol):
    """Use `Connection.open`. `last_received_at` is loop time; `on_close` callbacks are called once, with the connection."""

    _scratch_bytes = SCRATCH_BYTES

    def __init__(
        self, *, client_id: str, response_max_bytes: int = RESPONSE_MAX_BYTES, busy_poll: BusyPoll | None = None
    ) -> None:
        self._client_id = client_id
        self._busy_poll = busy_poll
        self._session = ClientSession(response_max_bytes=response_max_bytes)
        self._loop = asyncio.get_running_loop()
        self._transport: asyncio.Transport | None = None
        self._scratch = memoryview(bytearray(self._scratch_bytes))
        self._own: memoryview | None = None  # the buffer of one frame that is larger than the scratch
        self._end = 0
        self.has_answered = False
        self._out: list[Buffer] = [PREFACE]
        self._out_bytes = len(PREFACE)
        self._flush_scheduled = False
        self._pending: deque[_Pending] = deque()
        self._correlation_id = 0
        self._timer: asyncio.TimerHandle | None = None
        self._timer_at = 0.0
        self._renewal: asyncio.Task[None] | None = None
        self._awaits_token = False
        self._writable: asyncio.Future[None] | None = None
        self._gone: asyncio.Future[None] = self._loop.create_future()
        self.closed = False
        self.close_reason = "closed"
        self.on_close: list[Callable[[Connection], None]] = []
        self.last_received_at = self._loop.time()

    @classmethod
    async def open(
        cls,
        host: str,
        port: int,
        *,
        client_id: str,
        connect_timeout_s: float = 10,
        node_auth: NodeCredentials | None = None,
        response_max_bytes: int = RESPONSE_MAX_BYTES,
        busy_poll: BusyPoll | None = None,
        tls: SSLContext | None = None,
        login: Login | None = None,
        in_a_hurry: bool = False,
    ) -> Connection:
        """Open a connection that is ready for requests, encrypted with `tls` and logged in with `login`.

        With `node_auth`, both sides authenticate as nodes, and `tls` gets the mark of the secret.
        For `in_a_hurry`, see `names.connect`.

        Raises:
            ConnectionFailedError: no connection within `connect_timeout_s`, no token, or the peer is not the expected node.
            AuthenticationFailedError: without `node_auth`, one side rejects the other's credentials, or an issuer refuses.
        """
        if node_auth is not None and tls is not None:
            tls.set_alpn_protocols([tls_mark(node_auth.secret)])
        connection: Connection | None = None
        try:
            async with asyncio.timeout(connect_timeout_s):
                _, connection = await connect(
                    lambda: cls(client_id=client_id, response_max_bytes=response_max_bytes, busy_poll=busy_poll),
                    host,
                    port,
                    tls=tls,
                    in_a_hurry=in_a_hurry,
                )
                if node_auth is not None:
                    await connection._authenticate(node_auth, timeout_s=connect_timeout_s)
                if login is not None:
                    await connection._log_in(login, timeout_s=connect_timeout_s)
        except (OSError, TimeoutError, RaftKafkaError) as error:
            if connection is not None:
                connection.abort()
            if isinstance(error, NoTokenError):
                kind = AuthenticationFailedError if error.is_final else ConnectionFailedError
                raise kind(str(error)) from error
            if node_auth is None and isinstance(error, SSLCertVerificationError):
                raise refused_certificate(host, port, error) from error
            if node_auth is None and (refusal := _refusal(error)) is not None:
                raise AuthenticationFailedError(f"{host}:{port}: {refusal}") from error
            reason = str(error)
            if not reason and connection is not None and connection._awaits_token:
                reason = f"the token provider has not returned within {connect_timeout_s:g} s"
            elif not reason:
                closed = "closed by the broker during the TLS handshake; it may not use TLS, see security_protocol"
                late = isinstance(error, TimeoutError)
                reason = f"no answer within {connect_timeout_s:g} s" if late or tls is None else closed
            raise ConnectionFailedError(f"cannot connect to {host}:{port}: {reason}") from error
        except BaseException:
            if connection is not None:
                connection.abort()
            raise
        return connection

    @property
    def local_host(self) -> str:
        """The address from which the open connection comes. Behind NAT the broker sees another."""
        return "" if self._transport is None else host_of(self._transport.get_extra_info("sockname"))

    async def _authenticate(self, credentials: NodeCredentials, *, timeout_s: float) -> None:
        handshake = await self.request(SaslHandshake(mechanism=CLUSTER_SECRET), timeout_s=timeout_s)
        if handshake.error_code is not ErrorCode.NONE:
            raise ProtocolError("the other side does not authenticate nodes")
        client = NodeAuthClient(
            secret=credentials.secret,
            node_id=credentials.node_id,
            nonce=secrets.token_bytes(NONCE_BYTES),
            expected=credentials.expected,
            identity=NodeIdentity(cluster_id=credentials.cluster_id),
            acting=credentials.acting,
        )
        challenge = await self._exchange(client.first(), timeout_s=timeout_s)
        _, proof = client.on_challenge(challenge)
        await self._exchange(proof, timeout_s=timeout_s)

    async def _log_in(self, login: Login, *, timeout_s: float) -> None:
        from raftkafka.client.connection.login import RENEWED_AT

        self._awaits_token = True
        await login.prepare(retry_s=TOKEN_RETRY_S, timeout_s=timeout_s)
        self._awaits_token = False
        login.check_offered(await self.request(SaslHandshake(mechanism=login.mechanism), timeout_s=timeout_s))
        lifetime_ms = await login.authenticate(
            lambda message: self.request(SaslAuthenticate(auth_bytes=message), timeout_s=timeout_s)
        )
        if lifetime_ms:
            delay_s = lifetime_ms / 1000 * RENEWED_AT
            self._renewal = self._loop.create_task(self._renew_login(login, delay_s, timeout_s))

    async def _renew_login(self, login: Login, delay_s: float, timeout_s: float) -> None:
        await sleep(delay_s)
        try:
            await self._log_in(login, timeout_s=timeout_s)
        except Exception as error:  # noqa: BLE001 - no caller awaits this task
            # The broker would close the connection soon anyway. The next connection attempt reports the cause.
            self._fail(f"the login could not be renewed: {error}")
            self.abort()

    async def _exchange(self, message: bytes, *, timeout_s: float) -> bytes:
        answer = await self.request(SaslAuthenticate(auth_bytes=message), timeout_s=timeout_s)
        if answer.error_code is not ErrorCode.NONE:
            raise ApiError(answer.error_code, answer.error_message or "authentication failed")
        return answer.auth_bytes

    def request[Reply: Response](self, request: Request[Reply], *, timeout_s: float = 30) -> asyncio.Future[Reply]:
        """Send without blocking and return a future of the response. Responses arrive in request order.

        The request's buffers are not copied: do not modify them until the response arrives. The future fails with
        ApiError (the broker returned an error), RequestTimedOutError or ConnectionClosedError.
        """
        future: asyncio.Future[Reply] = self._loop.create_future()
        if self.closed:
            future.set_exception(ConnectionClosedError(self.close_reason))
        else:
            self.ask(request, timeout_s=timeout_s, on_answer=partial(_settle, future))
        return future

    def ask(self, request: Request, *, timeout_s: float, on_answer: OnAnswer) -> None:
        """Like `request`, but call `on_answer` in the loop iteration that receives the response, one sooner.

        Raises:
            ConnectionClosedError: the connection is closed; `on_answer` is not called.
        """
        if self.closed:
            raise ConnectionClosedError(self.close_reason)
        correlation_id = self._correlation_id
        frame = self._session.encode_request(correlation_id, self._client_id, request)
        if self._pending or self._out or self._transport is None or self._transport.is_closing():
            self._write(frame)
        else:
            # Nothing is in flight: waiting for the next loop iteration would only add latency.
            self._transport.writelines(frame)
            if self._busy_poll is not None:
                self._busy_poll.rest()
        self._correlation_id = (correlation_id + 1) & 0xFFFFFFFF
        deadline = self._loop.time() + timeout_s
        self._pending.append(_Pending(on_answer, deadline))
        if self._timer is None or deadline < self._timer_at:
            self._arm(deadline)

    def send(self, request: Request) -> None:
        """Send a request that has no response (Produce with acks=0).

        Raises:
            ConnectionClosedError: the connection is closed. Buffered bytes may also be lost if it closes later.
        """
        if self.closed:
            raise ConnectionClosedError(self.close_reason)
        self._write(self._session.encode_request(self._correlation_id, self._client_id, request, expect_answer=False))
        self._correlation_id = (self._correlation_id + 1) & 0xFFFFFFFF

    @property
    def unsent_bytes(self) -> int:
        """Bytes that the kernel has not taken yet."""
        return self._out_bytes + (0 if self._transport is None else self._transport.get_write_buffer_size())

    @property
    def in_flight(self) -> int:
        """Requests without an answer, those that have timed out included."""
        return len(self._pending)

    async def drain(self) -> None:
        """Wait until less than WRITE_HIGH_WATER_BYTES are unsent.

        Raises:
            ConnectionClosedError: the connection closed meanwhile.
        """
        self._flush()
        if self._writable is not None:
            await asyncio.shield(self._writable)
        if self.closed:
            raise ConnectionClosedError(self.close_reason)

    async def close(self) -> None:
        """Flush buffered bytes, then close. Pending futures fail with ConnectionClosedError."""
        if not self.closed:
            self._flush()
            self._fail("closed by this side")
            if self._transport is not None:
                self._transport.close()
        try:
            async with asyncio.timeout(1):
                await asyncio.shield(self._gone)
        except TimeoutError:
            # The peer is not reading: drop the unsent bytes.
            self.abort()

    def abort(self) -> None:
        """Close at once; unsent bytes are dropped."""
        self._fail("closed by this side")
        if self._transport is not None:
            self._transport.abort()

    # Writing

    def _write(self, frame: list[Buffer]) -> None:
        self._out.extend(frame)
        for buffer in frame:
            self._out_bytes += len(buffer)
        if not self._flush_scheduled:
            self._flush_scheduled = True
            self._loop.call_soon(self._flush)

    def _flush(self) -> None:
        self._flush_scheduled = False
        if self._out and self._transport is not None and not self._transport.is_closing():
            out, self._out, self._out_bytes = self._out, [], 0
            self._transport.writelines(out)

    def pause_writing(self) -> None:
        self._writable = self._loop.create_future()

    def resume_writing(self) -> None:
        if self._writable is not None:
            self._writable.set_result(None)
            self._writable = None

    # Reading

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # uvloop's transports implement the interface of asyncio.Transport without subclassing it.
        transport = cast(asyncio.Transport, transport)
        self._transport = transport
        transport.set_write_buffer_limits(high=WRITE_HIGH_WATER_BYTES)
        self._flush()

    def get_buffer(self, sizehint: int) -> memoryview:
        buffer = self._scratch if self._own is None else self._own
        return buffer[self._end :]

    def buffer_updated(self, nbytes: int) -> None:
        self.last_received_at = self._loop.time()
        if self._busy_poll is not None:
            self._busy_poll.woke()
        self._end += nbytes
        try:
            if self._own is not None:
                self._on_own_frame(self._own)
            else:
                self._on_scratch()
        except ProtocolError as error:
            self._broken(error)

    def _broken(self, error: ProtocolError) -> None:
        self._fail(f"the broker broke the protocol: {error}")
        if self._transport is not None:
            self._transport.abort()

    def _on_own_frame(self, own: memoryview) -> None:
        if self._end < len(own):
            return
        self._own, self._end = None, 0
        self._on_whole_frame(own)

    def _on_whole_frame(self, frame: memoryview) -> None:
        self._resolve(frame, stable=True)

    def _on_scratch(self) -> None:
        consumed, needed = self._resolve(self._scratch[: self._end], stable=False)
        rest = self._end - consumed
        if needed > self._scratch_bytes:
            # The length was checked against the limit; the frame gets a buffer that its records may keep as views.
            own = self._frame_buffer(needed)
            own[:rest] = self._scratch[consumed : self._end]
            self._own = own
        elif consumed and rest:
            self._scratch[:rest] = self._scratch[consumed : self._end]
        self._end = rest

    def _frame_buffer(self, size: int) -> memoryview:
        return memoryview(bytearray(size))

    def _resolve(self, view: memoryview, *, stable: bool) -> tuple[int, int]:
        answers, consumed, needed = self._session.receive(view, stable=stable)
        self.has_answered = self.has_answered or bool(answers)
        for answer in answers:
            if not self._pending:
                break  # the callback of the previous response closed the connection
            self._pending.popleft().end(answer.response)
        return consumed, needed

    # Completing requests and closing the connection

    def _arm(self, deadline: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer_at = max(deadline, self._loop.time() + TIMEOUT_STEP_S)
        self._timer = self._loop.call_at(self._timer_at, self._expire)

    def _expire(self) -> None:
        self._timer = None
        now = self._loop.time()
        earliest = None
        for pending in self._pending:
            if pending.told:
                continue
            if pending.deadline <= now:
                pending.end(RequestTimedOutError("no answer in time"))
            elif earliest is None or pending.deadline < earliest:
                earliest = pending.deadline
        if earliest is not None and not self.closed:
            self._arm(earliest)

    def connection_lost(self, exc: Exception | None) -> None:
        reason = f"the connection was lost: {exc}" if exc is not None else "closed by the broker"
        if not self.has_answered:
            reason += _hint(self._scratch[: self._end])
        self._fail(reason)
        if not self._gone.done():
            self._gone.set_result(None)

    def _fail(self, reason: str) -> None:
        if self.closed:
            return
        self.closed, self.close_reason = True, reason
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._renewal is not None and self._renewal is not _current_task():
            self._renewal.cancel()
        pending, self._pending = self._pending, deque()
        for one in pending:
            one.end(ConnectionClosedError(reason))
        self.resume_writing()
        for callback in self.on_close:
            callback(self)
