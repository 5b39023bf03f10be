from libc.stdint cimport int64_t

from raftkafka.broker.responses.timeouts cimport Timeouts
from raftkafka.record.produce_table cimport ProduceTable
from raftkafka.storage.replica.append_state cimport AppendState

cdef object _NONE

cdef class PendingProduces(Timeouts):
    cdef readonly object has_lease

cdef class Commits:
    cdef PendingProduces _all
    cdef object _has_lease
    cdef int64_t _open

    cpdef await_commit(self, AppendState state, row, int64_t end)
    cpdef bint begin_timeout(self, timeout_s) except -1
    cpdef finish(self)

cdef class RowCommits(Commits):
    cdef ProduceTable _table

    cpdef finish(self)
