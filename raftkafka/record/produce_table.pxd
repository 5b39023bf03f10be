cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.table cimport Table
from raftkafka.record.batch_cursor cimport BatchCursor

cdef object _NONE
cdef int64_t _NO_OFFSET, _NO_TIMESTAMP

@cython.final
cdef class ProduceRow:
    cdef public object topic_id, partition, replica, state, verdict, refusal
    cdef public BatchCursor batch
    cdef public int64_t leader_epoch, start, end, base_offset, log_append_time_ms, log_start_offset
    cdef public bint is_hidden, is_early

    cdef inline begin(self, topic_id, partition, int64_t epoch, BatchCursor batch, int64_t start, int64_t end)
    cpdef release(self)

cdef class ProduceTable(Table):
    cdef public int64_t acks, timeout_ms, checked, appended
    cdef public object transactional_id, commits, failure
    cdef public bint adds_partitions, has_transactional
    cdef readonly list rows, topic_ids

    @cython.locals(row=ProduceRow)
    cpdef ProduceRow add(self, topic_id, partition, int64_t epoch, BatchCursor batch, int64_t start, int64_t end)
    @cython.locals(row=ProduceRow)
    cpdef release(self)
    @cython.locals(row=ProduceRow)
    cpdef first_error(self)
    cpdef error_code(self)

cpdef ProduceTable table_of(request)
