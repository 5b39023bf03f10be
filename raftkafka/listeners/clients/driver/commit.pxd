cimport cython
from libc.stdint cimport int64_t

from raftkafka.coordinators.groups.committing cimport Committing
from raftkafka.listeners.clients.driver.server cimport Server
from raftkafka.model.commit_table cimport CommitTable
from raftkafka.model.table cimport Table
from raftkafka.wire.kafka cimport commit
from raftkafka.wire.kafka.cursor cimport Cursor
from raftkafka.wire.kafka.output cimport Output

cdef class CommitServer(Server):
    cdef Committing _committing

    cpdef Table table_of(self, request)
    cpdef locate(self, Table table)
    cpdef bint serve(self, Table table) except -1
    @cython.locals(rows=CommitTable)
    cpdef response_of(self, Table table)

cdef class KafkaCommitServer(CommitServer):
    cdef object _names
    cdef Output _output
    cdef Cursor _cursor

    cpdef open(self, view)
    cpdef close(self)
    cpdef Table read(self, int64_t start, int64_t end, bint may_pause)
    @cython.locals(rows=CommitTable)
    cpdef list write(self, Table table)
