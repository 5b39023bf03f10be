cimport cython
from libc.stdint cimport int64_t

cdef int64_t _HEADER_BYTES, _MAGIC, _USUAL_OPTIONS, _BLOCK_BYTES, _PLAIN, _SHORT_BYTES
cdef int64_t _INDEPENDENT, _BLOCK_CHECKSUMS, _CONTENT_SIZE, _CONTENT_CHECKSUM

@cython.locals(at=int64_t, end=int64_t, flags=int64_t, size=int64_t)
cpdef bint is_one_frame(const unsigned char[::1] packed, between=*) except -1
@cython.locals(frame="const unsigned char[::1]", start=int64_t, size=int64_t, room=int64_t)
cpdef only_block_into(packed, out, cramjam)
@cython.locals(word=int64_t, index=int64_t)
cdef inline int64_t _word(const unsigned char[::1] packed, int64_t at) except -1
