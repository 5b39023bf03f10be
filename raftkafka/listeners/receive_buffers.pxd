cimport cython
from libc.stdint cimport int64_t

@cython.final
cdef class BufferPool:
    cdef readonly int64_t buffer_bytes, copied_max_bytes
    cdef readonly object shared, _shared, _spare, _borrowers
    cdef int64_t _unused
    cdef bint _is_timed

@cython.final
cdef class ReceiveBuffer:
    cdef BufferPool _pool
    cdef object _view, _borrowed
    cdef int64_t _start, _frame_bytes
    cdef readonly int64_t unread_bytes

    cpdef unread(self)
    cpdef writable(self, int64_t max_bytes=*, bint is_pinned=*)
    cpdef written(self, int64_t count)
    cpdef consume(self, int64_t count)
