cimport cython
from libc.stdint cimport int64_t

from raftkafka.broker.fetch.memory cimport Reservation
from raftkafka.broker.fetch.row_checks cimport RowChecks
from raftkafka.broker.fetch.watch cimport ConnectionWatch, Watch
from raftkafka.model.fetch_table cimport FetchRow, FetchTable
from raftkafka.storage.read.planned_read cimport PlannedRead, ReadResult

cdef class FetchAnswer:
    cdef readonly RowChecks checks
    cdef readonly FetchTable table
    cdef readonly Reservation reservation
    cdef readonly ConnectionWatch watch
    cdef readonly Watch source
    cdef readonly object context, session, throttle
    cdef readonly bint is_follower, is_committed, is_whole, has_long_work
    cdef public list entries, deferred
    cdef public double max_wait_s
    cdef public int64_t left_bytes, held_bytes, offsets, size_bytes, downloads
    cdef public bint is_first, is_cut_short, lacks_memory, leaves_backlog
    cdef int64_t _found_bytes
    cdef list _with_empty

    @cython.locals(row=FetchRow)
    cpdef discard(self)
    cpdef take_records(self, FetchRow row, ReadResult read, int64_t end)
    cpdef defer(self, FetchRow row, PlannedRead planned, int64_t size, int64_t max_bytes, int64_t start)
    cpdef take_empty_tail(self, FetchRow row, tail)
    cdef _reader(self, FetchRow row)
    cpdef bint goes_by_records(self, FetchRow row) except -1
    cpdef bint may_stall(self, FetchRow row, ReadResult read, int64_t end) except -1
    cpdef bint takes_regions(self) except -1
    cpdef bint allows_regions(self) except -1
    @cython.locals(row=FetchRow)
    cpdef settle(self)
    @cython.locals(row=FetchRow)
    cdef _renew_rows_without_records(self)
