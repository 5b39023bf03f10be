from libc.stdint cimport int64_t

from raftkafka.storage.segment.write_cache cimport Tail

cdef int64_t _HEADER_BYTES

cdef class SegmentEnd:
    cdef public object file, index, time_index, write
    cdef readonly Tail tail
    cdef public bytearray offset_entries
    cdef public int64_t base_offset, next_offset, size, last_append_ms, max_timestamp, max_timestamp_offset
    cdef public int64_t index_interval_bytes, until_index_bytes, _indexed_timestamp
    cdef public int64_t room_size, room_timestamp, room_offset, room_epoch
    cdef public int64_t flushed_size, journaled_size, journal_sequence
    cdef public bint takes_journal

    cdef bint has_room(self, int64_t size, int64_t max_timestamp, int64_t last_offset) except -1
    cpdef note(self, int64_t position, int64_t size, int64_t last_offset, int64_t max_timestamp)
    cpdef note_timestamp(self, int64_t size, int64_t last_offset, int64_t max_timestamp)
