cimport cython
from libc.stdint cimport int64_t

from raftkafka.broker.produce cimport row_checks
from raftkafka.broker.produce.commits cimport RowCommits
from raftkafka.record cimport framing
from raftkafka.record.produce_table cimport ProduceRow, ProduceTable
from raftkafka.storage.replica cimport append_rules
from raftkafka.storage.append.appender cimport Appender

cdef int64_t _ALL, _ROW_COST

@cython.final
cdef class Producing:
    cdef dict _targets
    cdef readonly object _store, _clock, _has_lease, _permits, _quotas, _workspace, _waiting, _waits

    @cython.locals(row=ProduceRow, state=Appender, targets=dict, target=tuple)
    cpdef locate(self, ProduceTable table)
    cpdef bint serve(self, context, ProduceTable table) except -1
    @cython.locals(row=ProduceRow)
    cdef bint _admit(self, context, ProduceTable table) except -1
    cdef bint _continues(self, ProduceTable table) except -1
    cdef inline _refresh(self, ProduceTable table)
    @cython.locals(row=ProduceRow)
    cpdef append(self, context, ProduceTable table)
    @cython.locals(state=Appender)
    cdef _check_partition(self, context, ProduceTable table, ProduceRow row)
    @cython.locals(state=Appender)
    cdef _append_row(self, ProduceTable table, ProduceRow row)
    @cython.locals(commits=RowCommits)
    cdef RowCommits _commits_of(self, ProduceTable table)
    @cython.locals(commits=RowCommits)
    cpdef end(self, ProduceTable table)
