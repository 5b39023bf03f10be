"""TLS for one listener: its certificate, its trusted clients, and the mapping from certificates to users. Layer 4.

Stores are reloaded when their files change, so certificates can be rotated without a restart. Open connections keep the
old certificate, and new handshakes use the new one. An unreadable store is logged, and the last good one stays in use.

Invariant: a session is resumed only with the stores that it began with. Each reload builds a new context, which has its
own ticket keys and session cache.
"""

from __future__ import annotations

import asyncio
import logging
import socket
import ssl
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from cryptography import x509

from raftkafka.adapters.tls import stream as tls_stream
from raftkafka.client.connection import openssl
from raftkafka.client.connection.stores import anchors_of, keys_of
from raftkafka.client.connection.tls import client_context_of, in_use, present, restrict, trust
from raftkafka.model.context import ANONYMOUS
from raftkafka.model.errors import ConfigurationError, CorruptionError
from raftkafka.model.settings.tls import ClientAuth, StoreSettings, TlsSettings
from raftkafka.ports.tls import TlsStream
from raftkafka.security.certificate_users import user_of
from raftkafka.security.principals import parse_rules
from raftkafka.security.store_entries import certificate_of, without_warnings
from raftkafka.security.stores import Store

_log = logging.getLogger("raftkafka.network")

NAMED_AUTHORITIES_MAX: Final = 32
"""A longer list of names could exceed the size of a handshake message that clients accept."""

_VERIFY: Final = {
    ClientAuth.NONE: ssl.CERT_NONE,
    ClientAuth.REQUESTED: ssl.CERT_OPTIONAL,
    ClientAuth.REQUIRED: ssl.CERT_REQUIRED,
}


def _server_context(settings: TlsSettings, keys: Sequence[Store], anchors: Sequence[bytes]) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    restrict(context, settings)
    present(context, settings, keys)
    context.verify_mode = _VERIFY[settings.client_auth]
    trust(context, settings, anchors)
    if settings.client_auth is not ClientAuth.NONE and _can_be_named(anchors):
        # A Java client with several keys chooses by this list. Without one, it may send any of them.
        openssl.name_authorities(context, anchors)
    return context


def _can_be_named(anchors: Sequence[bytes]) -> bool:
    """Clients withhold a certificate whose issuer is not named, so none is named if one is trusted without its issuer."""
    if len(anchors) > NAMED_AUTHORITIES_MAX:
        return False
    try:
        certificates = [certificate_of(each) for each in anchors]
        subjects = {each.subject for each in certificates}
        return all(each.issuer in subjects or _is_authority(each) for each in certificates)
    except (CorruptionError, ConfigurationError):
        return False


def _is_authority(certificate: x509.Certificate) -> bool:
    return any(isinstance(each, x509.BasicConstraints) and each.ca for each in _extensions(certificate))


def _extensions(certificate: x509.Certificate) -> list[x509.ExtensionType]:
    try:
        with without_warnings():
            return [each.value for each in certificate.extensions]
    except (ValueError, x509.DuplicateExtension, x509.UnsupportedGeneralNameType) as error:
        raise ConfigurationError(f"the extensions of a certificate cannot be read: {error}") from error


class ListenerTls:
    """The TLS of one listener, and of connections to the same listener on other nodes.

    Raises:
        ConfigurationError: a store is unusable; the message names it and gives the reason.
    """

    def __init__(self, name: str, settings: TlsSettings) -> None:
        if not settings.keystore.is_given:
            raise ConfigurationError("ssl.keystore.location: a listener with TLS needs a certificate")
        if settings.client_auth is not ClientAuth.NONE and not settings.truststore.is_given:
            raise ConfigurationError(
                f"ssl.truststore.location: ssl.client.auth={settings.client_auth.value} needs the certificates to trust"
            )
        self._name = name
        self._settings = settings
        self._rules = parse_rules(settings.principal_mapping_rules)
        self._keystore, self._truststore = _Watch(settings.keystore), _Watch(settings.truststore)
        self._keys, self._anchors = keys_of(settings), anchors_of(settings)
        self._server = _server_context(settings, self._keys, self._anchors)
        self._client: ssl.SSLContext | None = None

    def open_stream(self, connection: socket.socket) -> TlsStream:
        return tls_stream.open_stream(connection, self.server_context())

    @property
    def suits_workers(self) -> bool:
        return tls_stream.IS_COMPILED

    def server_context(self) -> ssl.SSLContext:
        self._renew()
        return self._server

    def client_context(self) -> ssl.SSLContext:
        self._renew()
        if self._client is None:
            self._client = client_context_of(self._settings, self._keys, self._anchors)
        return self._client

    @property
    def expires_at(self) -> float:
        """The earliest expiry time of the listener's certificates, in seconds since the epoch."""
        self._renew()
        return min(each.certificates[0].not_valid_after_utc.timestamp() for each in in_use(self._keys))

    def reload(self, *, validate_only: bool) -> None:
        self._replace(keys_of(self._settings), anchors_of(self._settings), validate_only=validate_only)

    def _renew(self) -> None:
        """Reload each store separately: a damaged keystore must not keep a removed authority trusted."""
        if self._keystore.has_changed():
            try:
                self._replace(keys_of(self._settings), self._anchors)
            except ConfigurationError as error:
                _log.error("%s keeps its certificate, because the new one cannot be used: %s", self._name, error)
        if self._truststore.has_changed():
            try:
                self._replace(self._keys, anchors_of(self._settings))
            except ConfigurationError as error:
                _log.error("%s keeps its truststore, because the new one cannot be used: %s", self._name, error)

    def _replace(self, keys: list[Store], anchors: list[bytes], *, validate_only: bool = False) -> None:
        _check_names(self._settings, self._keys, keys)
        server = _server_context(self._settings, keys, anchors)
        if not validate_only:
            self._keys, self._anchors, self._server, self._client = keys, anchors, server, None
            _log.info("%s has reloaded its certificates", self._name)

    def principal_of(self, transport: asyncio.Transport) -> str | None:
        """Return ANONYMOUS for a client without a certificate, and None if no mapping rule matches."""
        certificate = transport.get_extra_info("ssl_object").getpeercert(binary_form=True)
        return ANONYMOUS if certificate is None else user_of(certificate, self._rules)


def _check_names(settings: TlsSettings, old: Sequence[Store], new: Sequence[Store]) -> None:
    """A renewed certificate must keep its subject and its alternative names, if the settings say so (KIP-978)."""
    if not settings.allows_dn_changes and (before := _subjects(old)) != (after := _subjects(new)):
        raise ConfigurationError(f"the subject changes from {before} to {after}, and ssl.allow.dn.changes=false")
    if not settings.allows_san_changes and (lost := _alternative_names(old) - _alternative_names(new)):
        names = ", ".join(sorted(str(each.value) for each in lost))
        raise ConfigurationError(f"the certificate is no longer valid for {names}, and ssl.allow.san.changes=false")


def _subjects(keys: Sequence[Store]) -> str:
    """Java compares names without regard to case."""
    return "; ".join(sorted(each.certificates[0].subject.rfc4514_string().lower() for each in keys))


def _alternative_names(keys: Sequence[Store]) -> set[x509.GeneralName]:
    extensions = [extension for each in keys for extension in _extensions(each.certificates[0])]
    return {name for each in extensions if isinstance(each, x509.SubjectAlternativeName) for name in each}


class _Watch:
    """Tells whether the file of a store has changed. Create it before the file is read."""

    def __init__(self, store: StoreSettings) -> None:
        self._path = store.location
        self._stamp = _stamp_of(self._path)

    def has_changed(self) -> bool:
        before, self._stamp = self._stamp, _stamp_of(self._path)
        return before != self._stamp


def _stamp_of(path: Path | None) -> tuple[int, ...] | None:
    try:
        found = None if path is None else path.stat()
    except (OSError, ValueError):
        return None
    # The change time shows a copy that has kept the size and the modification time.
    return None if found is None else (found.st_mtime_ns, found.st_ctime_ns, found.st_size, found.st_ino)
