"""Keys and certificates from the stores that Kafka's users have: PEM, PKCS #12 and JKS. Layer 1, pure.

The content decides, not the name of the file or `ssl.keystore.type`: keytool writes PKCS #12 into files called .jks since Java 9.
"""

from __future__ import annotations

import re
from typing import Final

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_der_private_key,
    load_pem_private_key,
    pkcs12,
)

from raftkafka.model.errors import ConfigurationError, CorruptionError
from raftkafka.model.frozen import frozen
from raftkafka.security import jks

_PEM_KEY: Final = re.compile(
    rb"-----BEGIN (?:ENCRYPTED |RSA |EC )?PRIVATE KEY-----.*?-----END [A-Z ]*PRIVATE KEY-----", re.DOTALL
)
_PEM_CERTIFICATE: Final = b"-----BEGIN CERTIFICATE-----"


@frozen
class Store:
    """`key` is in PEM without a password, None where the store has none; its own certificate is the first of `certificates`."""

    key: bytes | None
    certificates: tuple[x509.Certificate, ...]

    @property
    def chain(self) -> bytes:
        """The certificates in PEM."""
        return b"".join([each.public_bytes(Encoding.PEM) for each in self.certificates])


def read_store(content: bytes, *, source: str, password: str | None = None, key_password: str | None = None) -> Store:
    """Parse a store; `source` names it in errors.

    Raises:
        ConfigurationError: unreadable, or the password is wrong or missing.
    """
    try:
        if content.startswith(jks.MAGIC):
            return _from_jks(content, password or "", key_password)
        if _PEM_CERTIFICATE in content or _PEM_KEY.search(content):
            return _from_pem(content, key_password or password)
        return _from_pkcs12(content, password)
    except CorruptionError as error:
        raise ConfigurationError(f"{source}: {error}") from error
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise ConfigurationError(f"{source}: {_reason(error)}") from error


def _reason(error: Exception) -> str:
    text = str(error)
    if "password" in text.lower() or "mac" in text.lower():
        return "wrong or missing password"
    return f"neither PEM nor PKCS #12 nor JKS, or damaged ({text.splitlines()[0] if text else type(error).__name__})"


def _from_jks(content: bytes, password: str, key_password: str | None) -> Store:
    entries = jks.read(content, password, key_password)
    own = next((each for each in entries if each.key is not None), None)
    if own is None or own.key is None:
        return Store(key=None, certificates=_certificates([each.certificates[0] for each in entries]))
    return Store(key=_pem(load_der_private_key(own.key, None)), certificates=_certificates(own.certificates))


def _certificates(found: list[bytes] | tuple[bytes, ...]) -> tuple[x509.Certificate, ...]:
    return tuple([x509.load_der_x509_certificate(each) for each in found])


def _from_pem(content: bytes, password: str | None) -> Store:
    found = _PEM_KEY.search(content)
    key = None
    if found is not None:
        # Loading an unencrypted key fails if a password is passed.
        secret = None if password is None or b"ENCRYPTED" not in found[0] else password.encode()
        key = _pem(load_pem_private_key(found[0], secret))
    certificates = tuple(x509.load_pem_x509_certificates(content)) if _PEM_CERTIFICATE in content else ()
    return Store(key=key, certificates=certificates)


def _from_pkcs12(content: bytes, password: str | None) -> Store:
    found = pkcs12.load_pkcs12(content, None if password is None else password.encode())
    own = () if found.cert is None else (found.cert.certificate,)
    others = tuple([each.certificate for each in found.additional_certs])
    return Store(key=None if found.key is None else _pem(found.key), certificates=(*own, *others))


def _pem(key: object) -> bytes:
    assert hasattr(key, "private_bytes")
    written: bytes = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    return written
