from libc.stdint cimport int64_t

from raftkafka.storage.replica.waiters cimport CommitQueue, FetchWaiters

cdef class AppendState:
    # A fetch reads these for each of its rows, so they lie side by side.
    cdef public object leader, offline
    cdef public int64_t last_fetch, leader_epoch, log_start_offset, log_end_offset, high_watermark, serves_from, tier_end

    cdef public object read_only, behind_uncommitted, request_sync, uncommitted
    cdef public bint can_commit, counts_flushed, limits_unsynced, wants_sync
    cdef public int64_t flushed_offset, tier_start, replicated_offset, bytes_in, records_in
    cdef readonly CommitQueue waiting_commits
    cdef readonly FetchWaiters waiting_fetches

    cpdef int64_t earliest_offset(self) except? -2
