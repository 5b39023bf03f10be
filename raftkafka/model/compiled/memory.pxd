# memory.py describes these functions.

from libc.stdint cimport int64_t
from libc.string cimport memcmp, memcpy

cdef extern from "Python.h" nogil:
    Py_ssize_t Py_HashBuffer(const void *start, Py_ssize_t size)
    void __builtin_prefetch(const void *start)

cdef inline int _check(int64_t length, int64_t at, int64_t size) except -1 nogil:
    if at < 0 or size < 0 or size > length or at > length - size:
        with gil:
            raise IndexError("the part exceeds the buffer")
    return 0

cdef inline int64_t keyed_hash(const unsigned char[::1] buffer, int64_t at, int64_t size) except -1 nogil:
    _check(buffer.shape[0], at, size)
    return Py_HashBuffer(&buffer[at], size) if size else 0

cdef inline bint are_equal(
    const unsigned char[::1] one, int64_t one_at, const unsigned char[::1] other, int64_t other_at, int64_t size
) except -1 nogil:
    _check(one.shape[0], one_at, size)
    _check(other.shape[0], other_at, size)
    return size == 0 or memcmp(&one[one_at], &other[other_at], size) == 0

cdef inline int64_t number_at(const unsigned char[::1] buffer, int64_t at) except? -2 nogil:
    cdef int64_t number = 0
    _check(buffer.shape[0], at, 8)
    memcpy(&number, &buffer[at], 8)
    return number

cdef inline int put_number(unsigned char[::1] buffer, int64_t at, int64_t number) except -1 nogil:
    _check(buffer.shape[0], at, 8)
    memcpy(&buffer[at], &number, 8)
    return 0

cdef inline int prefetch(const unsigned char[::1] buffer, int64_t at) except -1 nogil:
    if 0 <= at < buffer.shape[0]:
        __builtin_prefetch(&buffer[at])
    return 0

cdef inline int prefetch_number(const int64_t[::1] numbers, int64_t index) except -1 nogil:
    if 0 <= index < numbers.shape[0]:
        __builtin_prefetch(&numbers[index])
    return 0
