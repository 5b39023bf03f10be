/*
 * The job that sends buffers to a socket that does not block. workers/sender.py uses it.
 *
 * Optional, Linux only. Invariant: a job owns all that its thread uses. It refers to its buffers and its cipher, and
 * has its own descriptor of the socket: a transport closes the original as soon as a read fails, and the next
 * connection may then get its number.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include <fcntl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>

#include "_cipher.h"
#include "_job_capsule.h"

#define BUFFERS_MAX 256 /* in one system call */
#define REPORT_S 0.25   /* a job that has sent a part ends after this time, to report its progress */

typedef struct {
    Job job;
    PyObject *cipher_owner;
    Cipher *cipher; /* or NULL */
    pid_t process;
    double report_at;
    Py_ssize_t unsent, count, at;
    Py_ssize_t at_byte; /* within the part `at` */
    Py_buffer parts[];
} Sending;

static double now_s(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* Returns what the system call returns, and adds to `wanted` what it has asked for. */
static ssize_t send_step(Sending *sending, Py_ssize_t *wanted)
{
    struct iovec vectors[BUFFERS_MAX];
    size_t count = 0;
    Py_ssize_t skip = sending->at_byte, wanted_max = Py_MIN(sending->unsent, JOB_STEP_BYTES);

    for (const Py_buffer *part = &sending->parts[sending->at]; count < BUFFERS_MAX && *wanted < wanted_max; part++) {
        Py_ssize_t size = Py_MIN(part->len - skip, wanted_max - *wanted);
        if (size)
            vectors[count++] = (struct iovec){(char *)part->buf + skip, (size_t)size};
        *wanted += size;
        skip = 0;
    }
    int has_more = *wanted < sending->unsent;
    if (sending->cipher != NULL)
        return sending->cipher->send(sending->cipher, sending->job.descriptor, vectors, count, has_more);
    struct msghdr message = {.msg_iov = vectors, .msg_iovlen = count};
    return sendmsg(sending->job.descriptor, &message, MSG_NOSIGNAL | (has_more ? MSG_MORE : 0));
}

/* The job can be submitted again while `unsent` is above 0 and `job.error` is 0. */
static JobState run_job(Job *job)
{
    Sending *sending = (Sending *)job;
    Py_ssize_t wanted = 0, sent = send_step(sending, &wanted);

    if (sent < 0) {
        job->error = errno == EAGAIN || errno == EINTR ? 0 : errno;
        return job->error ? JOB_DONE : JOB_WHEN_WRITABLE;
    }
    sending->unsent -= sent;
    for (sending->at_byte += sent; sending->unsent && sending->at_byte >= sending->parts[sending->at].len;)
        sending->at_byte -= sending->parts[sending->at++].len;
    if (sending->unsent && now_s() < sending->report_at)
        return sent < wanted ? JOB_WHEN_WRITABLE : JOB_AGAIN;
    sending->report_at = now_s() + REPORT_S;
    return JOB_DONE;
}

static void release(Job *job)
{
    Sending *sending = (Sending *)job;

    if (job->descriptor >= 0)
        close(job->descriptor);
    while (sending->count)
        PyBuffer_Release(&sending->parts[--sending->count]);
    Py_XDECREF(sending->cipher_owner);
}

static PyObject *prepare(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    PyObject *cipher, *parts, *capsule;
    int socket;
    struct rlimit limit;

    if (!PyArg_ParseTuple(arguments, "iOO!", &socket, &cipher, &PyTuple_Type, &parts))
        return NULL;
    Py_ssize_t count = PyTuple_GET_SIZE(parts);
    Sending *sending = new_job(sizeof *sending + (size_t)count * sizeof(Py_buffer), run_job, release, &capsule);
    if (sending == NULL)
        return NULL;
    sending->process = getpid();
    sending->report_at = now_s() + REPORT_S;
    sending->cipher_owner = Py_NewRef(cipher);
    if (cipher != Py_None && (sending->cipher = PyCapsule_GetPointer(cipher, CIPHER_CAPSULE)) == NULL)
        goto failed;
    for (Py_buffer *part = sending->parts; sending->count < count; sending->count++, part++) {
        if (PyObject_GetBuffer(PyTuple_GET_ITEM(parts, sending->count), part, PyBUF_SIMPLE) < 0)
            goto failed;
        sending->unsent += part->len;
    }
    /* Jobs are optional, so they leave the last quarter of the descriptors alone. All below a new one are in use. */
    if ((sending->job.descriptor = fcntl(socket, F_DUPFD_CLOEXEC, 3)) >= 0) {
        if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || (rlim_t)sending->job.descriptor < limit.rlim_cur / 4 * 3)
            return capsule;
        errno = EMFILE;
    }
    PyErr_SetFromErrno(PyExc_OSError);
failed:
    Py_DECREF(capsule);
    return NULL;
}

static PyObject *outcome(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    Sending *sending = job_of(capsule, run_job);
    return sending == NULL ? NULL : Py_BuildValue("ni", sending->unsent, sending->job.error);
}

static PyObject *interrupt(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    Sending *sending = job_of(capsule, run_job);
    if (sending == NULL)
        return NULL;
    if (sending->process == getpid()) /* a forked child shares the socket with its parent */
        shutdown(sending->job.descriptor, SHUT_RDWR);
    Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    {"prepare", prepare, METH_VARARGS, "prepare(socket, cipher, parts): a job that sends the buffers."},
    {"outcome", outcome, METH_O, "Return the unsent bytes and the errno of a job that has ended."},
    {"interrupt", interrupt, METH_O, "Shut the socket down, which makes the job fail."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.io._sender",
    .m_doc = "Jobs that send buffers; see workers/sender.py.",
    .m_size = -1,
    .m_methods = methods,
};

PyMODINIT_FUNC PyInit__sender(void)
{
    return PyModule_Create(&definition);
}
