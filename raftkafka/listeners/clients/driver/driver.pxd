cimport cython
from libc.stdint cimport int64_t

from raftkafka.listeners.clients.driver.round cimport Round, Step
from raftkafka.listeners.clients.driver.server cimport Server
from raftkafka.listeners.clients.outlet cimport Outlet
from raftkafka.listeners.clients.responses cimport ResponseQueue, Slot
from raftkafka.listeners.receive_buffers cimport ReceiveBuffer
from raftkafka.model.table cimport Table

cdef int64_t _KAFKA_KEY_AT, _NATIVE_KEY_AT, _LIGHT_BYTES, _STEP_COST, _FRAME_COST

cdef class _Answer

@cython.final
cdef class Driver:
    cdef readonly object owner, exchange, context, node
    cdef readonly list finished
    cdef readonly Outlet outlet
    cdef readonly ResponseQueue responses
    cdef readonly Round round
    cdef public bint speaks_kafka, is_observed
    cdef object _shared, _login, _now
    cdef ReceiveBuffer _buffer
    cdef set _waits
    cdef dict _servers
    cdef int64_t _record_writes
    cdef bint _is_detached, _has_asked

    @cython.locals(own_round=Round)
    cpdef bint take(self, view, bint is_admitted) except -1
    @cython.locals(server=Server)
    cdef Server _server_for(self, view)
    @cython.locals(answer=_Answer)
    cpdef take_in_round(self, Step step, list writes)
    cdef bint _is_full(self) except -1
    @cython.locals(data="const unsigned char[::1]", at=int64_t, size=int64_t, size_max=int64_t)
    cdef bint _serve_frames(self, Server server, view, Step step, bint may_pause, bint is_admitted) except -1
    cdef bint _is_at_limit(self) except -1
    @cython.locals(answer=_Answer)
    cdef bint _serve_frame(
        self, Server server, int64_t start, int64_t end, Step step, bint may_pause, bint is_admitted
    ) except -1
    cdef bint _is_wanted(self, Server server) except -1
    cdef note_finished(self, _Answer answer)
    cdef _answer(self, _Answer answer, bint may_pause)
    cdef _respond(self, Server server, Table table, Slot slot)

@cython.final
cdef class _Answer:
    cdef Driver driver
    cdef Server server
    cdef Table table
    cdef Slot slot
    cdef double arrived

    cdef inline begin(self, Driver driver, Server server, Table table, Slot slot, double arrived)
    cpdef bint is_small(self) except -1
