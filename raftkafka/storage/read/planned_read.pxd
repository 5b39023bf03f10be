cimport cython
from libc.stdint cimport int64_t

from raftkafka.storage.segment.segment_end cimport SegmentEnd

@cython.final
cdef class ReadResult:
    cdef public object records, aborted
    cdef public int64_t first_offset, next_offset, empty_batches, position, unfit_bytes
    cdef public bint ends_segment

@cython.final
cdef class Hints:
    cdef readonly object disk
    cdef readonly dict places
    cdef public int64_t changes

    cpdef remember(self, offset, place)

@cython.final
cdef class PlannedRead:
    cdef readonly Hints hints
    cdef readonly SegmentEnd segment
    cdef readonly object offset, rules
    cdef readonly int64_t changes, position, available_bytes
    cdef readonly bint reaches_end
    cdef public int64_t max_bytes
    cdef public object read

    cpdef ReadResult outcome(self)
    cpdef ReadResult read_cached(self, int64_t max_bytes, bint as_region=*)
    cpdef int64_t _size(self, int64_t max_bytes) except? -1
    @cython.locals(size=int64_t)
    cdef ReadResult _result(self, read, int64_t max_bytes)
    cdef ReadResult _nothing(self, int64_t unfit_bytes)
