cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport system
from raftkafka.storage.read.runs cimport RunCheck

cdef int64_t _PIECE_BYTES, _BUFFER_MIN_BYTES, _APPEND_MAX_BYTES, _RESERVE_STEP_BYTES, _NOWHERE
cdef bytearray _NO_BUFFER

@cython.final
cdef class WriteCache:
    cdef readonly object on_use
    cdef readonly dict tails
    cdef public int64_t limit_bytes, used_bytes

@cython.final
cdef class Tail:
    cdef readonly int64_t start
    cdef int64_t _size, _room, _written
    cdef WriteCache _cache
    cdef object _file, _failure
    cdef readonly bytearray content
    cdef unsigned char[::1] _buffer

    cpdef open(self, WriteCache cache, file)
    cpdef restart(self, int64_t position)
    cpdef bint add(self, const unsigned char[::1] source, int64_t at, int64_t size) except -1
    cdef bint _make_room(self, int64_t size) except -1
    @cython.locals(capacity=int64_t)
    cdef bint _grow(self, WriteCache cache, int64_t needed) except -1
    cpdef copy(self, int64_t position, int64_t size, unsigned char[::1] to, int64_t at)
    @cython.locals(check=RunCheck, at=int64_t)
    cpdef tuple read_run(self, int64_t position, int64_t size, rules)
    cdef inline int64_t _index_of(self, int64_t position, int64_t size) except -1
    cpdef write_out(self)
    cpdef close(self)

@cython.locals(step=int64_t)
cdef int64_t _reserved_for(int64_t end) except -1
