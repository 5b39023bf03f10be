"""Reads Java keystores in the legacy formats JKS and JCEKS. Pure.

There is no maintained library for these formats. They protect keys weakly, so they are read and never written.
"""

from __future__ import annotations

import hashlib
import hmac
from functools import partial
from typing import Final

from cryptography.hazmat.decrepit.ciphers.algorithms import TripleDES
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
from cryptography.hazmat.primitives.ciphers import Cipher, modes

from raftkafka.model.errors import CorruptionError
from raftkafka.security import der
from raftkafka.security.store_entries import Entries, KeyEntry, WrongPasswordError, key_of, utf_8, utf_16

MAGICS: Final = (b"\xfe\xed\xfe\xed", b"\xce\xce\xce\xce")
_VERSION: Final = 2
_KEY_ENTRY, _TRUSTED_ENTRY, _SECRET_ENTRY = 1, 2, 3
_DIGEST_BYTES: Final = 20
_SALTED: Final = b"Mighty Aphrodite"
"""A constant that is part of every keystore's checksum."""
_JKS_PROTECTOR: Final = bytes.fromhex("2b060104012a02110101")  # 1.3.6.1.4.1.42.2.17.1.1
_JCEKS_PROTECTOR: Final = bytes.fromhex("2b060104012a021301")  # 1.3.6.1.4.1.42.2.19.1
_ITERATIONS_MAX: Final = 5_000_000
_WRONG_KEY_PASSWORD: Final = "wrong key password"  # noqa: S105 - a message


def read(content: bytes, password: str | None) -> Entries:
    """As in Java, the checksum is verified only if there is a password. Raises CorruptionError."""
    body, digest = content[:-_DIGEST_BYTES], content[-_DIGEST_BYTES:]
    if password and not hmac.compare_digest(_sha_1(utf_16(password) + _SALTED + body), digest):
        raise WrongPasswordError("wrong password, or a damaged keystore")
    reader = _Reader(body)
    if reader.take(4) not in MAGICS or reader.number() != _VERSION:
        raise CorruptionError("not a keystore of type JKS, version 2")
    keys, trusted = [], []
    for _ in range(reader.number()):
        kind, alias = reader.number(), reader.text()
        reader.take(8)  # creation time
        if kind == _KEY_ENTRY:
            protected = reader.take(reader.number())
            chain = tuple([_certificate(reader) for _ in range(reader.number())])
            keys.append(KeyEntry(alias=alias, chain=chain, unlock=partial(_unlock, protected)))
        elif kind == _TRUSTED_ENTRY:
            trusted.append(_certificate(reader))
        elif kind == _SECRET_ENTRY:
            raise CorruptionError(f"the entry {alias!r} is a serialized Java object; convert the file to PKCS12")
        else:
            raise CorruptionError(f"the keystore has an entry of the unknown kind {kind}")
    chains = [each for key in keys for each in key.chain]
    return Entries(keys=tuple(keys), trusted=tuple(trusted), certificates=(*chains, *trusted))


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
        """Java writes each half of a surrogate pair as a character of its own."""
        encoded = self.take(int.from_bytes(self.take(2)))
        try:
            return encoded.decode("utf-8", "surrogatepass")
        except UnicodeDecodeError:
            return encoded.decode("utf-8", "replace")


def _certificate(reader: _Reader) -> bytes:
    kind = reader.text()
    if kind != "X.509":
        raise CorruptionError(f"the keystore has a certificate of the unknown type {kind!r}")
    return reader.take(reader.number())


def _unlock(protected: bytes, password: str | None) -> PrivateKeyTypes:
    """`protected` is an EncryptedPrivateKeyInfo."""
    algorithm, content, *_ = der.read(protected).children(2)
    if algorithm.first.content == _JKS_PROTECTOR:
        return key_of(_from_jks(content.octets, utf_16(password or "")))
    if algorithm.first.content != _JCEKS_PROTECTOR:
        raise CorruptionError("the key is protected by an algorithm that JKS does not have")
    salt, iterations, *_ = algorithm.children(2)[1].children(2)
    if len(salt.content) != 8 or not 0 < iterations.number <= _ITERATIONS_MAX or len(content.octets) % 8:
        raise CorruptionError("malformed key in the keystore")
    padded = _from_jceks(content.octets, utf_8(password or ""), salt.content, iterations.number)
    try:
        return key_of(der.read(padded).encoded)
    except CorruptionError as error:
        raise WrongPasswordError(_WRONG_KEY_PASSWORD) from error


def _from_jks(content: bytes, password: bytes) -> bytes:
    """`content` is a salt, the key under a stream of SHA-1 digests, and a checksum."""
    digest, hidden, check = content[:_DIGEST_BYTES], content[_DIGEST_BYTES:-_DIGEST_BYTES], content[-_DIGEST_BYTES:]
    stream = b""
    while len(stream) < len(hidden):
        digest = _sha_1(password + digest)
        stream += digest
    key = bytes(a ^ b for a, b in zip(hidden, stream, strict=False))
    if not hmac.compare_digest(_sha_1(password + key), check):
        raise WrongPasswordError(_WRONG_KEY_PASSWORD)
    return key


def _from_jceks(content: bytes, password: bytes, salt: bytes, iterations: int) -> bytes:
    """Each half of the salt is hashed with the password. The two digests are the key and the IV of Triple DES."""
    derived = b""
    for half in (salt[:4], salt[4:]):
        digest = half
        for _ in range(iterations):
            digest = hashlib.md5(digest + password).digest()  # noqa: S324 - the format's own
        derived += digest
    return Cipher(TripleDES(derived[:24]), modes.CBC(derived[24:])).decryptor().update(content)


def _sha_1(content: bytes) -> bytes:
    return hashlib.sha1(content).digest()  # noqa: S324 - the format's own
