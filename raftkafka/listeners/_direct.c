/*
 * Receives, appends and answers the plain frames of many sockets in one call. direct_sockets.py describes the function.
 *
 * Layer 4, optional, Linux only. While the writer thread writes a large frame, this thread visits other sockets.
 * Invariants: no other frame is checked against a partition of that frame before it is accounted for, and the call does
 * not return before that. Python therefore never sees half an append.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "../adapters/_own_socket.h"
#include "_visits.h"
#include "_writer_thread.h"

#define WRITER_MIN_BYTES (128 << 10) /* a shorter write takes less time than waking the thread */

typedef struct {
    PyObject *ready, *reports;
    int uses_writer, has_failed_write, has_lost_report;
    int64_t answered;
    Visit *writing; /* or NULL */
} Round;

static double seconds(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void leave(Round *round, Visit *visit)
{
    round->has_failed_write |= visit->call.has_failed;
    if (!end_visit(visit, round->reports, &round->answered)) {
        PyErr_Clear();
        round->has_lost_report = 1;
    }
}

static void write_in_thread(void *frame) { write_rows(frame); }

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

    if (!round->uses_writer || frame->size < WRITER_MIN_BYTES || visit->call.end - frame->cursor.end > LENGTH_BYTES ||
        PyList_GET_SIZE(round->ready) == 0 || !writer_begin(write_in_thread, frame))
        return 0;
    round->writing = visit;
    return 1;
}

/* False if the visit goes on in `end_writing`. */
static int take_frames(Round *round, Visit *visit)
{
    Call *call = &visit->call;
    Frame *frame = &visit->frame;

    while (begin_frame(call, frame)) {
        int is_admitted = find_rows(call, frame);

        if (is_admitted && round->writing != NULL && (writer_is_done() || share_partition(frame, &round->writing->frame)))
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

/* Removes the last event from the list, and returns its socket: borrowed, or NULL if it has left or with an exception. */
static PyObject *next_socket(PyObject *ready, PyObject *sockets)
{
    Py_ssize_t last = PyList_GET_SIZE(ready) - 1;
    PyObject *event = PyList_GET_ITEM(ready, last);
    PyObject *owner = is_tuple_of(event, 2) ? PyDict_GetItemWithError(sockets, PyTuple_GET_ITEM(event, 0)) : NULL;

    return !PyErr_Occurred() && PyList_SetSlice(ready, last, last + 1, NULL) == 0 ? owner : NULL;
}

PyDoc_STRVAR(serve_doc, "serve(storage_error, partitions, sockets, ready, in_flight_max, uses_writer, slice_us, now_ms)"
                        " -> (answered, reports)");

static PyObject *serve(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    int64_t in_flight_max, slice_us, now_ms;
    Visit visits[2];

    (void)module;
    if (!has_arguments(given, 8) || !as_number(arguments[4], &in_flight_max) || !as_number(arguments[6], &slice_us) ||
        !as_number(arguments[7], &now_ms))
        return NULL;
    if (!PyDict_Check(arguments[1]) || !PyDict_Check(arguments[2]) || !PyList_Check(arguments[3]))
        return PyErr_Format(PyExc_TypeError, "expected two dicts and a list");
    Round round = {.ready = arguments[3], .reports = PyList_New(0), .uses_writer = arguments[5] == Py_True};
    if (round.reports == NULL)
        return NULL;
    for (double until = seconds() + (double)slice_us / 1e6; PyList_GET_SIZE(round.ready) > 0;) {
        Visit *visit = &visits[round.writing == visits];
        PyObject *owner = next_socket(round.ready, arguments[2]);

        if (owner != NULL && round.writing != NULL && owner == round.writing->owner)
            end_writing(&round);
        if (owner != NULL) {
            visit->call.storage_error = arguments[0], visit->call.partitions = arguments[1];
            visit->call.now = arguments[7], visit->call.now_ms = now_ms;
            if (!begin_visit(visit, owner, in_flight_max) || (receive(visit), take_frames(&round, visit)))
                leave(&round, visit);
        } else if (PyErr_Occurred()) {
            PyErr_Clear();
            round.has_lost_report = 1;
        }
        if (round.has_failed_write || round.has_lost_report || seconds() >= until)
            break;
    }
    end_writing(&round);
    if (!round.has_lost_report)
        return new_tuple((PyObject *[]){PyLong_FromLongLong(round.answered), round.reports}, 2);
    Py_DECREF(round.reports);
    return PyErr_Format(PyExc_RuntimeError, "a socket was not served, or its report was lost");
}

static PyObject *own(PyObject *module, PyObject *socket)
{
    int number;

    (void)module;
    if (!PyArg_Parse(socket, "i", &number))
        return NULL;
    return (number = own_socket(number, own_sockets_end())) < 0 ? PyErr_SetFromErrno(PyExc_OSError) : PyLong_FromLong(number);
}

static PyMethodDef functions[] = {
    {"serve", (PyCFunction)(void (*)(void))serve, METH_FASTCALL, serve_doc},
    {"own", own, METH_O, "Return a second descriptor of the socket, unless descriptors are scarce."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.listeners._direct",
    .m_doc = "Serves the sockets of producers, compiled; see direct_sockets.py.",
    .m_size = 0,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__direct(void)
{
    writer_prepare();
    return prepare_rows() && intern_all(visit_texts, visit_names, VISIT_NAMES) ? PyModule_Create(&definition) : NULL;
}
