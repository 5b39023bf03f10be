/*
 * The job that sends buffers and regions of files to a socket that does not block. workers/sender.py uses it.
 *
 * Optional, Linux only. The caller keeps the socket and the files open. Invariant (I15): a job sends nothing after
 * `expires_at`, and nothing of a file that has shrunk. It fails with ESTALE instead.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <time.h>

#include "_cipher.h"
#include "_job_capsule.h"

#define BUFFERS_MAX 256 /* in one system call */
#define REPORT_S 0.25   /* a job that has sent a part ends after this time, to report its progress */

typedef struct {
    Py_buffer view; /* the bytes of a buffer, or a region's flag for a truncation */
    Py_ssize_t size;
    int file; /* of a region, or -1 */
    long long position;
} Part;

typedef struct {
    Job job;
    PyObject *cipher_owner;
    Cipher *cipher; /* or NULL */
    int regions;
    double report_at, expires_at;
    Py_ssize_t unsent, count, at;
    Py_ssize_t at_byte; /* within the part `at` */
    Part parts[];
} Sending;

static double now_s(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* sendfile has no MSG_MORE, so without the cork each region would end with a short packet. */
static void set_cork(const Sending *sending, int is_corked)
{
    if (sending->regions > 1)
        setsockopt(sending->job.descriptor, IPPROTO_TCP, TCP_CORK, &is_corked, sizeof is_corked);
}

/* An error of the socket comes first, so that no region is read again for a client that has left. */
static ssize_t fail_as_stale(const Sending *sending)
{
    if (send(sending->job.descriptor, "", 0, MSG_NOSIGNAL) == 0)
        errno = ESTALE;
    return -1;
}

/* These two functions return what the system call returns, and add to `wanted` what they have asked for. */
static ssize_t send_region(Sending *sending, Py_ssize_t *wanted)
{
    const Part *region = &sending->parts[sending->at];
    const uint8_t *is_truncated = region->view.buf;
    off_t position = (off_t)(region->position + sending->at_byte);
    ssize_t sent = 0;

    *wanted += Py_MIN(region->size - sending->at_byte, JOB_STEP_BYTES);
    if (!__atomic_load_n(is_truncated, __ATOMIC_ACQUIRE))
        sent = sendfile(sending->job.descriptor, region->file, &position, (size_t)*wanted);
    if (sent && !__atomic_load_n(is_truncated, __ATOMIC_ACQUIRE))
        return sent;
    return fail_as_stale(sending);
}

static ssize_t send_buffers(Sending *sending, Py_ssize_t *wanted)
{
    struct iovec vectors[BUFFERS_MAX];
    size_t count = 0;
    Py_ssize_t skip = sending->at_byte, wanted_max = Py_MIN(sending->unsent, JOB_STEP_BYTES);

    for (const Part *part = &sending->parts[sending->at]; count < BUFFERS_MAX && *wanted < wanted_max && part->file < 0;
         part++) {
        Py_ssize_t size = Py_MIN(part->size - skip, wanted_max - *wanted);
        if (size)
            vectors[count++] = (struct iovec){(char *)part->view.buf + skip, (size_t)size};
        *wanted += size;
        skip = 0;
    }
    int has_more = *wanted < sending->unsent;
    if (sending->cipher != NULL)
        return sending->cipher->send(sending->cipher, sending->job.descriptor, vectors, count, has_more);
    struct msghdr message = {.msg_iov = vectors, .msg_iovlen = count};
    return sendmsg(sending->job.descriptor, &message, MSG_NOSIGNAL | (has_more ? MSG_MORE : 0));
}

static void advance(Sending *sending, Py_ssize_t sent)
{
    sending->unsent -= sent;
    for (sending->at_byte += sent; sending->unsent && sending->at_byte >= sending->parts[sending->at].size;)
        sending->at_byte -= sending->parts[sending->at++].size;
}

/* The job can be submitted again while `unsent` is above 0 and `job.error` is 0. */
static JobState run_job(Job *job)
{
    Sending *sending = (Sending *)job;
    Py_ssize_t before = sending->unsent, sent = 0, wanted = 0;

    while (sending->unsent && sent == wanted && before - sending->unsent < JOB_STEP_BYTES) {
        wanted = 0;
        if (now_s() >= sending->expires_at)
            sent = fail_as_stale(sending);
        else
            sent = (sending->parts[sending->at].file < 0 ? send_buffers : send_region)(sending, &wanted);
        if (sent >= 0)
            advance(sending, sent);
        else if (errno != EAGAIN && errno != EINTR)
            job->error = errno;
    }
    if (job->error || !sending->unsent)
        set_cork(sending, 0);
    else if (before == sending->unsent || now_s() < sending->report_at)
        return sent < wanted ? JOB_WHEN_WRITABLE : JOB_AGAIN;
    sending->report_at = now_s() + REPORT_S;
    return JOB_DONE;
}

static void release(Job *job)
{
    Sending *sending = (Sending *)job;

    while (sending->count)
        PyBuffer_Release(&sending->parts[--sending->count].view);
    Py_XDECREF(sending->cipher_owner);
}

/* `given` is a buffer, or a region as (descriptor, position, size, flag). Returns false with an exception. */
static int add_part(Sending *sending, PyObject *given)
{
    Part *part = &sending->parts[sending->count];
    int is_region = PyTuple_Check(given);

    if ((is_region && !PyArg_ParseTuple(given, "iLnO", &part->file, &part->position, &part->size, &given)) ||
        PyObject_GetBuffer(given, &part->view, PyBUF_SIMPLE) < 0)
        return 0;
    sending->count++;
    if (!is_region) {
        part->file = -1;
        part->size = part->view.len;
    } else if (part->file < 0 || part->position < 0 || part->size < 0 || part->size > INT32_MAX ||
               part->position > INT64_MAX - part->size || part->view.len != 1) {
        PyErr_SetString(PyExc_ValueError, "the region is invalid");
        return 0;
    }
    sending->regions += is_region;
    sending->unsent += part->size;
    return 1;
}

static PyObject *prepare(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    PyObject *cipher, *parts, *capsule;
    Py_ssize_t sent;
    double expires_at;
    int socket;

    if (!PyArg_ParseTuple(arguments, "iOO!nd", &socket, &cipher, &PyTuple_Type, &parts, &sent, &expires_at))
        return NULL;
    Py_ssize_t count = PyTuple_GET_SIZE(parts);
    Sending *sending = new_job(sizeof *sending + (size_t)count * sizeof(Part), run_job, release, &capsule);
    if (sending == NULL)
        return NULL;
    sending->job.descriptor = socket;
    sending->report_at = now_s() + REPORT_S;
    sending->expires_at = expires_at;
    sending->cipher_owner = Py_NewRef(cipher);
    int is_valid = cipher == Py_None || (sending->cipher = PyCapsule_GetPointer(cipher, CIPHER_CAPSULE)) != NULL;
    while (is_valid && sending->count < count)
        is_valid = add_part(sending, PyTuple_GET_ITEM(parts, sending->count));
    if (!is_valid || sent < 0 || sent > sending->unsent) {
        Py_DECREF(capsule);
        return is_valid ? PyErr_Format(PyExc_ValueError, "sent_bytes out of range") : NULL;
    }
    advance(sending, sent);
    set_cork(sending, 1);
    return capsule;
}

static PyObject *outcome(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    Sending *sending = job_of(capsule, run_job);
    return sending == NULL ? NULL : Py_BuildValue("ni", sending->unsent, sending->job.error);
}

static PyMethodDef methods[] = {
    {"prepare", prepare, METH_VARARGS, "prepare(socket, cipher, parts, sent_bytes, expires_at): a job."},
    {"outcome", outcome, METH_O, "Return the unsent bytes and the errno of a job that has ended."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.io._sender",
    .m_doc = "Jobs that send buffers and regions; see workers/sender.py.",
    .m_size = -1,
    .m_methods = methods,
};

PyMODINIT_FUNC PyInit__sender(void)
{
    return PyModule_Create(&definition);
}
