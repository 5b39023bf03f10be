"""One listening socket: admits, tracks and closes its connections.

The listeners for clients and the ZooKeeper port both use this class.
"""

from __future__ import annotations

import asyncio
import errno
import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Final

from raftkafka.adapters.sockets.handshakes import TOO_FAST, Handshakes
from raftkafka.adapters.sockets.server import Server, listen
from raftkafka.adapters.sockets.transport import SocketTransport
from raftkafka.broker.access.audit import Refusals
from raftkafka.broker.access.audit import visitor as context_of
from raftkafka.listeners.admission import Admission, Closable
from raftkafka.listeners.complaints import complaint_log
from raftkafka.model.errors import StartupError
from raftkafka.model.limited_log import LimitedLog
from raftkafka.ports.tls import Tls
from raftkafka.settings.values import Listener

STOP_TIMEOUT_S: Final = 1.0


class ListeningSocket[V: Closable]:
    """A port and its connections. `log` gets one line per burst of refused connections. `setting` is named in the error
    if listening fails.
    """

    def __init__(self, *, listener: Listener, admission: Admission, log: logging.Logger, setting: str = "") -> None:
        self._listener = listener
        self._admission = admission
        self._complaints = complaint_log(log)
        self._refusals = Refusals()
        self._said_first = f"{setting}: " if setting else ""
        self._inside: dict[V, None] = {}
        self._full_log = LimitedLog(log)
        self._server: Server | None = None
        self._empty = asyncio.Event()
        self._closing = False

    async def open(
        self,
        make: Callable[[], asyncio.BaseProtocol],
        *,
        tls: Tls | None = None,
        handshake_timeout_s: float = 10,
        delay_s: Callable[[str], float] = lambda address: 0.0,
        marks: Sequence[bytes] = (),
    ) -> None:
        """Listen. `make` creates the protocol of a connection, after the handshake if `tls` is given. `Handshakes`
        explains `delay_s` and `marks`.

        Raises:
            StartupError: the port is in use, the address is not local, or the host of an override is unknown.
        """
        self._closing = False
        await self._admission.overrides.resolve()
        host, port = self._listener.host, self._listener.port
        handshakes = None
        if tls:
            handshakes = Handshakes(
                tls, timeout_s=handshake_timeout_s, refused=self._refused, delay_s=delay_s, marks=marks
            )
        try:
            self._server = await listen(make, host, port, handshakes=handshakes, budget=self._admission.sockets)
        except OSError as error:
            if error.errno == errno.EADDRINUSE:
                why = f"port {port} on {self._listener.host} is in use by another program"
            else:
                why = f"cannot listen on {self._listener.host}:{port}: {error.strerror or error}"
            raise StartupError(self._said_first + why) from error

    def _refused(self, address: str, why: str) -> None:
        now = asyncio.get_running_loop().time()
        self._complaints.write(logging.WARNING, f"refusing {address} on {self._listener}: {why}", now=now)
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
        server = self._server
        server.close()
        for connection in self:
            connection.close()
        await self._wait_until_empty()
        for connection in self:
            connection.abort()
        await self._wait_until_empty()
        await server.wait_closed()
        self._server = None

    async def _wait_until_empty(self) -> None:
        self._empty.clear()
        if self._inside:
            with suppress(TimeoutError):
                async with asyncio.timeout(STOP_TIMEOUT_S):
                    await self._empty.wait()

    def admit(self, connection: V, address: str, transport: object, *, has_secret: bool = False) -> bool:
        """Whether the connection from `address` is admitted. If so, the caller must call `remove` when it ends."""
        if self._closing:
            return False  # accepted before `close`, but set up after it
        if has_secret:
            self._admission.remove(connection)  # it has counted as a client or as a candidate
        elif self._admission.make_room(address):
            self._admission.census.add(connection, address)
        else:
            self._log_full(address)
            return False
        self._inside[connection] = None
        if isinstance(transport, SocketTransport):
            transport.accepted.admit()
        return True

    def _log_full(self, address: str) -> None:
        """All such refusals count as the same line, because a flood of connections must not flood the log."""
        census = self._admission.census
        text = (
            f"refusing a connection of {address} on {self._listener}: "
            f"{len(census.addresses)} are open, {census.per_address[address]} of them from there"
        )
        if not self._admission.sockets.room:
            text += "; the node has no more descriptors (see ulimit -n)"
        self._full_log.write(logging.WARNING, text, now=asyncio.get_running_loop().time(), key="full")

    def log_too_fast(self, address: str) -> None:
        text = f"refusing a connection of {address} on {self._listener}: {TOO_FAST}"
        self._full_log.write(logging.WARNING, text, now=asyncio.get_running_loop().time(), key="rate")

    def admit_candidate(self, connection: V, address: str) -> bool:
        """Whether a connection above the limits may stay to prove the cluster secret."""
        if self._closing or not self._admission.add_candidate(connection, address):
            return False
        self._inside[connection] = None
        return True

    def note_proving(self, connection: V) -> None:
        self._admission.note_proving(connection)

    def remove(self, connection: V) -> None:
        self._inside.pop(connection, None)
        self._admission.remove(connection)
        if not self._inside:
            self._empty.set()
