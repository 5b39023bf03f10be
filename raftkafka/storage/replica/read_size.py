"""How much to ask of a source that fails reads which take too long, such as those from tiered storage. Pure."""

from __future__ import annotations

from typing import Final

LEAST_BYTES: Final = 16 << 10
"""A broker returns the first batch even if it is larger."""
CONSUMER_BYTES: Final = 1 << 20
"""A consumer's default `max.partition.fetch.bytes`."""
HOLD_MIN_S: Final = 1.0
HOLD_MAX_S: Final = 30.0


class ReadSize:
    """A size that doubles with each good read. After a failure it holds for a while, and longer if that repeats."""

    __slots__ = ("_grows_at", "_hold_s", "_least", "_most", "bytes")

    def __init__(self, first: int, *, most: int, least: int = LEAST_BYTES) -> None:
        self.bytes, self._least, self._most = first, least, most
        self._grows_at, self._hold_s = float("-inf"), 0.0

    def lower(self, to: int, now: float) -> None:
        if now >= self._grows_at:
            self._hold_s = min(max(2 * self._hold_s, HOLD_MIN_S), HOLD_MAX_S)
        self.bytes, self._grows_at = max(self._least, min(self.bytes, to)), now + self._hold_s

    def grow(self, now: float) -> None:
        if self.bytes == self._most:
            self._hold_s = 0.0
        elif now >= self._grows_at:
            self.bytes = min(2 * self.bytes, self._most)
