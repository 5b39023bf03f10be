cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport objects

cdef int64_t _HEAD_BYTES, _WRITTEN_BYTES, _KEPT_BYTES, _SEQUENCE_MAX, _TWO_TO_32

cpdef int64_t epoch_of(bytes packed) except? -2
cpdef int64_t coordinator_epoch_of(bytes packed) except? -2
cpdef int64_t open_from_of(bytes packed) except? -2
cpdef int64_t last_sequence_of(bytes packed) except? -2
cdef int64_t _number(bytes packed, int64_t at, int64_t size) except? -2
cpdef find(bytes packed, int64_t base_sequence, int64_t last_delta)
@cython.locals(kept_bytes=int64_t)
cpdef bytes with_batch(
    bytes before,
    int64_t epoch,
    int64_t coordinator_epoch,
    int64_t open_from,
    int64_t base_sequence,
    int64_t base_offset,
    int64_t last_offset,
    int64_t timestamp_ms,
)
cdef int _put_pair(bytearray entry, int64_t at, int64_t first, int64_t second) except -1
