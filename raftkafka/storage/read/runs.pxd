cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport big_endian, checksum

cdef int64_t _DAMAGED, _HEADER_BYTES, _LENGTH_OVERHEAD, _CRC_START, _MAGIC, _RULES_BYTES
cdef const int64_t[::1] _NO_EPOCHS

@cython.final
cdef class RunCheck:
    cdef readonly int64_t size, first_offset, next_offset, following, empty_batches
    cdef int64_t _end, _gaps_below, _epoch
    cdef const int64_t[::1] _later
    cdef Py_ssize_t _later_at, _later_stop

    cpdef void begin(self, int64_t base_offset, int64_t end, int64_t gaps_below, int64_t epoch)
    cpdef void begin_by_rules(self, rules)
    @cython.locals(added=int64_t, batch=int64_t, base_offset=int64_t, batch_size=int64_t, last_delta=int64_t)
    cpdef int64_t extend(self, const unsigned char[::1] buffer, int64_t at, int64_t size) except -1 nogil
    cdef inline bint _continues(self, int64_t base_offset, int64_t last_delta) noexcept nogil
    cdef inline int64_t _epoch_at(self, int64_t offset) except? -2 nogil
    cdef inline void _add(self, int64_t base_offset, int64_t last_delta, int64_t batch_size) noexcept nogil
    cpdef tuple run(self)
