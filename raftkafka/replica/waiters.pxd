cimport cython
from libc.stdint cimport int64_t

cdef object _NONE

@cython.final
cdef class CommitQueue:
    cdef readonly list waits

    cpdef add(self, int64_t last_offset, on_done, token)
    cpdef complete(self, high_watermark)

@cython.final
cdef class FetchWaiters:
    cdef readonly dict followers, consumers

    cpdef log_end_moved(self)
    cpdef watermark_moved(self)

cdef _notify(dict watchers)
