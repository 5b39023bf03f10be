"""One listening socket: admits, tracks and closes its connections.

Layer 4. Invariant: connections never exceed the total or per-address limit; an excess connection is closed before it is
read. The servers of the native protocol and of the ZooKeeper port both use this class.
"""

from __future__ import annotations

import asyncio
import errno
import logging
import socket
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from ipaddress import IPv4Address, IPv6Address
from typing import Final, Generic, Protocol, TypeVar

from raftkafka._accepting import stop_accepting
from raftkafka.broker.access.audit import Refusals
from raftkafka.broker.access.audit import visitor as context_of
from raftkafka.listeners.log_limit import LimitedLog
from raftkafka.model.errors import StartupError
from raftkafka.model.hosts import address_of
from raftkafka.model.settings.address_limits import AddressLimit
from raftkafka.model.settings.values import Listener
from raftkafka.ports.tls import Tls

BACKLOG: Final = 1_024
STOP_TIMEOUT_S: Final = 1.0
EVERY_IPV4: Final = "0.0.0.0"


class Visitor(Protocol):
    """The methods that the socket needs to close a connection."""

    def close(self) -> None: ...
    def abort(self) -> None: ...


class Limits(Protocol):
    @property
    def connections_max(self) -> int: ...
    @property
    def connections_per_ip_max(self) -> int: ...


V = TypeVar("V", bound=Visitor)


class ListeningSocket(Generic[V]):
    """`log` gets one line per burst of refused connections. `setting` is named in the error if listening fails."""

    def __init__(
        self,
        *,
        listener: Listener,
        limits: Limits,
        log: logging.Logger,
        setting: str = "",
        overrides: Sequence[AddressLimit] = (),
    ) -> None:
        self._listener = listener
        self._limits = limits
        self._overrides = overrides
        self._limit_of: dict[IPv4Address | IPv6Address, int] = {}
        self._log = log
        self._complaints = LimitedLog(log)
        self._refusals = Refusals()
        self._said_first = f"{setting}: " if setting else ""
        self._inside: dict[V, None] = {}
        self._per_address: Counter[str] = Counter()
        self._full_logged = False
        self._server: asyncio.Server | None = None
        self._empty = asyncio.Event()
        self._closing = False

    async def open(
        self,
        make: Callable[[], asyncio.BaseProtocol],
        *,
        tls: Tls | None = None,
        handshake_timeout_s: float = 10,
        delay_s: Callable[[str], float] = lambda address: 0.0,
    ) -> None:
        """Listen. `make` creates the protocol of a connection, after the handshake if `tls` is given. `delay_s` returns
        how long an address must wait for that handshake.

        Raises:
            StartupError: the port is in use, the address is not local, or the host of an override is unknown.
        """
        self._closing = False
        self._limit_of = {ip: each.connections_max for each in self._overrides for ip in await _resolved(each.host)}
        port = self._listener.port
        # An empty host means all IPv4 and IPv6 interfaces. With port 0 they would get different ports, so use only
        # IPv4.
        host = self._listener.host or (None if port else EVERY_IPV4)
        loop = asyncio.get_running_loop()
        try:
            if tls is None:
                self._server = await loop.create_server(make, host, port, backlog=BACKLOG)
            else:
                self._server = await tls.serve(
                    make,
                    host,
                    port,
                    backlog=BACKLOG,
                    timeout_s=handshake_timeout_s,
                    refused=self._refused,
                    delay_s=delay_s,
                )
        except OSError as error:
            if error.errno == errno.EADDRINUSE:
                why = f"port {port} on {self._listener.host} is in use by another program"
            else:
                why = f"cannot listen on {self._listener.host}:{port}: {error.strerror or error}"
            raise StartupError(self._said_first + why) from error

    def _refused(self, address: str, why: str) -> None:
        now = asyncio.get_running_loop().time()
        self._complaints.say(logging.WARNING, f"refusing {address} on {self._listener}: {why}", now=now)
        self._refusals.login(context_of(self._listener.name, address), now, user="", mechanism="TLS", reason=why)

    @property
    def port(self) -> int:
        """The bound port, which the system chooses if the configured port is 0."""
        assert self._server is not None, "the server has not been started"
        return int(self._server.sockets[0].getsockname()[1])

    def __iter__(self) -> Iterator[V]:
        """The connections, the oldest first."""
        return iter(list(self._inside))

    def __len__(self) -> int:
        return len(self._inside)

    async def close(self) -> None:
        """Stop accepting, flush ready responses and close all connections. Returns within about a second."""
        if self._server is None:
            return
        self._closing = True
        await stop_accepting(self._server)
        for visitor in self:
            visitor.close()
        self._empty.clear()
        if self._inside:
            try:
                async with asyncio.timeout(STOP_TIMEOUT_S):
                    await self._empty.wait()
            except TimeoutError:
                for visitor in self:
                    visitor.abort()
        self._server = None

    def admit(self, visitor: V, address: str) -> bool:
        """Whether the connection from `address` is admitted. If so, the caller must call `left` when it closes."""
        if self._closing:
            return False  # accepted before `close`, but set up after it
        total, mine = len(self._inside), self._per_address[address]
        if total >= self._limits.connections_max or mine >= self._most_from(address):
            # A flood of connections must not flood the log.
            if not self._full_logged:
                self._full_logged = True
                self._log.warning(
                    "refusing a connection of %s on %s: %d are open, %d of them from there",
                    *(address, self._listener, total, mine),
                )
            return False
        self._inside[visitor] = None
        self._per_address[address] += 1
        return True

    def _most_from(self, host: str) -> int:
        usual = self._limits.connections_per_ip_max
        address = address_of(host) if self._limit_of else None
        return usual if address is None else self._limit_of.get(address.ip, usual)

    def left(self, visitor: V, address: str) -> None:
        self._inside.pop(visitor, None)
        self._per_address[address] -= 1
        if not self._per_address[address]:
            del self._per_address[address]
        self._full_logged = False
        if not self._inside:
            self._empty.set()


async def _resolved(host: str) -> list[IPv4Address | IPv6Address]:
    if (address := address_of(host)) is not None:
        return [address.ip]
    try:
        found = await asyncio.to_thread(socket.getaddrinfo, host, None)
    except OSError as error:
        raise StartupError(
            f"max.connections.per.ip.overrides: the host name {host} cannot be resolved; correct it or give its address"
        ) from error
    return [each.ip for *_, peer in found if (each := address_of(str(peer[0]))) is not None]
