"""The messages between a sandbox and its child: CBOR after a mark and a length. Layer 4."""

from __future__ import annotations

import io
import struct
from typing import Any, Final

import cbor2

from raftkafka.schemas.limits import DEPTH_MAX

HEADER: Final = struct.Struct(">xQ")
"""The first byte is zero. Any other byte in its place is the child's notice that the task is slow."""
_SURROGATES: Final = 273
"""The registered tag for WTF-8: text with lone surrogates, which JSON allows and UTF-8 does not."""


def framed(value: object) -> bytes:
    try:
        body = cbor2.dumps(value)
    except UnicodeEncodeError:
        body = cbor2.dumps(value, encoders={str: _tagged})
    return HEADER.pack(len(body)) + body


def unframed(body: bytes) -> Any:
    # The only tags that the library does not know are those of `_tagged`.
    return cbor2.load(
        _Interruptible(body), max_depth=DEPTH_MAX, tag_hook=lambda tag, _: tag.value.decode(errors="surrogatepass")
    )


def _tagged(encoder: cbor2.CBOREncoder, text: str) -> None:
    encoder.encode(cbor2.CBORTag(_SURROGATES, text.encode(errors="surrogatepass")))


class _Interruptible(io.BytesIO):
    def read(self, size: int | None = -1, /) -> bytes:
        """Python code lets the event loop's thread take the GIL while a long message is decoded."""
        return super().read(size)
