/*
 * Receives, appends and answers the plain frames of many sockets in one call. direct_sockets.py describes the function.
 *
 * Layer 4, optional, Linux only. While the writer thread writes a large frame, this thread visits other sockets.
 * Invariants: no other frame is checked against a partition of that frame before it is accounted for, and the call does
 * not return before that. Python therefore never sees half an append. A socket with a report is not visited again in
 * the same call, because its responses have no place in the queue until Python has read the report.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include <sys/epoll.h>

#include "../io/_own_socket.h"
#include "_visits.h"
#include "_writer_thread.h"

#define WRITER_MIN_BYTES (128 << 10) /* a shorter write takes less time than waking the thread */

#define READY_MAX 64
#define READY_CAPSULE "raftkafka.ready"

/* The readable sockets of the last poll. They outlast a call, so that a short slice passes none of them over. */
typedef struct {
    int sockets[READY_MAX], count, next;
} Ready;

typedef struct {
    Ready *ready;
    PyObject *reports;
    double until;
    int epoll, uses_writer, has_failed_write, has_lost_report;
    int64_t answered;
    Visit *writing;                          /* or NULL */
    int reported[READY_MAX], reported_count; /* the first sockets that have a report */
} Round;

static double seconds(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static int has_report(const Round *round, int socket)
{
    for (int at = 0; at < round->reported_count; at++)
        if (round->reported[at] == socket)
            return 1;
    return 0;
}

static void poll_sockets(Round *round, int64_t except)
{
    struct epoll_event events[READY_MAX];
    Ready *ready = round->ready;

    ready->count = ready->next = 0;
    for (int at = 0, count = epoll_wait(round->epoll, events, READY_MAX, 0); at < count; at++)
        if (events[at].data.fd != except && !has_report(round, events[at].data.fd))
            ready->sockets[ready->count++] = events[at].data.fd;
}

/* Only a write that is under way is worth another poll. Otherwise the loop goes first. */
static int has_next(Round *round)
{
    if (round->ready->next == round->ready->count && round->writing != NULL && round->reported_count < READY_MAX)
        poll_sockets(round, round->writing->socket);
    return round->ready->next < round->ready->count;
}

static void lose_report(Round *round)
{
    PyErr_Clear();
    round->has_lost_report = 1;
}

static void leave(Round *round, Visit *visit)
{
    Py_ssize_t reports_before = PyList_GET_SIZE(round->reports);

    round->has_failed_write |= visit->call.has_failed;
    if (!end_visit(visit, round->reports, &round->answered))
        lose_report(round);
    if (PyList_GET_SIZE(round->reports) > reports_before && round->reported_count < READY_MAX)
        round->reported[round->reported_count++] = (int)visit->socket;
}

static void write_in_thread(void *frame)
{
    write_rows(frame);
}

static void end_writing(Round *round)
{
    Visit *visit = round->writing;

    if (visit == NULL)
        return;
    round->writing = NULL;
    Py_BEGIN_ALLOW_THREADS
    writer_end();
    Py_END_ALLOW_THREADS
    end_frame(&visit->call, &visit->frame, 1);
    leave(round, visit);
}

static int share_partition(const Frame *one, const Frame *other)
{
    for (const Row *row = one->rows; row < one->rows + one->found; row++)
        for (const Row *each = other->rows; each < other->rows + other->found; each++)
            if (row->parts[PARTITION] == each->parts[PARTITION])
                return 1;
    return 0;
}

static int is_whole(const Frame *frame)
{
    for (const Row *row = frame->rows; row < frame->rows + frame->found; row++)
        if (!is_written(&row->append))
            return 0;
    return 1;
}

/* Only the last frame in a ring qualifies, and only if another socket has work for this thread. */
static int hand_over(Round *round, Visit *visit)
{
    Frame *frame = &visit->frame;

    if (!round->uses_writer || round->writing != NULL || frame->size < WRITER_MIN_BYTES ||
        visit->call.end - frame->cursor.end > LENGTH_BYTES || seconds() >= round->until)
        return 0;
    round->writing = visit;
    if (!has_next(round) || !writer_begin(write_in_thread, frame))
        round->writing = NULL;
    return round->writing != NULL;
}

/* False if the visit goes on in `end_writing`. */
static int take_frames(Round *round, Visit *visit)
{
    Call *call = &visit->call;
    Frame *frame = &visit->frame;

    while (begin_frame(call, frame)) {
        int is_admitted = find_rows(call, frame);

        if (is_admitted && round->writing != NULL &&
            (writer_is_done() || share_partition(frame, &round->writing->frame)))
            end_writing(round);
        /* A log learns of its failed write only in Python. */
        if ((is_admitted = is_admitted && !round->has_failed_write && admits_rows(call, frame))) {
            if (hand_over(round, visit))
                return 0;
            write_frame(frame);
            if (!is_whole(frame))
                end_writing(round); /* completing the write may close the descriptors of idle files */
        }
        if (!end_frame(call, frame, is_admitted))
            break;
    }
    return 1;
}

static void visit_all(Round *round, PyObject *const *arguments, int64_t in_flight_max, int64_t now_ms)
{
    Visit visits[2];

    while (!round->has_failed_write && !round->has_lost_report && has_next(round)) {
        Visit *visit = &visits[round->writing == visits];
        PyObject *number = PyLong_FromLong(round->ready->sockets[round->ready->next++]);
        PyObject *owner = number == NULL ? NULL : PyDict_GetItemWithError(arguments[2], number);

        Py_XDECREF(number);
        if (owner != NULL && (round->writing == NULL || owner != round->writing->owner)) {
            visit->call.storage_error = arguments[0], visit->call.partitions = arguments[1];
            visit->call.now = arguments[8], visit->call.now_ms = now_ms;
            if (!begin_visit(visit, owner, in_flight_max) || (receive(visit), take_frames(round, visit)))
                leave(round, visit);
        } else if (PyErr_Occurred()) {
            lose_report(round);
        }
        if (seconds() >= round->until)
            break;
    }
    end_writing(round);
}

PyDoc_STRVAR(serve_doc,
             "serve(storage_error, partitions, sockets, epoll, ready, in_flight_max, uses_writer, slice_us, now_ms)"
             " -> (answered, reports, has_more)");

static PyObject *serve(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    int64_t epoll, in_flight_max, slice_us, now_ms;

    (void)module;
    if (!has_arguments(given, 9) || !as_number(arguments[3], &epoll) || !as_number(arguments[5], &in_flight_max) ||
        !as_number(arguments[7], &slice_us) || !as_number(arguments[8], &now_ms))
        return NULL;
    Round round = {
        .epoll = (int)epoll, .uses_writer = arguments[6] == Py_True, .until = seconds() + (double)slice_us / 1e6};
    if (!PyDict_Check(arguments[1]) || !PyDict_Check(arguments[2]))
        return PyErr_Format(PyExc_TypeError, "expected two dicts");
    if ((round.ready = PyCapsule_GetPointer(arguments[4], READY_CAPSULE)) == NULL ||
        (round.reports = PyList_New(0)) == NULL)
        return NULL;
    if (round.ready->next == round.ready->count)
        poll_sockets(&round, -1);
    visit_all(&round, arguments, in_flight_max, now_ms);
    if (!round.has_lost_report)
        return new_tuple((PyObject *[]){PyLong_FromLongLong(round.answered), round.reports,
                                        PyBool_FromLong(round.ready->next < round.ready->count)},
                         3);
    Py_DECREF(round.reports);
    return PyErr_Format(PyExc_RuntimeError, "a socket was not served, or its report was lost");
}

static void free_ready(PyObject *capsule)
{
    PyMem_Free(PyCapsule_GetPointer(capsule, READY_CAPSULE));
}

static PyObject *new_ready(PyObject *module, PyObject *none)
{
    Ready *ready = PyMem_Calloc(1, sizeof *ready);
    PyObject *capsule = ready == NULL ? PyErr_NoMemory() : PyCapsule_New(ready, READY_CAPSULE, free_ready);

    (void)module, (void)none;
    if (capsule == NULL)
        PyMem_Free(ready);
    return capsule;
}

static PyObject *own(PyObject *module, PyObject *socket)
{
    int number;

    (void)module;
    if (!PyArg_Parse(socket, "i", &number))
        return NULL;
    return (number = own_socket(number, own_sockets_end())) < 0 ? PyErr_SetFromErrno(PyExc_OSError)
                                                                : PyLong_FromLong(number);
}

static PyMethodDef functions[] = {
    {"serve", (PyCFunction)(void (*)(void))serve, METH_FASTCALL, serve_doc},
    {"new_ready", new_ready, METH_NOARGS, "Return the state that one caller passes to `serve` each time."},
    {"own", own, METH_O, "Return a second descriptor of the socket, unless descriptors are scarce."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.append._direct",
    .m_doc = "Serves the sockets of producers, compiled; see direct_sockets.py.",
    .m_size = 0,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__direct(void)
{
    writer_prepare();
    return prepare_rows() && intern_all(visit_texts, visit_names, VISIT_NAMES) ? PyModule_Create(&definition) : NULL;
}
