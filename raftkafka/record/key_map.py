"""The last offset of each key, for compaction.

Pure. Compiled, it needs the GIL only to grow. Invariants:
- Keys are stored and compared in full (I14). Kafka's cleaner compares digests, and loses one of two keys that collide.
- The hash only chooses a slot. It is keyed, so a producer cannot aim keys at one slot.
- A mark only saves work: it says that the key of the record at this offset is in the map with a later offset.
"""

import mmap
from collections.abc import Callable
from typing import Final

from raftkafka.model.compiled import memory, system
from raftkafka.record.compression import lazy_buffer
from raftkafka.record.outline import Outline

try:
    import cython  # type: ignore[import-untyped]
except ModuleNotFoundError:
    from raftkafka.model.compiled import cython

_LIMIT_BYTES_MAX: Final = 0x7FFF_FFFF
_ENTRY_BYTES: Final = 48
"""Memory for a key besides its own bytes: the head of its entry, and up to four slots."""
_SPARE_BYTES_MAX: Final = 16 << 20
"""Addresses beyond the limit, so that the entries are rarely moved for the batch that fills the map."""

# An entry has the last offset and the size of its key, then the key.
_SIZE_AT: Final = 8
_HEAD_BYTES: Final = 16

# A slot has the position of an entry above the hash of its key, or 0 if it is free.
_HASH_BITS: Final = 30
_HASH_MASK: Final = 0x3FFF_FFFF
_SLOTS_MIN: Final = 1024

_AHEAD_KEYS: Final = 64
"""So many keys wait for memory together. It is a power of two, and far below half of the slots."""


class Keys:
    """The records of one batch that have a key, as columns. Positions count from the start of the batch's section."""

    def __init__(self, capacity: int) -> None:
        self.capacity = capacity
        self.count = 0
        self.record_at = _column(capacity)
        self.key_at = _column(capacity)
        self.sizes = _column(capacity)
        self.hashes = _column(capacity)
        self.slots = _column(capacity)
        """No slot before this one can be the key's."""
        self.offsets = _column(capacity)
        self.is_tombstone = lazy_buffer(capacity)
        self.is_last = lazy_buffer(capacity)
        """The result of `KeyMap.find_last`."""

    def append(self, record: Outline, offset: int) -> None:
        index = self.count
        self.record_at[index] = record.start
        self.key_at[index] = record.key_at
        self.sizes[index] = record.key_size
        self.offsets[index] = offset
        self.is_tombstone[index] = record.value_size < 0
        self.count = index + 1


class KeyMap:
    """A hash table with open addressing, which doubles when it is half full. Only the pages in use take memory."""

    def __init__(self, limit_bytes: int) -> None:
        self.left_bytes = max(1, min(limit_bytes, _LIMIT_BYTES_MAX))
        """The map is full once this is not positive. The batch that fills it may exceed the limit."""
        self.if_due: Callable[[], None] | None = None
        """The yield point, while the map is used in slices."""
        self.first_offset = 0
        """The offset of the first mark."""
        self._marks_max = self.left_bytes
        self._marks = lazy_buffer(self._marks_max // 8 + 1)
        self._entries = lazy_buffer(self.left_bytes + min(self.left_bytes, _SPARE_BYTES_MAX))
        self._entries_end = _HEAD_BYTES  # no entry is at 0, which means free
        self._slots = _table(_SLOTS_MIN)
        self._mask = _SLOTS_MIN - 1
        self._key_count = 0

    def put(self, keys: Keys, records: Outline) -> None:
        """Make these records the last ones of their keys, and mark those that they supersede. May pause."""
        for index in range(keys.count):
            if index & (_AHEAD_KEYS - 1) == 0:
                self._prepare(keys, index, records)
            slot_at = self._slot_of(keys, index, records)
            entry = self._slots[slot_at] >> _HASH_BITS
            if entry:
                self._mark(memory.number_at(self._entries, entry))
            else:
                entry = self._insert(keys, index, records, slot_at)
            memory.put_number(self._entries, entry, keys.offsets[index])

    def find_last(self, keys: Keys, records: Outline) -> None:
        """Note for each of these records whether the map knows no later one with its key. May pause."""
        for index in range(keys.count):
            if index & (_AHEAD_KEYS - 1) == 0:
                self._prepare(keys, index, records)
            entry = self._slots[self._slot_of(keys, index, records)] >> _HASH_BITS
            keys.is_last[index] = entry == 0 or memory.number_at(self._entries, entry) <= keys.offsets[index]

    def is_marked(self, offset: int) -> bool:
        """Whether `put` has seen that the record is superseded. False means unknown.

        The map has one bit per offset for this, for as many offsets as its limit has bytes.
        """
        place = offset - self.first_offset
        return 0 <= place < self._marks_max and (self._marks[place >> 3] >> (place & 7)) & 1 != 0

    def give_up_marks(self) -> None:
        self._marks_max = 0

    def pause(self) -> None:
        # A thread has no yield point, so it does not take the GIL here.
        if self.if_due is not None:
            self._yield()

    def _yield(self) -> None:
        assert self.if_due is not None
        self.if_due()

    def _mark(self, offset: int) -> None:
        place = offset - self.first_offset
        if 0 <= place < self._marks_max:
            self._marks[place >> 3] |= 1 << (place & 7)

    def _prepare(self, keys: Keys, first: int, records: Outline) -> None:
        """Hash the next keys, and fetch their slots and then their entries, because a large map exceeds the cache."""
        self.pause()
        if 2 * self._key_count > len(self._slots):
            self._grow_slots()  # only here, because it moves the slots that are noted below
        end = min(first + _AHEAD_KEYS, keys.count)
        for index in range(first, end):
            key_hash = memory.keyed_hash(records.data, keys.key_at[index], keys.sizes[index]) & _HASH_MASK
            keys.hashes[index] = key_hash
            memory.prefetch_number(self._slots, key_hash & self._mask)
        for index in range(first, end):
            slot_at = self._candidate(keys.hashes[index], keys.hashes[index])
            keys.slots[index] = slot_at
            entry = self._slots[slot_at] >> _HASH_BITS
            memory.prefetch(self._entries, entry)
            memory.prefetch(self._entries, entry + _HEAD_BYTES + keys.sizes[index])

    def _candidate(self, key_hash: int, start: int) -> int:
        """The index of the first slot from `start` on that is free or has this hash."""
        slot_at = start & self._mask
        while (slot := self._slots[slot_at]) and slot & _HASH_MASK != key_hash:
            slot_at = (slot_at + 1) & self._mask
        return slot_at

    def _slot_of(self, keys: Keys, index: int, records: Outline) -> int:
        """The index of the key's slot, or of the free slot where it belongs."""
        key_hash = keys.hashes[index]
        size = keys.sizes[index]
        slot_at = self._candidate(key_hash, keys.slots[index])
        while entry := self._slots[slot_at] >> _HASH_BITS:
            has_size = memory.number_at(self._entries, entry + _SIZE_AT) == size
            if has_size and memory.are_equal(
                self._entries, entry + _HEAD_BYTES, records.data, keys.key_at[index], size
            ):
                break
            slot_at = self._candidate(key_hash, slot_at + 1)
        return slot_at

    def _insert(self, keys: Keys, index: int, records: Outline, slot_at: int) -> int:
        """Give a new key a free slot. Returns the position of its entry."""
        entry = self._entries_end
        size = keys.sizes[index]
        end = entry + _HEAD_BYTES + size
        if end > len(self._entries):
            # Only the last batch gets here. No entry is three times as long as its record.
            self._grow_entries(entry + 3 * records.end)
        memory.put_number(self._entries, entry + _SIZE_AT, size)
        system.copy(self._entries, entry + _HEAD_BYTES, records.data, keys.key_at[index], size)
        self._slots[slot_at] = entry << _HASH_BITS | keys.hashes[index]
        self._entries_end = end
        self.left_bytes -= _ENTRY_BYTES + size
        self._key_count += 1
        return entry

    def _grow_entries(self, size_bytes: int) -> None:
        old = self._entries
        self._entries = lazy_buffer(size_bytes)
        with cython.nogil:
            system.copy(self._entries, 0, old, 0, min(len(old), self._entries_end))

    def _grow_slots(self) -> None:
        old = self._slots
        self._slots = _table(2 * len(old))
        self._mask = len(self._slots) - 1
        with cython.nogil:
            for number in range(len(old)):
                if slot := old[number]:
                    slot_at = slot & _HASH_MASK & self._mask
                    while self._slots[slot_at]:
                        slot_at = (slot_at + 1) & self._mask
                    self._slots[slot_at] = slot
                    self.pause()


def _table(slot_count: int) -> memoryview:
    """Keys spread over all pages. A page that is read before it is written would fault twice, so Linux maps all at once."""
    flags = mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | getattr(mmap, "MAP_POPULATE", 0)
    return memoryview(mmap.mmap(-1, 8 * slot_count, flags=flags)).cast("q")


def _column(rows: int) -> memoryview:
    return lazy_buffer(8 * rows).cast("q")
