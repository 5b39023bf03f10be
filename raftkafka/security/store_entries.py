"""What keystores of all formats hold, and the calls to the certificate library that read it. Pure."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from cryptography import x509
from cryptography.exceptions import InternalError, UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
from cryptography.hazmat.primitives.serialization import load_der_private_key, load_pem_private_key

from raftkafka.model.errors import CorruptionError
from raftkafka.model.frozen import frozen


class WrongPasswordError(CorruptionError):
    """The password is wrong, or the store is damaged: the formats cannot tell which."""


@frozen
class KeyEntry:
    """`unlock` returns the key for a password, or raises CorruptionError. A truststore's keys stay locked.

    `chain` is in DER, and empty in formats that do not say which certificates belong to a key.
    """

    unlock: Callable[[str | None], PrivateKeyTypes]
    alias: str = ""
    chain: tuple[bytes, ...] = ()


@frozen
class Entries:
    """`trusted` are the certificates with an entry of their own, and `certificates` are all of them. Both are in DER."""

    keys: tuple[KeyEntry, ...] = ()
    trusted: tuple[bytes, ...] = ()
    certificates: tuple[bytes, ...] = ()


@contextmanager
def without_warnings() -> Iterator[None]:
    """The library warns about certificates that Java and OpenSSL accept, such as roots with the serial number 0."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", UserWarning)
        yield


def certificate_of(encoded: bytes) -> x509.Certificate:
    try:
        with without_warnings():
            certificate = x509.load_der_x509_certificate(encoded)
            # The library parses names on first use.
            _ = certificate.subject, certificate.issuer
    except (ValueError, TypeError, KeyError, x509.InvalidVersion) as error:
        raise CorruptionError("is damaged: it has a malformed certificate") from error
    return certificate


def key_of(encoded: bytes, password: str | None = None, *, encrypted: bool = False) -> PrivateKeyTypes:
    """Load a key from DER or strict PEM. The password of an unencrypted key is not used."""
    load = load_pem_private_key if encoded.startswith(b"-----") else load_der_private_key
    try:
        with without_warnings():
            return load(encoded, utf_8(password or "") if encrypted else None)
    except UnsupportedAlgorithm as error:
        raise CorruptionError(f"has a private key that is not supported: {error}") from error
    except (ValueError, TypeError, InternalError) as error:
        if encrypted:
            raise WrongPasswordError("wrong or missing password") from error
        raise CorruptionError("is damaged: it has a malformed private key") from error


def utf_8(password: str) -> bytes:
    return password.encode("utf-8", "replace")


def utf_16(password: str) -> bytes:
    """A password as Java's characters."""
    return password.encode("utf-16-be", "surrogatepass")
