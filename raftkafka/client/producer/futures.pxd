cimport cython

cimport raftkafka.model.compiled.objects as objects

cdef object _new_tuple, _initialize

cdef class Pending:
    cdef public object loop, outputs, watching

    cpdef join(self, index, future)
    cpdef use(self, index)

cdef class Outcome(Pending):
    cdef public dict futures
    cdef public object _base_offset, _error, _loss, _topic_partition
    cdef object _log_append_time_ms, _times, _unseen
    cdef public bint is_claimed
    cdef bint _done

    cpdef join(self, index, future)
    cpdef use(self, index)
    cpdef metadata(self, index)

@cython.locals(outcome=Pending)
cdef _set_up(future)
@cython.locals(outcome=Pending)
cdef _use(future)
