"""The proxy in front of a node's port. It relays bytes in both directions and holds up those of a node that is cut off.

Held bytes wait unread in the kernel and arrive when the cut is healed, as with TCP over a broken network. A
new connection from a node that is cut off is accepted but not answered. Invariant: no byte is lost, added or reordered.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final, cast

from raftkafka.operations.local.layout import HOST
from raftkafka.testing.accepting import stop_accepting
from raftkafka.testing.connection_origin import Identify
from raftkafka.testing.ports import Door


class Proxy:
    """Proxies one port of one node. `is_cut` returns whether traffic from a given node is blocked here."""

    def __init__(self, *, door: Door, identify: Identify, is_cut: Callable[[int], bool]) -> None:
        self.identify: Final = identify
        self.is_cut: Final = is_cut
        self.target: Final = door.inside.number
        self._port = door.outside.number
        self._server: asyncio.Server | None = None
        self._relays: dict[_Relay, None] = {}

    async def open(self) -> None:
        if self._server is None:
            loop = asyncio.get_running_loop()
            self._server = await loop.create_server(self._accept, HOST, self._port)

    async def refuse(self) -> None:
        """Take no more connections. Without this, `close` leaks one that has just been accepted."""
        server, self._server = self._server, None
        if server is not None:
            await stop_accepting(server)

    def close(self) -> None:
        """Break all connections and refuse new ones, because the node is down."""
        if self._server is not None:
            self._server.close()
            self._server = None
        for relay in list(self._relays):
            relay.abort()

    def refresh(self) -> None:
        """Apply a change in the network partitions."""
        for relay in list(self._relays):
            relay.refresh()

    @property
    def relays(self) -> int:
        """Connections that pass through, those that are held up included."""
        return len(self._relays)

    def forget(self, relay: _Relay) -> None:
        self._relays.pop(relay, None)

    def _accept(self) -> asyncio.Protocol:
        relay = _Relay(self)
        self._relays[relay] = None
        return relay.near


class _Relay:
    """One connection: `near` faces the caller, and `far` faces the node behind the proxy."""

    def __init__(self, proxy: Proxy) -> None:
        self._proxy = proxy
        self.near = _End(self)
        self.far = _End(self)
        self._first = bytearray()
        self._caller: int | None = None
        self._connecting: asyncio.Task[None] | None = None

    def received(self, end: _End, data: bytes) -> None:
        if end is self.far:
            self.near.write(data)
        elif self.far.is_open:
            self.far.write(data)
        else:
            self._first += data
            self.refresh()

    def refresh(self) -> None:
        if self._caller is None:
            self._caller = self._proxy.identify(bytes(self._first))
        if self._caller is not None and not self._is_held and self._connecting is None:
            self._connecting = asyncio.get_running_loop().create_task(self._connect())
        self.flow()

    @property
    def _is_held(self) -> bool:
        return self._caller is not None and self._proxy.is_cut(self._caller)

    def flow(self) -> None:
        """Read from one end only while the other can be written, so that waiting bytes stay in the kernel."""
        self.near.read(self._caller is None or (self.far.is_open and self.far.writable and not self._is_held))
        self.far.read(self.near.writable and not self._is_held)

    async def _connect(self) -> None:
        try:
            await asyncio.get_running_loop().create_connection(lambda: self.far, HOST, self._proxy.target)
        except OSError:
            self.abort()

    def opened(self, end: _End) -> None:
        if end is self.far:
            end.write(bytes(self._first))
            self._first.clear()
            self.flow()

    def lost(self, end: _End, error: Exception | None) -> None:
        other = self.near if end is self.far else self.far
        if not other.is_open:
            self._end()
        elif error is not None or self._is_held:
            other.abort()
        else:
            # A graceful close first writes the bytes that were already read.
            other.close()

    def abort(self) -> None:
        self._end()
        self.near.abort()
        self.far.abort()

    def _end(self) -> None:
        self._proxy.forget(self)
        if self._connecting is not None and not self.far.was_open:
            self._connecting.cancel()


class _End(asyncio.Protocol):
    def __init__(self, relay: _Relay) -> None:
        self._relay = relay
        self._transport: asyncio.Transport | None = None
        self.was_open = False
        self.writable = True
        self._aborted = False

    @property
    def is_open(self) -> bool:
        return self._transport is not None

    # asyncio.Protocol

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        # A cast, no check: uvloop's transports are not subclasses of asyncio's.
        self._transport = cast(asyncio.Transport, transport)
        self.was_open = True
        if self._aborted:
            # The proxy was closed between the accept and this turn of the loop.
            self._transport.abort()
            return
        self._relay.opened(self)

    def data_received(self, data: bytes) -> None:
        self._relay.received(self, data)

    def pause_writing(self) -> None:
        self.writable = False
        self._relay.flow()

    def resume_writing(self) -> None:
        self.writable = True
        self._relay.flow()

    def connection_lost(self, exc: Exception | None) -> None:
        self._transport = None
        self._relay.lost(self, exc)

    # For the relay

    def write(self, data: bytes) -> None:
        if self._transport is not None and data:
            self._transport.write(data)

    def read(self, wanted: bool) -> None:
        transport = self._transport
        if transport is None or transport.is_closing() or transport.is_reading() == wanted:
            return
        if wanted:
            transport.resume_reading()
        else:
            transport.pause_reading()

    def close(self) -> None:
        if self._transport is not None:
            self._transport.close()

    def abort(self) -> None:
        self._aborted = True
        if self._transport is not None:
            self._transport.abort()
