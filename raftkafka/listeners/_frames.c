/*
 * Appends the batches of plain Produce frames and encodes their responses. plain_frames.py describes the functions.
 *
 * Layer 4, optional. A frame is taken whole or not at all: all its rows are checked before the first is written.
 * _produce.h has everything that reads the frames, and _row.h the conditions and effects of an append.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "../broker/partitions/_row.h"
#include "../wire/kafka/_produce.h"

/* This code cannot pause. A call begins no frame beyond these limits, so it takes a few milliseconds at most. */
#define STEP_ROWS 64
#define STEP_BYTES (1 << 20)
#define RESPONSES_BYTES (16 << 10)
#define FEW_ROWS 2

/* The arguments of a call, borrowed, and what it has done. */
typedef struct {
    PyObject *storage_error, *partitions, *writable, *view, *now;
    int64_t now_ms;
    Py_buffer received;
    Span topic; /* the last one that `writable` was asked for, */
    PyObject *topic_id; /* and its answer */
    PyObject *unsettled;
    int has_failed;
    uint8_t responses[RESPONSES_BYTES], *to;
} Call;

/* The first `found` rows must be released. */
typedef struct {
    Plain plain;
    Cursor cursor; /* at the first topic */
    Row *rows;
    int found;
    uint8_t *response;
    PyObject *unsettled;
} Frame;

/* ---- Before the writes. False without an exception leaves the frame to the Python code. ---- */

static int find_topic(Call *call, int64_t version, Span name)
{
    PyObject *asked;

    if (call->topic_id != NULL && call->topic.size == name.size && memcmp(call->topic.start, name.start, (size_t)name.size) == 0)
        return call->topic_id != Py_None;
    Py_CLEAR(call->topic_id);
    asked = version >= BY_ID ? PyBytes_FromStringAndSize((const char *)name.start, name.size)
                             : PyUnicode_DecodeASCII((const char *)name.start, name.size, "replace");
    if (asked == NULL)
        return 0;
    call->topic = name;
    call->topic_id = PyObject_CallOneArg(call->writable, asked);
    Py_DECREF(asked);
    return call->topic_id != NULL && call->topic_id != Py_None;
}

static int add_row(const Call *call, Frame *frame, int64_t index, Span records)
{
    Row *row = &frame->rows[frame->found++];
    PyObject **parts = row->parts;

    *row = (Row){.parts[WANTED] = Py_NewRef(Py_None), .parts[INDEX] = PyLong_FromLongLong(index)};
    row->append.bytes = (Py_buffer){.buf = (void *)records.start, .len = records.size, .readonly = call->received.readonly};
    parts[PARTITION] = Py_XNewRef(find_partition(call->partitions, call->topic_id, parts[INDEX]));
    return parts[PARTITION] != NULL;
}

/* A second row of a partition could not be checked before the first is written. */
static int are_distinct(const Frame *frame)
{
    PyObject *seen[PLAIN_ELEMENTS_MAX];

    for (int at = 0; at < frame->found; at++) {
        seen[at] = frame->rows[at].parts[PARTITION];
        for (int before = 0; before < at; before++)
            if (seen[before] == seen[at])
                return 0;
    }
    return 1;
}

static int check_frame(Call *call, Frame *frame)
{
    Cursor cursor = frame->cursor;
    Span key, name, records;
    int64_t rows, index;

    for (int64_t topics = frame->plain.head.topics; topics > 0; topics--) {
        if (!read_topic(&cursor, &key, &name, &rows) || !find_topic(call, cursor.version, name))
            return 0;
        for (; rows > 0; rows--)
            if (!read_row(&cursor, &index, &records) || !add_row(call, frame, index, records))
                return 0;
        read_no_tags(&cursor);
    }
    if (!are_distinct(frame) || !read_parts(frame->rows, frame->found))
        return 0;
    for (Row *row = frame->rows; row < frame->rows + frame->found; row++) {
        row->append.now = call->now;
        row->append.now_ms = call->now_ms;
        if (!admits_row(row, ANY_EPOCH, 0))
            return 0;
    }
    return 1;
}

/* ---- After the writes. False means an exception. ---- */

/* Only the tail and an incomplete write need the batch as an object. */
static int give_records(const Call *call, Row *row)
{
    Py_ssize_t at = (const uint8_t *)row->append.bytes.buf - (const uint8_t *)call->received.buf;

    if (row->parts[TAIL] == Py_None && is_written(&row->append))
        return 1;
    Py_SETREF(row->parts[BATCH], PySequence_GetSlice(call->view, at, at + row->append.bytes.len));
    return (row->append.records = row->parts[BATCH]) != NULL;
}

static PyObject *caught_storage_error(Call *call)
{
    PyObject *type, *error, *traceback;

    if (!PyErr_ExceptionMatches(call->storage_error))
        return NULL;
    PyErr_Fetch(&type, &error, &traceback);
    PyErr_NormalizeException(&type, &error, &traceback);
    Py_XDECREF(type);
    Py_XDECREF(traceback);
    call->has_failed = 1;
    return error;
}

/* Takes over `item`, which may be NULL. The list is made for its first item. */
static int add_lazily(PyObject **list, PyObject *item)
{
    if (item != NULL && *list == NULL && (*list = PyList_New(0)) == NULL)
        Py_CLEAR(item);
    return add_item(*list, item);
}

/* Commits the row, or hands it back with the offset after it or with its error. */
static int end_frame_row(Call *call, Frame *frame, Row *row)
{
    PyObject *outcome;

    if (!give_records(call, row))
        return 0;
    if (!end_write(&row->append)) {
        outcome = caught_storage_error(call);
    } else if ((outcome = account_row(row)) != NULL && commits_at_once(row->parts)) {
        int is_committed = commit(row, outcome);

        Py_DECREF(outcome);
        return is_committed;
    }
    if (PyErr_Occurred()) {
        Py_XDECREF(outcome);
        return 0;
    }
    return add_lazily(&frame->unsettled, new_tuple((PyObject *[]){Py_NewRef(row->parts[PARTITION]),
                                                                  PyLong_FromSsize_t(call->to - frame->response), outcome}, 3));
}

/* Accounts for the rows, and encodes a response in which all have succeeded. */
static int answer_frame(Call *call, Frame *frame)
{
    const Head *head = &frame->plain.head;
    Cursor *cursor = &frame->cursor;
    int64_t version = cursor->version, rows = 0, index = 0, log_start;
    Span key = {0}, name, records;
    Row *row = frame->rows;

    frame->response = call->to;
    call->to = put_head(call->to, version, head->correlation_id, head->topics);
    for (int64_t topics = head->topics; topics > 0; topics--) {
        read_topic(cursor, &key, &name, &rows);
        call->to = put_topic_head(call->to, version, key, rows);
        for (; rows > 0; rows--, row++) {
            read_row(cursor, &index, &records);
            if (!as_number(row->parts[LOG_START], &log_start) || !end_frame_row(call, frame, row))
                return 0;
            call->to = put_success(call->to, version, index, row->append.offset, -1, log_start);
        }
        read_no_tags(cursor);
        call->to = put_no_tags(call->to, version);
    }
    call->to = head->acks == 0 ? frame->response : put_end(frame->response, call->to, version, 0);
    return frame->unsettled == NULL ||
           add_lazily(&call->unsettled, new_tuple((PyObject *[]){PyLong_FromSsize_t(frame->response - call->responses),
                                                                 PyLong_FromSsize_t(call->to - call->responses),
                                                                 PyLong_FromLongLong(version), PyLong_FromLongLong(head->acks),
                                                                 PyLong_FromLongLong(Py_MAX(0, head->timeout_ms)),
                                                                 Py_NewRef(frame->unsettled)}, 6));
}

/* All descriptors are used before an incomplete write is completed, because reopening a file may close idle ones. */
static int write_frame(const Frame *frame)
{
    for (Row *row = frame->rows; row < frame->rows + frame->found; row++) {
        stamp_row(row);
        if (!begin_write(&row->append))
            return 0;
    }
    return 1;
}

/* Whether the frame was taken. False may mean an exception. */
static int take_frame(Call *call, Frame *frame)
{
    Row few[FEW_ROWS];
    int is_taken;

    frame->rows = frame->plain.rows <= FEW_ROWS ? few : PyMem_Malloc(sizeof(Row) * (size_t)frame->plain.rows);
    if (frame->rows == NULL)
        return PyErr_NoMemory(), 0;
    is_taken = check_frame(call, frame) && write_frame(frame) && answer_frame(call, frame);
    for (int at = 0; at < frame->found; at++)
        release_row(&frame->rows[at]);
    if (frame->rows != few)
        PyMem_Free(frame->rows);
    Py_XDECREF(frame->unsettled);
    return is_taken;
}

static PyObject *take_frames(Call *call, int64_t size_max, int64_t frames_max)
{
    const uint8_t *start = call->received.buf, *at = start, *end = start + call->received.len;
    int64_t frames = 0, rows = 0, version = -1;

    for (; frames < frames_max && rows < STEP_ROWS && at - start < STEP_BYTES && !call->has_failed; frames++) {
        Frame frame = {.cursor = {at, end}};

        if (!read_plain(&frame.cursor, size_max, &frame.plain) ||
            frame.plain.response_bytes > call->responses + RESPONSES_BYTES - call->to)
            break;
        if (frame.cursor.version != version)
            Py_CLEAR(call->topic_id); /* a name is no id */
        version = frame.cursor.version;
        if (!take_frame(call, &frame))
            break;
        at = frame.cursor.end;
        rows += frame.plain.rows;
    }
    if (PyErr_Occurred())
        return NULL;
    return new_tuple((PyObject *[]){PyLong_FromSsize_t(at - start), PyLong_FromLongLong(frames),
                                    PyBytes_FromStringAndSize((const char *)call->responses, call->to - call->responses),
                                    Py_NewRef(call->unsettled == NULL ? Py_None : call->unsettled)}, 4);
}

PyDoc_STRVAR(append_frames_doc, "append_frames(storage_error, partitions, writable, view, size_max, frames_max, now_ms)"
                                " -> (consumed, frames, responses, unsettled)");

static PyObject *append_frames(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    int64_t size_max, frames_max;
    PyObject *result;
    Call call; /* without an initializer, which would clear the room for responses */

    (void)module;
    if (!has_arguments(given, 7))
        return NULL;
    if (!PyDict_Check(arguments[1]))
        return PyErr_Format(PyExc_TypeError, "expected a dict of partitions");
    call.storage_error = arguments[0], call.partitions = arguments[1], call.writable = arguments[2];
    call.view = arguments[3], call.now = arguments[6];
    call.topic_id = call.unsettled = NULL;
    call.has_failed = 0;
    call.to = call.responses;
    if (!as_number(arguments[4], &size_max) || !as_number(arguments[5], &frames_max) || !as_number(call.now, &call.now_ms) ||
        PyObject_GetBuffer(call.view, &call.received, PyBUF_SIMPLE) < 0)
        return NULL;
    result = take_frames(&call, size_max, frames_max);
    Py_XDECREF(call.topic_id);
    Py_XDECREF(call.unsettled);
    PyBuffer_Release(&call.received);
    return result;
}

PyDoc_STRVAR(is_plain_doc, "is_plain(view) -> bool");

static PyObject *is_plain(PyObject *module, PyObject *view)
{
    Py_buffer received;
    Plain plain;
    int is_read;

    (void)module;
    if (PyObject_GetBuffer(view, &received, PyBUF_SIMPLE) < 0)
        return NULL;
    is_read = read_plain(&(Cursor){received.buf, (const uint8_t *)received.buf + received.len}, INT32_MAX, &plain);
    PyBuffer_Release(&received);
    return PyBool_FromLong(is_read);
}

static PyMethodDef functions[] = {
    {"append_frames", (PyCFunction)(void (*)(void))append_frames, METH_FASTCALL, append_frames_doc},
    {"is_plain", is_plain, METH_O, is_plain_doc},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.listeners._frames",
    .m_doc = "Serves plain Produce frames, compiled; see plain_frames.py.",
    .m_size = 0,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__frames(void) { return prepare_rows() ? PyModule_Create(&definition) : NULL; }
