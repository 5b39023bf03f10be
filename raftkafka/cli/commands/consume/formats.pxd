cdef str _member(content)
cdef str _string(str text)
