from libc.stdint cimport int64_t

cdef int64_t _HEAD_BYTES, _WRITTEN_BYTES, _KEPT_BYTES
cdef object _pack_head, _pack_written

cpdef int64_t epoch_of(bytes packed) except? -2
cpdef int64_t coordinator_epoch_of(bytes packed) except? -2
cpdef int64_t open_from_of(bytes packed) except? -2
cpdef int64_t last_sequence_of(bytes packed) except? -2
cdef int64_t _number(bytes packed, int64_t at, int64_t size) except? -2
cpdef find(bytes packed, int64_t base_sequence, int64_t last_delta)
cpdef bytes pack_written(int64_t base_sequence, int64_t last_sequence, int64_t base_offset, int64_t last_offset, int64_t time_ms)
cpdef bytes with_batch(bytes before, int64_t epoch, int64_t coordinator_epoch, int64_t open_from, bytes written)
