cimport cython
from libc.stdint cimport int64_t

cdef int64_t _LENGTH_AT, _EPOCH_AT, _MAGIC_AT, _MAGIC, _LENGTH_MIN, _LENGTH_OVERHEAD

@cython.locals(at=int64_t, first=int64_t, end=int64_t, index=int64_t)
cpdef int64_t stamp_epochs(
    unsigned char[::1] records, int64_t leader_epoch, int64_t span, int64_t bytes_max, int64_t batches_max
) except -1

@cython.locals(number=int64_t, index=int64_t)
cdef int64_t _signed(unsigned char[::1] records, int64_t at, int64_t size) except? -1
