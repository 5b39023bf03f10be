/*
 * Makes the jobs (_workers.h) that run fdatasync. sync_threads.py uses it.
 *
 * Layer 4, optional, Linux only. A Python thread takes the GIL from the loop to start a sync and again to report its
 * end, so a produce waits for four thread switches. The caller keeps the descriptors open until the job has ended.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#include "_job_capsule.h"

typedef struct {
    Job job;       /* its `error` is that of the first failure */
    Py_ssize_t at; /* index of the failed descriptor */
    Py_ssize_t removed, count;
    atomic_long calls; /* how many have begun, or 0 after the last; the loop reads it while the job runs */
    int descriptors[]; /* set to REMOVED if the synced file has been unlinked */
} Sync;

enum { REMOVED = -1 };

/*
 * Start to write all files before waiting for the first. The device then gets their pages together, and a journal
 * commits them together. Only fdatasync makes them durable, so a file system may lack this call.
 */
static void start_writing(Sync *sync)
{
    for (sync->at = 0; sync->at < sync->count; sync->at++) {
        sync->calls++;
        if (sync_file_range(sync->descriptors[sync->at], 0, 0, SYNC_FILE_RANGE_WRITE) != 0 &&
            (errno == EIO || errno == ENOSPC || errno == EDQUOT)) {
            sync->job.error = errno;
            return;
        }
    }
}

/* Whether the file still has a name, or -1 with errno. */
static int has_name(int descriptor)
{
#ifdef STATX_NLINK
    /* After a look at a file's times, the kernel updates them at its next write, which makes the next sync dearer. */
    struct statx links;

    if (statx(descriptor, "", AT_EMPTY_PATH, STATX_NLINK, &links) == 0 && links.stx_mask & STATX_NLINK)
        return links.stx_nlink > 0;
#endif
    struct stat file;

    return fstat(descriptor, &file) == 0 ? file.st_nlink > 0 : -1;
}

static void sync_all(Sync *sync)
{
    if (sync->count > 1)
        start_writing(sync);
    if (sync->job.error)
        return;
    for (sync->at = 0; sync->at < sync->count; sync->at++) {
        int failed, is_named;
        sync->calls++;
        while ((failed = fdatasync(sync->descriptors[sync->at])) != 0 && errno == EINTR)
            ; /* EINTR is safe to retry; a real failure must never be retried */
        if (failed || (is_named = has_name(sync->descriptors[sync->at])) < 0) {
            sync->job.error = errno;
            return;
        }
        if (!is_named) {
            sync->descriptors[sync->at] = REMOVED;
            sync->removed++;
        }
    }
}

static JobState sync_run(Job *job)
{
    Sync *sync = (Sync *)job;

    sync_all(sync);
    sync->calls = 0;
    return JOB_DONE;
}

static PyObject *prepare(PyObject *Py_UNUSED(module), PyObject *descriptors)
{
    PyObject *capsule;
    Py_ssize_t count = PyList_Size(descriptors);
    Sync *sync = count < 0 ? NULL : new_job(sizeof(Sync) + (size_t)count * sizeof(int), sync_run, NULL, &capsule);
    if (sync == NULL)
        return NULL;
    for (; sync->count < count; sync->count++) {
        PyObject *item = PyList_GetItem(descriptors, sync->count);
        long descriptor = item == NULL ? -1 : PyLong_AsLong(item);
        if (descriptor < 0 || descriptor > INT_MAX) {
            Py_DECREF(capsule);
            return PyErr_Occurred() ? NULL : PyErr_Format(PyExc_OverflowError, "%ld is no descriptor", descriptor);
        }
        sync->descriptors[sync->count] = (int)descriptor;
    }
    return capsule;
}

static PyObject *removed_of(const Sync *sync)
{
    PyObject *removed = PyTuple_New(sync->removed);
    for (Py_ssize_t at = 0, place = 0; removed != NULL && place < sync->removed; at++)
        if (sync->descriptors[at] == REMOVED) {
            PyObject *number = PyLong_FromSsize_t(at);
            if (number == NULL)
                Py_CLEAR(removed);
            else
                PyTuple_SET_ITEM(removed, place++, number);
        }
    return removed;
}

static PyObject *outcome(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    Sync *sync = job_of(capsule, sync_run);
    return sync == NULL ? NULL : Py_BuildValue("inN", sync->job.error, sync->at, removed_of(sync));
}

static PyObject *current_call(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    Sync *sync = job_of(capsule, sync_run);
    return sync == NULL ? NULL : PyLong_FromLong(sync->calls);
}

static PyMethodDef methods[] = {
    {"prepare", prepare, METH_O,
     "prepare(descriptors): a job that syncs each, in this order, up to the first that fails."},
    {"outcome", outcome, METH_O, "Return (errno or 0, failed index, removed indexes) of a job that has ended."},
    {"current_call", current_call, METH_O,
     "Return the number of the call under way, from 1, or 0. The calls go round the descriptors in order."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.io._syncs",
    .m_doc = "Jobs that run fdatasync; see sync_threads.py.",
    .m_size = -1,
    .m_methods = methods,
};

PyMODINIT_FUNC PyInit__syncs(void)
{
    return PyModule_Create(&definition);
}
