cimport cython
from libc.stdint cimport int64_t

from raftkafka.broker.partitions cimport targets
from raftkafka.model.compiled cimport objects
from raftkafka.storage.replica cimport append_rules
from raftkafka.storage.replica.append_state cimport AppendState

cdef int64_t _LATEST, _MAX_TIMESTAMP
cdef object _NONE
cdef type _Row

@cython.final
cdef class OffsetLookup:
    cdef dict _by_topic
    cdef object _why_absent
    cdef bint _is_replica, _reads_committed, _is_native

    cpdef find_all(self, rows, list found)
    @cython.locals(timestamp=int64_t, target=tuple)
    cpdef find(self, wanted)
    @cython.locals(is_final=bint, end=int64_t)
    cdef _find_in(self, AppendState state, partition, wanted, int64_t timestamp)
