"""Listens on a port, and gives each connection a transport and a protocol.

This module accepts connections itself, because the event loop limits neither descriptors nor handshakes, does not report
why a handshake failed, and ends connections differently with and without TLS.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import socket
from collections.abc import Callable
from contextlib import ExitStack
from typing import Final

from raftkafka.adapters.sockets.accepted import AcceptedSocket, SocketGroup
from raftkafka.adapters.sockets.budget import SocketBudget
from raftkafka.adapters.sockets.handshakes import Handshakes
from raftkafka.adapters.sockets.plain_stream import PlainStream
from raftkafka.adapters.sockets.transport import SocketTransport
from raftkafka.ports.tls import Stream

_log = logging.getLogger("raftkafka.network")

BACKLOG: Final = 1_024
ACCEPTS_PER_TURN: Final = 16
_PAUSE_S: Final = 0.1
"""The pause after a failed accept, which means that the process is out of descriptors."""

Factory = Callable[[], asyncio.BaseProtocol]
type Server = "SocketServer | asyncio.Server"


async def listen(
    factory: Factory, host: str, port: int, *, handshakes: Handshakes | None = None, budget: SocketBudget | None = None
) -> Server:
    """Listen on every address of `host`, or on all interfaces if it is empty. Raises OSError.

    Without a `budget`, only handshakes are limited, and the protocols must limit their own number.
    """
    # With port 0, IPv4 and IPv6 would get different ports, so use only IPv4.
    wanted = host or (None if port else "0.0.0.0")
    loop = asyncio.get_running_loop()
    if handshakes is None and type(loop).add_reader is asyncio.AbstractEventLoop.add_reader:
        return await loop.create_server(factory, wanted, port)  # a simulated loop has no descriptors
    return SocketServer(_bound_sockets(wanted, port), factory, handshakes, budget)


class SocketServer:
    """The subset of `asyncio.Server` that listeners use."""

    def __init__(
        self, sockets: list[socket.socket], factory: Factory, handshakes: Handshakes | None, budget: SocketBudget | None
    ) -> None:
        self.sockets = tuple(sockets)
        self._factory = factory
        self._handshakes = handshakes
        self._admits_all = budget is None
        self._group = SocketGroup(SocketBudget(only_reserve=True) if budget is None else budget)
        self._loop = asyncio.get_running_loop()
        for each in sockets:
            self._watch(each)

    def _watch(self, listening: socket.socket) -> None:
        if not self._group.is_closed:
            self._loop.add_reader(listening.fileno(), self._accept, listening)

    def _accept(self, listening: socket.socket) -> None:
        for _ in range(ACCEPTS_PER_TURN):
            try:
                accepted = AcceptedSocket(*listening.accept(), self._group)
            except BlockingIOError, InterruptedError, ConnectionAbortedError:
                return
            except OSError as error:
                _log.error("cannot accept a connection: %s", error.strerror)
                self._loop.remove_reader(listening.fileno())
                self._loop.call_later(_PAUSE_S, self._watch, listening)
                return
            if self._handshakes is None:
                self._start(accepted, PlainStream(accepted.socket))
            else:
                self._handshakes.begin(accepted, self._start)
            self._group.budget.enforce()  # last, so that a refused client displaces no other socket
            if not self._group.budget.room:
                return  # in the small reserve, each socket must be served before newer ones displace it

    def _start(self, accepted: AcceptedSocket, stream: Stream) -> None:
        if self._admits_all:
            accepted.admit()
        SocketTransport(accepted, stream).start(self._factory)

    def close(self) -> None:
        """Stop listening and abort pending handshakes. Established connections stay open."""
        if self._group.is_closed:
            return
        for each in self.sockets:
            self._loop.remove_reader(each.fileno())
            each.close()
        if self._handshakes is not None:
            self._handshakes.abort()
        self._group.close()

    async def wait_closed(self) -> None:
        if self._handshakes is not None:
            await self._handshakes.wait_ended()


def _bound_sockets(host: str | None, port: int) -> list[socket.socket]:
    found = socket.getaddrinfo(host, port, type=socket.SOCK_STREAM, flags=socket.AI_PASSIVE)
    sockets: list[socket.socket] = []
    with ExitStack() as on_failure:
        for family, kind, protocol, _, address in dict.fromkeys(found):
            try:
                one = on_failure.enter_context(socket.socket(family, kind, protocol))
            except OSError:
                continue  # the system has no IPv6
            sockets.append(one)
            one.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            if family == socket.AF_INET6:
                one.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
            one.setblocking(False)
            one.bind(address)
            one.listen(BACKLOG)
        if not sockets:
            raise OSError(errno.EAFNOSUPPORT, "the system cannot create a socket for this address")
        on_failure.pop_all()
    return sockets
