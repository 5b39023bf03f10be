"""The subject of a certificate as text (RFC 2253). Pure.

Kafka names a certificate's user with Java's `X500Principal.getName()`. Stored ACLs can hold two more spellings of the
same subject: that of older Java releases, and that of raftkafka 0.2.0. The subject is read from DER here, because the
spelling depends on each value's ASN.1 type, and must not change with the release of a library.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

_KEYWORDS: Final = {
    "2.5.4.3": "CN",
    "2.5.4.6": "C",
    "2.5.4.7": "L",
    "2.5.4.8": "ST",
    "2.5.4.9": "STREET",
    "2.5.4.10": "O",
    "2.5.4.11": "OU",
    "0.9.2342.19200300.100.1.1": "UID",
    "0.9.2342.19200300.100.1.25": "DC",
}

_BITS: Final = 3
_UTF8: Final = 12
_UNIVERSAL: Final = 28
_BMP: Final = 30
_VERSION: Final = 0xA0
_JAVA_ENCODINGS: Final = {_UTF8: "utf-8", _BMP: "utf-16-be", **dict.fromkeys((19, 20, 22, 27), "latin-1")}
"""The types that Java writes as text. The numbers are PrintableString, T61String, IA5String and GeneralString."""
_FORMER_ENCODINGS: Final = {_BMP: "utf-16-be", _UNIVERSAL: "utf-32-be"}


class _Element(NamedTuple):
    tag: int
    content: bytes
    encoded: bytes


_Subject = list[list[tuple[str, _Element]]]
"""Relative names in the order of the text, each with its attributes: an OID and a value."""


def subject_of(certificate: bytes) -> bytes:
    """The subject of a certificate, both in DER. Raises ValueError if the certificate is malformed."""
    (signed,) = _elements(certificate)
    body, _, _ = _elements(signed.content)
    _, _, _, _, subject, *_ = [each for each in _elements(body.content) if each.tag != _VERSION]
    return subject.encoded


def spellings(subject: bytes) -> tuple[str, ...]:
    """The distinct spellings of a subject in DER, Java's first. Raises ValueError if the subject is malformed."""
    found = (java_name(subject), older_java_name(subject), former_name(subject))
    return tuple(dict.fromkeys([each for each in found if each is not None]))


def java_name(subject: bytes) -> str:
    """The name in Java 25. A value that is invalid in its encoding is written in hexadecimal, because Java's
    replacement characters would give different subjects the same name.
    """

    def text(value: _Element) -> str | None:
        try:
            return value.content.decode(_JAVA_ENCODINGS[value.tag])
        except UnicodeDecodeError:
            return None

    return _written(subject, lambda oid, value: _as_java(oid, value, text))


def older_java_name(subject: bytes) -> str | None:
    """The name in Java 17, which reads every string type as UTF-8. None if that could be another subject's name."""

    def text(value: _Element) -> str:
        # Two ASCII letters have the bytes of one Chinese character in a BMPString.
        if value.tag == _BMP and not value.content.decode("utf-16-be").isascii():
            raise UnicodeError
        return value.content.decode("utf-8")

    try:
        return _written(subject, lambda oid, value: _as_java(oid, value, text))
    except UnicodeError:
        return None


def former_name(subject: bytes) -> str | None:
    """The name in raftkafka 0.2.0, which writes all strings as text. None if that release cannot read the subject."""
    try:
        return _written(subject, _as_formerly)
    except UnicodeError:
        return None


def _written(subject: bytes, write: Callable[[str, _Element], str]) -> str:
    return ",".join(
        "+".join(f"{_KEYWORDS.get(oid, oid)}={write(oid, value)}" for oid, value in attributes)
        for attributes in _parsed(subject)
    )


def _as_java(oid: str, value: _Element, text_of: Callable[[_Element], str | None]) -> str:
    text = text_of(value) if oid in _KEYWORDS and value.tag in _JAVA_ENCODINGS else None
    if text is None:
        return f"#{value.encoded.hex()}"
    text = re.sub(r'[,=+<>#;"\\]', r"\\\g<0>", text).replace("\0", r"\00")
    start, end = len(text) - len(text.lstrip(" \r")), len(text.rstrip(" \r"))
    return "".join([each if start <= at < end else f"\\{each}" for at, each in enumerate(text)])


def _as_formerly(_: str, value: _Element) -> str:
    if value.tag == _BITS:
        return f"#{value.content.hex()}" if value.content else ""
    text = value.content.decode(_FORMER_ENCODINGS.get(value.tag, "utf-8"))
    return re.sub(r'[,+<>;"\\]|\A[# ]| \Z', r"\\\g<0>", text).replace("\0", r"\00")


# DER


def _parsed(subject: bytes) -> _Subject:
    (name,) = _elements(subject)
    return [[_attribute(each) for each in _elements(part.content)] for part in _elements(name.content)][::-1]


def _attribute(pair: _Element) -> tuple[str, _Element]:
    oid, value = _elements(pair.content)
    numbers, number = [], 0
    for byte in oid.content:
        number = number << 7 | byte & 0x7F
        if byte < 0x80:
            numbers.append(number)
            number = 0
    both, *rest = numbers
    first = min(both // 40, 2)
    return ".".join(map(str, (first, both - 40 * first, *rest))), value


def _elements(der: bytes) -> Iterator[_Element]:
    at = 0
    while at < len(der):
        tag, length = der[at : at + 2]
        start = at + 2
        if tag & 0x1F == 0x1F or length == 0x80:
            raise ValueError("an element has a long tag or no length")
        if length > 0x80:
            start += length - 0x80
            length = int.from_bytes(der[at + 2 : start], "big")
        end = start + length
        if end > len(der):
            raise ValueError("an element is longer than the one that contains it")
        yield _Element(tag, der[start:end], der[at:end])
        at = end
