cimport cython
from libc.stdint cimport int64_t

from raftkafka.record cimport lz4_frames
from raftkafka.record.batch_cursor cimport BatchCursor
from raftkafka.record.scanning cimport Scan

cdef int64_t _HEADER_BYTES, _MAGIC, _CONTROL, _COMPRESSION_MASK, _LZ4, _ZSTD, _KEPT_ATTRIBUTES, _TIME_MAX

@cython.final
cdef class BatchCheck:
    cdef int64_t _message_max_bytes, _before_max_ms, _after_max_ms
    cdef bint _needs_keys, _is_schedule
    cdef readonly bint stamps_append_time
    cdef readonly int64_t codec

    cpdef run(self, BatchCursor batch, int64_t start, int64_t end, int64_t now_ms, workspace)
    cdef int _check_header(self, BatchCursor batch, int64_t at, int64_t room, int64_t position) except -1
    cdef inline int _check_size(self, int64_t size, str remark) except -1
    @cython.locals(found=Scan)
    cdef _check_records(self, BatchCursor batch, section, int64_t now_ms)
    cdef _unfolded(self, BatchCursor batch, workspace, int64_t unfolded_bytes)
