/* Converts arguments for _runs.h. `runs.py` has the reference and describes the results. */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_readings.h"

static PyObject *sound_run(PyObject *Py_UNUSED(module), PyObject *const *arguments, Py_ssize_t count)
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
    has_begun = begin_run(&run, arguments[1], buffer.len);
    if (has_begun)
        run_in_memory(&run, buffer.buf);
    PyBuffer_Release(&buffer);
    return has_begun ? result_of(&run) : NULL;
}

static PyObject *read_runs(PyObject *Py_UNUSED(module), PyObject *reads)
{
    Readings readings = {0};
    PyObject *outcomes = NULL;
    uint8_t *scratch = PyMem_Malloc(RUN_SCRATCH_BYTES);

    if (scratch == NULL) {
        PyErr_NoMemory();
    } else if (prepare_readings(&readings, reads)) {
        Py_BEGIN_ALLOW_THREADS
        for (Py_ssize_t at = 0; at < readings.count; at++)
            read_from_file(&readings.all[at], scratch);
        Py_END_ALLOW_THREADS
        outcomes = outcomes_of(&readings);
    }
    release_readings(&readings);
    PyMem_Free(scratch);
    return outcomes;
}

static PyMethodDef functions[] = {
    {"sound_run", (PyCFunction)(void (*)(void))sound_run, METH_FASTCALL, "sound_run(buffer, rules) -> Run"},
    {"read_runs", read_runs, METH_O, "read_runs(((descriptor, position, size, rules, keeps), ...))"},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.io._runs",
    .m_doc = "The loop of runs.py, compiled.",
    .m_size = -1,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__runs(void)
{
    crc32c_prepare();
    return PyModule_Create(&definition);
}
