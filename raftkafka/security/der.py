"""Reads the ASN.1 structure of keystores. Pure.

Some tools write PKCS #12 in BER, so indefinite lengths and strings in several pieces are read too.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.errors import CorruptionError
from raftkafka.model.frozen import frozen

INTEGER: Final = 0x02
OCTET_STRING: Final = 0x04
IDENTIFIER: Final = 0x06
SEQUENCE: Final = 0x30
EXPLICIT_0: Final = 0xA0
_CONSTRUCTED: Final = 0x20
_DEPTH_MAX: Final = 32
_MALFORMED: Final = "is damaged: malformed ASN.1"


@frozen
class Element:
    """One DER element. `encoded` is the whole element, and `content` is what follows its tag and length."""

    tag: int
    content: bytes
    encoded: bytes

    def children(self, at_least: int = 0) -> list[Element]:
        found, at = [], 0
        while at < len(self.content):
            found.append(read(self.content, at))
            at += len(found[-1].encoded)
        if len(found) < at_least:
            raise CorruptionError(_MALFORMED)
        return found

    @property
    def first(self) -> Element:
        return read(self.content)

    @property
    def octets(self) -> bytes:
        pieces = self.children() if self.tag & _CONSTRUCTED else [self]
        return b"".join([each.content for each in pieces])

    @property
    def number(self) -> int:
        return int.from_bytes(self.content)


def read(source: bytes, start: int = 0, depth: int = 0) -> Element:
    """The element that begins at `start`. Raises CorruptionError."""
    if len(source) < start + 2 or depth > _DEPTH_MAX:
        raise CorruptionError(_MALFORMED)
    tag, length, at = source[start], source[start + 1], start + 2
    if length == 0x80:
        end = at
        while source[end : end + 2] != b"\0\0":
            end += len(read(source, end, depth + 1).encoded)
        return Element(tag=tag, content=source[at:end], encoded=source[start : end + 2])
    if length > 0x80:
        size = length - 0x80
        length, at = int.from_bytes(source[at : at + size]), at + size
    if len(source) < at + length:
        raise CorruptionError("is damaged: it ends too early")
    return Element(tag=tag, content=source[at : at + length], encoded=source[start : at + length])


def write(tag: int, *parts: bytes) -> bytes:
    content = b"".join(parts)
    if len(content) < 0x80:
        return bytes([tag, len(content)]) + content
    length = len(content).to_bytes((len(content).bit_length() + 7) // 8)
    return bytes([tag, 0x80 + len(length)]) + length + content
