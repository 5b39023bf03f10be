/*
 * Threads that run compiled jobs (_workers.h) without the GIL. workers/threads.py uses them.
 *
 * Layer 4, optional, Linux only. This file keeps the Python objects of the jobs alive, and _worker_threads.h has the
 * threads. A forked child has none of the threads and shares the descriptors with its parent, so it only closes them.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_worker_threads.h"

typedef struct {
    PyObject_HEAD
    Pool pool;
    PyObject *callbacks; /* by the capsule of each job that has not been collected */
    int threads_max;
    pid_t process; /* the process that owns the threads */
} Threads;

static PyObject *raise_errno(int error)
{
    errno = error;
    return PyErr_SetFromErrno(PyExc_OSError);
}

static PyObject *submit(Threads *self, PyObject *arguments)
{
    PyObject *capsule, *callback;
    if (!PyArg_ParseTuple(arguments, "OO", &capsule, &callback))
        return NULL;
    Job *job = PyCapsule_GetPointer(capsule, JOB_CAPSULE);
    if (job == NULL)
        return NULL;
    if (job->capsule != NULL)
        return PyErr_Format(PyExc_ValueError, "the job has not ended");
    int count = self->pool.threads_count;
    if (count < self->threads_max && PyDict_Size(self->callbacks) >= count) {
        int error = pool_add_thread(&self->pool);
        if (error && count == 0)
            return raise_errno(error);
    }
    if (PyDict_SetItem(self->callbacks, capsule, callback) < 0)
        return NULL;
    job->capsule = capsule;
    pool_submit(&self->pool, job);
    Py_RETURN_NONE;
}

static PyObject *collect(Threads *self, PyObject *Py_UNUSED(none))
{
    PyObject *ended = PyList_New(0);
    if (ended == NULL || self->process != getpid())
        return ended;
    for (Job *job = pool_collect(&self->pool), *next; job != NULL; job = next) {
        PyObject *capsule = job->capsule;
        next = job->next;
        job->capsule = NULL;
        if (PyList_Append(ended, PyDict_GetItem(self->callbacks, capsule)) < 0 ||
            PyDict_DelItem(self->callbacks, capsule) < 0) {
            Py_DECREF(ended);
            return NULL;
        }
    }
    return ended;
}

static PyObject *file_number(Threads *self, PyObject *Py_UNUSED(none))
{
    return PyLong_FromLong(self->pool.done_event);
}

static PyObject *threads_new(PyTypeObject *type, PyObject *arguments, PyObject *keywords)
{
    static char *names[] = {"threads", "idle_ms", NULL};
    int threads_max, idle_ms = 10000;
    if (!PyArg_ParseTupleAndKeywords(arguments, keywords, "i|i", names, &threads_max, &idle_ms))
        return NULL;
    if (threads_max < 1 || threads_max > POOL_THREADS_MAX)
        return PyErr_Format(PyExc_ValueError, "threads is between 1 and %d", POOL_THREADS_MAX);
    Threads *self = (Threads *)type->tp_alloc(type, 0);
    if (self == NULL)
        return NULL;
    self->threads_max = threads_max;
    self->process = getpid();
    int error = pool_open(&self->pool);
    self->pool.idle_ms = idle_ms;
    if (error || (self->callbacks = PyDict_New()) == NULL) {
        Py_DECREF(self);
        return error ? raise_errno(error) : NULL;
    }
    return (PyObject *)self;
}

static void threads_dealloc(Threads *self)
{
    PyTypeObject *type = Py_TYPE(self);
    if (self->process == getpid())
        pool_stop(&self->pool); /* the threads never need the GIL */
    pool_close(&self->pool);
    Py_XDECREF(self->callbacks);
    type->tp_free(self);
    Py_DECREF(type);
}

static PyMethodDef threads_methods[] = {
    {"submit", (PyCFunction)submit, METH_VARARGS, "submit(job, callback): run the job in a thread."},
    {"collect", (PyCFunction)collect, METH_NOARGS, "Return the callbacks of the jobs that have ended."},
    {"fileno", (PyCFunction)file_number, METH_NOARGS, "Readable when there is something to collect."},
    {NULL, NULL, 0, NULL},
};

static PyType_Slot threads_slots[] = {
    {Py_tp_new, threads_new}, {Py_tp_dealloc, threads_dealloc}, {Py_tp_methods, threads_methods}, {0, NULL}};

static PyType_Spec threads_spec = {.name = "raftkafka.compiled.io._workers.Threads",
                                   .basicsize = sizeof(Threads),
                                   .flags = Py_TPFLAGS_DEFAULT,
                                   .slots = threads_slots};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.io._workers",
    .m_doc = "Threads that run compiled jobs; see workers/threads.py.",
    .m_size = -1,
};

PyMODINIT_FUNC PyInit__workers(void)
{
    PyObject *module = PyModule_Create(&definition);
    PyObject *type = module == NULL ? NULL : PyType_FromSpec(&threads_spec);
    if (type == NULL || PyModule_AddObjectRef(module, "Threads", type) < 0)
        Py_CLEAR(module);
    Py_XDECREF(type);
    return module;
}
