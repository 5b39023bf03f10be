cimport cython
from libc.stdint cimport int64_t

from raftkafka.model.compiled cimport system
from raftkafka.storage.replica cimport append_rules
from raftkafka.storage.append.appender cimport Appender

cdef int64_t _ENTRY_BYTES
cdef object _pack_place

@cython.locals(at=int64_t, size=int64_t, row=tuple)
cpdef tuple gather(list rows, dict unsaved, int64_t logs_max, sequence, int64_t size_max, unsigned char[::1] room)
@cython.locals(head=bytes)
cpdef int64_t add_entry(Appender state, unsigned char[::1] room, int64_t at, int64_t sequence, int64_t size_max) except -1
@cython.locals(descriptor=int, has_name=bint, read_bytes=int64_t)
cdef bint _read_back(file, unsigned char[::1] room, int64_t at, int64_t size, int64_t position) except -1
@cython.locals(state=Appender)
cpdef list end_commit(list rows)
