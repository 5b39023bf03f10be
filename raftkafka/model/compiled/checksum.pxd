from libc.stdint cimport int64_t, uint32_t

cdef extern from "raftkafka/model/compiled/crc32c.h" nogil:
    uint32_t crc32c_extend(uint32_t crc, const void *start, size_t size)

# A range that exceeds the buffer is cut, as a slice is.
cdef inline int64_t crc32c(const unsigned char[::1] buffer, int64_t at, int64_t size) noexcept nogil:
    if not 0 <= at < buffer.shape[0] or size <= 0:
        return 0
    return crc32c_extend(0, &buffer[at], min(size, buffer.shape[0] - at))
