cimport cython
from libc.stdint cimport int64_t

cdef int64_t _PARTS_WAITING_MAX

@cython.final
cdef class Slot:
    cdef readonly object incoming, pending, reserved, frame
    cdef readonly int64_t parts, bytes

@cython.final
cdef class ResponseQueue:
    cdef readonly list slots, reserved, sendable
    cdef readonly int64_t parts, bytes, sendable_bytes
    cdef int64_t _taken_bytes, _in_flight_max, _unsent_max_bytes

    cpdef bint is_at_limit(self, int64_t backlog_bytes) except -1
    cpdef add(self, incoming, frame, reserved=*)
    @cython.locals(slot=Slot)
    cpdef Slot reserve(self, incoming, pending, parts=*)
    @cython.locals(first=Slot)
    cpdef fill(self, Slot slot, frame, reserved=*)
    cpdef list take_all(self)
    cpdef take_joined(self)
    cpdef confirm_sent(self)
    cpdef note_progress(self)

@cython.locals(size=int64_t)
cdef int64_t _size(frame) except -1
