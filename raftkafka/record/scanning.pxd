cimport cython
from libc.stdint cimport int64_t

from raftkafka.record.outline cimport Outline

cdef int64_t _SOUND, _MISNUMBERED, _KEYLESS, _UNTIMELY, _MALFORMED, _NO_TIMESTAMP, _UNLOCKED_FROM_BYTES

@cython.final
cdef class Scan:
    cdef Outline _records
    cdef int64_t _start, _end, _last_delta, _base_ms
    cdef readonly int64_t count, earliest_ms, latest_ms, flaw, flawed, first_flawed, largest_ms
    cdef readonly bint needs_keys
    cdef int[::1] _indexes
    cdef unsigned char[::1] _keyless
    cdef int64_t[::1] _times_ms

    cdef int begin(self, Outline records, int64_t start, int64_t end) except -1
    cpdef int expect(
        self, int64_t count, int64_t last_delta, int64_t base_ms, int64_t earliest_ms, int64_t latest_ms, bint needs_keys
    ) except -1
    cpdef int64_t run(self) except -1
    @cython.locals(previous=int64_t, flaw=int64_t)
    cdef int _run(self) except -1 nogil
    cdef inline int64_t _content_flaw(self, int64_t time_ms) except -1 nogil
    cdef int _note(self, int64_t flaw, int64_t index) except -1 nogil
    cpdef tuple list_bad(self, int64_t least_flaw, int64_t named_max, int64_t explained_max)
    cdef int64_t _list(self, int64_t least_flaw, int64_t named_max, int64_t explained_max) except -1 nogil

cpdef bytearray renumber(section)
