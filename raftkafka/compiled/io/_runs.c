/*
 * Reads runs of batches (_runs.h) into bytes objects, at once or as a job. run_reading.py uses it.
 *
 * A read is a tuple of a descriptor, a position, a size and rules. Its result is the run with its bytes, or None if the
 * run is incomplete. Python then repeats the read, and reports the error if there is one. A read without `keeps` only
 * verifies, and gives empty bytes. It gives None if it meets an empty batch, because a consumer may not get that one.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_job_capsule.h"
#include "_runs.h"

typedef struct {
    Run run;
    int descriptor;
    long long position;
    PyObject *records; /* bytes that nothing else refers to, so a thread may fill them */
} Read;

typedef struct {
    Job job;
    PyObject *wanted; /* tuples are immutable, so they keep the rules alive */
    uint8_t *scratch; /* for all reads of a job that keeps no records */
    Py_ssize_t count, at;
    Read reads[];
} Reading;

static int begin_run(Run *run, PyObject *rules, long long limit)
{
    if (PyBytes_Check(rules) &&
        run_begin(run, (const uint8_t *)PyBytes_AS_STRING(rules), (size_t)PyBytes_GET_SIZE(rules), limit))
        return 1;
    PyErr_SetString(PyExc_ValueError, "malformed rules or size");
    return 0;
}

static PyObject *tuple_of(const Run *run)
{
    return Py_BuildValue("(LLLLL)", (long long)run->size, (long long)run->first_offset, (long long)run->next_offset,
                         (long long)run->following, (long long)run->empty_batches);
}

/* Returns false with an exception. */
static int begin_read(Read *read, PyObject *wanted, int keeps)
{
    PyObject *rules;
    Py_ssize_t size;

    if (!PyArg_ParseTuple(wanted, "iLnO", &read->descriptor, &read->position, &size, &rules) ||
        !begin_run(&read->run, rules, size))
        return 0;
    if (read->position < 0 || read->position > INT64_MAX - size) {
        PyErr_SetString(PyExc_ValueError, "position out of range");
        return 0;
    }
    return (read->records = PyBytes_FromStringAndSize(NULL, keeps ? size : 0)) != NULL;
}

/* It needs no GIL. */
static void continue_read(Read *read, uint8_t *scratch, int may_wait)
{
    uint8_t *buffer = scratch == NULL ? (uint8_t *)PyBytes_AS_STRING(read->records) : scratch;
    run_read(&read->run, read->descriptor, read->position, buffer, scratch == NULL, may_wait);
}

/* Only verified bytes reach Python: the rest of the buffer is freed. */
static PyObject *result_of(Read *read)
{
    if (!run_is_complete(&read->run) || (read->run.empty_batches && !PyBytes_GET_SIZE(read->records)))
        Py_RETURN_NONE;
    if (PyBytes_GET_SIZE(read->records) > read->run.size &&
        _PyBytes_Resize(&read->records, (Py_ssize_t)read->run.size) < 0)
        return NULL;
    return Py_BuildValue("(NO)", tuple_of(&read->run), read->records);
}

static PyObject *sound_run(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    Py_buffer buffer;
    PyObject *rules;
    Run run;

    if (!PyArg_ParseTuple(arguments, "y*O", &buffer, &rules))
        return NULL;
    int has_begun = begin_run(&run, rules, buffer.len);
    if (has_begun)
        run_extend(&run, buffer.buf, buffer.len);
    PyBuffer_Release(&buffer);
    return has_begun ? tuple_of(&run) : NULL;
}

static PyObject *read_cached(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    PyObject *wanted, *result;
    uint8_t *scratch = NULL;
    Read read;
    int keeps;

    if (!PyArg_ParseTuple(arguments, "Op", &wanted, &keeps) || !begin_read(&read, wanted, keeps))
        return NULL;
    if (keeps || (scratch = PyMem_Malloc((size_t)read.run.limit)) != NULL) {
        /* If the read blocks after all, the disk's watchdog needs the GIL to report it. */
        Py_BEGIN_ALLOW_THREADS
        continue_read(&read, scratch, 0);
        Py_END_ALLOW_THREADS
        result = result_of(&read);
    } else {
        result = PyErr_NoMemory();
    }
    PyMem_Free(scratch);
    Py_XDECREF(read.records);
    return result;
}

static JobState run_job(Job *job)
{
    Reading *reading = (Reading *)job;

    for (int64_t size = 0; reading->at < reading->count; size += reading->reads[reading->at++].run.size) {
        if (size >= JOB_STEP_BYTES)
            return JOB_AGAIN;
        continue_read(&reading->reads[reading->at], reading->scratch, 0);
    }
    return JOB_DONE;
}

static void release(Job *job)
{
    Reading *reading = (Reading *)job;

    while (reading->count)
        Py_XDECREF(reading->reads[--reading->count].records);
    Py_CLEAR(reading->wanted);
    PyMem_Free(reading->scratch);
    reading->scratch = NULL;
}

static PyObject *prepare(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    PyObject *wanted, *capsule;
    int64_t size_max = 0;
    int keeps;

    if (!PyArg_ParseTuple(arguments, "O!p", &PyTuple_Type, &wanted, &keeps))
        return NULL;
    Py_ssize_t count = PyTuple_GET_SIZE(wanted);
    Reading *reading = new_job(sizeof *reading + (size_t)count * sizeof(Read), run_job, release, &capsule);
    if (reading == NULL)
        return NULL;
    reading->wanted = Py_NewRef(wanted);
    for (Read *read = reading->reads; reading->count < count; reading->count++, read++) {
        if (!begin_read(read, PyTuple_GET_ITEM(wanted, reading->count), keeps)) {
            Py_DECREF(capsule);
            return NULL;
        }
        size_max = Py_MAX(size_max, read->run.limit);
    }
    if (keeps || (reading->scratch = PyMem_Malloc((size_t)size_max)) != NULL)
        return capsule;
    Py_DECREF(capsule);
    return PyErr_NoMemory();
}

static PyObject *results(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    PyObject *capsule;
    Reading *reading;
    int may_wait;

    if (!PyArg_ParseTuple(arguments, "Op", &capsule, &may_wait) || (reading = job_of(capsule, run_job)) == NULL)
        return NULL;
    if (reading->job.capsule != NULL)
        return PyErr_Format(PyExc_TypeError, "the job has not ended");
    if (may_wait) {
        Py_BEGIN_ALLOW_THREADS
        for (Py_ssize_t at = 0; at < reading->count; at++)
            continue_read(&reading->reads[at], reading->scratch, 1);
        Py_END_ALLOW_THREADS
    }
    PyObject *list = PyList_New(reading->count);
    for (Py_ssize_t at = 0; list != NULL && at < reading->count; at++) {
        PyObject *result = result_of(&reading->reads[at]);
        if (result == NULL || PyList_SetItem(list, at, result) < 0)
            Py_CLEAR(list);
    }
    if (list == NULL)
        release(&reading->job); /* a read may have lost its buffer */
    return list;
}

static PyMethodDef functions[] = {
    {"sound_run", sound_run, METH_VARARGS, "sound_run(buffer, rules): the run at the start of the buffer."},
    {"read_cached", read_cached, METH_VARARGS, "read_cached(read, keeps): its result, from the page cache."},
    {"prepare", prepare, METH_VARARGS, "prepare(reads, keeps): a job that reads from the page cache."},
    {"results", results, METH_VARARGS, "results(job, may_wait): with may_wait, first read the rest from the device."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.io._runs",
    .m_doc = "Reads and verifies runs of batches; see run_reading.py.",
    .m_size = -1,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__runs(void)
{
    crc32c_prepare();
    return PyModule_Create(&definition);
}
