/*
 * The job that sends buffers and regions of files to a socket that does not block. workers/sender.py uses it.
 *
 * Optional, Linux only. The caller keeps the socket and the files open. Invariant (I15): a job sends nothing after
 * `expires_at`, and nothing of a file that has shrunk. It encrypts a region only from a copy that it has verified. It
 * fails with ESTALE instead.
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
#include "_runs.h"

#define BUFFERS_MAX 256 /* in one system call */
#define REPORT_S 0.25   /* a job that has sent a part ends after this time, to report its progress */

#define COPY_BYTES (1 << 20) /* unless a batch is larger; a default consumer's region then takes one copy */

typedef struct {
    Py_buffer view; /* the bytes of a buffer, or a region's flag for a truncation */
    Py_ssize_t size;
    int file; /* of a region, or -1 */
    long long position;
    Run run; /* what the next batch of a region must continue */
} Part;

/* Verified batches for the cipher: the bytes of `region` from `start` to `stop`. */
typedef struct {
    uint8_t *bytes;
    int64_t capacity;
    const Part *region;
    Py_ssize_t start, stop;
} Copy;

typedef struct {
    Job job;
    PyObject *given; /* the arguments, which own the cipher and the rules */
    Cipher *cipher;  /* or NULL */
    Copy copy;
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

static void drop_copy(Copy *copy)
{
    PyMem_RawFree(copy->bytes);
    *copy = (Copy){0};
}

/*
 * Reads and verifies the next batches of the current region. Returns false if there is no sound one. Like sendfile, it
 * expects that a trusted region is still cached.
 */
static int copy_next_batches(Sending *sending)
{
    Part *region = &sending->parts[sending->at];
    Copy *copy = &sending->copy;
    Run *run = &region->run;
    int64_t left = region->size - sending->at_byte;

    run->size = 0;
    do {
        run->limit = Py_MIN(left, Py_MAX(COPY_BYTES, run->following));
        if (run->limit > copy->capacity) {
            drop_copy(copy);
            if ((copy->bytes = PyMem_RawMalloc((size_t)run->limit)) == NULL)
                return 0;
            copy->capacity = run->limit;
        }
        run_read(run, region->file, region->position + sending->at_byte, copy->bytes, 1, 1);
    } while (!run->size && run->following > run->limit && run->following <= left);
    copy->region = region;
    copy->start = sending->at_byte;
    copy->stop = copy->start + (Py_ssize_t)run->size;
    return run->size && !__atomic_load_n((const uint8_t *)region->view.buf, __ATOMIC_ACQUIRE);
}

/* These three functions return what the system call returns, and add to `wanted` what they have asked for. */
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
    const Part *part = &sending->parts[sending->at];

    if (part->file >= 0) {
        const Copy *copy = &sending->copy;
        *wanted = Py_MIN(copy->stop - skip, wanted_max);
        vectors[count++] = (struct iovec){copy->bytes + (skip - copy->start), (size_t)*wanted};
        if (copy->stop < part->size)
            wanted_max = *wanted;
        part++;
        skip = 0;
    }
    for (; count < BUFFERS_MAX && *wanted < wanted_max && part->file < 0; part++) {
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

static ssize_t send_next(Sending *sending, Py_ssize_t *wanted)
{
    const Part *part = &sending->parts[sending->at];

    if (now_s() >= sending->expires_at)
        return fail_as_stale(sending);
    if (part->file < 0 || (part == sending->copy.region && sending->at_byte < sending->copy.stop))
        return send_buffers(sending, wanted);
    if (sending->cipher == NULL)
        return send_region(sending, wanted);
    return copy_next_batches(sending) ? send_buffers(sending, wanted) : fail_as_stale(sending);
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
        sent = send_next(sending, &wanted);
        if (sent >= 0)
            advance(sending, sent);
        else if (errno != EAGAIN && errno != EINTR)
            job->error = errno;
    }
    if (job->error || !sending->unsent) {
        set_cork(sending, 0);
        drop_copy(&sending->copy); /* expired regions are read into the memory that the fetch has reserved */
    } else if (before == sending->unsent || now_s() < sending->report_at) {
        return sent < wanted ? JOB_WHEN_WRITABLE : JOB_AGAIN;
    }
    sending->report_at = now_s() + REPORT_S;
    return JOB_DONE;
}

static void release(Job *job)
{
    Sending *sending = (Sending *)job;

    while (sending->count)
        PyBuffer_Release(&sending->parts[--sending->count].view);
    Py_XDECREF(sending->given);
    drop_copy(&sending->copy);
}

/* `given` is a buffer, or a region as (descriptor, position, size, rules, flag). Returns false with an exception. */
static int add_part(Sending *sending, PyObject *given)
{
    Part *part = &sending->parts[sending->count];
    int is_region = PyTuple_Check(given);
    PyObject *rules = NULL;

    if ((is_region && !PyArg_ParseTuple(given, "iLnSO", &part->file, &part->position, &part->size, &rules, &given)) ||
        PyObject_GetBuffer(given, &part->view, PyBUF_SIMPLE) < 0)
        return 0;
    sending->count++;
    if (!is_region) {
        part->file = -1;
        part->size = part->view.len;
    } else if (part->file < 0 || part->position < 0 || part->size < 0 || part->size > INT32_MAX ||
               part->position > INT64_MAX - part->size || part->view.len != 1 ||
               !run_begin(&part->run, (const uint8_t *)PyBytes_AS_STRING(rules), (size_t)PyBytes_GET_SIZE(rules),
                          part->size)) {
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
    sending->given = Py_NewRef(arguments);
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
    crc32c_prepare();
    return PyModule_Create(&definition);
}
