cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport objects
from raftkafka.storage.replica cimport producer_entry

cdef int64_t _SEQUENCE_MAX

cdef class Sequences:
    cdef public bint had_transactions
    cdef public dict packed, undecided, _may_open, _first
    cdef public object undo, decided
    cdef public int64_t end, capacity, until_checkpoint

    @cython.locals(known_epoch=int64_t, last_sequence=int64_t)
    cpdef check_batch(
        self, producer_id, int64_t epoch, int64_t sequence, int64_t last_delta, bint is_transactional, dict ahead
    )
    @cython.locals(open_from=int64_t)
    cpdef note(
        self,
        producer_id,
        int64_t epoch,
        int64_t base_sequence,
        int64_t base_offset,
        int64_t last_offset,
        int64_t timestamp_ms,
        bint transactional=*,
    )
    cpdef _noted(self, int64_t base_offset, int64_t last_offset, producer_id, before)
    cpdef bint is_open(self, producer_id, epoch) except -1
    cpdef epoch_of(self, producer_id)
    cpdef check_epoch(self, producer_id, epoch)
    cpdef check_transaction(self, producer_id, epoch)
    cpdef int64_t stable_below(self, int64_t high_watermark) except? -2
