cimport cpython.time as time
cimport cython
from libc.stdint cimport int64_t

cimport raftkafka.model.compiled.objects as objects
cimport raftkafka.record.layout as layout

cdef type _DELIVERY
cdef object _OUTCOME, _INDEX
cdef int64_t _SEED, _MULTIPLIER, _MASK

cpdef tuple checked_record(key, value, timestamp_ms, headers)
cdef inline object _checked_field(given)
cdef object _checked_headers(given)
cdef inline object _checked_header(header)

@cython.locals(exact=bytes, length=int64_t, whole=int64_t, hashed=int64_t, at=int64_t)
cpdef int64_t murmur2(key) except? -1
cdef inline int64_t _multiplied(int64_t word) except -1
cdef inline int64_t _two_bytes(bytes key, int64_t at) except -1
cpdef int64_t partition_by_key(key, int64_t partitions) except? -1

cdef class Filling:
    cdef public object outcome, encoded
    cdef public list records
    cdef public int64_t size_bytes

    cpdef bint takes(self, int64_t size_bytes, int64_t batch_size) except -1
    cpdef int64_t add(self, record, int64_t size_bytes) except -1

cdef class Room:
    cdef public object waiters
    cdef public int64_t used_bytes, max_bytes

    cpdef bint fits(self, int64_t size_bytes) except -1
    cpdef bint reserve_now(self, int64_t size_bytes) except -1

cdef class Sticky:
    cdef public int64_t current, given_bytes, switch_bytes

    cpdef bint stays(self, int64_t partitions) except -1

@cython.final
cdef class Appender:
    cdef list _queues
    cdef Room _room
    cdef Sticky _sticky
    cdef bint _hashes_keys
    cdef int64_t _batch_size, _time_ms
    cdef object _now_ms, _admit, _shared_time

    cdef inline Filling _reserve_place(self, key, partition, int64_t size_bytes)
    @cython.locals(time_ms=int64_t)
    cdef inline object _now(self)
    @cython.locals(chosen=int64_t)
    cdef inline Filling _last_batch(self, key, partition)
