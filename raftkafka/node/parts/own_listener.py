"""How a node connects to its own inter-broker listener.

It dials the address that the listener is bound to, because the advertised name may not lead back to this machine: it
can be a published port, an address behind NAT, or 127.0.1.1 in /etc/hosts. Invariant: the certificate is verified as
the other nodes verify it, against the advertised host.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from raftkafka.node.advertised import endpoint_of
from raftkafka.settings.validate import is_every_interface
from raftkafka.settings.values import Settings


class Route(NamedTuple):
    host: str
    port: int
    tls: ssl.SSLContext | None


class OwnListener:
    """`port` gives the bound port, once the node listens."""

    def __init__(self, settings: Settings, port: Callable[[], int]) -> None:
        self._settings = settings
        self._port = port

    def address(self) -> tuple[str, int]:
        host = self._settings.listeners[0].host
        return ("::1" if host == "::" else "127.0.0.1") if is_every_interface(host) else host, self._port()

    def route(self, host: str, port: int, tls: ssl.SSLContext | None) -> Route:
        """How to reach the broker at this address, which may be this node or another one."""
        shown = endpoint_of(self._settings, self._settings.listeners[0], self._port())
        if tls is None or (host, port) not in (self.address(), (shown.host, shown.port)):
            return Route(host, port, tls)
        return Route(*self.address(), _ForHost(tls, shown.host))


class _ForHost(ssl.SSLContext):
    """Gives the event loop the sessions of another context, which expect `host` whatever address was dialed."""

    def __new__(cls, context: ssl.SSLContext, host: str) -> _ForHost:
        return super().__new__(cls, ssl.PROTOCOL_TLS_CLIENT)

    def __init__(self, context: ssl.SSLContext, host: str) -> None:
        self._context = context
        self._host = host

    def set_alpn_protocols(self, alpn_protocols: Iterable[str]) -> None:
        self._context.set_alpn_protocols(alpn_protocols)

    def wrap_bio(self, incoming: ssl.MemoryBIO, outgoing: ssl.MemoryBIO, *_: Any, **__: Any) -> ssl.SSLObject:
        return self._context.wrap_bio(incoming, outgoing, server_hostname=self._host)
