cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport big_endian
from raftkafka.model.fetch_table cimport FetchRow, FetchTable
from raftkafka.wire.kafka.cursor cimport Cursor
from raftkafka.wire.kafka.output cimport Output

cdef int64_t _START_FROM, _SESSIONS_FROM, _EPOCH_FROM, _RACK_FROM, _FLEXIBLE_FROM, _BY_ID_FROM
cdef int64_t _TAGGED_REPLICA_FROM, _ENDPOINTS_FROM, _ROWS_AT_ONCE, _READ_COMMITTED

@cython.locals(table=FetchTable, replica_id=int64_t, count=int64_t)
cpdef FetchTable read(Cursor given, names, int64_t elements_max)
@cython.locals(
    row=FetchRow, data="const unsigned char[::1]", offset_at=int64_t, start_at=int64_t, limit_at=int64_t, epoch=int64_t
)
cdef tuple _read_topic(Cursor given, names, FetchTable table)
cdef int64_t _tagged_replica_id(Cursor given, int64_t fields) except? -2
@cython.locals(row=FetchRow, rows=list, topics=list, count=int64_t, done=int64_t)
cpdef list write(FetchTable table, Output out, names, addresses)
@cython.locals(row=FetchRow)
cdef tuple _by_topic(FetchTable table, bint flexible, names)
@cython.locals(has_start=bint)
cdef _write_entry(Output out, FetchTable table, FetchRow row, int64_t code, int64_t preferred_replica)
cdef bint _is_missing(int64_t code, FetchRow row) except -1
cdef _write_unusual(Output out, FetchTable table, FetchRow row, names, set leaders)
