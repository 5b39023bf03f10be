cimport cython
from libc.stdint cimport int64_t, uint64_t

cimport raftkafka.model.compiled.objects as objects

cdef int64_t _RECORD_BYTES_MIN, _NO_DELTA, _VARINT_BYTES_MAX, _VARLONG_BYTES_MAX

@cython.final
cdef class Walk:
    cdef const unsigned char[::1] _section
    cdef int64_t _at, _stop, _end, _last_delta, _offset_delta, _time_delta, _long_time_at
    cdef bint _is_full

    @cython.locals(number=int64_t)
    cpdef list values(self, int64_t start, int64_t end, header)
    @cython.locals(number=int64_t, time_delta=int64_t, has_append_time=bint)
    cpdef list records(self, int64_t start, int64_t end, header, kind)

    @cython.locals(count=int64_t)
    cdef int64_t _begin_batch(self, int64_t start, int64_t end, header) except -1
    cdef int _end_batch(self) except -1
    @cython.locals(delta=int64_t)
    cdef inline int _begin_record(self) except -1
    cdef object _long_time_delta(self)
    cdef inline object _end_record(self)
    @cython.locals(number=int64_t)
    cdef object _headers(self, int64_t count)
    cdef inline object _field(self)
    cdef inline int64_t _pass_field(self) except? -2
    @cython.locals(at=uint64_t, low=int64_t, high=int64_t)
    cdef inline int64_t _varint(self, int64_t bytes_max) except? -2
    @cython.locals(at=int64_t, byte=int64_t, sign=int64_t, magnitude=int64_t, shift=int64_t)
    cdef int64_t _long_varint(self, int64_t bytes_max) except? -2

cdef object _flaw(str message, int64_t first, int64_t second=*, int64_t third=*)
