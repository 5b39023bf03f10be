cimport cython
from libc.stdint cimport int64_t

from raftkafka.coordinators.rules.groups cimport commits
from raftkafka.model.commit_table cimport CommitTable, CommitTopic

cdef int64_t _PART_COST

@cython.final
cdef class Committing:
    cdef object _coordinator, _metadata_max_bytes, _store, _clock, _verifier, _rights, _holds_commit

    cpdef locate(self, CommitTable table)
    cpdef bint serve(self, context, CommitTable table) except -1
    cdef _commit(self, CommitTable table)
    cdef _shard_of(self, CommitTable table)
    cpdef tuple _check(self, CommitTable table)
    cdef bint _commit_if_verified_at_once(self, CommitTable table, transaction, encoded) except -1

cdef _look_up(CommitTopic topic, image, shard, group_id)
