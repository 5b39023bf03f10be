/*
 * Reads and makes Python objects for the compiled modules, by attribute name. Include it after Python.h.
 *
 * A function that returns false or NULL has set an exception.
 */

#ifndef RAFTKAFKA_OBJECTS_H
#define RAFTKAFKA_OBJECTS_H

#include <stdint.h>

static inline int intern_all(const char *const *texts, PyObject **names, int count)
{
    for (int at = 0; at < count; at++)
        if ((names[at] = PyUnicode_InternFromString(texts[at])) == NULL)
            return 0;
    return 1;
}

static inline int has_arguments(Py_ssize_t given, Py_ssize_t expected)
{
    if (given != expected)
        PyErr_Format(PyExc_TypeError, "expected %zd arguments, got %zd", expected, given);
    return given == expected;
}

static inline int is_tuple_of(PyObject *given, Py_ssize_t count)
{
    if (PyTuple_Check(given) && PyTuple_GET_SIZE(given) == count)
        return 1;
    PyErr_Format(PyExc_TypeError, "expected a tuple of %zd", count);
    return 0;
}

static inline int as_number(PyObject *given, int64_t *number)
{
    *number = PyLong_AsLongLong(given);
    return *number != -1 || !PyErr_Occurred();
}

static inline int get_number(PyObject *owner, PyObject *name, int64_t *number)
{
    PyObject *value = PyObject_GetAttr(owner, name);
    int is_read = value != NULL && as_number(value, number);

    Py_XDECREF(value);
    return is_read;
}

static inline int set_number(PyObject *owner, PyObject *name, int64_t number)
{
    PyObject *value = PyLong_FromLongLong(number);
    int is_set = value != NULL && PyObject_SetAttr(owner, name, value) == 0;

    Py_XDECREF(value);
    return is_set;
}

/* An instance of a class whose constructor only stores its arguments. Takes over the `values`, which may be NULL. */
static inline PyObject *new_value(PyObject *type, PyObject *const *names, PyObject **values, int count)
{
    PyObject *made = NULL;

    if (PyType_Check(type) && ((PyTypeObject *)type)->tp_new == PyBaseObject_Type.tp_new)
        made = PyType_GenericAlloc((PyTypeObject *)type, 0);
    else
        PyErr_SetString(PyExc_TypeError, "expected a plain class");
    for (int at = 0; at < count; at++) {
        if (made != NULL && (values[at] == NULL || PyObject_SetAttr(made, names[at], values[at]) < 0))
            Py_CLEAR(made);
        Py_XDECREF(values[at]);
    }
    return made;
}

/* A tuple that takes over the `values`, which may be NULL. */
static inline PyObject *new_tuple(PyObject **values, int count)
{
    PyObject *made = PyTuple_New(count);

    for (int at = 0; at < count; at++)
        if (values[at] == NULL)
            Py_CLEAR(made);
    for (int at = 0; at < count; at++) {
        if (made != NULL)
            PyTuple_SET_ITEM(made, at, values[at]);
        else
            Py_XDECREF(values[at]);
    }
    return made;
}

#endif
