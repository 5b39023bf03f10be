cimport cython
from libc.stdint cimport int64_t

from raftkafka.record cimport framing
from raftkafka.record.batch_cursor cimport BatchCursor
from raftkafka.record.produce_table cimport ProduceRow, ProduceTable
from raftkafka.wire.kafka.cursor cimport Cursor
from raftkafka.wire.kafka.output cimport Output

cdef int64_t _START_FROM, _ZSTD_FROM, _RECORD_ERRORS_FROM, _FLEXIBLE_FROM, _LEADERS_FROM, _ABORTABLE_FROM
cdef int64_t _ADDS_PARTITIONS_FROM, _BY_ID_FROM, _ZSTD, _NO_EPOCH, _ROWS_AT_ONCE

@cython.final
cdef class Envelope:
    cdef readonly int64_t correlation_id
    cdef readonly list topics
    cdef readonly dict stubs

    cdef inline begin(self, int64_t correlation_id)

@cython.locals(envelope=Envelope, table=ProduceTable)
cpdef ProduceTable read(Cursor given, BatchCursor batch, names, int64_t elements_max)
@cython.locals(envelope=Envelope, index=object)
cdef _read_topic(Cursor given, BatchCursor batch, names, ProduceTable table)
cdef _make_stub(Envelope envelope, ProduceRow row, code)
@cython.locals(envelope=Envelope, row=ProduceRow, count=int64_t, done=int64_t)
cpdef bytes write(ProduceTable table, Output out, addresses)
cdef _write_offsets(Output out, int64_t version, ProduceRow row, int64_t code)
