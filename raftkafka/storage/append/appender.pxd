cimport cython
from libc.stdint cimport int64_t

from raftkafka.record.batch_cursor cimport BatchCursor
from raftkafka.record.produced cimport BatchCheck
from raftkafka.storage.replica.append_state cimport AppendState
from raftkafka.storage.replica.sequences cimport Sequences
from raftkafka.storage.segment.segment_end cimport SegmentEnd
from raftkafka.storage.segment.write_cache cimport WriteCache

cdef int64_t _HEADER_BYTES, _CONTROL

@cython.final
cdef class Appender(AppendState):
    cdef readonly Sequences producers
    cdef readonly object _name, _segments, _epoch_file, _epochs, _producer_state, config
    cdef readonly BatchCheck check
    cdef public SegmentEnd segment
    cdef public WriteCache cache
    cdef public object failure, corruption, corrupt_from, syncing_offset
    cdef public bytes journal_key
    cdef public list journaling
    cdef int64_t _segment_bytes, _next_offset, _records, _largest_ms
    cdef object __weakref__

    cpdef check_size(self, int64_t size_bytes)
    cpdef append_checked(
        self, BatchCursor batch, int64_t start, int64_t end, int64_t leader_epoch, int64_t now_ms, bint awaits_commit
    )
    cdef bint _is_one_new_batch(self, BatchCursor batch, int64_t start, int64_t end) except -1
    cdef _write_own(self, BatchCursor batch, int64_t leader_epoch, int64_t now_ms)
    @cython.locals(is_known=bint)
    cdef _stamp(self, BatchCursor batch, int64_t at, int64_t end, int64_t leader_epoch, int64_t append_time_ms)
    @cython.locals(epoch=int64_t)
    cdef list _check_fetched(self, BatchCursor batch, int64_t end)
    cdef inline _begin_totals(self)
    cdef inline _add_to_totals(self, BatchCursor batch)
    cdef _appended(self, int64_t first_offset, int64_t size, int64_t append_time_ms)
    @cython.locals(has_rolled=bint, has_room=bint)
    cdef _write(self, BatchCursor batch, int64_t at, int64_t end, int64_t now_ms, WriteCache cache)
    cdef _note_producers(self, BatchCursor batch, int64_t at, int64_t end)
    cdef inline _check_sound(self)
