/*
 * The steps that append the batches of a plain Produce frame and encode its response. Include it after Python.h.
 *
 * A frame is taken whole or not at all: all its rows are checked before the first is written. _produce.h has everything
 * that reads the frames, and _row.h the conditions and effects of an append.
 */

#include "_row.h"
#include "_produce.h"

/* This code cannot pause. A call begins no frame beyond these limits, so it takes a few milliseconds at most. */
#define STEP_ROWS 64
#define STEP_BYTES (1 << 20)
#define RESPONSES_BYTES (16 << 10)
#define FEW_ROWS 2

/* The arguments of a call, borrowed, and what it has done. */
typedef struct {
    PyObject *storage_error, *partitions, *writable, *on_frame, *view, *now;
    int64_t now_ms, size_max, frames_max;
    Py_buffer received;

    const uint8_t *at, *end; /* the frames that are left */
    int64_t frames, rows, version;
    Span topic;         /* the last one that `writable` was asked for, */
    PyObject *topic_id; /* and its answer */
    PyObject *unsettled;
    int has_failed;
    uint8_t responses[RESPONSES_BYTES], *to;
} Call;

/* The first `found` rows must be released. */
typedef struct {
    Plain plain;
    Cursor cursor; /* at the first topic */
    int64_t size;
    Row few[FEW_ROWS], *rows;
    int found;
    uint8_t *response;
    PyObject *unsettled;
} Frame;

/* ---- Before the writes. False without an exception leaves the frame to the Python code. ---- */

static int find_topic(Call *call, int64_t version, Span name)
{
    PyObject *asked;

    if (call->topic_id != NULL && call->topic.size == name.size &&
        memcmp(call->topic.start, name.start, (size_t)name.size) == 0)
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
    row->append.bytes =
        (Py_buffer){.buf = (void *)records.start, .len = records.size, .readonly = call->received.readonly};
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

static int find_rows(Call *call, Frame *frame)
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
    return are_distinct(frame);
}

static int admits_rows(const Call *call, Frame *frame)
{
    if (!read_parts(frame->rows, frame->found))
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

static PyObject *take_exception(int keeps_traceback)
{
    PyObject *type, *error, *traceback;

    PyErr_Fetch(&type, &error, &traceback);
    PyErr_NormalizeException(&type, &error, &traceback);
    if (keeps_traceback && traceback != NULL)
        PyException_SetTraceback(error, traceback);
    Py_XDECREF(type);
    Py_XDECREF(traceback);
    return error;
}

static PyObject *caught_storage_error(Call *call)
{
    if (!PyErr_ExceptionMatches(call->storage_error))
        return NULL;
    call->has_failed = 1;
    return take_exception(0);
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
    return add_lazily(&frame->unsettled,
                      new_tuple((PyObject *[]){Py_NewRef(row->parts[PARTITION]),
                                               PyLong_FromSsize_t(call->to - frame->response), outcome},
                                3));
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
           add_lazily(
               &call->unsettled,
               new_tuple((PyObject *[]){PyLong_FromSsize_t(frame->response - call->responses),
                                        PyLong_FromSsize_t(call->to - call->responses), PyLong_FromLongLong(version),
                                        PyLong_FromLongLong(head->acks),
                                        PyLong_FromLongLong(Py_MAX(0, head->timeout_ms)), Py_NewRef(frame->unsettled)},
                         6));
}

/* Needs no GIL. It tries one system call for each row. */
static void write_rows(const Frame *frame)
{
    for (Row *row = frame->rows; row < frame->rows + frame->found; row++) {
        stamp_row(row);
        try_write(&row->append);
    }
}

/* All descriptors are used before an incomplete write is completed, because reopening a file may close idle ones. */
static void write_frame(const Frame *frame)
{
    PyThreadState *unlocked = frame->size >= UNLOCKED_FROM_BYTES ? PyEval_SaveThread() : NULL;

    write_rows(frame);
    relock(unlocked);
}

/* The caller has set the arguments in `call`. Without an initializer, which would clear the room for responses. */
static void begin_call(Call *call, size_t size)
{
    call->at = call->received.buf;
    call->end = call->at + size;
    call->frames = call->rows = call->has_failed = 0;
    call->version = -1;
    call->topic_id = call->unsettled = NULL;
    call->to = call->responses;
}

static void end_call(Call *call)
{
    Py_CLEAR(call->topic_id);
    Py_CLEAR(call->unsettled);
    PyBuffer_Release(&call->received);
}

/* Whether the next frame is plain in its form, and within the limits of the call. If so, `end_frame` must follow. */
static int begin_frame(Call *call, Frame *frame)
{
    frame->cursor = (Cursor){.at = call->at, .end = call->end};
    frame->found = 0;
    frame->unsettled = NULL;
    if (call->frames >= call->frames_max || call->rows >= STEP_ROWS || call->has_failed ||
        call->at - (const uint8_t *)call->received.buf >= STEP_BYTES ||
        !read_plain(&frame->cursor, call->size_max, &frame->plain) ||
        frame->plain.response_bytes > call->responses + RESPONSES_BYTES - call->to)
        return 0;
    if (frame->cursor.version != call->version)
        Py_CLEAR(call->topic_id); /* a name is no id */
    call->version = frame->cursor.version;
    frame->size = frame->cursor.end - call->at;
    frame->rows = frame->plain.rows <= FEW_ROWS ? frame->few : PyMem_Malloc(sizeof(Row) * (size_t)frame->plain.rows);
    return frame->rows != NULL || PyErr_NoMemory() != NULL;
}

/* Only the nodes of a test cluster ask for this. False means an exception. */
static int show_frame(const Call *call, const Frame *frame)
{
    PyObject *is_settled = frame->unsettled == NULL ? Py_True : Py_False;
    PyObject *result = PyObject_CallFunction(call->on_frame, "y#O", call->at, (Py_ssize_t)frame->size, is_settled);
    int is_shown = result != NULL;

    Py_XDECREF(result);
    return is_shown;
}

/* Answers the frame if it was written. Returns whether the call has moved past it; false may mean an exception. */
static int end_frame(Call *call, Frame *frame, int was_written)
{
    int is_taken = was_written;

    for (int at = 0; is_taken && at < frame->found; at++)
        is_taken = note_write(&frame->rows[at].append);
    if ((is_taken = is_taken && answer_frame(call, frame) && (call->on_frame == Py_None || show_frame(call, frame)))) {
        call->at += frame->size;
        call->rows += frame->plain.rows;
        call->frames++;
    }
    for (int at = 0; at < frame->found; at++)
        release_row(&frame->rows[at]);
    if (frame->rows != frame->few)
        PyMem_Free(frame->rows);
    Py_XDECREF(frame->unsettled);
    return is_taken;
}
