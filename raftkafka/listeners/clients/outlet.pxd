cimport cython
from libc.stdint cimport int64_t

from raftkafka.listeners.clients.responses cimport ResponseQueue

@cython.final
cdef class Outlet:
    cdef ResponseQueue _responses
    cdef object _wake, _sender, _transport, _progress
    cdef int64_t _transport_max_bytes
    cdef readonly object write
    cdef readonly int64_t backlog_bytes
    cdef readonly bint is_closed, is_lent
