cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport system
from raftkafka.storage.read.runs cimport RunCheck

cdef int64_t _PIECE_BYTES, _CHAIN_MAX, _HEADER_BYTES, _NOT_CACHED
cdef unsigned char[::1] _NO_BUFFER

@cython.final
cdef class StretchRead:
    cdef RunCheck _check
    cdef int _descriptor
    cdef int64_t _position, _limit
    cdef bint _keeps
    cdef object _records
    cdef unsigned char[::1] _buffer
    cdef StretchRead _next
    cdef readonly int64_t error

    cpdef read(self, bint may_wait)
    cdef int _read_chain(self, bint may_wait) except -1 nogil
    @cython.locals(filled=int64_t, verified=int64_t, start=int64_t, count=int64_t, added=int64_t)
    cdef int64_t _read(self, bint may_wait) except -1 nogil
    cdef bint _can_grow(self) except -1 nogil
    @cython.locals(stop=int64_t, size=int64_t)
    cdef int64_t _fill(self, int64_t at, int64_t filled, bint may_wait) except? -1 nogil

@cython.locals(first=StretchRead, read=StretchRead)
cpdef read_all(reads, bint may_wait)
