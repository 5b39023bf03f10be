cimport cython
from libc.stdint cimport int64_t

from raftkafka.storage.replica.waiters cimport FetchWaiters

cdef class Watch:
    cdef public object delayed
    cdef public bint has_news

    cpdef look_again(self)

@cython.final
cdef class Subscription:
    cdef Watch _watch
    cdef public bint has_news

@cython.final
cdef class ConnectionWatch(Watch):
    cdef public bint is_taken
    cdef bint _is_kept
    cdef dict _joined
    cdef object _loop, _timer
    cdef double _deadline, _timer_at

    @cython.locals(subscription=Subscription)
    cpdef Subscription join(self, FetchWaiters waiters)
    cpdef set_alarm(self, double delay_s)
    cpdef give_back(self, int64_t rows)
