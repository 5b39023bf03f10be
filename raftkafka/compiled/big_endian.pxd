# big_endian.py describes these functions.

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
