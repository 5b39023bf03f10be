cimport cython
from libc.stdint cimport int64_t

@cython.final
cdef class Histogram:
    cdef double[::1] _bounds
    cdef int64_t[::1] _counts
    cdef double _sum

    @cython.locals(bucket=Py_ssize_t)
    cpdef observe(self, double value, int64_t count=*)
