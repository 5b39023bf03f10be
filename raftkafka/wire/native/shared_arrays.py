"""Responses whose arrays are encoded once for all the responses that hold them (`model.shared`)."""

from __future__ import annotations

import struct
from collections.abc import Callable, Sequence
from typing import Final

from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.cbor_stream import array_head
from raftkafka.model.shared import Shared, map_once
from raftkafka.model.slices import sliced
from raftkafka.wire.native.codec import Buffer

PARTS_PER_PIECE: Final = 32
COPY_MAX_BYTES: Final = 256 << 10
"""Larger parts are sent as they are, so a thousand responses hold one copy of the topics."""

_FRAME: Final = struct.Struct(">II")


def packed_array[T](
    values: Sequence[T], pack: Callable[[T], bytes], head_of: Callable[[int], bytes] = array_head
) -> list[bytes]:
    """The parts of a CBOR array. May pause."""
    head = head_of(len(values))
    if type(values) is Shared:
        return [head, map_once(values.memo, pack, values, pack, b"".join)]
    return [head, *map(pack, sliced(values))]


def framed(correlation_id: int, body: list[bytes]) -> list[Buffer]:
    """The frame with the header `[correlation id, body]`. May pause."""
    start = b"\x82" + cbor.encode(correlation_id)
    size = len(start) + sum(map(len, body))
    parts = [_FRAME.pack(4 + size, size), start, *body]
    pieces: list[Buffer] = []
    for first in sliced(range(0, len(parts), PARTS_PER_PIECE)):
        some = parts[first : first + PARTS_PER_PIECE]
        pieces += some if sum(map(len, some)) > COPY_MAX_BYTES else [b"".join(some)]
    return pieces
