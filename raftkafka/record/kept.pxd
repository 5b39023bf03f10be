cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport system
from raftkafka.record.outline cimport Outline

cdef int64_t _RETIMED_BYTES_MAX

@cython.final
cdef class KeptRecords:
    cdef object _view
    cdef unsigned char[::1] _buffer
    cdef int64_t end

    cdef int clear(self, int64_t count, int64_t size_bytes) except -1
    cdef int add(self, Outline record) except -1 nogil
    cdef int add_retimed(self, Outline record, int64_t time_delta) except -1 nogil
    cdef bytes part(self, int64_t at, int64_t end)
    @cython.locals(rest=int64_t, byte=int64_t)
    cdef inline int _put_varint(self, int64_t number) except -1 nogil

@cython.locals(rest=int64_t, size=int64_t)
cdef int64_t _varint_bytes(int64_t number) except -1 nogil
