cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport objects

cdef int64_t _HEAD_BYTES
cdef str _NUMBER

@cython.final
cdef class Cursor:
    cdef const unsigned char[::1] data
    cdef readonly object view, client_id
    cdef readonly int64_t at, end, api_key, version, correlation_id
    cdef readonly bint flexible
    cdef int64_t _elements_left

    cpdef int read_head(self, int64_t start, int64_t end) except -1
    cpdef int begin_body(self, bint flexible, int64_t elements_max) except -1
    cdef inline int64_t skip(self, int64_t size, str otherwise) except -1
    cpdef int64_t int8(self) except? -129
    cpdef int64_t int16(self) except? -129
    cpdef int64_t int32(self) except? -129
    cpdef int64_t int64(self) except? -129
    @cython.locals(value=int64_t)
    cdef inline int64_t _number(self, int64_t size) except? -129
    @cython.locals(value=int64_t, byte=int64_t, shift=int64_t)
    cpdef int64_t varint(self) except -1
    cpdef take(self, int64_t size)
    cdef bytes _copy(self, int64_t size, str otherwise)
    cpdef string(self)
    cpdef int64_t count(self) except -1
    @cython.locals(size=int64_t)
    cpdef strict_string(self, bint is_nullable)
    cpdef int64_t strict_count(self) except -1
    cdef int64_t counted(self, int64_t count) except -1
    cpdef int64_t skip_records(self) except -1
    cpdef int tags(self) except -1
    cpdef tuple topic(self, names, bint by_id)
