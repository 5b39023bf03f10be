cimport cython
from libc.stdint cimport int64_t

from raftkafka.broker.fetch.fetching cimport Fetching
from raftkafka.listeners.clients.driver.server cimport Server
from raftkafka.model cimport fetch_table
from raftkafka.model.fetch_table cimport FetchTable
from raftkafka.model.table cimport Table
from raftkafka.wire.kafka cimport fetch
from raftkafka.wire.kafka.cursor cimport Cursor
from raftkafka.wire.kafka.output cimport Output

cdef int64_t _KAFKA_ROUND_ROWS_MAX

cdef class FetchServer(Server):
    cdef Fetching _fetching
    cdef object _watch, _in_round

    cpdef Table table_of(self, request)
    cpdef locate(self, Table table)
    @cython.locals(rows=FetchTable)
    cpdef bint serve(self, Table table) except -1
    @cython.locals(rows=FetchTable)
    cpdef bint is_small(self, Table table) except -1
    @cython.locals(rows=FetchTable)
    cpdef response_of(self, Table table)
    @cython.locals(rows=FetchTable)
    cpdef list write(self, Table table)
    cdef list _encode(self, FetchTable table)

cdef class KafkaFetchServer(FetchServer):
    cdef object _names, _addresses
    cdef Output _output
    cdef Cursor _cursor

    cpdef open(self, view)
    cpdef close(self)
    cpdef Table read(self, int64_t start, int64_t end, bint may_pause)
    @cython.locals(rows=FetchTable)
    cpdef bint is_small(self, Table table) except -1
    cdef list _encode(self, FetchTable table)
