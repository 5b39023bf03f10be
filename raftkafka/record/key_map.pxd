cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport memory, system
from raftkafka.record.outline cimport Outline

cdef int64_t _ENTRY_BYTES, _SIZE_AT, _HEAD_BYTES, _HASH_BITS, _HASH_MASK, _AHEAD_KEYS

@cython.final
cdef class Keys:
    cdef int64_t capacity, count
    cdef int64_t[::1] record_at, key_at, sizes, hashes, slots, offsets
    cdef unsigned char[::1] is_tombstone, is_last

    cdef int append(self, Outline record, int64_t offset) except -1 nogil

@cython.final
cdef class KeyMap:
    cdef int64_t left_bytes, first_offset, _marks_max, _entries_end, _mask, _key_count
    cdef object if_due
    cdef unsigned char[::1] _marks, _entries
    cdef int64_t[::1] _slots

    cdef int put(self, Keys keys, Outline records) except -1 nogil
    cdef int find_last(self, Keys keys, Outline records) except -1 nogil
    cdef bint is_marked(self, int64_t offset) except -1 nogil
    cdef int give_up_marks(self) except -1 nogil
    cdef inline int pause(self) except -1 nogil
    cdef int _yield(self) except -1 with gil
    cdef inline int _mark(self, int64_t offset) except -1 nogil
    cdef int _prepare(self, Keys keys, int64_t first, Outline records) except -1 nogil
    cdef inline int64_t _candidate(self, int64_t key_hash, int64_t start) except -1 nogil
    @cython.locals(has_size=bint)
    cdef inline int64_t _slot_of(self, Keys keys, int64_t index, Outline records) except -1 nogil
    cdef int64_t _insert(self, Keys keys, int64_t index, Outline records, int64_t slot_at) except -1 nogil
    cdef int _grow_entries(self, int64_t size_bytes) except -1 with gil
    cdef int _grow_slots(self) except -1 with gil
