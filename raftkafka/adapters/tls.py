"""TLS for one listener: its certificate, its trusted clients, and the mapping from certificates to users. Layer 4.

Stores are reloaded when their files change, so certificates can be rotated without a restart. Open connections keep the
old certificate, and new handshakes use the new one. An unreadable store is logged, and the last good one stays in use.
"""

from __future__ import annotations

import asyncio
import logging
import ssl
from collections.abc import Callable
from pathlib import Path
from typing import Final

from cryptography import x509

from raftkafka.adapters.tls_server import TlsServer, bound_sockets
from raftkafka.client.connection.tls import client_context, present, read, restrict, trust
from raftkafka.model.context import ANONYMOUS
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.settings.tls import ClientAuth, TlsSettings
from raftkafka.security.principals import parse_rules, principal_of

_log = logging.getLogger("raftkafka.network")

_VERIFY: Final = {
    ClientAuth.NONE: ssl.CERT_NONE,
    ClientAuth.REQUESTED: ssl.CERT_OPTIONAL,
    ClientAuth.REQUIRED: ssl.CERT_REQUIRED,
}


def server_context(settings: TlsSettings) -> ssl.SSLContext:
    """Build the TLS context of a listener.

    Raises:
        ConfigurationError: a store is unusable; the message names it and gives the reason.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    restrict(context, settings)
    if not settings.keystore.is_given:
        raise ConfigurationError("ssl.keystore.location: a listener with TLS needs a certificate")
    present(context, settings)
    context.verify_mode = _VERIFY[settings.client_auth]
    if settings.truststore.is_given:
        trust(context, settings.truststore)
    elif settings.client_auth is not ClientAuth.NONE:
        raise ConfigurationError(
            f"ssl.truststore.location: ssl.client.auth={settings.client_auth.value} needs the certificates to trust"
        )
    return context


def peer_name(connection: ssl.SSLObject | ssl.SSLSocket) -> str | None:
    """The distinguished name in the peer's certificate (RFC 2253, as in Java), or None without a certificate."""
    certificate = connection.getpeercert(binary_form=True)
    return None if certificate is None else x509.load_der_x509_certificate(certificate).subject.rfc4514_string()


_Stamp = tuple[tuple[int, int, int] | None, ...]


class ListenerTls:
    """`context` is the listener's context. `client_context` is for connections to the same listener on other nodes.

    Raises:
        ConfigurationError: see `server_context`.
    """

    def __init__(self, name: str, settings: TlsSettings) -> None:
        self._name = name
        self._settings = settings
        self._rules = parse_rules(settings.principal_mapping_rules)
        self._stamp = self._look()
        self._server = server_context(settings)
        self._client: ssl.SSLContext | None = None
        self._expires_at = _expiry(settings)
        self.context = self._server
        # Called for every handshake, even without a server name.
        self.context.sni_callback = self._choose

    def _choose(self, connection: ssl.SSLObject | ssl.SSLSocket, name: str | None, context: ssl.SSLContext) -> None:
        self.renew()
        connection.context = self._server

    async def serve(
        self,
        factory: Callable[[], asyncio.BaseProtocol],
        host: str | None,
        port: int,
        *,
        backlog: int,
        timeout_s: float,
        refused: Callable[[str, str], None],
        delay_s: Callable[[str], float] = lambda address: 0.0,
    ) -> TlsServer:
        """Listen, and call `factory` after each handshake, or `refused` with the address and cause. Raises OSError."""
        return TlsServer(
            bound_sockets(host, port, backlog),
            factory,
            context=self.context,
            timeout_s=timeout_s,
            refused=refused,
            delay_s=delay_s,
        )

    def client_context(self) -> ssl.SSLContext:
        self.renew()
        if self._client is None:
            self._client = client_context(self._settings)
        return self._client

    @property
    def expires_at(self) -> float:
        """The expiry time of the certificate, in seconds since the epoch."""
        self.renew()
        return self._expires_at

    def renew(self) -> None:
        """Read the stores again if their files have changed."""
        stamp = self._look()
        if stamp == self._stamp:
            return
        self._stamp = stamp
        try:
            self._server = server_context(self._settings)
            self._expires_at = _expiry(self._settings)
        except ConfigurationError as error:
            _log.error("%s keeps its certificate, because the new one cannot be used: %s", self._name, error)
        else:
            self._client = None
            _log.info("%s has reloaded its certificates", self._name)

    def _look(self) -> _Stamp:
        stores = (self._settings.keystore, self._settings.truststore)
        return tuple([_stamp_of(each.location) for each in stores])

    def principal_of(self, transport: asyncio.Transport) -> str | None:
        """Return ANONYMOUS for a client without a certificate, and None if no mapping rule matches."""
        name = peer_name(transport.get_extra_info("ssl_object"))
        return ANONYMOUS if name is None else principal_of(name, self._rules)


def _stamp_of(path: Path | None) -> tuple[int, int, int] | None:
    try:
        found = None if path is None else path.stat()
    except OSError:
        return None
    return None if found is None else (found.st_mtime_ns, found.st_size, found.st_ino)


def _expiry(settings: TlsSettings) -> float:
    store = read("ssl.keystore", settings.keystore, settings.key_password)
    return store.certificates[0].not_valid_after_utc.timestamp()
