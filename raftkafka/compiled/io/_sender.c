/*
 * Turns frames into jobs for the workers (_sending.h and _send_group.h). sender.py uses it.
 *
 * Layer 4, optional, Linux only. Invariant: a job owns all that its thread uses. It has its own descriptor of the
 * socket, and it refers to its buffers and regions.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_job_capsule.h"
#include "_job_socket.h"
#include "_send_group.h"
#include "_sending.h"

typedef struct {
    Sending sending;
    PyObject *owners; /* a tuple of the buffers and regions */
    PyObject *cipher;
    Py_buffer *views; /* one for a buffer, two for a region */
    size_t views_count;
    pid_t process;
} Owned;

static void release(Job *job)
{
    Owned *owned = (Owned *)job;
    if (job->descriptor >= 0)
        close(job->descriptor);
    while (owned->views_count)
        PyBuffer_Release(&owned->views[--owned->views_count]);
    Py_XDECREF(owned->owners);
    Py_XDECREF(owned->cipher);
    PyMem_Free(owned->views);
    PyMem_Free(owned->sending.parts);
}

static Py_buffer *view_of(Owned *owned, PyObject *object)
{
    Py_buffer *view = &owned->views[owned->views_count];
    if (PyObject_GetBuffer(object, view, PyBUF_SIMPLE) < 0)
        return NULL;
    owned->views_count++;
    return view;
}

enum { DESCRIPTOR, POSITION, SIZE, VERIFIED_AT, TRUNCATED, RULES, FIELDS };
static const char *const field_texts[FIELDS] = {"descriptor", "position", "size", "verified_at", "truncated", "rules"};
static PyObject *field_names[FIELDS];

static int read_region(Owned *owned, PyObject *region, Part *part)
{
    PyObject *fields = PyTuple_New(FIELDS), *truncated, *rules;
    for (int at = 0; fields != NULL && at < FIELDS; at++) {
        PyObject *field = PyObject_GetAttr(region, field_names[at]);
        if (field == NULL || PyTuple_SetItem(fields, at, field) < 0)
            Py_CLEAR(fields);
    }
    long long position, size;
    Py_buffer *flag = NULL, *rules_view = NULL;
    int is_read =
        fields != NULL &&
        PyArg_ParseTuple(fields, "iLLdOO", &part->file, &position, &size, &part->verified_at, &truncated, &rules) &&
        (flag = view_of(owned, truncated)) != NULL && (rules_view = view_of(owned, rules)) != NULL;
    Py_XDECREF(fields);
    if (!is_read)
        return -1;
    if (part->file < 0 || position < 0 || size < 0 || size > INT32_MAX || position > INT64_MAX - size ||
        flag->len != 1) {
        PyErr_SetString(PyExc_ValueError, "the region is invalid");
        return -1;
    }
    part->position = position;
    part->size = size;
    part->truncated = flag->buf;
    part->rules = rules_view->buf;
    part->rules_size = (size_t)rules_view->len;
    return 0;
}

static int read_parts(Owned *owned)
{
    Sending *sending = &owned->sending;
    Py_ssize_t count = PyTuple_Size(owned->owners), regions = 0;
    sending->parts = PyMem_New(Part, count);
    owned->views = PyMem_New(Py_buffer, 2 * count);
    if (sending->parts == NULL || owned->views == NULL) {
        PyErr_NoMemory();
        return -1;
    }
    for (Py_ssize_t at = 0; at < count; at++) {
        PyObject *owner = PyTuple_GetItem(owned->owners, at);
        Part *part = &sending->parts[sending->count];
        if (PyObject_CheckBuffer(owner)) {
            Py_buffer *view = view_of(owned, owner);
            if (view == NULL)
                return -1;
            *part = (Part){.size = view->len, .bytes = view->buf, .file = -1};
        } else {
            if (read_region(owned, owner, part) < 0)
                return -1;
            regions++;
        }
        sending->unsent += part->size;
        sending->count += part->size > 0;
    }
    sending->corks = regions > 1;
    return 0;
}

static PyObject *prepare(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    PyObject *socket, *parts, *capsule;
    double trusted_s;
    if (!PyArg_ParseTuple(arguments, "OOd", &socket, &parts, &trusted_s))
        return NULL;
    Owned *owned = new_job(sizeof *owned, send_run, release, &capsule);
    if (owned == NULL)
        return NULL;
    owned->process = getpid();
    owned->sending.trusted_s = trusted_s;
    owned->sending.report_at = send_now() + SEND_REPORT_S;
    owned->sending.job.descriptor = job_socket(socket, own_sockets_end(), &owned->sending.cipher, &owned->cipher);
    if (owned->sending.job.descriptor >= 0 && (owned->owners = PySequence_Tuple(parts)) != NULL &&
        read_parts(owned) == 0)
        return capsule;
    Py_DECREF(capsule);
    return NULL;
}

static PyObject *outcome(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    Owned *owned = job_of(capsule, send_run);
    if (owned == NULL)
        return NULL;
    return Py_BuildValue("Lin", (long long)owned->sending.unsent, owned->sending.job.error,
                         (Py_ssize_t)owned->sending.at);
}

static PyObject *interrupt(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    Owned *owned = job_of(capsule, send_run);
    if (owned == NULL)
        return NULL;
    if (owned->process == getpid()) /* a forked child shares the socket with its parent */
        shutdown(owned->sending.job.descriptor, SHUT_RDWR);
    Py_RETURN_NONE;
}

/* ---- Groups ---- */

typedef struct {
    Group group;
    PyObject *owners[GROUP_MAX]; /* bytes */
    PyObject *ciphers[GROUP_MAX];
    rlim_t sockets_end;
} OwnedGroup;

static void release_group(Job *job)
{
    OwnedGroup *owned = (OwnedGroup *)job;
    for (int at = 0; at < owned->group.count; at++) {
        group_close(&owned->group.messages[at]);
        Py_DECREF(owned->owners[at]);
        Py_XDECREF(owned->ciphers[at]);
    }
}

static PyObject *new_group(PyObject *Py_UNUSED(module), PyObject *Py_UNUSED(none))
{
    PyObject *capsule;
    OwnedGroup *owned = new_job(sizeof *owned, group_run, release_group, &capsule);
    if (owned == NULL)
        return NULL;
    owned->sockets_end = own_sockets_end();
    return capsule;
}

static OwnedGroup *group_of(PyObject *capsule)
{
    Job *job = job_of(capsule, group_run);
    if (job != NULL && job->capsule != NULL) {
        PyErr_SetString(PyExc_TypeError, "the group is running");
        return NULL;
    }
    return (OwnedGroup *)job;
}

static PyObject *add(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    PyObject *capsule, *socket, *content;
    Cipher *cipher;
    OwnedGroup *owned;
    if (!PyArg_ParseTuple(arguments, "OOS", &capsule, &socket, &content) || (owned = group_of(capsule)) == NULL)
        return NULL;
    if (owned->group.count == GROUP_MAX)
        return PyErr_Format(PyExc_ValueError, "the group is full");
    int own = job_socket(socket, owned->sockets_end, &cipher, &owned->ciphers[owned->group.count]);
    if (own < 0)
        return NULL;
    owned->owners[owned->group.count] = Py_NewRef(content);
    owned->group.messages[owned->group.count++] =
        (Message){own, PyBytes_AsString(content), PyBytes_Size(content), cipher};
    Py_RETURN_NONE;
}

static PyObject *rests(PyObject *Py_UNUSED(module), PyObject *capsule)
{
    OwnedGroup *owned = group_of(capsule);
    PyObject *list = owned == NULL ? NULL : PyList_New(owned->group.count);
    for (int at = 0; list != NULL && at < owned->group.count; at++) {
        Message *message = &owned->group.messages[at];
        PyObject *rest = PyBytes_FromStringAndSize(message->unsent, message->size);
        if (rest == NULL || PyList_SetItem(list, at, rest) < 0)
            Py_CLEAR(list);
    }
    return list;
}

static PyMethodDef methods[] = {
    {"new_group", new_group, METH_NOARGS, "A job that sends one message to each of several sockets."},
    {"add", add, METH_VARARGS, "add(group, socket, content)"},
    {"rests", rests, METH_O, "Return the unsent bytes of each message of a group that is not running."},
    {"prepare", prepare, METH_VARARGS, "prepare(socket, parts, trusted_s): a job that sends the buffers and regions."},
    {"outcome", outcome, METH_O,
     "Return (unsent bytes, error, index among the parts that are not empty) of a job that has ended."},
    {"interrupt", interrupt, METH_O, "Shut the socket down, which makes the job fail."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.io._sender",
    .m_doc = "Jobs that send buffers and regions of files; see sender.py.",
    .m_size = -1,
    .m_methods = methods,
};

PyMODINIT_FUNC PyInit__sender(void)
{
    crc32c_prepare();
    for (int at = 0; at < FIELDS; at++)
        if ((field_names[at] = PyUnicode_InternFromString(field_texts[at])) == NULL)
            return NULL;
    PyObject *module = PyModule_Create(&definition);
    if (module != NULL && (PyModule_AddIntConstant(module, "TRUNCATED", SEND_TRUNCATED) < 0 ||
                           PyModule_AddIntConstant(module, "DAMAGED", SEND_DAMAGED) < 0))
        Py_CLEAR(module);
    return module;
}
