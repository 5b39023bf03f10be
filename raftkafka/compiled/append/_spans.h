/* Turns the names in a frame into Python objects. NULL without an exception means that the bytes are no UTF-8. */

#ifndef RAFTKAFKA_SPANS_H
#define RAFTKAFKA_SPANS_H

#include "_cursor.h"

static PyObject *text_of(Span span)
{
    PyObject *text = PyUnicode_DecodeUTF8((const char *)span.start, span.size, NULL);

    if (text == NULL && PyErr_ExceptionMatches(PyExc_UnicodeDecodeError))
        PyErr_Clear();
    return text;
}

/* A topic's id as bytes, or its name as a string. */
static PyObject *topic_of(const Cursor *cursor, Span name)
{
    return cursor->has_topic_ids ? PyBytes_FromStringAndSize((const char *)name.start, name.size) : text_of(name);
}

/* A null string equals the empty one. False may mean an exception. */
static int is_text(Span span, PyObject *text)
{
    Py_ssize_t size;
    const char *bytes = PyUnicode_AsUTF8AndSize(text, &size);

    return bytes != NULL && size == span.size && (size == 0 || memcmp(bytes, span.start, (size_t)size) == 0);
}

#endif
