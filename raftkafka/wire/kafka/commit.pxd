cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.commit_table cimport CommitRow, CommitTable, CommitTopic
from raftkafka.wire.kafka.cursor cimport Cursor
from raftkafka.wire.kafka.output cimport Output

cdef int64_t _RETENTION_FROM, _THROTTLE_FROM, _RETENTION_UNTIL, _EPOCH_FROM, _INSTANCE_FROM, _BY_ID_FROM, _ROWS_AT_ONCE
cdef object _NONE

@cython.locals(table=CommitTable)
cpdef CommitTable read(Cursor given, names, int64_t elements_max)
@cython.locals(topic=CommitTopic)
cdef CommitTopic _read_topic(Cursor given, names, CommitTable table)
@cython.locals(topic=CommitTopic, row=CommitRow, done=int64_t)
cpdef bytes write(CommitTable table, Output out)
