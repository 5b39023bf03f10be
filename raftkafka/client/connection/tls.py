"""Builds client TLS contexts from Kafka's settings; listeners reuse the common parts. Layer 3.

Python's ssl reads keys only from files. An unencrypted key never reaches a disk: on Linux the file is in memory, and
elsewhere the key is encrypted with a one-time password.
"""

from __future__ import annotations

import os
import secrets
import ssl
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    PrivateFormat,
    load_pem_private_key,
)

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.settings.tls import StoreSettings, TlsSettings
from raftkafka.security.stores import Store, read_store

_VERSIONS: Final = {"TLSv1.2": ssl.TLSVersion.TLSv1_2, "TLSv1.3": ssl.TLSVersion.TLSv1_3}


def client_context(settings: TlsSettings) -> ssl.SSLContext:
    """Build a client context. Without a truststore, it trusts the system's CAs.

    Raises ConfigurationError, which names the faulty store and the problem.
    """
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    restrict(context, settings)
    context.check_hostname = settings.checks_host
    if settings.truststore.is_given:
        trust(context, settings.truststore)
    else:
        context.load_default_certs()
    if settings.keystore.is_given:
        present(context, settings)
    return context


def restrict(context: ssl.SSLContext, settings: TlsSettings) -> None:
    unknown = [each for each in settings.protocols if each not in _VERSIONS]
    if unknown or not settings.protocols:
        raise ConfigurationError(
            f"ssl.enabled.protocols: {', '.join(unknown) or 'empty'}; the choices are {', '.join(_VERSIONS)}"
        )
    versions = [_VERSIONS[each] for each in settings.protocols]
    context.minimum_version, context.maximum_version = min(versions), max(versions)
    if ssl.OPENSSL_VERSION_INFO < (3, 5):
        # These versions prefer X25519, which costs the event loop four times as much. Later versions prefer
        # post-quantum key exchanges, which must stay enabled.
        context.set_ecdh_curve("prime256v1")
    if settings.ciphers:
        try:
            context.set_ciphers(":".join(settings.ciphers))
        except ssl.SSLError as error:
            raise ConfigurationError(
                f"ssl.cipher.suites: OpenSSL knows none of {', '.join(settings.ciphers)}"
            ) from error


def read(key: str, given: StoreSettings, key_password: str | None = None) -> Store:
    if given.pem:
        return read_store(given.pem.encode(), source=key, password=given.password, key_password=key_password)
    assert given.location is not None
    source = f"{key}.location {given.location}"
    try:
        content = given.location.read_bytes()
    except OSError as error:
        raise ConfigurationError(f"{source}: cannot be read: {error.strerror}") from error
    return read_store(content, source=source, password=given.password, key_password=key_password)


def present(context: ssl.SSLContext, settings: TlsSettings) -> None:
    store = read("ssl.keystore", settings.keystore, settings.key_password)
    if store.key is None or not store.certificates:
        missing = "private key" if store.key is None else "certificate"
        raise ConfigurationError(f"ssl.keystore: {settings.keystore.location or 'the PEM text'} has no {missing}")
    with _key_file(store.key, store.chain) as (path, password):
        try:
            context.load_cert_chain(path, password=password)
        except ssl.SSLError as error:
            raise ConfigurationError(f"ssl.keystore: the key does not fit the certificate ({error.reason})") from error


def trust(context: ssl.SSLContext, given: StoreSettings) -> None:
    store = read("ssl.truststore", given)
    if not store.certificates:
        raise ConfigurationError(f"ssl.truststore: {given.location or 'the PEM text'} has no certificate")
    context.load_verify_locations(cadata=b"".join([each.public_bytes(Encoding.DER) for each in store.certificates]))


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
