from cpython.bytearray cimport PyByteArray_AS_STRING, PyByteArray_FromStringAndSize
from cpython.bytes cimport PyBytes_AS_STRING, PyBytes_FromObject, PyBytes_FromStringAndSize, PyBytes_GET_SIZE
from cpython.list cimport PyList_GET_ITEM, PyList_GET_SIZE
from cpython.long cimport PyLong_AsLongLong
from cpython.object cimport Py_TYPE, PyObject, PyTypeObject
from cpython.ref cimport Py_INCREF
from cpython.tuple cimport PyTuple_SET_ITEM
from cpython.unicode cimport PyUnicode_AsUTF8AndSize, PyUnicode_DATA, PyUnicode_DecodeUTF8, PyUnicode_GET_LENGTH
from libc.stdint cimport int64_t, uint64_t
from libc.string cimport memcpy, memmove

cdef extern from "Python.h":
    ctypedef struct PyTupleObject:
        Py_hash_t ob_hash
    object _PyObject_GC_NewVar "(PyObject *)_PyObject_GC_NewVar" (PyTypeObject *kind, Py_ssize_t items)
    bint PyUnicode_IS_COMPACT_ASCII(object text)
    bint PyObject_IS_GC(object value)
    void PyObject_GC_UnTrack(void *tracked)

cdef inline int64_t int64(number) except? -1:
    if type(number) is int:
        return number
    return PyLong_AsLongLong(number)

cdef inline bytes bytes_at(const unsigned char[::1] buffer, int64_t at, int64_t size):
    _check_range(buffer.shape[0], at, size)
    return PyBytes_FromStringAndSize(<const char *>&buffer[at] if size else NULL, size)

cdef inline str text_at(const unsigned char[::1] buffer, int64_t at, int64_t size):
    _check_range(buffer.shape[0], at, size)
    return PyUnicode_DecodeUTF8(<const char *>&buffer[at], size, "replace") if size else ""

cdef inline int64_t size_of(content) except -1:
    return PyBytes_GET_SIZE(content) if type(content) is bytes else PyBytes_GET_SIZE(_copied(content))

cdef inline int64_t total_size(contents) except -1:
    cdef int64_t size = 0
    cdef Py_ssize_t at = 0
    cdef list items = contents if type(contents) is list else list(contents)
    while at < PyList_GET_SIZE(items):
        size += size_of(<object>PyList_GET_ITEM(items, at))
        at += 1
    return size

cdef inline int64_t text_size(text) except -1:
    cdef Py_ssize_t size
    _utf8(text, &size)
    return size

cdef inline bytearray unfilled(int64_t size):
    return PyByteArray_FromStringAndSize(NULL, size)

cdef inline int64_t put_bytes(bytearray buffer, int64_t at, content) except -1:
    if type(content) is bytes:
        return _put(buffer, at, PyBytes_AS_STRING(content), PyBytes_GET_SIZE(content))
    copy = _copied(content)
    return _put(buffer, at, PyBytes_AS_STRING(copy), PyBytes_GET_SIZE(copy))

cdef inline int64_t put_text(bytearray buffer, int64_t at, text) except -1:
    cdef Py_ssize_t size
    cdef const char *start = _utf8(text, &size)
    return _put(buffer, at, start, size)

cdef inline int put_little(bytearray buffer, int64_t at, int64_t number) except -1:
    _check_range(len(buffer), at, 8)
    cdef char *start = &PyByteArray_AS_STRING(buffer)[at]
    cdef int index
    for index in range(8):
        start[index] = <char>(number >> 8 * index)
    return 0

cdef inline int move(bytearray buffer, int64_t to, int64_t at, int64_t size) except -1:
    _check_range(len(buffer), at, size)
    _check_range(len(buffer), to, size)
    memmove(&PyByteArray_AS_STRING(buffer)[to], &PyByteArray_AS_STRING(buffer)[at], size)
    return 0

cdef inline object untracked(value):
    if PyObject_IS_GC(value):
        PyObject_GC_UnTrack(<PyObject *>value)
    return value

cdef inline object named_five(type kind, first, second, third, fourth, fifth):
    if kind is None or (<PyTypeObject *>kind).tp_base != <PyTypeObject *>tuple:
        raise TypeError("expected a named tuple")
    made = _PyObject_GC_NewVar(<PyTypeObject *>kind, 5)
    (<PyTupleObject *>made).ob_hash = -1  # not computed yet
    _set_item(made, 0, first)
    _set_item(made, 1, second)
    _set_item(made, 2, third)
    _set_item(made, 3, fourth)
    _set_item(made, 4, fifth)
    return made

cdef inline int set_slot(slot, instance, value) except -1:
    if Py_TYPE(slot).tp_descr_set == NULL:
        raise TypeError("expected a slot")
    return Py_TYPE(slot).tp_descr_set(slot, instance, value)

cdef inline void _set_item(made, Py_ssize_t at, item) noexcept:
    Py_INCREF(item)
    PyTuple_SET_ITEM(made, at, item)

cdef inline const char *_utf8(text, Py_ssize_t *size) except NULL:
    if type(text) is str and PyUnicode_IS_COMPACT_ASCII(text):
        size[0] = PyUnicode_GET_LENGTH(text)
        return <const char *>PyUnicode_DATA(text)
    return PyUnicode_AsUTF8AndSize(text, size)

cdef inline bytes _copied(content):
    return PyBytes_FromObject(memoryview(content))

cdef inline int64_t _put(bytearray buffer, int64_t at, const char *start, int64_t size) except -1:
    _check_range(len(buffer), at, size)
    memcpy(&PyByteArray_AS_STRING(buffer)[at], start, size)
    return at + size

cdef inline int _check_range(int64_t length, int64_t at, int64_t size) except -1:
    if <uint64_t>at > <uint64_t>length or <uint64_t>size > <uint64_t>(length - at):
        raise IndexError
    return 0
