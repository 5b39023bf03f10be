cimport cython

from raftkafka.model.commit_table cimport CommitRow, CommitTable, CommitTopic

cdef object _NONE, _ADMITTED, _FOUND
cdef tuple _PASSED

@cython.locals(topic=CommitTopic, row=CommitRow, records=list, has_rows=bint, has_found=bint)
cpdef check_rows(CommitTable table, metadata_max_bytes, now_ms, is_outdated=*)
cdef tuple _check_row(CommitTopic topic, CommitRow row, metadata_max_bytes, is_outdated)
