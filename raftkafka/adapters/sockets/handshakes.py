"""Runs the TLS handshakes of one port.

Invariant: an address has at most HANDSHAKES_PER_ADDRESS_MAX handshakes in progress, so one host cannot lock out others.
Further connections wait. The event loop does their cryptography, so only a few handshakes begin in each iteration.

A client whose first message has a *mark* of the port waits for no other client, even from its own address. Reading the
mark takes no cryptography.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
from asyncio.tasks import sleep
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from math import inf
from time import time
from typing import Final

from raftkafka.adapters.sockets.accepted import AcceptedSocket
from raftkafka.ports.tls import Stream, Tls, TlsStream

HANDSHAKES_MAX: Final = 1_024
HANDSHAKES_PER_ADDRESS_MAX: Final = 128
CONNECTIONS_MAX: Final = 8_192
CONNECTIONS_PER_ADDRESS_MAX: Final = 4_096
"""Connections that wait for their handshake or are in it. Each takes a descriptor, so further ones are closed."""
WAIT_TIMEOUTS: Final = 3
"""A connection waits at most this many handshake timeouts for its handshake to begin."""
STARTS_MAX: Final = 8
"""Handshakes that begin in one loop iteration. The answer to a client's first message takes 0.3 ms with an ECDSA key,
and several times that with an RSA key.
"""
SURPLUS_MAX: Final = 256
"""Connections above CONNECTIONS_MAX or that of their address, which may yet show a mark. A new one displaces the oldest."""
MARKED_MAX: Final = 64
"""Handshakes of marked clients in progress. Further ones wait like any other."""
PEEK_BYTES: Final = 1_024
"""OpenSSL puts the ALPN names before the key shares, in the first few hundred bytes."""

TOO_FAST: Final = "it exceeds connection_creation_rate or max.connection.creation.rate"
_REASONS: Final = {
    "HTTP_REQUEST": "it speaks HTTP, not HTTPS",
    "WRONG_VERSION_NUMBER": "it does not speak TLS; is it set to PLAINTEXT?",
    "RECORD_LAYER_FAILURE": "it does not speak TLS; is it set to PLAINTEXT?",
    "PACKET_LENGTH_TOO_LONG": "it does not speak TLS; is it set to PLAINTEXT?",
    "UNEXPECTED_EOF_WHILE_READING": "it closed the connection during the handshake",
    "PEER_DID_NOT_RETURN_A_CERTIFICATE": "it showed no certificate, and ssl.client.auth=required",
    "TLSV1_ALERT_UNKNOWN_CA": "it does not trust the certificate of this listener",
    "SSLV3_ALERT_BAD_CERTIFICATE": "it does not accept the certificate of this listener",
    "SSLV3_ALERT_CERTIFICATE_UNKNOWN": "it does not accept the certificate of this listener",
    "SSLV3_ALERT_CERTIFICATE_EXPIRED": "it says that the certificate of this listener has expired",
    "UNSUPPORTED_PROTOCOL": "it speaks only versions of TLS that ssl.enabled.protocols does not allow",
    "NO_SHARED_CIPHER": "it has no cipher suite in common with this listener",
}


def why_failed(error: BaseException) -> str:
    """The cause of a failed handshake, in one line."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"its certificate is refused: {error.verify_message}"
    if isinstance(error, ssl.SSLError):
        return _REASONS.get(error.reason or "", f"TLS handshake failed: {error.reason or error}")
    if isinstance(error, TimeoutError):
        return "no TLS handshake in time"
    # If the clients work, the peer is probably a port probe or a misconfigured tool.
    return "it closed the connection during the handshake"


class _RefusedError(Exception):
    """The connection gets no handshake, for this reason."""


class Handshakes:
    """The handshakes that wait or run. `refused` gets the address and cause of a failed one, and `delay_s` returns how
    long an address must wait for its handshake, or infinity to refuse it.
    """

    def __init__(
        self,
        tls: Tls,
        *,
        timeout_s: float,
        refused: Callable[[str, str], None],
        delay_s: Callable[[str], float] = lambda address: 0.0,
        marks: Sequence[bytes] = (),
    ) -> None:
        self._marks = marks
        self._marked = 0
        self._surplus: dict[AcceptedSocket, None] = {}
        self._tls = tls
        self._timeout_s = timeout_s
        self._refused = refused
        self._delay_s = delay_s
        self._loop = asyncio.get_running_loop()
        self._tasks: dict[asyncio.Task[None], AcceptedSocket] = {}
        self._addresses: Counter[str] = Counter()
        self._places = asyncio.Semaphore(HANDSHAKES_MAX)
        self._places_of: dict[str, asyncio.Semaphore] = {}
        self._starts = asyncio.Semaphore(STARTS_MAX)

    def begin(self, accepted: AcceptedSocket, start: Callable[[AcceptedSocket, Stream], None]) -> None:
        """Call `start` after the handshake, or close the socket. Until then, the client is unknown to the listener."""
        address = accepted.peer[0]
        if len(self._tasks) >= CONNECTIONS_MAX or self._addresses[address] >= CONNECTIONS_PER_ADDRESS_MAX:
            if not self._marks:
                accepted.close()
                self._refused(address, self._why_surplus(address))
                return
            if len(self._surplus) >= SURPLUS_MAX:
                del self._surplus[oldest := next(iter(self._surplus))]
                oldest.abort()
            self._surplus[accepted] = None
        self._addresses[address] += 1
        if address not in self._places_of:
            self._places_of[address] = asyncio.Semaphore(HANDSHAKES_PER_ADDRESS_MAX)
        task = self._loop.create_task(self._run(accepted, start))
        self._tasks[task] = accepted
        task.add_done_callback(self._on_done)
        accepted.on_abort = partial(self._on_displaced, task, address, accepted in self._surplus)

    def _why_surplus(self, address: str) -> str:
        return f"{self._addresses[address]} connections from this address wait for a TLS handshake"

    def _on_displaced(self, task: asyncio.Task[None], address: str, is_surplus: bool) -> None:
        task.cancel()
        short = "the node has no descriptor left for its TLS handshake (see ulimit -n)"
        self._refused(address, self._why_surplus(address) if is_surplus else short)

    def _on_done(self, task: asyncio.Task[None]) -> None:
        accepted = self._tasks.pop(task)
        address = accepted.peer[0]
        self._surplus.pop(accepted, None)
        self._addresses[address] -= 1
        if not self._addresses[address]:
            del self._addresses[address], self._places_of[address]
        if task.cancelled():
            accepted.close()
        elif (error := task.exception()) is not None:
            accepted.close()
            self._loop.call_exception_handler({"message": "a TLS handshake failed", "exception": error})

    async def _run(self, accepted: AcceptedSocket, start: Callable[[AcceptedSocket, Stream], None]) -> None:
        try:
            stream = await self._in_turn(accepted)
        except asyncio.CancelledError:
            accepted.close()  # a task that kept this error would be a cycle, through the timeout in its traceback
            return
        except _RefusedError as error:
            why = str(error)
        except OSError as error:
            why = why_failed(error)
        else:
            if not _resumes_expired_certificate(stream.tls):
                start(accepted, stream)
                return
            why = "its certificate is refused: certificate has expired"
        accepted.close()
        self._refused(accepted.peer[0], why)

    async def _in_turn(self, accepted: AcceptedSocket) -> TlsStream:
        address = accepted.peer[0]
        if self._marks and await self._shows_mark(accepted) and self._marked < MARKED_MAX:
            return await self._at_once(accepted)
        if accepted in self._surplus:
            raise _RefusedError(self._why_surplus(address))
        accepted.is_counted = True
        if (delay_s := self._delay_s(address)) == inf:
            raise _RefusedError(TOO_FAST)
        if delay_s > 0:
            await sleep(delay_s)
        async with asyncio.timeout(WAIT_TIMEOUTS * self._timeout_s) as limit, self._places_of[address], self._places:
            limit.reschedule(self._loop.time() + self._timeout_s)
            # Otherwise the first messages of all begun handshakes could arrive in one iteration.
            await _ready(accepted)
            limit.reschedule(None)
            await self._starts.acquire()
            self._loop.call_soon(self._starts.release)
            limit.reschedule(self._loop.time() + self._timeout_s)
            stream = self._tls.open_stream(accepted.socket)
            await _shake_hands(accepted, stream)
            return stream

    async def _shows_mark(self, accepted: AcceptedSocket) -> bool:
        async with asyncio.timeout(self._timeout_s):
            await _ready(accepted)
        first = accepted.socket.recv(PEEK_BYTES, socket.MSG_PEEK)
        return any(each in first for each in self._marks)

    async def _at_once(self, accepted: AcceptedSocket) -> TlsStream:
        self._surplus.pop(accepted, None)
        self._marked += 1
        try:
            async with asyncio.timeout(self._timeout_s):
                stream = self._tls.open_stream(accepted.socket)
                await _shake_hands(accepted, stream)
                return stream
        finally:
            self._marked -= 1

    def abort(self) -> None:
        for task in self._tasks:
            task.cancel()

    async def wait_ended(self) -> None:
        await asyncio.gather(*self._tasks, return_exceptions=True)


async def _shake_hands(accepted: AcceptedSocket, stream: TlsStream) -> None:
    while True:
        try:
            stream.shake_hands()
            break
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLError:
            with suppress(OSError):
                stream.flush()  # the alert tells the client why
            raise
        await _flush(accepted, stream)
        await _ready(accepted)
    with suppress(ConnectionError):  # the client may have sent its requests and left
        await _flush(accepted, stream)


async def _flush(accepted: AcceptedSocket, stream: TlsStream) -> None:
    while not stream.flush():
        await _ready(accepted, to_write=True)


async def _ready(accepted: AcceptedSocket, *, to_write: bool = False) -> None:
    ready = asyncio.Event()
    accepted.watch(None if to_write else ready.set, ready.set if to_write else None)
    try:
        await ready.wait()
    finally:
        accepted.watch(None, None)


def _resumes_expired_certificate(connection: ssl.SSLObject) -> bool:
    """OpenSSL does not verify a resumed session again, and each one yields the ticket for the next."""
    certificate = connection.getpeercert() if connection.session_reused else None
    return certificate is not None and ssl.cert_time_to_seconds(str(certificate["notAfter"])) < time()
