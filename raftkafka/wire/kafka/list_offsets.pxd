cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport objects
from raftkafka.wire.kafka.cursor cimport Cursor
from raftkafka.wire.kafka.output cimport Output

cdef int64_t _ISOLATION_FROM, _EPOCH_FROM, _NOT_AVAILABLE_FROM, _TIMEOUT_FROM, _ROWS_AT_ONCE
cdef dict _SPECIAL
cdef object _NONE
cdef type _Row

@cython.final
cdef class Asked:
    cdef readonly object request
    cdef int64_t version, correlation_id
    cdef list topics
    cdef set meaningless

@cython.locals(asked=Asked, count=int64_t)
cpdef Asked read(Cursor given, names, int64_t elements_max)
@cython.locals(timestamp=int64_t)
cdef _read_row(Cursor given, topic_id, Asked asked, int64_t position)
@cython.locals(is_refused=bint, position=int64_t, count=int64_t, topics=list)
cpdef bytes write(Asked asked, response, Output out)
@cython.locals(is_unsupported=bint)
cdef _write_row(row, bint is_meaningless, int64_t version, Output out)
