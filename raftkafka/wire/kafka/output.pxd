cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport big_endian, objects

cdef int64_t _FIRST_BYTES, _KEPT_MAX_BYTES

@cython.final
cdef class Output:
    cdef bytearray buffer
    cdef const unsigned char[::1] _view
    cdef list _inserts
    cdef readonly bint flexible
    cdef readonly int64_t size

    cpdef int begin(self, int64_t correlation_id, bint flexible) except -1
    cpdef bytes done(self, int64_t more_bytes)
    @cython.locals(start=int64_t, at=int64_t, size=int64_t)
    cpdef list parts(self)
    cpdef int records(self, records) except -1
    cpdef int number(self, int64_t size, int64_t value) except -1
    cpdef int count(self, int64_t count) except -1
    cpdef int string(self, str text) except -1
    cpdef int no_tags(self) except -1
    cpdef int raw(self, bytes content) except -1
    cdef int _varint(self, int64_t value) except -1
    cdef inline int _byte(self, int64_t value) except -1
    cdef inline int64_t reserve(self, int64_t size) except -1
    cdef int _grow(self, int64_t written_bytes) except -1
    cdef int _allocate(self, int64_t size) except -1
