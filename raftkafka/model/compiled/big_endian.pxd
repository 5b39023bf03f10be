# big_endian.py describes these functions.

from cpython.bytearray cimport PyByteArray_AS_STRING
from libc.stdint cimport int32_t, int64_t, uint32_t, uint64_t

cdef inline int64_t uint32(const unsigned char[::1] buffer, int64_t at) except -1 nogil:
    if not 0 <= at <= buffer.shape[0] - 4:
        with gil:
            raise IndexError("the number exceeds the buffer")
    cdef const unsigned char *start = &buffer[at]
    return <uint32_t>start[0] << 24 | <uint32_t>start[1] << 16 | <uint32_t>start[2] << 8 | start[3]

cdef inline int64_t int32(const unsigned char[::1] buffer, int64_t at) except? -2 nogil:
    return <int32_t>uint32(buffer, at)

cdef inline int64_t int64(const unsigned char[::1] buffer, int64_t at) except? -2 nogil:
    return <int64_t>(<uint64_t>uint32(buffer, at) << 32 | <uint64_t>uint32(buffer, at + 4))

cdef inline int put(bytearray buffer, int64_t at, int64_t size, int64_t value) except -1:
    if not 1 <= size <= 8 or not 0 <= at <= len(buffer) - size:
        raise IndexError("the number exceeds the buffer")
    cdef char *start = &PyByteArray_AS_STRING(buffer)[at]
    # With a constant size, the C compiler makes one store of the loop.
    if size == 8:
        _put(start, 8, value)
    elif size == 4:
        _put(start, 4, value)
    else:
        _put(start, size, value)
    return 0

cdef inline void _put(char *start, int size, uint64_t value) noexcept:
    cdef int index
    for index in range(size - 1, -1, -1):
        start[index] = <char>value
        value >>= 8
