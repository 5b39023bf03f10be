cimport cython
from libc.stdint cimport int64_t, uint8_t, uint64_t

cimport raftkafka.model.compiled.objects as objects

cdef int64_t _RECORD_OVERHEAD_MAX, _HEADER_OVERHEAD_MAX, _CHARACTER_BYTES_MAX, _TIME_MAX
cdef uint8_t _NULL
cdef bytes _GAP
cdef object _NO_HEADERS

@cython.locals(size=int64_t)
cpdef int64_t estimated_size(key, value, headers=*) except -1

@cython.locals(size=int64_t, offset_delta=int64_t, at=uint64_t)
cpdef bytearray lay_out_values(values)
@cython.locals(offset_delta=int64_t, newest_ms=int64_t)
cpdef tuple lay_out_records(records, int64_t estimated_bytes=*)

cdef inline int64_t _time_delta(int64_t time_ms, int64_t base_ms) except? -1
@cython.locals(body_at=uint64_t, at=uint64_t, length=int64_t)
cdef inline int64_t _put_record(
    bytearray out, uint64_t start, int64_t time_delta, int64_t offset_delta, key, value, headers
) except -1
cdef int64_t _put_headers(bytearray out, uint64_t at, headers) except -1
cdef inline int64_t _put_field(bytearray out, uint64_t at, content) except -1
cdef inline int64_t _put_varint(bytearray out, uint64_t at, int64_t number) except -1
@cython.locals(rest=int64_t, byte=uint8_t)
cdef int64_t _put_any_varint(bytearray out, uint64_t at, int64_t number) except -1
cdef inline int64_t _length_size(int64_t length) except -1
