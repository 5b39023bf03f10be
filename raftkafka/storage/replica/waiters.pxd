cimport cython
from libc.stdint cimport int64_t

cdef object _NONE

@cython.final
cdef class _Wait:
    cdef int64_t last_offset
    cdef object on_done, token
    cdef _Wait next

    cdef inline begin(self, int64_t last_offset, on_done, token)

@cython.final
cdef class CommitQueue:
    cdef _Wait _first, _last
    cdef int64_t _count

    @cython.locals(wait=_Wait)
    cpdef add(self, int64_t last_offset, on_done, token)
    @cython.locals(wait=_Wait)
    cpdef complete(self, int64_t high_watermark)
    @cython.locals(wait=_Wait)
    cpdef fail(self, code)
    @cython.locals(wait=_Wait, before=_Wait)
    cpdef bint discard(self, on_done, token) except -1
    cdef inline _unlink(self, _Wait before, _Wait wait)

@cython.final
cdef class FetchWaiters:
    cdef readonly dict followers, consumers

    cpdef log_end_moved(self)
    cpdef watermark_moved(self)

cdef _notify(dict watchers)
