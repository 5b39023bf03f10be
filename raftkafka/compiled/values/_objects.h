/*
 * Reads and makes Python objects for the compiled modules, by attribute name. Include it after Python.h.
 *
 * A function that returns false or NULL has set an exception.
 */

#ifndef RAFTKAFKA_OBJECTS_H
#define RAFTKAFKA_OBJECTS_H

#include <stdint.h>
#include <string.h>
#include <structmember.h>

#define CLASSES_PER_NAME 3

/* An attribute's name, and its slot in the first classes that it was used with. Searching a class took a seventh of the
 * time of an append. The member is NULL if the class has no such slot. */
typedef struct {
    PyObject *text;
    struct {
        PyTypeObject *type;
        PyMemberDef *member;
    } known[CLASSES_PER_NAME];
} Name;

static inline int intern_all(const char *const *texts, Name *names, int count)
{
    for (int at = 0; at < count; at++)
        if ((names[at].text = PyUnicode_InternFromString(texts[at])) == NULL)
            return 0;
    return 1;
}

static PyMemberDef *find_slot(PyTypeObject *type, PyObject *text)
{
    PyMemberDef *member = PyType_GetSlot(type, Py_tp_members);

    if (PyType_GetSlot(type, Py_tp_getattro) != (void *)PyObject_GenericGetAttr ||
        PyType_GetSlot(type, Py_tp_setattro) != (void *)PyObject_GenericSetAttr)
        return NULL;
    for (; member != NULL && member->name != NULL; member++)
        if (PyUnicode_CompareWithASCIIString(text, member->name) == 0)
            return member;
    return NULL;
}

static inline PyMemberDef *slot_of(PyObject *owner, Name *name)
{
    for (int at = 0; at < CLASSES_PER_NAME; at++) {
        if (name->known[at].type == NULL) {
            name->known[at].type = (PyTypeObject *)Py_NewRef(Py_TYPE(owner));
            name->known[at].member = find_slot(Py_TYPE(owner), name->text);
        }
        if (name->known[at].type == Py_TYPE(owner))
            return name->known[at].member;
    }
    return NULL;
}

static inline PyObject *get_attribute(PyObject *owner, Name *name)
{
    PyMemberDef *member = slot_of(owner, name);

    return member != NULL ? PyMember_GetOne((const char *)owner, member) : PyObject_GetAttr(owner, name->text);
}

static inline int set_attribute(PyObject *owner, Name *name, PyObject *value)
{
    PyMemberDef *member = slot_of(owner, name);

    return (member != NULL ? PyMember_SetOne((char *)owner, member, value)
                           : PyObject_SetAttr(owner, name->text, value)) == 0;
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
    /* In Python 3.11, the conversion to `long` is faster for numbers of more than 30 bits. */
    *number = sizeof(long) == sizeof(int64_t) ? PyLong_AsLong(given) : PyLong_AsLongLong(given);
    return *number != -1 || !PyErr_Occurred();
}

static inline int get_number(PyObject *owner, Name *name, int64_t *number)
{
    PyObject *value = get_attribute(owner, name);
    int is_read = value != NULL && as_number(value, number);

    Py_XDECREF(value);
    return is_read;
}

static inline int set_number(PyObject *owner, Name *name, int64_t number)
{
    PyObject *value = PyLong_FromLongLong(number);
    int is_set = value != NULL && set_attribute(owner, name, value);

    Py_XDECREF(value);
    return is_set;
}

/* An instance of a class whose constructor only stores its arguments. Takes over the `values`, which may be NULL. */
static inline PyObject *new_value(PyObject *type, Name *names, PyObject **values, int count)
{
    PyObject *made = NULL;

    if (PyType_Check(type) && ((PyTypeObject *)type)->tp_new == PyBaseObject_Type.tp_new)
        made = PyType_GenericAlloc((PyTypeObject *)type, 0);
    else
        PyErr_SetString(PyExc_TypeError, "expected a plain class");
    for (int at = 0; at < count; at++) {
        if (made != NULL && (values[at] == NULL || !set_attribute(made, &names[at], values[at])))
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
