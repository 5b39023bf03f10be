cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport memory
from raftkafka.record.outline cimport Outline

cdef int64_t _TIMES_UNLOCKED_BYTES, _HEADERS_UNLOCKED_BYTES, _ZERO

cpdef find_time(header, section, int64_t from_delta, int64_t since_ms)

@cython.final
cdef class _TimeSearch:
    cdef int64_t _count, _last_delta, _base_ms, best_ms, best_delta

    @cython.locals(delta=int64_t)
    cdef bint run(self, Outline records, int64_t from_delta, int64_t since_ms) except -1 nogil

@cython.final
cdef class HeaderNumbers:
    cdef Outline _records
    cdef const unsigned char[::1] _name
    cdef int64_t _digits
    cdef readonly int64_t text_at, text_end

    cpdef int64_t read(self, int64_t[::1] numbers, int64_t[::1] spans) except -1
    @cython.locals(count=int64_t)
    cdef int64_t _read(self, Outline records, int64_t[::1] numbers, int64_t[::1] spans) except -1 nogil
    @cython.locals(is_named=bint)
    cdef inline int _find_text(self, Outline record) except -1 nogil
    @cython.locals(number=int64_t, digit=int64_t)
    cdef inline int64_t _number(self, Outline record) except -2 nogil
