cimport cython
from libc.stdint cimport int64_t

from raftkafka.record cimport framing
from raftkafka.record.produce_table cimport ProduceRow, ProduceTable
from raftkafka.storage.replica cimport append_rules
from raftkafka.storage.append.appender cimport Appender

cdef int64_t _HEADER_BYTES, _MAGIC

@cython.locals(row=ProduceRow, state=Appender, spent_bytes=int64_t, left_bytes=int64_t, before_bytes=int64_t, times=int64_t)
cpdef check_on_loop(ProduceTable table, workspace)
@cython.locals(state=Appender)
cpdef check_row(ProduceTable table, ProduceRow row, workspace)
@cython.locals(row=ProduceRow, producer_id=int64_t, epoch=int64_t)
cpdef tuple find_openings(ProduceTable table)
cdef bint _is_transactional(ProduceRow row) except -1
@cython.locals(state=Appender, producer_id=object)
cdef bint _opens(ProduceTable table, ProduceRow row) except -1
