cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport memory
from raftkafka.record.kept cimport KeptRecords
from raftkafka.record.key_map cimport KeyMap, Keys
from raftkafka.record.outline cimport Outline

cdef int64_t _TIME_MAX_MS, _OFFSET_MAX, _RECORD_BYTES_MIN, _AHEAD_BYTES

@cython.final
cdef class _Batch:
    cdef _Batch earlier, later
    cdef Outline records
    cdef int64_t base_offset, last_delta, base_ms, count, kept, kept_at, kept_end, newest_ms
    cdef bint has_horizon, is_readable, has_odd_time, is_retimed

@cython.final
cdef class Sifter:
    cdef KeyMap _map
    cdef Keys _keys
    cdef KeptRecords _kept
    cdef int64_t _now_ms, _horizon_ms, _added_offset
    cdef bint _keeps_tombstones, _is_busy

    @cython.locals(first=int64_t, count=int64_t, offset=int64_t)
    cpdef bint is_superseded(self, header) except -1
    @cython.locals(batch=_Batch)
    cpdef with_horizon(self, header, section, horizon_ms)
    @cython.locals(batch=_Batch, count_max=int64_t, count=int64_t, size_bytes=int64_t)
    cdef list _begin(self, batches)
    @cython.locals(previous=int64_t)
    cdef int _read(self, _Batch batch, bint skips_marked) except -1 nogil
    cdef int64_t _add_all(self, _Batch batch) except -1 nogil
    cdef int _add(self, _Batch batch) except -1 nogil
    cdef int _sift_all(self, _Batch batch) except -1 nogil
    cdef int _sift(self, _Batch batch) except -1 nogil
    @cython.locals(chosen=int64_t, is_expired=bint)
    cdef int64_t _choose(self, _Batch batch, Keys keys) except -1 nogil
    cdef int _keep_next(self, _Batch batch) except -1 nogil
    cdef _result(self, _Batch batch)

@cython.locals(root=_Batch)
cdef _Batch _tree(list batches, Py_ssize_t start, Py_ssize_t end)
