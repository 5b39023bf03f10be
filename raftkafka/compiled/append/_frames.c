/*
 * Appends the batches of plain Produce frames and encodes their responses. plain_frames.py describes the functions.
 *
 * Layer 4, optional.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_frames.h"

static PyObject *take_frames(Call *call)
{
    Frame frame;

    while (begin_frame(call, &frame)) {
        int is_admitted = find_rows(call, &frame) && admits_rows(call, &frame);

        if (is_admitted)
            write_frame(&frame);
        if (!end_frame(call, &frame, is_admitted))
            break;
    }
    if (PyErr_Occurred())
        return NULL;
    return new_tuple(
        (PyObject *[]){PyLong_FromSsize_t(call->at - (const uint8_t *)call->received.buf),
                       PyLong_FromLongLong(call->frames),
                       PyBytes_FromStringAndSize((const char *)call->responses, call->to - call->responses),
                       Py_NewRef(call->unsettled == NULL ? Py_None : call->unsettled)},
        4);
}

PyDoc_STRVAR(append_frames_doc,
             "append_frames(storage_error, partitions, writable, on_frame, view, size_max, frames_max, now_ms)"
             " -> (consumed, frames, responses, unsettled)");

static PyObject *append_frames(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    PyObject *result;
    Call call;

    (void)module;
    if (!has_arguments(given, 8))
        return NULL;
    if (!PyDict_Check(arguments[1]))
        return PyErr_Format(PyExc_TypeError, "expected a dict of partitions");
    call.storage_error = arguments[0], call.partitions = arguments[1], call.writable = arguments[2];
    call.on_frame = arguments[3], call.view = arguments[4], call.now = arguments[7];
    if (!as_number(arguments[5], &call.size_max) || !as_number(arguments[6], &call.frames_max) ||
        !as_number(call.now, &call.now_ms) || PyObject_GetBuffer(call.view, &call.received, PyBUF_SIMPLE) < 0)
        return NULL;
    begin_call(&call, (size_t)call.received.len);
    result = take_frames(&call);
    end_call(&call);
    return result;
}

PyDoc_STRVAR(is_plain_doc, "is_plain(view) -> bool");

static PyObject *is_plain(PyObject *module, PyObject *view)
{
    Py_buffer received;
    Plain plain;
    int is_read;

    (void)module;
    if (PyObject_GetBuffer(view, &received, PyBUF_SIMPLE) < 0)
        return NULL;
    Cursor cursor = {.at = received.buf, .end = (const uint8_t *)received.buf + received.len};
    is_read = read_plain(&cursor, INT32_MAX, &plain);
    PyBuffer_Release(&received);
    return PyBool_FromLong(is_read);
}

static PyMethodDef functions[] = {
    {"append_frames", (PyCFunction)(void (*)(void))append_frames, METH_FASTCALL, append_frames_doc},
    {"is_plain", is_plain, METH_O, is_plain_doc},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.append._frames",
    .m_doc = "Serves plain Produce frames, compiled; see plain_frames.py.",
    .m_size = 0,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__frames(void)
{
    return prepare_rows() ? PyModule_Create(&definition) : NULL;
}
