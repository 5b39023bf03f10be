cimport cython
from libc.stdint cimport int64_t

from raftkafka.listeners.clients.driver.server cimport Server
from raftkafka.model.table cimport Table

cdef object _NONE

@cython.final
cdef class Step:
    cdef object _probe, _now, _name
    cdef readonly double began
    cdef readonly int64_t now_ms
    cdef readonly bint has_lease, has_started, has_waits
    cdef public int64_t cost
    cdef public bint is_answered
    cdef bint _is_kafka
    cdef int64_t _served, _succeeded

    cpdef count(self, Server server, bint is_kafka, Table table)
    cpdef count_answer(self, Server server, Table table)
    cpdef end(self)

@cython.final
cdef class Round:
    cdef readonly object members, woken
    cdef object _node, _probe, _busy_poll, _loop, _now, _turns, _job
    cdef bint _is_scheduled, _may_poll

    cpdef Step new_step(self)
    cpdef join(self, member)
    cpdef wake(self, work)
    cdef _schedule(self)
