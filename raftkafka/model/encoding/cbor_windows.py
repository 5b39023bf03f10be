"""Decodes a large CBOR value of unknown shape with marks in between, with the result and the limits of `cbor.decode`.

One call of cbor2 cannot pause, and a megabyte can hold a million arrays. So each call sees only a window of the
input. It decodes a run of items; if the run does not fit, a shorter one; and if one item does not fit, its elements.
"""

from __future__ import annotations

from io import BytesIO
from typing import Any, Final

import cbor2

from raftkafka.model.encoding.cbor import _NO_TAGS, DEPTH_MAX, _refuse, decode
from raftkafka.model.encoding.cbor_stream import array_head
from raftkafka.model.errors import ProtocolError
from raftkafka.model.slices import pause

WINDOW_BYTES: Final = 8 << 10

_BYTES, _TEXT, _ARRAY, _MAP = range(2, 6)
_INLINE_MAX: Final = 23


def decode_in_slices(data: bytes | memoryview, *, size_max: int) -> Any:
    """As `cbor.decode`. May pause."""
    if not WINDOW_BYTES < len(data) <= size_max:
        return decode(data, size_max=size_max)
    try:
        return _Windows(memoryview(data)).items(1, DEPTH_MAX)[0]
    except (cbor2.CBORDecodeError, ValueError, TypeError, OverflowError) as error:
        raise ProtocolError(f"malformed CBOR: {error}") from error


class _Windows:
    def __init__(self, view: memoryview) -> None:
        self._view = view
        self._at = 0

    def items(self, count: int, depth: int) -> list[Any]:
        """The next `count` items, each with at most `depth` levels below it."""
        items: list[Any] = []
        run = count
        while len(items) < count:
            began, run = self._at, min(run, count - len(items), WINDOW_BYTES)
            try:
                items += self._run(run, WINDOW_BYTES, depth)
            except cbor2.CBORDecodeEOF:
                if run == 1:
                    items.append(self._large_item(depth))
                run = max(1, run // 8)
            else:
                run = max(1, run * WINDOW_BYTES // (2 * (self._at - began)))
            pause()
        return items

    def _run(self, count: int, size: int, depth: int) -> list[Any]:
        """The next `count` items. Raises CBORDecodeEOF if they take more than `size` bytes."""
        head = array_head(count)
        window = BytesIO(head + self._view[self._at : self._at + size])
        items: list[Any] = cbor2.load(
            window, semantic_decoders=_NO_TAGS, tag_hook=_refuse, max_depth=depth + 1, allow_indefinite=False
        )
        self._at += window.tell() - len(head)
        return items

    def _large_item(self, depth: int) -> Any:
        """cbor2 has accepted the item's head (RFC 8949, 3), unless the input ends within it."""
        head = self._view[self._at : self._at + 9]
        kind, length = divmod(int.from_bytes(head[:1]), 32)
        extra = 0 if length <= _INLINE_MAX else 1 << length - _INLINE_MAX - 1
        if extra:
            length = int.from_bytes(head[1 : 1 + extra])
        if kind in (_BYTES, _TEXT):
            return self._run(1, 1 + extra + length, depth)[0]
        if kind not in (_ARRAY, _MAP) or len(head) <= extra or not depth:
            raise ProtocolError("malformed CBOR: an item is incomplete, tagged or nested too deeply")
        self._at += 1 + extra
        if kind == _ARRAY:
            return self.items(length, depth - 1)
        pairs = self.items(2 * length, depth - 1)
        return dict(zip(pairs[::2], pairs[1::2], strict=True))
