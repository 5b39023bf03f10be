from libc.stdint cimport int64_t

from raftkafka.model.table cimport Table

cdef class Server:
    cdef readonly object api, name, stand_in, context, session, view

    cpdef open(self, view)
    cpdef close(self)
    cpdef Table read(self, int64_t start, int64_t end, bint may_pause)
    cpdef Table table_of(self, request)
    cpdef locate(self, Table table)
    cpdef bint serve(self, Table table) except -1
    cpdef bint is_small(self, Table table) except -1
    cpdef response_of(self, Table table)
    cpdef list write(self, Table table)
