cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.fetch_table cimport FetchRow, FetchTable
from raftkafka.storage.replica cimport append_rules
from raftkafka.storage.replica.sequences cimport Sequences
from raftkafka.storage.append.appender cimport Appender

cdef object _NONE
cdef int64_t _READ_COMMITTED

@cython.final
cdef class RowChecks:
    cdef readonly object node
    cdef object _context, _topic_id, _rights, _store
    cdef FetchTable _table
    cdef bint _is_follower
    cdef dict _by_topic, _targets

    cpdef forget(self)
    cpdef bint admit(self, FetchRow row) except -1
    cpdef bint has_admitted_topic(self, FetchRow row) except -1
    cdef _find_topic(self, FetchRow row)
    @cython.locals(state=Appender, target=tuple)
    cpdef check(self, FetchRow row)
    cpdef refuse(self, FetchRow row, code)
    @cython.locals(state=Appender, end=int64_t, stable=int64_t)
    cpdef int64_t tell(self, FetchRow row) except? -2
