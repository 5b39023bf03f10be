"""Reads TLS from a client's properties, which may have Kafka's keys or librdkafka's.

The result is a context for this process, or a value without files for the nodes that follow a link.
"""

from __future__ import annotations

import dataclasses
import ssl
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from raftkafka._input_files import LISTS, bounded_path
from raftkafka.client.connection.stores import anchors_of, keys_of
from raftkafka.client.connection.tls import client_context, client_context_of, in_use, issued_by, trust
from raftkafka.model.errors import CorruptionError
from raftkafka.operations.client_properties.reading import ClientProperties
from raftkafka.security.pem import blocks
from raftkafka.settings.tls import KEYS, StoreSettings, TlsSettings, tls_of

if TYPE_CHECKING:
    from raftkafka.model.api.links import SourceTls

_KAFKAS_KEYSTORE: Final = ("ssl.keystore.location", "ssl.keystore.key", "ssl.keystore.certificate.chain")
_KAFKAS_TRUSTSTORE: Final = ("ssl.truststore.location", "ssl.truststore.certificates")
_CERTIFICATE: Final = ("ssl.certificate.location", "ssl.certificate.pem")
_KEY: Final = ("ssl.key.location", "ssl.key.pem")
_AUTHORITIES: Final = ("ssl.ca.location", "ssl.ca.pem")
_HOST_CHECK: Final = "ssl.endpoint.identification.algorithm"
_REVOKED: Final = "ssl.crl.location"
_VERIFIES: Final = "enable.ssl.certificate.verification"
_OF_BROKERS: Final = ("ssl.client.auth", "ssl.principal.mapping.rules", "ssl.allow.dn.changes", "ssl.allow.san.changes")
_OPENSSLS_OWN: Final = ("ssl.curves.list", "ssl.sigalgs.list", "ssl.engine.location", "ssl.providers")

TLS_KEYS: Final = (*KEYS, *_CERTIFICATE, *_KEY, *_AUTHORITIES, *_OPENSSLS_OWN, _REVOKED, _VERIFIES)


def context_of(properties: ClientProperties) -> ssl.SSLContext:
    """Raises ConfigurationError."""
    settings, authorities = _stores_of(properties)
    context = context_trusting(settings, authorities)
    if path := properties.take(_REVOKED):
        _check_revocations(properties, context, path)
    if not properties.take_flag(_VERIFIES, default=True):
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
    return context


def context_trusting(settings: TlsSettings, authorities: list[StoreSettings]) -> ssl.SSLContext:
    """If there are `authorities`, they replace the truststore of the settings."""
    each, *others = [dataclasses.replace(settings, truststore=store) for store in authorities] or [settings]
    context = client_context(each)
    for each in others:
        trust(context, each, anchors_of(each))
    return context


def source_tls_of(properties: ClientProperties) -> SourceTls:
    """Like `context_of`, for a link. Raises ConfigurationError."""
    properties.refuse(_REVOKED, "a link cannot carry a revocation list, so remove it")
    settings, authorities = _stores_of(properties)
    tls = source_tls_trusting(properties, settings, authorities)
    return dataclasses.replace(tls, verifies=properties.take_flag(_VERIFIES, default=True))


def source_tls_trusting(
    properties: ClientProperties, settings: TlsSettings, authorities: list[StoreSettings]
) -> SourceTls:
    """Like `context_trusting`, for a link. Of several keys it takes the one that a client would prefer."""
    from raftkafka.model.api.links import SourceTls

    if len(authorities) > 1 and not authorities[0].is_given:
        remedy = f"remove it or {authorities[1].setting}"
        raise properties.error(authorities[0].setting, f"a link trusts the system's CAs or its own; {remedy}")
    trusting = [dataclasses.replace(settings, truststore=store) for store in authorities] or [settings]
    anchors = list(dict.fromkeys([anchor for each in trusting for anchor in anchors_of(each)]))
    keys = keys_of(settings) if settings.keystore.is_given else []
    # What OpenSSL refuses is reported here, where the message can name the file.
    client_context_of(trusting[0], keys, anchors)
    chosen = in_use(issued_by(anchors, keys) or keys)[:1]
    return SourceTls(
        anchors=tuple(anchors),
        key=b"".join([(each.key or b"") + each.chain for each in chosen]),
        checks_host=settings.checks_host,
        protocol=settings.protocol,
        protocols=settings.protocols,
        ciphers=settings.ciphers,
    )


def authorities_of(properties: ClientProperties, prefix: str, password: str | None = None) -> list[StoreSettings]:
    """The stores in `PREFIX.location` and `PREFIX.pem`. As in librdkafka, the location `probe` means the system's."""
    location, pem = properties.take(f"{prefix}.location"), properties.take(f"{prefix}.pem")
    stores = []
    if location:
        path = None if location == "probe" else Path(location)
        stores.append(StoreSettings(location=path, password=password, setting=f"{prefix}.location"))
    if pem:
        stores.append(StoreSettings(pem=pem, setting=f"{prefix}.pem"))
    if not stores and (key := properties.last_of(f"{prefix}.location", f"{prefix}.pem")):
        raise properties.error(key, "is empty; remove it to trust the CAs of the system")
    return stores


def _stores_of(properties: ClientProperties) -> tuple[TlsSettings, list[StoreSettings]]:
    """The settings and librdkafka's authorities. If a store is given with the keys of both libraries, the later decides."""
    for key in _OPENSSLS_OWN:
        properties.refuse(key, "remove it, or set it in the file that OPENSSL_CONF names")
    has_own_files = properties.last_of(*_KAFKAS_KEYSTORE, *_CERTIFICATE, *_KEY) in {*_CERTIFICATE, *_KEY}
    has_own_authorities = properties.last_of(*_KAFKAS_TRUSTSTORE, *_AUTHORITIES) in _AUTHORITIES
    unused = _OF_BROKERS + _KAFKAS_KEYSTORE * has_own_files + _KAFKAS_TRUSTSTORE * has_own_authorities
    settings = tls_of(lambda key: None if key in unused else _parsed(properties, key))
    if has_own_files:
        settings = dataclasses.replace(settings, keystore=_keystore(properties, settings.keystore.password))
    authorities = authorities_of(properties, "ssl.ca", settings.truststore.password) if has_own_authorities else []
    return settings, authorities


def _parsed(properties: ClientProperties, key: str) -> Any:
    text = properties.take(key)
    if text is None:
        return None
    try:
        return KEYS[key]("" if key == _HOST_CHECK and text.lower() == "none" else text)
    except ValueError as error:
        raise properties.error(key, str(error)) from error


def _keystore(properties: ClientProperties, password: str | None) -> StoreSettings:
    """One file may hold both the certificate and the key."""
    given = {key: text for key in (*_CERTIFICATE, *_KEY) if (text := properties.take(key))}
    for location, pem in (_CERTIFICATE, _KEY):
        if location in given and pem in given:
            raise properties.error(pem, f"cannot be combined with {location}; keep the file or the PEM text")
    if not given:
        return StoreSettings()
    if any(key.endswith(".pem") for key in given):
        texts = [text if key.endswith(".pem") else _text(properties, key, text) for key, text in given.items()]
        return StoreSettings(pem="\n".join(texts), password=password, setting=" with ".join(given))
    paths = [Path(each) for each in given.values()]
    return StoreSettings(location=paths[0], key_location=paths[-1], password=password, setting=next(iter(given)))


def _text(properties: ClientProperties, key: str, path: str) -> str:
    try:
        text = b"".join([each.text for each in blocks(properties.surroundings.read(path))]).decode()
    except OSError as error:
        raise properties.error(key, f"{path} cannot be read: {error.strerror}") from error
    except CorruptionError as error:
        raise properties.error(key, f"{path} {error}") from error
    if not text:
        raise properties.error(key, f"{path} is not a PEM file")
    return text


def _check_revocations(properties: ClientProperties, context: ssl.SSLContext, path: str) -> None:
    try:
        with bounded_path(path, LISTS) as checked:
            context.load_verify_locations(cafile=checked)
    except OSError as error:
        # OpenSSL finds nothing in other forms of text, and does not say why.
        remedy = "; it must be in UTF-8, with LF or CRLF line ends" if isinstance(error, ssl.SSLError) else ""
        raise properties.error(
            _REVOKED, f"{path} cannot be read as a revocation list in PEM: {error.strerror}{remedy}"
        ) from error
    if not context.cert_store_stats()["crl"]:
        raise properties.error(_REVOKED, f"{path} has no revocation list")
    context.verify_flags |= ssl.VERIFY_CRL_CHECK_LEAF
