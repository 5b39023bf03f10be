cimport cython
from libc.stdint cimport int64_t

from raftkafka.broker.fetch.answer cimport FetchAnswer
from raftkafka.broker.fetch.watch cimport Subscription
from raftkafka.model.fetch_table cimport FetchRow, FetchTable
from raftkafka.storage.append.appender cimport Appender
from raftkafka.storage.read.planned_read cimport PlannedRead, ReadResult

cdef int64_t _ROW_COST, _NEWS_COST, _UNPAUSED_COST_MAX

@cython.final
cdef class FetchRequest(FetchAnswer):
    cdef list _rows
    cdef int64_t _at, _limit, _misses
    cdef bint _is_urgent, _may_pause, _has_rack

    cpdef begin(self)
    @cython.locals(rows=list, stride=int64_t, until=int64_t)
    cpdef bint attempt(self, bint may_read, bint may_pause) except -1
    cdef _begin_attempt(self, bint may_read)
    @cython.locals(row=FetchRow, state=Appender)
    cpdef subscribe(self)
    @cython.locals(subscription=Subscription)
    cdef bint _is_still_idle(self, FetchRow row) except -1
    cpdef bint is_ready(self) except -1
    cdef bint _has_enough_rows(self) except -1
    @cython.locals(row=FetchRow, has_entry=bint, is_refused=bint)
    cdef _examine(self, listed)
    cdef bint _must_leave_now(self, FetchRow row) except -1
    @cython.locals(state=Appender)
    cdef bint _serve(self, FetchRow row) except -1
    cdef bint _with_records(self, FetchRow row, Appender state, int64_t end) except -1
    @cython.locals(room=int64_t, limit=int64_t, size=int64_t, planned=PlannedRead, read=ReadResult, first=ReadResult)
    cdef bint _read(self, FetchRow row, reads, int64_t max_bytes, int64_t end) except -1
    @cython.locals(size=int64_t)
    cdef bint _count_read(self, ReadResult read, int64_t max_bytes, int64_t end) except -1
    cdef int64_t _wanted_bytes(self) except? -1
    cdef ReadResult _read_cached(self, PlannedRead planned, int64_t size)
