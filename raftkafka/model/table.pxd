from libc.stdint cimport int64_t

cdef class Table:
    cdef public object client_id, envelope, on_done, reserved
    cdef public int64_t kafka_version, parts, now_ms, cost, throttle_ms
    cdef public bint may_pause, has_lease, may_be_held, is_waiting

    cpdef finish(self)
    cpdef error_code(self)
