cimport cython

cdef class Timeouts:
    cdef readonly dict deadlines
    cdef object _loop, _now, _timer
    cdef double _wait_max_s, _due_at

    @cython.locals(deadline=double)
    cpdef add(self, request, double timeout_s)
