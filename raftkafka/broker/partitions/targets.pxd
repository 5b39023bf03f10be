cimport cython

from raftkafka.storage.replica.append_state cimport AppendState

@cython.locals(of_topic=dict)
cpdef tuple target_of(dict by_topic, row)
@cython.locals(target=tuple, state=AppendState)
cpdef bint leads_all(dict by_topic, rows) except -1
