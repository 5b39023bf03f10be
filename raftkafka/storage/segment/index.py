"""The two sparse indexes of a segment, in Kafka's formats.

An `.index` entry is (relative offset u32, position u32). A `.timeindex` entry is (timestamp i64, relative
offset u32). Entries are big-endian and ascending. An index only gives the starting point of a search and has no
checksum. The caller must compare an entry with the batch it points to, and rebuild the index if they differ. Loading
checks only the first and last entries.
"""

from __future__ import annotations

from struct import Struct
from typing import Final

from raftkafka.model.errors import CorruptionError
from raftkafka.storage.segment.index_entries import Entries, Entry, Stored

_OFFSET_ENTRY: Final = Struct(">II")
_TIME_ENTRY: Final = Struct(">qI")
OFFSET_ENTRY_BYTES: Final = _OFFSET_ENTRY.size
TIME_ENTRY_BYTES: Final = _TIME_ENTRY.size
RELATIVE_MAX: Final = (1 << 31) - 1


class OffsetIndex(Entries):
    """Last offset of a batch (relative to the segment's base) -> where that batch begins."""

    __slots__ = ()

    def __init__(self, stored: Stored = b"") -> None:
        super().__init__(_OFFSET_ENTRY, stored)

    def floor(self, relative: int) -> Entry | None:
        """The last entry at or before `relative`, or None if the search must start at the segment's first byte."""
        above = self._count_below(0, relative + 1)
        return self[above - 1] if above else None

    def truncate(self, relative: int) -> None:
        """Keep the batches that end before `relative`."""
        self._keep(self._count_below(0, relative))

    @classmethod
    def decode(cls, content: Stored, *, log_bytes: int) -> OffsetIndex:
        """The index written by `encode`, for a log file of `log_bytes`.

        Raises:
            CorruptionError: the file is malformed.
        """
        if len(content) % OFFSET_ENTRY_BYTES:
            raise CorruptionError(f"an offset index of {len(content)} bytes")
        index = cls(content)
        if (last := index.last) and not (index[0][0] <= last[0] <= RELATIVE_MAX and index[0][1] <= last[1] < log_bytes):
            raise CorruptionError("an offset index that is not ascending or points outside its log")
        return index


class TimeIndex(Entries):
    """Largest timestamp so far -> last offset (relative) of the batch that carries it."""

    __slots__ = ()

    def __init__(self, stored: Stored = b"") -> None:
        super().__init__(_TIME_ENTRY, stored)

    def add(self, timestamp_ms: int, relative: int, /) -> None:
        """Add an entry unless it would break the ascending order. The index tracks only the largest timestamp so far."""
        if (last := self.last) is None or timestamp_ms > last[0]:
            Entries.add(self, timestamp_ms, relative)

    def before(self, timestamp_ms: int) -> int:
        """The relative offset up to which every timestamp is below `timestamp_ms`; 0 when there is none."""
        below = self._count_below(0, timestamp_ms)
        return self[below - 1][1] if below else 0

    def ceiling(self, timestamp_ms: int) -> Entry | None:
        """The first entry at or after `timestamp_ms`."""
        at = self._count_below(0, timestamp_ms)
        return self[at] if at < len(self) else None

    def floor(self, relative: int) -> Entry | None:
        """The last entry at or before the offset `relative`: (largest timestamp so far, its offset)."""
        above = self._count_below(1, relative + 1)
        return self[above - 1] if above else None

    def truncate(self, relative: int) -> None:
        """Keep the batches that end before `relative`."""
        self._keep(self._count_below(1, relative))

    @classmethod
    def decode(cls, content: Stored) -> TimeIndex:
        """The index written by `encode`.

        Raises:
            CorruptionError: the file is malformed.
        """
        if len(content) % TIME_ENTRY_BYTES:
            raise CorruptionError(f"a time index of {len(content)} bytes")
        index = cls(content)
        if (last := index.last) and (last[0] < index[0][0] or last[1] < index[0][1]):
            raise CorruptionError("a time index that is not ascending")
        return index
