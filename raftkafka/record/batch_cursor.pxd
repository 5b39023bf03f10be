cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport big_endian, checksum
from raftkafka.record.outline cimport Outline

cdef int64_t _HEADER_BYTES, _LENGTH_OVERHEAD, _CRC_START, _MAGIC, _TRANSACTIONAL, _INT64_MAX, _BATCH_BYTES_MAX

@cython.final
cdef class BatchCursor:
    cdef readonly object view
    cdef const unsigned char[::1] data
    cdef unsigned char[::1] _writable
    cdef Outline records
    cdef readonly int64_t at, size, base_offset, leader_epoch, magic, crc, attributes, last_delta, base_ms, largest_ms
    cdef readonly int64_t producer_id, producer_epoch, sequence, count

    cpdef int seek(self, int64_t at) except -1 nogil
    cdef int _read(self, int64_t at) except -1 nogil
    cpdef bint is_plausible(self) except -1 nogil
    cpdef bint is_transactional(self) except -1 nogil
    cpdef bint has_valid_checksum(self) except -1 nogil
    cdef int stamp(self, int64_t base_offset, int64_t leader_epoch) except -1
    cpdef int reread(self) except -1
    cdef inline int _put(self, int64_t at, int64_t size, int64_t value) except -1
