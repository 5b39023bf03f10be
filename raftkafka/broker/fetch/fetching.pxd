cimport cython
from libc.stdint cimport int64_t

from raftkafka.broker.fetch.delayed cimport DelayedFetch
from raftkafka.broker.fetch.memory cimport FetchMemory
from raftkafka.broker.fetch.request cimport FetchRequest
from raftkafka.broker.fetch.watch cimport ConnectionWatch
from raftkafka.model.fetch_table cimport FetchRow, FetchTable
from raftkafka.storage.append.appender cimport Appender

@cython.final
cdef class Fetching:
    cdef readonly object checks, sessions, followers
    cdef public FetchMemory memory
    cdef object _woken, _granted, _quotas, _pacing, _loop, _now, _release
    cdef int64_t _tables

    @cython.locals(row=FetchRow, state=Appender, targets=dict, target=tuple, distinct=int64_t)
    cpdef locate(self, FetchTable table)
    cpdef bint serve(self, context, FetchTable table) except -1
    cdef bint _is_metered(self, context) except -1
    cdef _serve_in_session(self, context, FetchTable table, double now)
    @cython.locals(fetch=FetchRequest, delayed=DelayedFetch, watch=ConnectionWatch)
    cdef _start(self, context, FetchTable table, session, double now, bint gathers)
    @cython.locals(row=FetchRow)
    cpdef _on_answer(self, DelayedFetch delayed)
