/* The compiled half of packed.py. It only converts arguments: _packed.h reads the bytes. */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_packed.h"

/* A smaller batch is checked sooner than another thread can take the GIL and hand it back. */
#define UNLOCKED_FROM_BYTES (16 << 10)
#define NUMBERS 6

PyDoc_STRVAR(ordinary_size_doc,
             "ordinary_size(batch, room, unfolded, message_max_bytes, now_ms, before_max_ms, after_max_ms, needs_keys)"
             " -> int");

static PyObject *ordinary_size(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    int64_t numbers[NUMBERS];
    Py_buffer batch, room;
    PyThreadState *unlocked;
    Limits limits;
    ptrdiff_t size;

    (void)module;
    if (given != 2 + NUMBERS)
        return PyErr_Format(PyExc_TypeError, "expected %d arguments, got %zd", 2 + NUMBERS, given);
    for (int at = 0; at < NUMBERS; at++)
        if ((numbers[at] = PyLong_AsLongLong(arguments[2 + at])) == -1 && PyErr_Occurred())
            return NULL;
    if (PyObject_GetBuffer(arguments[0], &batch, PyBUF_SIMPLE) < 0)
        return NULL;
    if (PyObject_GetBuffer(arguments[1], &room, PyBUF_WRITABLE) < 0) {
        PyBuffer_Release(&batch);
        return NULL;
    }
    limits = (Limits){numbers[1], numbers[2], numbers[3], numbers[4], numbers[5]};
    unlocked = batch.len >= UNLOCKED_FROM_BYTES ? PyEval_SaveThread() : NULL;
    size = check_ordinary(batch.buf, batch.len, room.buf, room.len, (ptrdiff_t)numbers[0], &limits);
    if (unlocked != NULL)
        PyEval_RestoreThread(unlocked);
    PyBuffer_Release(&room);
    PyBuffer_Release(&batch);
    return PyLong_FromSsize_t(size);
}

static PyMethodDef functions[] = {
    {"ordinary_size", (PyCFunction)(void (*)(void))ordinary_size, METH_FASTCALL, ordinary_size_doc},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.records._packed",
    .m_doc = "Checks compressed batches.",
    .m_size = 0,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__packed(void)
{
    crc32c_prepare();
    return PyModule_Create(&definition);
}
