from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport big_endian
from raftkafka.record.batch_cursor cimport BatchCursor

cdef int64_t _LENGTH_OVERHEAD, _MAGIC, _TRANSACTIONAL, _COMPRESSION_MASK, _LENGTH_AT, _MAGIC_AT, _FLAGS_AT, _LENGTH_MIN

cpdef int64_t only_batch_end(BatchCursor batch, int64_t start, int64_t end) except -1
cpdef check_base_offset(BatchCursor batch, int64_t start)
cpdef int64_t codec_of_first(BatchCursor batch, int64_t start, int64_t end) except -1
cpdef bint has_transactional_batch(BatchCursor batch, int64_t start, int64_t end) except -1
cdef int64_t _whole_size(BatchCursor batch, int64_t start, int64_t end) except -1
