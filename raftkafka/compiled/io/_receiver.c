/*
 * Makes the jobs of _receiving.h for the workers. receiver.py uses it.
 *
 * Layer 4, optional, Linux only. Invariant: a job owns all that its thread uses, as in _sender.c.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_job_capsule.h"
#include "_job_socket.h"
#include "_receiving.h"

typedef struct {
    Receiving receiving;
    Py_buffer view;
    PyObject *cipher;
    pid_t process;
} Owned;

static void release(Job *job)
{
    if (job->descriptor >= 0)
        close(job->descriptor);
    PyBuffer_Release(&((Owned *)job)->view);
    Py_XDECREF(((Owned *)job)->cipher);
}

static PyObject *prepare(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    int begins_frame;
    PyObject *socket, *capsule;
    Owned *owned = new_job(sizeof *owned, receive_run, release, &capsule);
    if (owned == NULL)
        return NULL;
    if (PyArg_ParseTuple(arguments, "Ow*p", &socket, &owned->view, &begins_frame)) {
        owned->process = getpid();
        Receiving *receiving = &owned->receiving;
        ssize_t size = owned->view.len;
        *receiving = (Receiving){
            receiving->job, owned->view.buf, size, begins_frame ? LENGTH_BYTES : size, 0, begins_frame, NULL};
        if (size < (begins_frame ? LENGTH_BYTES : 1))
            PyErr_SetString(PyExc_ValueError, "the buffer is too small");
        else if ((receiving->job.descriptor =
                      job_socket(socket, own_sockets_end(), &receiving->cipher, &owned->cipher)) >= 0)
            return capsule;
    }
    Py_DECREF(capsule);
    return NULL;
}

static PyObject *received(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    Owned *owned = job_of(capsule, receive_run);
    return owned == NULL ? NULL : PyLong_FromSsize_t(owned->receiving.received);
}

static PyObject *interrupt(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    Owned *owned = job_of(capsule, receive_run);
    if (owned == NULL)
        return NULL;
    if (owned->process == getpid()) /* a forked child shares the socket with its parent */
        shutdown(owned->receiving.job.descriptor, SHUT_RD);
    Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    {"prepare", prepare, METH_VARARGS, "prepare(socket, buffer, begins_frame): a job as in `ports.receiver`."},
    {"received", received, METH_O, "Return the number of bytes that a job has received when it has ended."},
    {"interrupt", interrupt, METH_O, "End the incoming stream of the socket, and so the job."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.io._receiver",
    .m_doc = "Jobs that receive large frames; see receiver.py.",
    .m_size = -1,
    .m_methods = methods,
};

PyMODINIT_FUNC PyInit__receiver(void)
{
    return PyModule_Create(&definition);
}
