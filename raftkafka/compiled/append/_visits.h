/*
 * One visit to a direct socket: it receives, and ends by sending the responses or by reporting to Python. _direct.c
 * includes it, and serves the frames in between.
 */

#include <errno.h>
#include <sys/socket.h>

#include "_frames.h"

#define LENGTH_BYTES 4
#define READ_BYTES (128 << 10) /* more is read only up to the end of a frame, so no more than this is ever moved */

enum { STAYS, LEAVES, HAS_FAILED_WRITE };

enum {
    ITS_SOCKET,
    ITS_VIEW,
    ITS_RING,
    ITS_WRITABLE,
    ITS_ON_FRAME,
    ITS_SIZE_MAX,
    ITS_RESPONSES,
    ITS_OUTLET,
    BUFFERED_BYTES,
    UNREAD_BYTES,
    SLOTS,
    QUEUED_BYTES,
    BACKLOG_BYTES,
    VISIT_NAMES
};
static const char *const visit_texts[VISIT_NAMES] = {
    "socket", "view",           "ring",         "writable", "on_frame", "size_max",     "responses",
    "outlet", "buffered_bytes", "unread_bytes", "slots",    "bytes",    "backlog_bytes"};
static Name visit_names[VISIT_NAMES];

/* It owns the parts that are not NULL. */
typedef struct {
    PyObject *owner, *parts[BUFFERED_BYTES + 1];
    int64_t socket;
    int has_ended;
    Frame frame;
    Call call;
} Visit;

/* The size of the frame that begins the bytes, or 0 if its length is incomplete. */
static int64_t frame_bytes(const uint8_t *at, int64_t size)
{
    return size < LENGTH_BYTES ? 0 : LENGTH_BYTES + ((int64_t)at[0] << 24 | at[1] << 16 | at[2] << 8 | at[3]);
}

static Py_ssize_t slots_of(const Visit *visit)
{
    PyObject *slots = get_attribute(visit->parts[ITS_RESPONSES], &visit_names[SLOTS]);
    Py_ssize_t count = slots == NULL ? -1 : PyObject_Size(slots);

    Py_XDECREF(slots);
    return count;
}

/* The caller has set the arguments of the call that all sockets share. False means an exception. */
static int begin_visit(Visit *visit, PyObject *owner, int64_t in_flight_max)
{
    PyObject **parts = memset(visit->parts, 0, sizeof visit->parts);
    Call *call = &visit->call;
    int64_t unread;

    visit->owner = Py_NewRef(owner);
    visit->socket = -1;
    visit->has_ended = 0;
    call->received = (Py_buffer){0};
    call->topic_id = call->unsettled = NULL;
    call->has_failed = 0;
    for (int part = 0; part <= BUFFERED_BYTES; part++)
        if ((parts[part] = get_attribute(owner, &visit_names[part])) == NULL)
            return 0;
    call->view = parts[ITS_VIEW], call->writable = parts[ITS_WRITABLE], call->on_frame = parts[ITS_ON_FRAME];
    if (!as_number(parts[ITS_SOCKET], &visit->socket) || !as_number(parts[ITS_SIZE_MAX], &call->size_max) ||
        !get_number(parts[ITS_RING], &visit_names[UNREAD_BYTES], &unread) ||
        PyObject_GetBuffer(call->view, &call->received, PyBUF_WRITABLE) < 0)
        return 0;
    if (unread < 0 || unread > call->received.len)
        return PyErr_Format(PyExc_ValueError, "the unread bytes are not in the ring") != NULL;
    begin_call(call, (size_t)unread);
    call->frames_max = in_flight_max - slots_of(visit);
    return !PyErr_Occurred();
}

/* Reads once, and again if the first read has begun a large frame. The transport finds out why a stream has ended. */
static void receive(Visit *visit)
{
    Call *call = &visit->call;

    for (int reads = 0; reads < 2; reads++) {
        int64_t unread = call->end - call->at, size = frame_bytes(call->at, unread);
        int64_t wanted = Py_MIN(Py_MAX(size + LENGTH_BYTES, READ_BYTES), call->received.len) - unread;

        if (wanted <= 0 || size > call->received.len || size - LENGTH_BYTES > call->size_max)
            return;
        PyThreadState *unlocked = wanted > READ_BYTES ? PyEval_SaveThread() : NULL;
        ssize_t count = recv((int)visit->socket, (uint8_t *)call->end, (size_t)wanted, MSG_DONTWAIT);
        visit->has_ended = count == 0 || (count < 0 && errno != EAGAIN && errno != EINTR);
        relock(unlocked);
        call->end += Py_MAX(count, 0);
        if (count < wanted)
            return;
    }
}

/* Whether no earlier response waits anywhere. False may mean an exception. */
static int is_next_to_send(const Visit *visit)
{
    PyObject *buffered;
    int64_t bytes;

    if (slots_of(visit) != 0 || !get_number(visit->parts[ITS_RESPONSES], &visit_names[QUEUED_BYTES], &bytes) || bytes ||
        !get_number(visit->parts[ITS_OUTLET], &visit_names[BACKLOG_BYTES], &bytes) || bytes ||
        (buffered = PyObject_CallNoArgs(visit->parts[BUFFERED_BYTES])) == NULL)
        return 0;
    int is_empty = as_number(buffered, &bytes) && bytes == 0;
    Py_DECREF(buffered);
    return is_empty;
}

/* Sends what it can, and leaves the rest of the bytes at the front of the ring. Returns the report, or NULL. */
static PyObject *conclude(Visit *visit)
{
    Call *call = &visit->call;
    const uint8_t *unsent = call->responses;
    int64_t left = call->end - call->at, size = frame_bytes(call->at, left);
    int leaves = visit->has_ended || left == call->received.len ||
                 (size && (size <= left || size > call->received.len || size - LENGTH_BYTES > call->size_max));

    if (call->at != call->received.buf)
        memmove(call->received.buf, call->at, (size_t)left);
    if (!set_number(visit->parts[ITS_RING], &visit_names[UNREAD_BYTES], left))
        return NULL;
    if (unsent < call->to && call->unsettled == NULL && is_next_to_send(visit)) {
        ssize_t count = send((int)visit->socket, unsent, (size_t)(call->to - unsent), MSG_DONTWAIT | MSG_NOSIGNAL);
        unsent += Py_MAX(count, 0);
    }
    if (PyErr_Occurred() || (unsent == call->to && call->unsettled == NULL && !leaves))
        return NULL;
    return new_tuple((PyObject *[]){PyLong_FromLong(call->has_failed ? HAS_FAILED_WRITE : leaves),
                                    Py_NewRef(visit->owner),
                                    PyBytes_FromStringAndSize((const char *)unsent, call->to - unsent),
                                    call->unsettled == NULL ? PyTuple_New(0) : Py_NewRef(call->unsettled)},
                     4);
}

/* An exception becomes the report, so that it ends only its own connection. False if even the report has failed. */
static int end_visit(Visit *visit, PyObject *reports, int64_t *answered)
{
    PyObject *report = PyErr_Occurred() ? NULL : conclude(visit);
    const Call *call = &visit->call;

    if (PyErr_Occurred()) {
        PyObject *error = take_exception(1);
        report = new_tuple((PyObject *[]){PyLong_FromLong(LEAVES), Py_NewRef(visit->owner), error, PyTuple_New(0)}, 4);
    } else {
        *answered += call->frames - (call->unsettled == NULL ? 0 : PyList_GET_SIZE(call->unsettled));
    }
    int is_ended = report == NULL ? !PyErr_Occurred() : add_item(reports, report);

    end_call(&visit->call);
    for (int part = 0; part <= BUFFERED_BYTES; part++)
        Py_XDECREF(visit->parts[part]);
    Py_DECREF(visit->owner);
    return is_ended;
}
