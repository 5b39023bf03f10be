# system.py describes these functions.

from cpython.bytearray cimport PyByteArray_FromStringAndSize
from libc.errno cimport EFAULT, EINTR, EINVAL, EPIPE, errno
from libc.stdint cimport int64_t
from libc.string cimport memmove
from posix.stat cimport fstat, struct_stat
from posix.uio cimport iovec
from posix.unistd cimport fsync, pread, read, write

# The calls that only some platforms have. Cython has no conditions of its own for that.
cdef extern from * nogil:
    """
    #include <errno.h>
    #include <fcntl.h>
    #include <sys/stat.h>
    #include <sys/uio.h>
    #include <unistd.h>

    #define RK_MISSING (errno = ENOTSUP, -1)

    #ifdef RWF_NOWAIT
    #define rk_read_cached(descriptor, window, position) preadv2(descriptor, window, 1, position, RWF_NOWAIT)
    #else
    #define rk_read_cached(descriptor, window, position) ((void)(window), RK_MISSING)
    #endif

    #ifdef STATX_NLINK
    static inline int64_t rk_statx_names(int descriptor) {
        struct statx found;
        if (statx(descriptor, "", AT_EMPTY_PATH, STATX_NLINK, &found) != 0 || !(found.stx_mask & STATX_NLINK))
            return -1;
        return found.stx_nlink;
    }
    #else
    #define rk_statx_names(descriptor) RK_MISSING
    #endif

    #ifdef SYNC_FILE_RANGE_WRITE
    #define rk_start_writing(descriptor) sync_file_range(descriptor, 0, 0, SYNC_FILE_RANGE_WRITE)
    #else
    #define rk_start_writing(descriptor) RK_MISSING
    #endif

    #ifdef F_FULLFSYNC
    #define rk_sync_drive(descriptor) fcntl(descriptor, F_FULLFSYNC)
    #define rk_sync_data fsync
    #else
    #define rk_sync_drive(descriptor) RK_MISSING
    #define rk_sync_data fdatasync
    #endif
    """
    ssize_t rk_read_cached(int descriptor, const iovec *window, int64_t position)
    int64_t rk_statx_names(int descriptor)
    int rk_start_writing(int descriptor)
    int rk_sync_drive(int descriptor)
    int rk_sync_data(int descriptor)

cdef inline bint _fits(int64_t length, int64_t at, int64_t size) noexcept nogil:
    return 0 <= at <= length and 0 <= size <= length - at

cdef inline int64_t _result(int64_t returned) noexcept nogil:
    return -errno if returned < 0 else returned

cdef inline bytearray new_buffer(Py_ssize_t size):
    if size < 0:
        raise ValueError("negative count")
    return PyByteArray_FromStringAndSize(NULL, size)

cdef inline int64_t copy(
    unsigned char[::1] to, int64_t to_at, const unsigned char[::1] source, int64_t at, int64_t size
) except -1 nogil:
    if not _fits(to.shape[0], to_at, size) or not _fits(source.shape[0], at, size):
        with gil:
            raise IndexError("the window exceeds the buffer")
    if size:
        memmove(&to[to_at], &source[at], size)
    return size

cdef inline int64_t read_into(
    int descriptor, unsigned char[::1] buffer, int64_t at, int64_t size, int64_t position
) noexcept nogil:
    cdef int64_t result = -EINTR
    if not _fits(buffer.shape[0], at, size):
        return -EFAULT
    while result == -EINTR:
        result = _result(pread(descriptor, &buffer[at] if size else NULL, size, position))
    return result

cdef inline int64_t read_cached(
    int descriptor, unsigned char[::1] buffer, int64_t at, int64_t size, int64_t position
) noexcept nogil:
    cdef int64_t result = -EINTR
    cdef iovec window
    if not _fits(buffer.shape[0], at, size):
        return -EFAULT
    if position < 0:
        return -EINVAL
    window.iov_base = &buffer[at] if size else NULL
    window.iov_len = size
    while result == -EINTR:
        result = _result(rk_read_cached(descriptor, &window, position))
    return result

cdef inline int64_t write_from(int descriptor, const unsigned char[::1] buffer, int64_t at, int64_t size) noexcept nogil:
    cdef int64_t result = -EINTR
    if not _fits(buffer.shape[0], at, size):
        return -EFAULT
    while result == -EINTR:
        result = _result(write(descriptor, &buffer[at] if size else NULL, size))
    return result

cdef inline int64_t take_byte(int pipe) noexcept nogil:
    cdef int64_t result = -EINTR
    cdef unsigned char byte = 0
    while result == -EINTR:
        result = _result(read(pipe, &byte, 1))
    if result == 1:
        return byte
    return result if result < 0 else -EPIPE

cdef inline int64_t give_byte(int pipe, unsigned char byte) noexcept nogil:
    cdef int64_t result = -EINTR
    while result == -EINTR:
        result = _result(write(pipe, &byte, 1))
    return result

cdef inline int64_t count_names(int descriptor) noexcept nogil:
    cdef struct_stat found
    cdef int64_t names = rk_statx_names(descriptor)
    if names >= 0:
        return names
    return -errno if fstat(descriptor, &found) < 0 else <int64_t>found.st_nlink

cdef inline int64_t start_writing(int descriptor) noexcept nogil:
    return _result(rk_start_writing(descriptor))

cdef inline int64_t sync_data(int descriptor) noexcept nogil:
    cdef int64_t result = -EINTR
    while result == -EINTR:
        result = _result(rk_sync_data(descriptor))
    return result

cdef inline int64_t sync_file(int descriptor) noexcept nogil:
    cdef int64_t result = -EINTR
    while result == -EINTR:
        result = _result(fsync(descriptor))
    return result

cdef inline int64_t sync_drive(int descriptor) noexcept nogil:
    cdef int64_t result = -EINTR
    while result == -EINTR:
        result = _result(rk_sync_drive(descriptor))
    return result
