"""Reads the entries of a PKCS #12 store (RFC 7292). Pure.

The certificate library reads a whole file with one password and returns one key. Java's stores may have several keys,
each with a password of its own. This module therefore takes the file apart, and the library decrypts the pieces.
"""

from __future__ import annotations

import hashlib
import hmac
import re
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from typing import Final

from cryptography.exceptions import InternalError, UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
from cryptography.hazmat.primitives.serialization import Encoding, pkcs12
from cryptography.x509 import InvalidVersion

from raftkafka.model.errors import CorruptionError
from raftkafka.model.frozen import frozen
from raftkafka.security import der, store_entries

_VERSION: Final = der.write(der.INTEGER, b"\x03")
_PLAIN_CONTENT: Final = bytes.fromhex("2a864886f70d010701")  # 1.2.840.113549.1.7.1
_KEY_BAG: Final = bytes.fromhex("2a864886f70d010c0a0101")  # 1.2.840.113549.1.12.10.1.1
_ENCRYPTED_KEY_BAG: Final = bytes.fromhex("2a864886f70d010c0a0102")
_CERTIFICATE_BAG: Final = bytes.fromhex("2a864886f70d010c0a0103")
_FRIENDLY_NAME: Final = bytes.fromhex("2a864886f70d010914")  # 1.2.840.113549.1.9.20
_SHA_256: Final = bytes.fromhex("608648016503040201")
_DIGESTS: Final = {
    bytes.fromhex("2b0e03021a"): "sha1",
    _SHA_256: "sha256",
    bytes.fromhex("608648016503040202"): "sha384",
    bytes.fromhex("608648016503040203"): "sha512",
    bytes.fromhex("608648016503040204"): "sha224",
}
_ITERATIONS_MAX: Final = 5_000_000
_SUBJECT: Final = re.compile(r"(?:[A-Z]+|[0-9.]+)=")
"""Java names each issuer in a key's chain after its subject. Any other name is the alias of an entry."""
_WRONG_PASSWORD: Final = "wrong or missing password"  # noqa: S105 - a message


@frozen
class _Certificate:
    encoded: bytes
    name: str


def is_store(content: bytes) -> bool:
    """Whether this ASN.1 sequence begins with version 3."""
    return der.read(content).first.encoded == _VERSION


def read(content: bytes, password: str | None) -> store_entries.Entries:
    """As in Java, the MAC is verified only if there is a password. Raises CorruptionError."""
    _, signed, *mac = der.read(content).children(2)
    sections = _content_of(signed).octets
    if mac and password:
        _verify(content, sections, mac[0], password)
    found: list[store_entries.KeyEntry | _Certificate] = []
    for section in der.read(sections).children():
        if section.first.content == _PLAIN_CONTENT:
            found += _bags(der.read(_content_of(section).octets))
        else:
            found += _decrypted(section, password)
    keys = tuple([each for each in found if isinstance(each, store_entries.KeyEntry)])
    certificates = [each for each in found if isinstance(each, _Certificate)]
    return store_entries.Entries(
        keys=keys,
        trusted=_trusted(certificates, {each.alias for each in keys}),
        certificates=tuple([each.encoded for each in certificates]),
    )


def _trusted(certificates: list[_Certificate], key_aliases: set[str]) -> tuple[bytes, ...]:
    """The certificates with an alias. Those of the keys do not count unless there are others."""
    named = [each for each in certificates if each.name in key_aliases - {""} or _is_alias(each.name)]
    has_others = any(each.name not in key_aliases for each in named)
    return tuple([each.encoded for each in named]) if key_aliases and has_others else ()


def _is_alias(name: str) -> bool:
    return bool(name) and not _SUBJECT.match(name)


def _content_of(typed: der.Element) -> der.Element:
    """The value of a sequence that holds a type and then the value with an explicit tag."""
    return typed.children(2)[1].first


def _bags(bags: der.Element) -> Iterator[store_entries.KeyEntry | _Certificate]:
    for bag in bags.children():
        kind, value, *attributes = bag.children(2)
        names = [each for group in attributes for each in group.children() if each.first.content == _FRIENDLY_NAME]
        name = _content_of(names[0]).octets.decode("utf-16-be", "replace") if names else ""
        if kind.content == _CERTIFICATE_BAG:
            yield _Certificate(encoded=_content_of(value.first).octets, name=name)
        elif kind.content in (_KEY_BAG, _ENCRYPTED_KEY_BAG):
            encrypted = kind.content == _ENCRYPTED_KEY_BAG
            yield store_entries.KeyEntry(alias=name, unlock=partial(_unlock, value.first.encoded, encrypted=encrypted))


def _unlock(encoded: bytes, password: str | None, *, encrypted: bool) -> PrivateKeyTypes:
    try:
        return store_entries.key_of(encoded, password, encrypted=encrypted)
    except store_entries.WrongPasswordError:
        # Only the library's reader for whole stores takes an empty password, and a key in BER.
        bag = der.write(der.SEQUENCE, der.write(der.IDENTIFIER, _ENCRYPTED_KEY_BAG), der.write(der.EXPLICIT_0, encoded))
        key = _load_section(_plain(der.write(der.SEQUENCE, bag)), password).key
        if key is None:
            raise
        return key


def _plain(content: bytes) -> bytes:
    wrapped = der.write(der.EXPLICIT_0, der.write(der.OCTET_STRING, content))
    return der.write(der.SEQUENCE, der.write(der.IDENTIFIER, _PLAIN_CONTENT), wrapped)


def _decrypted(section: der.Element, password: str | None) -> Iterator[store_entries.KeyEntry | _Certificate]:
    found = _load_section(section.encoded, password)
    if (key := found.key) is not None:
        yield store_entries.KeyEntry(unlock=lambda _: key)
    for each in filter(None, (found.cert, *found.additional_certs)):
        name = (each.friendly_name or b"").decode(errors="replace")
        yield _Certificate(encoded=each.certificate.public_bytes(Encoding.DER), name=name)


def _load_section(section: bytes, password: str | None) -> pkcs12.PKCS12KeyAndCertificates:
    """Hand the library a store with only this section. An empty password derives other keys than none, and the library
    tries it only if the store has a MAC for it.
    """
    sections, salt = der.write(der.SEQUENCE, section), bytes(8)
    if not password:
        with suppress(store_entries.WrongPasswordError):
            return _load(der.write(der.SEQUENCE, _VERSION, _plain(sections)), None)
    algorithm = der.write(der.SEQUENCE, der.write(der.IDENTIFIER, _SHA_256))
    value = der.write(der.OCTET_STRING, _mac_of(sections, "sha256", password or "", salt, 1))
    mac = der.write(der.SEQUENCE, der.write(der.SEQUENCE, algorithm, value), der.write(der.OCTET_STRING, salt))
    return _load(der.write(der.SEQUENCE, _VERSION, _plain(sections), mac), password)


def _load(store: bytes, password: str | None) -> pkcs12.PKCS12KeyAndCertificates:
    try:
        with store_entries.without_warnings():
            return pkcs12.load_pkcs12(store, store_entries.utf_8(password) if password else None)
    except UnsupportedAlgorithm as error:
        raise CorruptionError(f"is encrypted in a way that is not supported: {error}") from error
    except (ValueError, TypeError, InternalError, InvalidVersion) as error:
        raise store_entries.WrongPasswordError(_WRONG_PASSWORD) from error


def _verify(store: bytes, sections: bytes, mac: der.Element, password: str) -> None:
    digest, salt, *count = mac.children(2)
    algorithm, expected, *_ = digest.children(2)
    name = _DIGESTS.get(algorithm.first.content)
    if name is None:
        _load(store, password)
        return
    iterations = count[0].number if count else 1
    if iterations > _ITERATIONS_MAX:
        raise CorruptionError(f"is damaged: its MAC asks for more than {_ITERATIONS_MAX} iterations")
    if not hmac.compare_digest(_mac_of(sections, name, password, salt.octets, iterations), expected.octets):
        raise store_entries.WrongPasswordError(_WRONG_PASSWORD)


def _mac_of(sections: bytes, name: str, password: str, salt: bytes, iterations: int) -> bytes:
    """RFC 7292, appendix B. The key is as long as one digest, so one round is enough."""
    size = hashlib.new(name).block_size

    def filled(part: bytes) -> bytes:
        return (part * size)[: -(-len(part) // size) * size]

    key = b"\x03" * size + filled(salt) + filled(store_entries.utf_16(password + "\0"))
    for _ in range(iterations):
        key = hashlib.new(name, key).digest()
    return hmac.digest(key, sections, name)
