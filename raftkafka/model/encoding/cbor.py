"""CBOR with limits: the only CBOR decoder for untrusted bytes.

cbor2 builds dates, big integers, regular expressions and shared references out of tags; a broker wants none of
them. This module checks the size first, rejects tags and indefinite lengths, limits the depth and returns only plain
types. RFC 8949.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final, NoReturn

import cbor2

from raftkafka.model.errors import ProtocolError
from raftkafka.model.slices import pause

DEPTH_MAX: Final = 12
PIECE_ITEMS: Final = 512


def _refuse(*_: object) -> NoReturn:
    raise ProtocolError("CBOR tags are not part of this protocol")


_NO_TAGS: Final[Mapping[int, Any]] = dict.fromkeys(
    (*range(6), 25, 28, 29, 30, 35, 36, 37, 52, 54, 100, 256, 258, 260, 261, 1004, 43000, 55799), _refuse
)


def encode(value: object) -> bytes:
    """Bytes of a value built of None, bool, int, str, bytes, list, tuple and dict."""
    return cbor2.dumps(value)


def encode_in_pieces(value: object) -> list[bytes]:
    """The bytes of `encode`. Long lists become several pieces, with a mark after each."""
    if type(value) is not list or _items(value) <= PIECE_ITEMS:
        return [encode(value)]
    pieces, start, items = [_list_head(len(value))], 0, 0
    for at, each in enumerate(value):
        own = _items(each) if type(each) is list else 1
        if items + own > PIECE_ITEMS:
            pieces.append(_without_head(value[start:at]))
            start, items = at, 0
            pause()
        if own > PIECE_ITEMS:
            pieces += encode_in_pieces(each)
            start = at + 1
        else:
            items += own
    return [*pieces, _without_head(value[start:])]


def _items(value: list[Any]) -> int:
    """The number of items at all depths. Counting stops above `PIECE_ITEMS`."""
    count = 1 + len(value)
    for each in value if count <= PIECE_ITEMS else ():
        if type(each) is list:
            count += _items(each)
            if count > PIECE_ITEMS:
                break
    return count


def _list_head(length: int) -> bytes:
    """The head of a list is that of its length, with major type 4."""
    head = encode(length)
    return bytes((head[0] | 0x80,)) + head[1:]


def _without_head(items: list[Any]) -> bytes:
    return encode(items)[len(_list_head(len(items))) :]


def decode(data: bytes | memoryview, *, size_max: int) -> Any:
    """The first item in `data`; `size_max` in bytes is checked before anything is decoded.

    Raises:
        ProtocolError: too large, malformed, tagged, too deep, or of indefinite length.
    """
    if len(data) > size_max:
        raise ProtocolError(f"a CBOR item of {len(data)} bytes exceeds the limit of {size_max}")
    try:
        return cbor2.loads(
            data, semantic_decoders=_NO_TAGS, tag_hook=_refuse, max_depth=DEPTH_MAX, allow_indefinite=False
        )
    except ProtocolError:
        raise
    except (cbor2.CBORDecodeError, ValueError, TypeError, OverflowError, RecursionError) as error:
        raise ProtocolError(f"malformed CBOR: {error}") from error
