"""Builds client TLS contexts from Kafka's settings; listeners reuse the common parts.

Python's ssl reads keys only from files. An unencrypted key never reaches a disk: on Linux the file is in memory, and
elsewhere the key is encrypted with a one-time password.
"""

from __future__ import annotations

import os
import secrets
import ssl
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from typing import Final

from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    PrivateFormat,
    load_pem_private_key,
)

from raftkafka.client.connection.client_contexts import accept_any_anchor, new_client_context
from raftkafka.client.connection.stores import anchors_of, keys_of, source_of
from raftkafka.model.errors import ConfigurationError, CorruptionError
from raftkafka.security.store_entries import certificate_of
from raftkafka.security.stores import Store
from raftkafka.security.weak_certificates import weaknesses
from raftkafka.settings import cipher_suites
from raftkafka.settings.tls import TLS_1_2, TLS_1_3, TlsSettings, conflicts, versions

_VERSIONS: Final = {TLS_1_2: ssl.TLSVersion.TLSv1_2, TLS_1_3: ssl.TLSVersion.TLSv1_3}


def client_context(settings: TlsSettings) -> ssl.SSLContext:
    """Build a client context. Without a truststore, it trusts the system's CAs.

    Raises ConfigurationError, which names the faulty store and the problem.
    """
    anchors = anchors_of(settings)
    return client_context_of(settings, keys_of(settings) if settings.keystore.is_given else [], anchors)


def client_context_of(settings: TlsSettings, keys: Sequence[Store], anchors: Sequence[bytes]) -> ssl.SSLContext:
    """Like `client_context`, for stores that have been read."""
    context = new_client_context()
    restrict(context, settings)
    if settings.protocol == TLS_1_2 and not cipher_suites.select(settings.ciphers).tls_1_3:
        # In Java, ssl.protocol selects a client's default suites, and thereby its newest version.
        context.maximum_version = context.minimum_version
    context.check_hostname = settings.checks_host
    if settings.truststore.is_given:
        trust(context, settings, anchors)
    else:
        context.load_default_certs()
    if keys:
        present(context, settings, issued_by(anchors, keys) or keys)
    return context


def restrict(context: ssl.SSLContext, settings: TlsSettings) -> None:
    """Apply the limits on versions and cipher suites."""
    for _, message in conflicts(settings):
        raise ConfigurationError(message)
    enabled = versions(settings)
    context.minimum_version, context.maximum_version = _VERSIONS[enabled[0]], _VERSIONS[enabled[-1]]
    if ssl.OPENSSL_VERSION_INFO < (3, 5):
        # These versions prefer X25519, which costs the event loop four times as much. Later versions prefer
        # post-quantum key exchanges, which must stay enabled.
        context.set_ecdh_curve("prime256v1")
    suites = cipher_suites.select(settings.ciphers)
    if suites.tls_1_2:
        try:
            context.set_ciphers(":".join(suites.tls_1_2))
        except ssl.SSLError as error:
            names = ", ".join(suites.tls_1_2)
            raise ConfigurationError(f"ssl.cipher.suites: OpenSSL knows none of {names}") from error
    if suites.tls_1_3 and TLS_1_3 in enabled:
        context.set_ciphersuites(":".join(suites.tls_1_3))


def present(context: ssl.SSLContext, settings: TlsSettings, keys: Sequence[Store]) -> None:
    """Load the keys. OpenSSL picks the type of key that the peer supports."""
    for each in in_use(keys):
        assert each.key is not None
        source = source_of(settings.keystore, "ssl.keystore")
        # OpenSSL may load a weak signature, which every peer then refuses.
        if why := "; ".join(weaknesses(each.certificates)):
            raise ConfigurationError(f"{source}: {why}")
        with _key_file(each.key, each.chain) as (path, password):
            try:
                context.load_cert_chain(path, password=password)
            except ssl.SSLError as error:
                reason = (error.reason or str(error)).lower().replace("_", " ")
                raise ConfigurationError(f"{source}: OpenSSL refuses the certificate: {reason}") from error


def in_use(keys: Sequence[Store]) -> list[Store]:
    """The first key of each type, leaving out expired ones if there are others."""
    now = datetime.now(UTC)
    valid = [each for each in keys if each.certificates[0].not_valid_after_utc >= now]
    by_type: dict[object, Store] = {}
    for each in valid or keys:
        by_type.setdefault(each.certificates[0].public_key_algorithm_oid, each)
    return list(by_type.values())


def trust(context: ssl.SSLContext, settings: TlsSettings, anchors: Sequence[bytes]) -> None:
    """Load a truststore into the context of a client or a listener."""
    accept_any_anchor(context)
    for number, each in enumerate(anchors, 1):
        try:
            _load_anchor(context, each)
        except (ssl.SSLError, ValueError) as error:
            source = source_of(settings.truststore, "ssl.truststore")
            raise ConfigurationError(f"{source}: is damaged: certificate {number} is malformed") from error


def _load_anchor(context: ssl.SSLContext, certificate: bytes) -> None:
    """A refused connection can leave an error in OpenSSL's queue for this thread. The next load raises it as its own,
    and that empties the queue.
    """
    try:
        context.load_verify_locations(cadata=certificate)
    except ssl.SSLError:
        context.load_verify_locations(cadata=certificate)


def issued_by(anchors: Sequence[bytes], keys: Sequence[Store]) -> list[Store]:
    """Java's clients choose a key by the authorities that the server names. Python cannot wait for those, so the
    client's own truststore stands in for them.
    """
    if len(keys) == 1:
        return list(keys)
    names = set()
    for anchor in anchors:
        with suppress(CorruptionError):
            names.add(certificate_of(anchor).subject)
    return [each for each in keys if any(link.issuer in names for link in each.certificates)]


@contextmanager
def _key_file(key: bytes, chain: bytes) -> Iterator[tuple[str, bytes | None]]:
    """Yield the path of a temporary PEM file with the key and its chain, and the password of the key."""
    if hasattr(os, "memfd_create"):
        with open(os.memfd_create("raftkafka-key", os.MFD_CLOEXEC), "wb") as memory:
            memory.write(key + chain)
            memory.flush()
            yield f"/proc/self/fd/{memory.fileno()}", None
        return
    password = secrets.token_hex(32).encode()
    encryption = BestAvailableEncryption(password)
    with tempfile.NamedTemporaryFile(prefix="raftkafka-key-") as file:
        file.write(load_pem_private_key(key, None).private_bytes(Encoding.PEM, PrivateFormat.PKCS8, encryption) + chain)
        file.flush()
        yield file.name, password
