/*
 * Turns reads of cached runs into a job, for the workers or for the loop itself. run_reading.py uses it.
 *
 * Layer 4, optional, Linux only. Invariant: a read that would wait for the device fails with EAGAIN.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_readings.h"
#include "_job_capsule.h"
#include "_mapped_runs.h"

#define VERIFY_STEP_BYTES (2 << 20)  /* after this much, other jobs get the thread */
#define MAPPED_MIN_BYTES (128 << 10) /* copying fewer bytes is cheaper than mapping them */

_Static_assert(JOB_SCRATCH_BYTES >= RUN_SCRATCH_BYTES, "a run is verified in the scratch space");

typedef struct {
    Job job;
    Readings readings;
    Py_ssize_t at;
} Verifying;

static JobState verify(Job *job, uint8_t *scratch)
{
    Verifying *verifying = (Verifying *)job;

    for (int64_t size = 0; verifying->at < verifying->readings.count; verifying->at++) {
        Reading *each = &verifying->readings.all[verifying->at];
        if (size >= VERIFY_STEP_BYTES)
            return JOB_AGAIN;
        size += each->run.limit;
        each->run.only_cached = 1;
        if (each->kept != NULL || each->run.limit < MAPPED_MIN_BYTES ||
            !run_in_mapping(&each->run, each->descriptor, each->position))
            read_from_file(each, scratch);
    }
    return JOB_DONE;
}

static void release(Job *job)
{
    release_readings(&((Verifying *)job)->readings);
}

static PyObject *prepare(PyObject *Py_UNUSED(module), PyObject *reads)
{
    PyObject *capsule;
    Verifying *verifying = new_job(sizeof *verifying, verify, release, &capsule);
    if (verifying == NULL)
        return NULL;
    if (!prepare_readings(&verifying->readings, reads))
        Py_CLEAR(capsule);
    return capsule;
}

static PyObject *outcomes(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    Verifying *verifying = job_of(capsule, verify);
    if (verifying == NULL)
        return NULL;
    if (verifying->job.capsule != NULL || verifying->at < verifying->readings.count)
        return PyErr_Format(PyExc_TypeError, "the job has not ended");
    return outcomes_of(&verifying->readings);
}

static PyObject *read_cached(PyObject *Py_UNUSED(module), PyObject *reads)
{
    Verifying verifying = {0};
    PyObject *found = NULL;
    uint8_t *scratch = PyMem_Malloc(RUN_SCRATCH_BYTES);

    if (scratch == NULL) {
        PyErr_NoMemory();
    } else if (prepare_readings(&verifying.readings, reads)) {
        Py_BEGIN_ALLOW_THREADS
        while (verify(&verifying.job, scratch) != JOB_DONE)
            continue;
        Py_END_ALLOW_THREADS
        found = outcomes_of(&verifying.readings);
    }
    release_readings(&verifying.readings);
    PyMem_Free(scratch);
    return found;
}

static PyMethodDef methods[] = {
    {"prepare", prepare, METH_O, "A job for the reads, which are those of `_runs.read_runs`. Keep their files open."},
    {"outcomes", outcomes, METH_O, "Return what `_runs.read_runs` returns, for a job that has ended."},
    {"read_cached", read_cached, METH_O, "Do the reads in this thread, and return their outcomes."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.io._verifier",
    .m_doc = "Verifies runs of batches in the page cache; see run_reading.py.",
    .m_size = -1,
    .m_methods = methods,
};

PyMODINIT_FUNC PyInit__verifier(void)
{
    crc32c_prepare();
    windows_prepare();
    return PyModule_Create(&definition);
}
