cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport system

cdef const unsigned char[::1] _IS_UNSUPPORTED, _IS_FAILED_WRITE
cdef int _COUNT, _CALL, _ERROR, _FAILED_AT, _FILES, _REMOVED

@cython.locals(result=int64_t)
cdef _sync_or_raise(int descriptor, bint with_metadata)
@cython.locals(result=int64_t)
cdef int64_t _sync(int descriptor, bint with_metadata) except? -1 nogil

@cython.final
cdef class SyncTable:
    cdef int64_t _width
    cdef int[::1] _cells

    @cython.locals(start=int64_t, at=Py_ssize_t)
    cpdef put(self, int64_t row, descriptors)
    @cython.locals(start=int64_t, at=int64_t)
    cpdef tuple outcome(self, int64_t row)
    cpdef sync(self, int64_t row)
    @cython.locals(rows=int64_t, row=int64_t)
    cpdef serve(self, int jobs, int ended)
    @cython.locals(result=int64_t)
    cdef int _run(self, int64_t start) except -1 nogil
    @cython.locals(at=int, result=int64_t)
    cdef int64_t _start_writing(self, int64_t start) except? -1 nogil
    @cython.locals(at=int, descriptor=int, result=int64_t)
    cdef int64_t _sync_each(self, int64_t start) except? -1 nogil
    cdef int _begin_call(self, int64_t start, int at) except? -1 nogil
