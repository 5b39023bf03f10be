cimport cython

from raftkafka.model.table cimport Table

cdef object _NONE, _ADMITTED

@cython.final
cdef class CommitRow:
    cdef public object partition, committed_offset, committed_leader_epoch, committed_metadata, stage, error_code

@cython.final
cdef class CommitTopic:
    cdef public object name, topic_id, found_id, partition_count, known_partitions
    cdef readonly list partitions
    cdef public bint is_denied

cdef class CommitTable(Table):
    cdef public object group_id, generation_id, member_id, group_instance_id, retention_time_ms, transaction
    cdef public object shard, records, task, failure
    cdef readonly list topics
    cdef public bint reaches_group

    cpdef add(self, CommitTopic topic)
    @cython.locals(topic=CommitTopic, row=CommitRow)
    cpdef error_code(self)
