from libc.stdint cimport int64_t

from raftkafka.storage.replica.waiters cimport CommitQueue, FetchWaiters

cdef class AppendState:
    cdef public object leader, read_only, offline, behind_uncommitted, request_sync, uncommitted
    cdef public bint can_commit, counts_flushed, limits_unsynced, wants_sync
    cdef public int64_t leader_epoch, log_start_offset, log_end_offset, flushed_offset, high_watermark
    cdef public int64_t tier_start, tier_end, replicated_offset, serves_from, bytes_in, records_in
    cdef readonly CommitQueue waiting_commits
    cdef readonly FetchWaiters waiting_fetches

    cpdef int64_t earliest_offset(self) except? -2
