cimport cython
from libc.stdint cimport int64_t

cdef int64_t _LENGTH_MIN, _VARINT_BYTES_MAX, _VARLONG_BYTES_MAX, _TIME_MAX

@cython.final
cdef class Outline:
    cdef const unsigned char[::1] data
    cdef public int64_t at, end
    cdef readonly int64_t start, body_at, delta_at, key_field_at, time_delta, offset_delta
    cdef readonly int64_t key_at, key_size, value_at, value_size, headers_at, header_count

    cpdef bint advance(self) except -1 nogil
    cdef inline int64_t field(self) except? -2 nogil
    @cython.locals(low=int64_t, high=int64_t)
    cdef inline int64_t varint(self, int64_t bytes_max) except? -2 nogil
    @cython.locals(byte=int64_t, sign=int64_t, magnitude=int64_t, shift=int64_t)
    cdef int64_t _long_varint(self, int64_t bytes_max) except? -2 nogil
    cpdef bint overflows(self, int64_t base_ms) except -1 nogil
    cpdef int64_t time_ms(self, int64_t base_ms) except? -2 nogil
