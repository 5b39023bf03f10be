"""Reads Java keystores in the legacy JKS format. Layer 1, pure.

There is no maintained library for the format. Its keys are protected by SHA-1 and the password alone, so it is read,
and never written.
"""

from __future__ import annotations

import hashlib
import hmac
import struct
from collections.abc import Iterator
from typing import Final

from raftkafka.model.errors import CorruptionError
from raftkafka.model.frozen import frozen

MAGIC: Final = b"\xfe\xed\xfe\xed"
_VERSION: Final = 2
_KEY_ENTRY, _TRUSTED_ENTRY = 1, 2
_DIGEST_BYTES: Final = 20
_SALTED: Final = b"Mighty Aphrodite"
"""A constant that is part of every keystore's checksum."""
_KEY_PROTECTOR: Final = bytes.fromhex("060a2b060104012a02110101")
"""The object identifier 1.3.6.1.4.1.42.2.17.1.1: Sun's key protector."""


class WrongPasswordError(CorruptionError):
    """The password is wrong, or the keystore is damaged: its checksum covers both."""


@frozen
class Entry:
    """Certificates and the key are in DER; `key` (PKCS #8) is None for a trusted certificate."""

    alias: str
    certificates: tuple[bytes, ...]
    key: bytes | None = None


def read(content: bytes, password: str, key_password: str | None = None) -> list[Entry]:
    """All entries; `key_password` is that of the keystore unless given.

    Raises:
        WrongPasswordError, CorruptionError.
    """
    body, digest = content[:-_DIGEST_BYTES], content[-_DIGEST_BYTES:]
    wide = password.encode("utf-16-be")
    if not hmac.compare_digest(hashlib.sha1(wide + _SALTED + body).digest(), digest):  # noqa: S324 - the format's own
        raise WrongPasswordError("wrong password, or a damaged keystore")
    key_wide = wide if key_password is None else key_password.encode("utf-16-be")
    try:
        return list(_entries(_Reader(body), key_wide))
    except (struct.error, UnicodeDecodeError) as error:
        raise CorruptionError(f"a malformed keystore: {error}") from error


class _Reader:
    def __init__(self, content: bytes) -> None:
        self._content = content
        self._at = 0

    def number(self) -> int:
        return int.from_bytes(self.take(4))

    def take(self, size: int) -> bytes:
        found = self._content[self._at : self._at + size]
        if len(found) < size:
            raise CorruptionError("the keystore ends too early")
        self._at += size
        return found

    def text(self) -> str:
        return self.take(int.from_bytes(self.take(2))).decode()


def _entries(reader: _Reader, key_password: bytes) -> Iterator[Entry]:
    if reader.take(4) != MAGIC or reader.number() != _VERSION:
        raise CorruptionError("not a keystore of type JKS, version 2")
    for _ in range(reader.number()):
        kind, alias = reader.number(), reader.text()
        reader.take(8)  # creation time
        if kind == _KEY_ENTRY:
            protected = reader.take(reader.number())
            chain = tuple([_certificate(reader) for _ in range(reader.number())])
            yield Entry(alias=alias, certificates=chain, key=_unprotected(protected, key_password))
        elif kind == _TRUSTED_ENTRY:
            yield Entry(alias=alias, certificates=(_certificate(reader),))
        else:
            raise CorruptionError(f"the keystore has an entry of the unknown kind {kind}")


def _certificate(reader: _Reader) -> bytes:
    kind = reader.text()
    if kind != "X.509":
        raise CorruptionError(f"the keystore has a certificate of the unknown type {kind!r}")
    return reader.take(reader.number())


def _unprotected(protected: bytes, password: bytes) -> bytes:
    """An EncryptedPrivateKeyInfo whose content is a salt, the key under a stream of SHA-1 digests, and a checksum."""
    if _KEY_PROTECTOR not in protected[:32]:
        raise CorruptionError("the key is protected by an algorithm that JKS does not have")
    # The algorithm's parameters are NULL (05 00), and the content is an OCTET STRING behind them.
    at = protected.index(_KEY_PROTECTOR) + len(_KEY_PROTECTOR) + 2
    content = _octets(protected, at)
    salt, hidden, check = content[:_DIGEST_BYTES], content[_DIGEST_BYTES:-_DIGEST_BYTES], content[-_DIGEST_BYTES:]
    stream, digest = b"", salt
    while len(stream) < len(hidden):
        digest = hashlib.sha1(password + digest).digest()  # noqa: S324
        stream += digest
    key = bytes(a ^ b for a, b in zip(hidden, stream, strict=False))
    if not hmac.compare_digest(hashlib.sha1(password + key).digest(), check):  # noqa: S324
        raise WrongPasswordError("wrong key password")
    return key


def _octets(der: bytes, at: int) -> bytes:
    """The OCTET STRING at `at`."""
    if der[at : at + 1] != b"\x04":
        raise CorruptionError("malformed key in the keystore")
    length, at = der[at + 1], at + 2
    if length & 0x80:
        size = length & 0x7F
        length, at = int.from_bytes(der[at : at + size]), at + size
    return der[at : at + length]
