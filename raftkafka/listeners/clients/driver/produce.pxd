cimport cython
from libc.stdint cimport int64_t

from raftkafka.broker.produce.producing cimport Producing
from raftkafka.listeners.clients.driver.server cimport Server
from raftkafka.model.table cimport Table
from raftkafka.record cimport produce_table
from raftkafka.record.batch_cursor cimport BatchCursor
from raftkafka.record.produce_table cimport ProduceTable
from raftkafka.wire.kafka cimport produce
from raftkafka.wire.kafka.cursor cimport Cursor
from raftkafka.wire.kafka.output cimport Output

cdef class ProduceServer(Server):
    cdef Producing _producing

    cpdef Table table_of(self, request)
    cpdef locate(self, Table table)
    cpdef bint serve(self, Table table) except -1
    @cython.locals(rows=ProduceTable)
    cpdef response_of(self, Table table)
    @cython.locals(rows=ProduceTable)
    cpdef list write(self, Table table)

cdef class KafkaProduceServer(ProduceServer):
    cdef object _names, _addresses
    cdef Output _output
    cdef Cursor _cursor
    cdef BatchCursor _batch

    cpdef open(self, view)
    cpdef close(self)
    cpdef Table read(self, int64_t start, int64_t end, bint may_pause)
    @cython.locals(rows=ProduceTable)
    cpdef list write(self, Table table)
