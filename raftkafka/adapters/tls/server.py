"""A listening socket whose connections begin with a TLS handshake. Layer 4.

This module accepts connections itself, because the event loop neither limits handshakes nor reports why one failed.
Invariant: an address has at most HANDSHAKES_PER_ADDRESS_MAX handshakes in progress, so one host cannot lock out others.
Further connections wait. The event loop does their cryptography, so only a few handshakes begin in each iteration.
"""

from __future__ import annotations

import asyncio
import logging
import socket
import ssl
from asyncio.tasks import sleep
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from time import time
from typing import Final

from raftkafka.adapters.tls.stream import PIECE_BYTES, TlsStream, open_stream
from raftkafka.adapters.tls.transport import AcceptedSocket, TlsTransport

_log = logging.getLogger("raftkafka.network")

HANDSHAKES_MAX: Final = 1_024
HANDSHAKES_PER_ADDRESS_MAX: Final = 128
CONNECTIONS_MAX: Final = 8_192
CONNECTIONS_PER_ADDRESS_MAX: Final = 4_096
"""Connections that wait for their handshake or are in it. Each takes a descriptor, so further ones are closed."""
WAIT_TIMEOUTS: Final = 3
"""A connection waits at most this many handshake timeouts for its handshake to begin."""
ACCEPTS_PER_TURN: Final = 64
STARTS_MAX: Final = 8
"""Handshakes that begin in one loop iteration. The answer to a client's first message takes 0.3 ms with an ECDSA key,
and several times that with an RSA key.
"""
_PAUSE_S: Final = 0.1
"""The pause after a failed accept, which means that the process is out of descriptors."""

Factory = Callable[[], asyncio.BaseProtocol]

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
    return "it closed the connection during the handshake"


class TlsServer:
    """The subset of `asyncio.Server` that listeners use. `context` is called before each handshake, and `refused` gets
    the address and cause of a failed one.
    """

    def __init__(
        self,
        sockets: list[socket.socket],
        factory: Factory,
        *,
        context: Callable[[], ssl.SSLContext],
        timeout_s: float,
        refused: Callable[[str, str], None],
        delay_s: Callable[[str], float] = lambda address: 0.0,
    ) -> None:
        self._delay_s = delay_s
        self.sockets = tuple(sockets)
        self._factory = factory
        self._context = context
        self._timeout_s = timeout_s
        self._refused = refused
        self._loop = asyncio.get_running_loop()
        self._handshakes: set[asyncio.Task[None]] = set()
        self._addresses: Counter[str] = Counter()
        self._places = asyncio.Semaphore(HANDSHAKES_MAX)
        self._places_of: dict[str, asyncio.Semaphore] = {}
        self._starts = asyncio.Semaphore(STARTS_MAX)
        self._shared = memoryview(bytearray(PIECE_BYTES))
        for each in sockets:
            self._loop.add_reader(each, self._accept, each)

    def _accept(self, listening: socket.socket) -> None:
        for _ in range(ACCEPTS_PER_TURN):
            try:
                connection, peer = listening.accept()
            except (BlockingIOError, InterruptedError, ConnectionAbortedError):
                return
            except OSError as error:
                _log.error("cannot accept a connection: %s", error.strerror)
                self._loop.remove_reader(listening)
                self._loop.call_later(_PAUSE_S, self._go_on, listening)
                return
            address = str(peer[0])
            if len(self._handshakes) >= CONNECTIONS_MAX or self._addresses[address] >= CONNECTIONS_PER_ADDRESS_MAX:
                connection.close()
                self._refused(
                    address, f"{self._addresses[address]} connections from this address wait for a TLS handshake"
                )
                continue
            connection = AcceptedSocket(connection)
            connection.setblocking(False)
            self._addresses[address] += 1
            if address not in self._places_of:
                self._places_of[address] = asyncio.Semaphore(HANDSHAKES_PER_ADDRESS_MAX)
            task = self._loop.create_task(self._admit(connection, peer))
            self._handshakes.add(task)
            task.add_done_callback(self._handshakes.discard)

    def _go_on(self, listening: socket.socket) -> None:
        if listening.fileno() >= 0:
            self._loop.add_reader(listening, self._accept, listening)

    async def _admit(self, connection: AcceptedSocket, peer: tuple[object, ...]) -> None:
        address = str(peer[0])
        try:
            # On macOS this fails if the client has already reset the connection.
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if (delay_s := self._delay_s(address)) > 0:
                await sleep(delay_s)
            async with (
                asyncio.timeout(WAIT_TIMEOUTS * self._timeout_s) as limit,
                self._places_of[address],
                self._places,
            ):
                limit.reschedule(self._loop.time() + self._timeout_s)
                # Otherwise the first messages of all begun handshakes could arrive in one iteration.
                await self._ready(connection)
                limit.reschedule(None)
                await self._starts.acquire()
                self._loop.call_soon(self._starts.release)
                limit.reschedule(self._loop.time() + self._timeout_s)
                stream = open_stream(connection, self._context())
                await self._shake_hands(connection, stream)
                transport = TlsTransport(connection, stream, self._shared, peer)
        except (OSError, TimeoutError) as error:
            connection.close()
            self._refused(address, why_failed(error))
        except asyncio.CancelledError:
            connection.close()
            raise
        else:
            self._start(transport, address)
        finally:
            self._addresses[address] -= 1
            if not self._addresses[address]:
                del self._addresses[address], self._places_of[address]

    async def _shake_hands(self, connection: socket.socket, stream: TlsStream) -> None:
        while True:
            try:
                stream.shake_hands()
                is_done = True
            except ssl.SSLWantReadError:
                is_done = False
            except ssl.SSLError:
                with suppress(OSError):
                    stream.flush()  # the alert tells the client why
                raise
            while not stream.flush():
                await self._ready(connection, to_write=True)
            if is_done:
                return
            await self._ready(connection)

    async def _ready(self, connection: socket.socket, *, to_write: bool = False) -> None:
        loop, ready, descriptor = self._loop, asyncio.Event(), int(connection.fileno())
        (loop.add_writer if to_write else loop.add_reader)(descriptor, ready.set)
        try:
            await ready.wait()
        finally:
            (loop.remove_writer if to_write else loop.remove_reader)(descriptor)

    def _start(self, transport: TlsTransport, address: str) -> None:
        """The protocol is created only now. Until then, the client has no buffer and is unknown to the listener."""
        if _resumes_expired_certificate(transport.get_extra_info("ssl_object")):
            self._refused(address, "its certificate is refused: certificate has expired")
            transport.abort()
        else:
            transport.start(self._factory)

    def close(self) -> None:
        """Stop listening and abort pending handshakes. Established connections stay open."""
        for each in self.sockets:
            self._loop.remove_reader(each)
            each.close()
        for task in self._handshakes:
            task.cancel()

    async def wait_closed(self) -> None:
        await asyncio.gather(*self._handshakes, return_exceptions=True)


def _resumes_expired_certificate(connection: ssl.SSLObject) -> bool:
    """OpenSSL does not verify a resumed session again, and each one yields the ticket for the next."""
    certificate = connection.getpeercert() if connection.session_reused else None
    return certificate is not None and ssl.cert_time_to_seconds(str(certificate["notAfter"])) < time()


def bound_sockets(host: str | None, port: int, backlog: int) -> list[socket.socket]:
    """Listen on every address of `host`, or on all interfaces if it is None. Raises OSError."""
    found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
    sockets: list[socket.socket] = []
    try:
        for family, kind, protocol, _, address in dict.fromkeys(found):
            try:
                one = socket.socket(family, kind, protocol)
            except OSError:
                continue  # the system has no IPv6
            sockets.append(one)
            one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            if family == socket.AF_INET6:
                one.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            one.setblocking(False)
            one.bind(address)
            one.listen(backlog)
    except OSError:
        for each in sockets:
            each.close()
        raise
    return sockets
