/* Converts arguments for _runs.h. `runs.py` has the reference and describes the results. */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_runs.h"

typedef struct {
    Run run;
    int descriptor, failure;
    long long position;
    PyObject *kept; /* bytes that receive the run, or NULL */
    uint8_t *buffer;
} Reading;

static int begin(Run *run, PyObject *rules, long long limit)
{
    if (PyBytes_Check(rules) &&
        run_begin(run, (const uint8_t *)PyBytes_AS_STRING(rules), (size_t)PyBytes_GET_SIZE(rules), limit))
        return 1;
    PyErr_SetString(PyExc_ValueError, "malformed rules or size");
    return 0;
}

static PyObject *result_of(const Run *run)
{
    return Py_BuildValue("(LLLL)", (long long)run->size, (long long)run->first_offset, (long long)run->next_offset,
                         (long long)run->following);
}

static PyObject *sound_run(PyObject *module, PyObject *const *arguments, Py_ssize_t count)
{
    Py_buffer buffer;
    Run run;
    int has_begun;

    if (count != 2) {
        PyErr_SetString(PyExc_TypeError, "sound_run takes a buffer and rules");
        return NULL;
    }
    if (PyObject_GetBuffer(arguments[0], &buffer, PyBUF_SIMPLE) < 0)
        return NULL;
    has_begun = begin(&run, arguments[1], buffer.len);
    if (has_begun)
        run_in_memory(&run, buffer.buf);
    PyBuffer_Release(&buffer);
    return has_begun ? result_of(&run) : NULL;
}

static int prepare(Reading *reading, PyObject *wanted, uint8_t *scratch)
{
    PyObject *rules;
    Py_ssize_t size;
    int keeps;

    if (!PyTuple_Check(wanted)) {
        PyErr_SetString(PyExc_TypeError, "a read must be a tuple");
        return 0;
    }
    if (!PyArg_ParseTuple(wanted, "iLnOp", &reading->descriptor, &reading->position, &size, &rules, &keeps) ||
        !begin(&reading->run, rules, size))
        return 0;
    if (reading->position < 0 || reading->position > INT64_MAX - size) {
        PyErr_SetString(PyExc_ValueError, "position out of range");
        return 0;
    }
    if (keeps && (reading->kept = PyBytes_FromStringAndSize(NULL, size)) == NULL)
        return 0;
    reading->buffer = keeps ? (uint8_t *)PyBytes_AS_STRING(reading->kept) : scratch;
    return 1;
}

static PyObject *outcome_of(const Reading *reading)
{
    if (reading->failure)
        return PyObject_CallFunction(PyExc_OSError, "is", reading->failure, strerror(reading->failure));
    return Py_BuildValue("(NO)", result_of(&reading->run), reading->kept == NULL ? Py_None : reading->kept);
}

/* The tuples are immutable, so they keep the rules alive while the GIL is released. */
static PyObject *read_runs(PyObject *module, PyObject *arguments)
{
    PyObject *reads, *outcomes = NULL;
    Py_ssize_t count, index;
    Reading *readings;
    uint8_t *scratch;
    int only_cached = RUN_MAY_WAIT;

    if (!PyArg_ParseTuple(arguments, "O!|i", &PyTuple_Type, &reads, &only_cached))
        return NULL;
    count = PyTuple_GET_SIZE(reads);
    readings = PyMem_Calloc((size_t)count + 1, sizeof *readings);
    scratch = PyMem_Malloc(RUN_SCRATCH_BYTES);
    if (readings == NULL || scratch == NULL) {
        PyErr_NoMemory();
        goto done;
    }
    for (index = 0; index < count; index++)
        if (!prepare(&readings[index], PyTuple_GET_ITEM(reads, index), scratch))
            goto done;

    Py_BEGIN_ALLOW_THREADS
    for (index = 0; index < count; index++) {
        Reading *each = &readings[index];
        each->run.only_cached = only_cached;
        each->failure = run_in_file(&each->run, each->descriptor, each->position, each->buffer, each->kept != NULL);
    }
    Py_END_ALLOW_THREADS

    outcomes = PyList_New(count);
    for (index = 0; outcomes != NULL && index < count; index++) {
        PyObject *outcome = outcome_of(&readings[index]);
        if (outcome == NULL)
            Py_CLEAR(outcomes);
        else
            PyList_SET_ITEM(outcomes, index, outcome);
    }
done:
    for (index = 0; readings != NULL && index < count; index++)
        Py_XDECREF(readings[index].kept);
    PyMem_Free(readings);
    PyMem_Free(scratch);
    return outcomes;
}

static PyMethodDef functions[] = {
    {"sound_run", (PyCFunction)(void (*)(void))sound_run, METH_FASTCALL, "sound_run(buffer, rules) -> Run"},
    {"read_runs", read_runs, METH_VARARGS, "read_runs(((descriptor, position, size, rules, keeps), ...), only_cached)"},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.storage._runs",
    .m_doc = "The loop of runs.py, compiled.",
    .m_size = -1,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__runs(void)
{
    crc32c_prepare();
    return PyModule_Create(&definition);
}
