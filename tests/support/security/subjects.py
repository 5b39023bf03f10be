"""Subjects of certificates in DER, with any attribute in any string type."""

from __future__ import annotations

import random
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_pem_private_key

CN: Final = "2.5.4.3"
ORGANIZATION: Final = "2.5.4.10"
SERIAL_NUMBER: Final = "2.5.4.5"
EMAIL: Final = "1.2.840.113549.1.9.1"
UTF8, NUMERIC, PRINTABLE, TELETEX, IA5, VISIBLE, GENERAL, UNIVERSAL, BMP = 12, 18, 19, 20, 22, 26, 27, 28, 30

_ESCAPES_A_BLANK_TWICE: Final = x509.NameAttribute(x509.ObjectIdentifier(CN), " ").rfc4514_string() != "CN=\\ "
"""A bug in old releases of `cryptography`."""
_OIDS: Final = (
    *[f"2.5.4.{each}" for each in (3, 3, 3, 4, 5, 7, 8, 9, 10, 11, 12, 17, 42, 46, 97)],
    *(EMAIL, "0.9.2342.19200300.100.1.1", "0.9.2342.19200300.100.1.25", "1.3.6.1.4.1.311.60.2.1.2", "2.999.16384"),
)
_ASCII: Final = "abcXYZ019" * 2 + '   ,=+<>#;"\\@./*\r\n\t\0'
_ALPHABETS: Final = {
    UTF8: ("utf-8", _ASCII + "üé한扡\u00a0😀"),
    NUMERIC: ("ascii", "0123456789 "),
    PRINTABLE: ("ascii", "abcXYZ019 '()+,-./:=?"),
    TELETEX: ("latin-1", _ASCII + "üÃ¼"),
    IA5: ("ascii", _ASCII),
    VISIBLE: ("ascii", "abc #=,"),
    GENERAL: ("ascii", _ASCII),
    UNIVERSAL: ("utf-32-be", _ASCII + "한😀"),
    BMP: ("utf-16-be", _ASCII + "ü한扡"),
}


def element(tag: int, content: bytes) -> bytes:
    size = len(content).to_bytes(max(1, (len(content).bit_length() + 7) // 8), "big")
    return bytes([tag]) + (size if len(content) < 0x80 else bytes([0x80 + len(size)]) + size) + content


def attribute(oid: str, value: str | bytes, tag: int = UTF8) -> bytes:
    first, second, *rest = map(int, oid.split("."))
    encoded = b""
    for number in (40 * first + second, *rest):
        shifts = range(max(0, number.bit_length() - 1) // 7 * 7, -1, -7)
        encoded += bytes([number >> each & 0x7F | (0x80 if each else 0) for each in shifts])
    content = value if isinstance(value, bytes) else value.encode(_ALPHABETS[tag][0])
    return element(0x30, element(6, encoded) + element(tag, content))


def subject(*parts: bytes | list[bytes]) -> bytes:
    """The parts are in the order of the text. A list is one relative name with several attributes."""
    sets = [b"".join(sorted(each)) if isinstance(each, list) else each for each in reversed(parts)]
    return element(0x30, b"".join([element(0x31, each) for each in sets]))


def unsigned_certificate(name: bytes) -> bytes:
    """The structure of a certificate, in which only the subject has content."""
    empty = element(0x30, b"")
    body = element(0xA0, element(2, b"\2")) + element(2, b"\1") + empty * 3 + name + empty
    return element(0x30, element(0x30, body) + empty + element(3, b"\0"))


def certify(certs: Path, file: str, name: bytes) -> Path:
    """Write a key and a certificate for this subject, signed by the authority that `rk certs` keeps in `certs`."""
    issuer = x509.load_pem_x509_certificate((certs / "ca.pem").read_bytes())
    key, now, day = ec.generate_private_key(ec.SECP256R1()), datetime.now(UTC), timedelta(days=1)
    builder = x509.CertificateBuilder(issuer.subject, _parsed(name), key.public_key(), 1, now - day, now + day)
    builder = builder.add_extension(x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer.public_key()), False)
    signed = builder.sign(load_pem_private_key((certs / "ca-key.pem").read_bytes(), None), SHA256())
    path = certs / f"{file}.pem"
    path.write_bytes(
        key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()) + signed.public_bytes(Encoding.PEM)
    )
    return path


def with_email(user: str, tag: int = IA5) -> bytes:
    return subject(attribute(EMAIL, f"{user}@example.com", tag), attribute(CN, user))


def java_spelling(user: str) -> str:
    """The name of `with_email(user)` in Kafka."""
    return f"{EMAIL}=#{element(IA5, f'{user}@example.com'.encode()).hex()},CN={user}"


def former_spelling(user: str) -> str:
    """The name of `with_email(user)` in release 0.2.0."""
    return f"{EMAIL}={user}@example.com,CN={user}"


def random_subject(dice: random.Random) -> bytes:
    def one(oid: str) -> bytes:
        if dice.random() < 0.02:
            return attribute("2.5.4.45", b"\0" + dice.randbytes(3), 3)
        tag = dice.choice([UTF8, UTF8, PRINTABLE, *_ALPHABETS])
        length = dice.choice([1, 1, 2, 2, 3, 5, 12] if oid == CN else [0, 1, 2, 3, 5, 12, 150])
        return attribute(oid, "".join(dice.choices(_ALPHABETS[tag][1], k=length)), tag)

    def part() -> list[bytes]:
        return [one(oid) for oid in dict.fromkeys(dice.choices(_OIDS, k=dice.choice([1, 1, 1, 2, 3])))]

    return subject(*[part() for _ in range(dice.choice([0, 1, 1, 1, 2, 2, 3, 5]))])


def as_the_library_writes(name: bytes) -> str | None:
    """The spelling of release 0.2.0, which asked `cryptography`. None where that fails."""
    try:
        parsed = _parsed(name)
        if _ESCAPES_A_BLANK_TWICE and any(each.value == " " for each in parsed):
            return None
        return parsed.rfc4514_string()
    except ValueError, TypeError, KeyError:
        return None


def _parsed(name: bytes) -> x509.Name:
    """Old releases of `cryptography` read a name only as a part of something else, here an unsigned request."""
    ed25519 = bytes.fromhex("300506032b6570")
    key = element(0x30, ed25519 + element(3, bytes(33)))
    request = element(0x30, element(2, b"\0") + name + key + element(0xA0, b""))
    return x509.load_der_x509_csr(element(0x30, request + ed25519 + element(3, bytes(65)))).subject
