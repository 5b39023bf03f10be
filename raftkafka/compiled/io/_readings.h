/* Converts the arguments and results of reads for _runs.h. Include Python.h first. */

#ifndef RAFTKAFKA_READINGS_H
#define RAFTKAFKA_READINGS_H

#include "_runs.h"

typedef struct {
    Run run;
    int descriptor, failure;
    long long position;
    PyObject *kept;  /* bytes that receive the run, or NULL */
    uint8_t *buffer; /* their content */
} Reading;

typedef struct {
    PyObject *reads; /* the tuples are immutable, so they keep the rules alive while the GIL is released */
    Reading *all;
    Py_ssize_t count;
} Readings;

static inline int begin_run(Run *run, PyObject *rules, long long limit)
{
    if (PyBytes_Check(rules) &&
        run_begin(run, (const uint8_t *)PyBytes_AS_STRING(rules), (size_t)PyBytes_GET_SIZE(rules), limit))
        return 1;
    PyErr_SetString(PyExc_ValueError, "malformed rules or size");
    return 0;
}

static inline PyObject *result_of(const Run *run)
{
    return Py_BuildValue("(LLLL)", (long long)run->size, (long long)run->first_offset, (long long)run->next_offset,
                         (long long)run->following);
}

static inline int prepare_reading(Reading *reading, PyObject *wanted)
{
    PyObject *rules;
    Py_ssize_t size;
    int keeps;

    if (!PyTuple_Check(wanted)) {
        PyErr_SetString(PyExc_TypeError, "a read must be a tuple");
        return 0;
    }
    if (!PyArg_ParseTuple(wanted, "iLnOp", &reading->descriptor, &reading->position, &size, &rules, &keeps) ||
        !begin_run(&reading->run, rules, size))
        return 0;
    if (reading->position < 0 || reading->position > INT64_MAX - size) {
        PyErr_SetString(PyExc_ValueError, "position out of range");
        return 0;
    }
    if (keeps && (reading->kept = PyBytes_FromStringAndSize(NULL, size)) == NULL)
        return 0;
    reading->buffer = keeps ? (uint8_t *)PyBytes_AS_STRING(reading->kept) : NULL;
    return 1;
}

/* `readings` must be zeroed. Returns false with an exception. Call `release_readings` in both cases. */
static inline int prepare_readings(Readings *readings, PyObject *reads)
{
    if (!PyTuple_Check(reads)) {
        PyErr_SetString(PyExc_TypeError, "the reads must be a tuple");
        return 0;
    }
    if ((readings->all = PyMem_Calloc((size_t)PyTuple_GET_SIZE(reads) + 1, sizeof *readings->all)) == NULL) {
        PyErr_NoMemory();
        return 0;
    }
    readings->reads = Py_NewRef(reads);
    readings->count = PyTuple_GET_SIZE(reads);
    for (Py_ssize_t at = 0; at < readings->count; at++)
        if (!prepare_reading(&readings->all[at], PyTuple_GET_ITEM(reads, at)))
            return 0;
    return 1;
}

/* It needs no GIL. `scratch` has RUN_SCRATCH_BYTES. */
static inline void read_from_file(Reading *reading, uint8_t *scratch)
{
    int keeps = reading->kept != NULL;
    reading->failure =
        run_in_file(&reading->run, reading->descriptor, reading->position, keeps ? reading->buffer : scratch, keeps);
}

static inline PyObject *outcome_of(const Reading *reading)
{
    if (reading->failure)
        return PyObject_CallFunction(PyExc_OSError, "is", reading->failure, strerror(reading->failure));
    return Py_BuildValue("(NO)", result_of(&reading->run), reading->kept == NULL ? Py_None : reading->kept);
}

static inline PyObject *outcomes_of(const Readings *readings)
{
    PyObject *outcomes = PyList_New(readings->count);

    for (Py_ssize_t at = 0; outcomes != NULL && at < readings->count; at++) {
        PyObject *outcome = outcome_of(&readings->all[at]);
        if (outcome == NULL)
            Py_CLEAR(outcomes);
        else
            PyList_SET_ITEM(outcomes, at, outcome);
    }
    return outcomes;
}

static inline void release_readings(Readings *readings)
{
    for (Py_ssize_t at = 0; at < readings->count; at++)
        Py_XDECREF(readings->all[at].kept);
    PyMem_Free(readings->all);
    Py_XDECREF(readings->reads);
}

#endif
