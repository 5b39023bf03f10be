cimport cython
from libc.stdint cimport int64_t

cdef class Share
cdef class Account
cdef class Reservation

@cython.final
cdef class FetchMemory:
    cdef readonly Share _followers, _consumers

    cpdef Reservation reservation(self, context)
    cpdef Account account(self, context)

@cython.final
cdef class Share:
    cdef public int64_t max_bytes, used_bytes, waits
    cdef readonly dict holders
    cdef readonly object queue, loop, now
    cdef object _name, _trim, _timer
    cdef double _trims_at, _served_at

    cpdef int64_t offer(self) except -1
    cpdef serve(self)

@cython.final
cdef class Account:
    cdef readonly Share share
    cdef readonly object cut
    cdef readonly dict reservations
    cdef public int64_t held_bytes, batch_bytes, unsent
    cdef public bint is_owed, is_untried
    cdef public double moved_at, streams_until

@cython.final
cdef class Reservation:
    cdef Account _account
    cdef readonly int64_t size_bytes
    cdef readonly bint is_allowance, is_streaming
    cdef int64_t _wanted_bytes
    cdef object _on_grant
    cdef bint _is_unsent

    cpdef take(self, int64_t wanted_bytes)
    cpdef grant(self, int64_t offer)
    cpdef shrink(self, int64_t size_bytes)
    cpdef Reservation answered(self)
    cpdef moved(self)
    @cython.locals(oldest=Reservation)
    cpdef release(self)
    cdef bint _is_oldest(self) except -1
    cdef _resize(self, int64_t size_bytes)
