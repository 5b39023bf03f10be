cimport cython

from raftkafka.broker.fetch.request cimport FetchRequest

@cython.final
cdef class DelayedFetch:
    cdef readonly FetchRequest fetch
    cdef readonly double asked_at
    cdef readonly bint has_waited
    cdef object _woken, _granted, _on_answer, _paused, _reading
    cdef double _waited_s
    cdef bint _may_read, _is_final, _is_delayed, _is_over, _has_alarm, _is_queued, _is_running, _waits_for_memory

    cpdef start(self, double now, bint is_postponed)
    cpdef wake(self)
    cdef _queue(self, lane)
    cdef _attempt(self, bint may_pause)
    cdef bint _never_waits(self) except -1
    cdef _begin_waiting(self)
    cdef _set_alarm(self, double total_s)
    cdef _wait(self)
    cdef _stop_waiting(self)
    cdef _deliver(self)
    cdef _abandon(self)
    cdef _end(self)
