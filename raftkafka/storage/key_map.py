"""Maps each key to its last offset, in bounded memory.

Layer 2, pure. Kafka's `SkimpyOffsetMap` hashes every key. This map stores short keys directly and longer keys as a
collision-resistant digest.
"""

from __future__ import annotations

from hashlib import blake2b
from typing import Final

DIGEST_BYTES: Final = 16
ENTRY_BYTES: Final = 192
"""Memory per entry: a slot in a dict that is two thirds full, a 16-byte `bytes` object and an int."""


class KeyMap:
    """`limit_bytes` bounds the entries (`log.cleaner.dedupe.buffer.size`)."""

    def __init__(self, limit_bytes: int) -> None:
        self._limit = max(1, limit_bytes // ENTRY_BYTES)
        self._last: dict[bytes, int] = {}

    def __len__(self) -> int:
        return len(self._last)

    @property
    def is_full(self) -> bool:
        return len(self._last) >= self._limit

    def put(self, key: bytes, offset: int) -> None:
        """Record the latest offset of `key`. Offsets must arrive in ascending order."""
        self._last[_short(key)] = offset

    def last(self, key: bytes) -> int:
        """The last offset known of `key`; -1 when there is none."""
        return self._last.get(_short(key), -1)


def _short(key: bytes) -> bytes:
    # Keys stored directly are shorter than a digest, so the two kinds cannot collide.
    return key if len(key) < DIGEST_BYTES else blake2b(key, digest_size=DIGEST_BYTES).digest()
