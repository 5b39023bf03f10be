"""Reads a large CBOR value item by item, with the limits of `cbor`.

Decoding it at once could not pause, and would hold all of it in memory as lists.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from io import BytesIO
from typing import Any, Final

import cbor2

from raftkafka.model.encoding.cbor import _NO_TAGS, DEPTH_MAX, _refuse
from raftkafka.model.errors import ProtocolError
from raftkafka.model.slices import sliced

_ARRAY: Final = 0x80
_INLINE_MAX: Final = 23
"""The longest array whose length is in its first byte. The next four values announce 1, 2, 4 or 8 bytes of length."""


class Stream:
    """Its methods raise ProtocolError for malformed input."""

    def __init__(self, data: bytes | memoryview) -> None:
        self._bytes = BytesIO(data)
        # The decoder returns what it has read ahead after each item.
        self._decoder = cbor2.CBORDecoder(
            self._bytes,
            semantic_decoders=_NO_TAGS,
            tag_hook=_refuse,
            max_depth=DEPTH_MAX,
            allow_indefinite=False,
            read_size=256,
        )

    def item(self) -> Any:
        try:
            return self._decoder.decode()
        except (cbor2.CBORDecodeError, ValueError, TypeError, OverflowError, RecursionError) as error:
            raise ProtocolError(f"malformed CBOR: {error}") from error

    def length(self) -> int:
        """Enter an array (RFC 8949, 3). The caller then reads that many items."""
        length = int.from_bytes(self._bytes.read(1)) - _ARRAY
        if not 0 <= length <= _INLINE_MAX + 4:
            raise ProtocolError("malformed CBOR: expected an array")
        if length <= _INLINE_MAX:
            return length
        size = 1 << length - _INLINE_MAX - 1
        if len(field := self._bytes.read(size)) < size:
            raise ProtocolError("malformed CBOR: it ends within the length of an array")
        return int.from_bytes(field)

    def places(self) -> Iterable[int]:
        """Enter an array, and count while the caller reads its items. May pause."""
        return sliced(range(self.length()))

    def items(self) -> Iterator[Any]:
        """The items of the array that follows when the iteration begins. May pause."""
        for _ in self.places():
            yield self.item()

    def enter(self, length: int) -> None:
        if self.length() != length:
            raise ProtocolError(f"malformed CBOR: expected an array of {length} items")


def array_head(length: int) -> bytes:
    """The shortest head of an array of `length` items that follow: that of the number, with major type 4."""
    head = cbor2.dumps(length)
    return bytes((head[0] | _ARRAY,)) + head[1:]
