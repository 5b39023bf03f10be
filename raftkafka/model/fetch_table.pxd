cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.table cimport Table

cdef object _NONE

@cython.final
cdef class FetchRow:
    cdef public object topic_id, partition, target, state, kept, subscription, records, aborted, instead
    cdef public int64_t current_leader_epoch, fetch_offset, max_bytes, last_fetched_epoch, log_start_offset
    cdef public int64_t flushed_offset, high_watermark, last_stable_offset, start_offset
    cdef public bint has_failed, is_idle

    cpdef begin(self, topic_id, partition, int64_t leader_epoch, int64_t offset, int64_t max_bytes)
    @cython.locals(row=FetchRow)
    cpdef FetchRow again(self)
    cpdef discard(self)
    cpdef entry(self)

cdef class FetchTable(Table):
    cdef public int64_t max_wait_ms, min_bytes, max_bytes, isolation_level, replica_id, replica_epoch
    cdef public int64_t session_id, session_epoch, answered_session_id
    cdef public object forgotten, rack_id, watch, in_round, on_cancel, refusal, failure
    cdef public list rows, listed, entries

    cpdef finish(self)
    @cython.locals(row=FetchRow)
    cpdef error_code(self)
    @cython.locals(row=FetchRow)
    cpdef response(self)

@cython.locals(row=FetchRow)
cpdef FetchTable table_of(request)
