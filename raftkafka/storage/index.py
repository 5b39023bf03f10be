"""The two sparse indexes of a segment, in memory as arrays and on disk in Kafka's formats.

Layer 2. An `.index` entry is (relative offset u32, position u32). A `.timeindex` entry is (timestamp i64, relative
offset u32). Entries are big-endian and ascending. An index only gives the starting point of a search and has no
checksum. The caller must compare an entry with the batch it points to, and rebuild the index if they differ. Loading
checks only the first and last entries.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from typing import Final

from raftkafka.model.errors import CorruptionError
from raftkafka.storage.rolling import HIGH, LOW, big_endian, index_entries

OFFSET_ENTRY_BYTES: Final = 8
TIME_ENTRY_BYTES: Final = 12
RELATIVE_MAX: Final = (1 << 31) - 1

# The file formats need 32 bits, but `array` uses the size of the C compiler's int.
assert array("I").itemsize == 4


class OffsetIndex:
    """Last offset of a batch (relative to the segment's base) -> where that batch begins."""

    __slots__ = ("_positions", "_relatives")

    def __init__(self) -> None:
        self._relatives = array("I")
        self._positions = array("I")

    def __len__(self) -> int:
        return len(self._relatives)

    @property
    def size_bytes(self) -> int:
        return len(self._relatives) * OFFSET_ENTRY_BYTES

    @property
    def last(self) -> tuple[int, int] | None:
        return (self._relatives[-1], self._positions[-1]) if self._relatives else None

    def add(self, relative: int, position: int) -> None:
        self._relatives.append(relative)
        self._positions.append(position)

    def floor(self, relative: int) -> tuple[int, int] | None:
        """The last entry at or before `relative`, or None if the search must start at the segment's first byte.

        `bisect` has compared the returned entry, so it is not after `relative` even if a damaged index is unsorted.
        """
        above = bisect_right(self._relatives, relative)
        return (self._relatives[above - 1], self._positions[above - 1]) if above else None

    def truncate(self, relative: int) -> None:
        """Keep the batches that end before `relative`."""
        keep = bisect_left(self._relatives, relative)
        del self._relatives[keep:], self._positions[keep:]

    def encode(self) -> bytes:
        return index_entries(self._relatives, self._positions)

    @classmethod
    def decode(cls, content: bytes, *, log_bytes: int) -> OffsetIndex:
        """The index written by `encode`, for a log file of `log_bytes`.

        Raises:
            CorruptionError: the file is malformed.
        """
        if len(content) % OFFSET_ENTRY_BYTES:
            raise CorruptionError(f"an offset index of {len(content)} bytes")
        entries = big_endian(array("I", content))
        index = cls()
        index._relatives = entries[0::2]
        index._positions = entries[1::2]
        if entries and (
            index._positions[-1] >= log_bytes
            or index._relatives[-1] > RELATIVE_MAX
            or index._relatives[-1] < index._relatives[0]
            or index._positions[-1] < index._positions[0]
        ):
            raise CorruptionError("an offset index that is not ascending or points outside its log")
        return index


class TimeIndex:
    """Largest timestamp so far -> last offset (relative) of the batch that carries it."""

    __slots__ = ("_relatives", "_timestamps")

    def __init__(self) -> None:
        self._timestamps = array("q")
        self._relatives = array("I")

    def __len__(self) -> int:
        return len(self._timestamps)

    @property
    def size_bytes(self) -> int:
        return len(self._timestamps) * TIME_ENTRY_BYTES

    @property
    def last(self) -> tuple[int, int] | None:
        return (self._timestamps[-1], self._relatives[-1]) if self._timestamps else None

    def add(self, timestamp_ms: int, relative: int) -> None:
        """Add an entry unless it would break the ascending order. The index tracks only the largest timestamp so far."""
        if not self._timestamps or timestamp_ms > self._timestamps[-1]:
            self._timestamps.append(timestamp_ms)
            self._relatives.append(relative)

    def before(self, timestamp_ms: int) -> int:
        """The relative offset up to which every timestamp is below `timestamp_ms`; 0 when there is none."""
        below = bisect_left(self._timestamps, timestamp_ms)
        return self._relatives[below - 1] if below else 0

    def ceiling(self, timestamp_ms: int) -> tuple[int, int] | None:
        """The first entry at or after `timestamp_ms`."""
        at = bisect_left(self._timestamps, timestamp_ms)
        return (self._timestamps[at], self._relatives[at]) if at < len(self._timestamps) else None

    def floor(self, relative: int) -> tuple[int, int] | None:
        """The last entry at or before the offset `relative`: (largest timestamp so far, its offset)."""
        above = bisect_right(self._relatives, relative)
        return (self._timestamps[above - 1], self._relatives[above - 1]) if above else None

    def truncate(self, relative: int) -> None:
        """Keep the batches that end before `relative`."""
        keep = bisect_left(self._relatives, relative)
        del self._timestamps[keep:], self._relatives[keep:]

    def encode(self) -> bytes:
        return index_entries(self._timestamps, self._relatives)

    @classmethod
    def decode(cls, content: bytes) -> TimeIndex:
        """The index written by `encode`.

        Raises:
            CorruptionError: the file is malformed.
        """
        if len(content) % TIME_ENTRY_BYTES:
            raise CorruptionError(f"a time index of {len(content)} bytes")
        words = big_endian(array("I", content))
        halves = array("I", bytes(len(words) // 3 * 8))
        halves[HIGH::2] = words[0::3]
        halves[LOW::2] = words[1::3]
        index = cls()
        index._timestamps = array("q", halves.tobytes())
        index._relatives = words[2::3]
        if words and (index._timestamps[-1] < index._timestamps[0] or index._relatives[-1] < index._relatives[0]):
            raise CorruptionError("a time index that is not ascending")
        return index
