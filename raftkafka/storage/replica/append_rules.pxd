from libc.stdint cimport int64_t

from raftkafka.storage.replica.append_state cimport AppendState

cdef int64_t _NO_EPOCH

cpdef check_writer(AppendState state, int64_t epoch, bint needs_isr, bint is_client)
cpdef check_leader(AppendState state, int64_t epoch)
cpdef check_epoch(AppendState state, int64_t epoch)
cpdef announce(AppendState state, replica, int64_t size_bytes, int64_t records)
cpdef note_local_progress(AppendState state)
cpdef bint advance_watermark(AppendState state) except -1
cpdef watermark_moved(AppendState state)
