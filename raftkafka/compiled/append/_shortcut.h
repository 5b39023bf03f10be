/*
 * Appends the batches of one plain Produce frame, and encodes its response. `append_frame` in _append.pyi describes it.
 *
 * Invariant: a frame is taken whole or not at all, because all its rows are checked before the first is written.
 */

#include "_frame.h"
#include "_spans.h"
#include "_storing.h"

#define ROW_COST (16 << 10) /* a row takes about as long as so many bytes */
#define SLOW_TIMES 4        /* gzip and zstd take so many times as long as lz4 and snappy */
#define OPENING_ROWS_MAX 16 /* as verifying.AT_ONCE_MAX */

enum { HOOK_WRITABLE, HOOK_MAY_CONTINUE, HOOK_MAY_OPEN, HOOK_UNFOLD, HOOK_ROOM, HOOK_STORAGE_ERROR, HOOKS };

typedef struct {
    PyObject *target; /* a pair: `state`, and its partition */
    AppendState *state;
    Span batch;
} Row;

typedef struct {
    PyObject *const *hooks, *view, *unsettled;
    const uint8_t *start; /* of the view */
    int64_t now_ms, batch_bytes, unfolded_bytes;
    Plain plain;
    Cursor cursor; /* at the first topic */
    Row *rows;
    int found, has_unfolded; /* the first `found` rows must be released */
} Frame;

static PyObject *view_of(const Frame *frame, Span span)
{
    return PySequence_GetSlice(frame->view, span.start - frame->start, span.start - frame->start + span.size);
}

/* ---- Before the writes. False without an exception leaves the frame to the dispatch. ---- */

static int is_of_client(const Frame *frame, PyObject *client_id)
{
    Span name = frame->plain.head.transactional_id;
    PyObject *answer;
    int may_continue;

    if (!is_text(frame->plain.head.client_id, client_id))
        return 0;
    if (name.start == NULL)
        return 1;
    may_continue = (answer = call_with(frame->hooks[HOOK_MAY_CONTINUE], text_of(name))) == Py_True;
    Py_XDECREF(answer);
    return may_continue;
}

static int find_row(Frame *frame, Cursor *cursor, PyObject *targets)
{
    Row *row = &frame->rows[frame->found];
    PyObject *key;
    int64_t index;

    if (!read_row(cursor, &index, &row->batch) || (key = PyLong_FromLongLong(index)) == NULL)
        return 0;
    row->target = PyDict_GetItemWithError(targets, key);
    Py_DECREF(key);
    if (row->target == NULL || PyTuple_Size(row->target) != 2 ||
        (row->state = expect(PyTuple_GET_ITEM(row->target, 0), &AppendState_type)) == NULL)
        return 0;
    /* A second row of a partition could not be checked before the first is written. */
    for (const Row *before = frame->rows; before < row; before++)
        if (before->state == row->state)
            return 0;
    Py_INCREF(row->target);
    frame->found++;
    return 1;
}

static int find_rows(Frame *frame)
{
    Cursor cursor = frame->cursor;
    Span key, name;
    int64_t rows;

    for (int64_t topics = frame->plain.head.topics; topics > 0; topics--) {
        if (!read_topic(&cursor, &key, &name, &rows))
            return 0;
        PyObject *targets = call_with(frame->hooks[HOOK_WRITABLE], topic_of(&cursor, name));
        while (rows > 0 && targets != NULL && PyDict_Check(targets) && find_row(frame, &cursor, targets))
            rows--;
        Py_XDECREF(targets);
        if (rows > 0 || !read_no_tags(&cursor))
            return 0;
    }
    return 1;
}

/* Whether the coordinator confirms that the row may begin a transaction. Nothing pauses between this and the write. */
static int may_open(const Frame *frame, const Row *row, const int64_t *fields)
{
    Span name = frame->plain.head.transactional_id;
    PyObject *answer;
    int is_confirmed;

    if (name.start == NULL || frame->found > OPENING_ROWS_MAX)
        return 0;
    answer =
        PyObject_CallFunction(frame->hooks[HOOK_MAY_OPEN], "N(LL)(O)", text_of(name), (long long)fields[PRODUCER_ID],
                              (long long)fields[PRODUCER_EPOCH], PyTuple_GET_ITEM(row->target, 1));
    is_confirmed = answer == Py_True;
    Py_XDECREF(answer);
    return is_confirmed;
}

static int admits_rows(const Frame *frame)
{
    int64_t first[HEADER_FIELDS], later[HEADER_FIELDS];

    for (const Row *row = frame->rows; row < frame->rows + frame->found; row++) {
        int64_t *fields = row == frame->rows ? first : later;
        int opens;

        if (!may_write(row->state) ||
            !admits(row->state, row->batch.start, row->batch.size, row->state->leader_epoch, frame->now_ms, fields,
                    &opens) ||
            (opens && !may_open(frame, row, fields)))
            return 0;
        /* All batches belong to one transaction. */
        if (fields[ATTRIBUTES] & TRANSACTIONAL &&
            (fields[PRODUCER_ID] < 0 || fields[PRODUCER_ID] != first[PRODUCER_ID] ||
             fields[PRODUCER_EPOCH] != first[PRODUCER_EPOCH]))
            return 0;
    }
    return 1;
}

/* As check_ordinary, within the part of the room that the earlier rows have not spent. */
static int64_t check_row(Frame *frame, const Row *row, const Py_buffer *room)
{
    int codec = row->batch.start[ATTRIBUTES_AT] & CODEC_MASK;
    int times = codec == 0 || codec == CODEC_LZ4 || codec == CODEC_SNAPPY ? 1 : SLOW_TIMES;
    Py_ssize_t left = Py_MAX(0, room->len - frame->unfolded_bytes) / times;
    int64_t unfolded = -1;

    /* The codecs at least halve typical records, so a larger batch is unlikely to fit. Some clients never state the
     * largest timestamp, and their batches should not be decompressed twice. */
    if (codec && (row->batch.size >= left / Py_MAX(2, times) || big_endian_64(row->batch.start + 35) < 0))
        return UNFOLD_DECLINED;
    if (codec) {
        PyObject *size = PyObject_CallFunction(
            frame->hooks[HOOK_UNFOLD], "iNN", codec,
            view_of(frame, (Span){row->batch.start + HEADER_BYTES, row->batch.size - HEADER_BYTES}),
            PySequence_GetSlice(frame->hooks[HOOK_ROOM], 0, left));
        if (size != NULL)
            as_number(size, &unfolded);
        Py_XDECREF(size);
        if (unfolded < 0)
            return unfolded;
    }
    /* The input of gzip and zstd counts too, because it can be long and yield nothing. */
    frame->unfolded_bytes += (Py_MAX(unfolded, 0) + (times > 1 ? row->batch.size : 0)) * times;
    return check_records(row->state, row->batch.start, row->batch.size, frame->now_ms, room->buf, left, unfolded);
}

static int check_rows(Frame *frame)
{
    int64_t result = 0;
    Py_buffer room;

    if (PyObject_GetBuffer(frame->hooks[HOOK_ROOM], &room, PyBUF_WRITABLE) < 0)
        return 0;
    for (const Row *row = frame->rows; result >= 0 && row < frame->rows + frame->found; row++)
        result = check_row(frame, row, &room);
    PyBuffer_Release(&room);
    frame->has_unfolded = result == UNFOLD_FULL || frame->unfolded_bytes > 0;
    return result >= 0;
}

/* ---- The writes. False or NULL means an exception. ---- */

static PyObject *caught(PyObject *kind)
{
    PyObject *type, *error, *traceback;

    if (!PyErr_ExceptionMatches(kind))
        return NULL;
    PyErr_Fetch(&type, &error, &traceback);
    PyErr_NormalizeException(&type, &error, &traceback);
    Py_XDECREF(type);
    Py_XDECREF(traceback);
    return error;
}

static inline int is_empty(PyObject *watchers)
{
    return watchers != NULL && PyDict_Check(watchers) && PyDict_GET_SIZE(watchers) == 0;
}

/* Whether Partition.announce would do nothing but commit the batch that begins at `offset`. */
static inline int is_settled(const AppendState *state, int64_t offset)
{
    return state->high_watermark == offset && committed_offset(state) == state->log_end_offset && !state->wants_sync &&
           is_empty(state->followers) && is_empty(state->consumers);
}

/* Commits the row, or lists it as unsettled with the offset after it or with its error. */
static int append_row(Frame *frame, const Row *row, Py_ssize_t position)
{
    AppendState *state = row->state;
    int64_t offset = state->log_end_offset;
    PyObject *records = view_of(frame, row->batch), *item;
    int is_done = records != NULL && store_produced(state, records, (uint8_t *)row->batch.start, row->batch.size,
                                                    state->leader_epoch, frame->now_ms);

    Py_XDECREF(records);
    frame->batch_bytes += row->batch.size;
    if (is_done) {
        state->bytes_in += row->batch.size;
        state->records_in += state->log_end_offset - offset;
        if (is_settled(state, offset)) {
            state->high_watermark = state->log_end_offset;
            return 1;
        }
    }
    item = Py_BuildValue(
        "OnNO", PyTuple_GET_ITEM(row->target, 1), position,
        is_done ? PyLong_FromLongLong(state->log_end_offset) : caught(frame->hooks[HOOK_STORAGE_ERROR]), state);
    is_done = item != NULL && (frame->unsettled != NULL || (frame->unsettled = PyList_New(0)) != NULL) &&
              PyList_Append(frame->unsettled, item) == 0;
    Py_XDECREF(item);
    return is_done;
}

/* Appends the rows, and encodes a response in which all have succeeded. */
static PyObject *append_rows(Frame *frame, uint8_t *response)
{
    const Head *head = &frame->plain.head;
    Cursor *cursor = &frame->cursor;
    int64_t version = cursor->version, rows = 0, index = 0;
    uint8_t *to = put_head(response, version, head->correlation_id, head->topics);
    Span key = {0}, name, records;
    const Row *row = frame->rows;

    for (int64_t topics = head->topics; topics > 0; topics--) {
        read_topic(cursor, &key, &name, &rows);
        to = put_topic_head(to, cursor->is_flexible, key, rows);
        for (; rows > 0; rows--, row++) {
            const AppendState *state = row->state;
            Py_ssize_t position = to - response;

            read_row(cursor, &index, &records);
            to = put_success(to, version, index, state->log_end_offset, state->stamps_append_time ? frame->now_ms : -1,
                             state->log_start_offset <= state->tier_end ? state->tier_start : state->log_start_offset);
            if (!append_row(frame, row, position))
                return NULL;
        }
        read_no_tags(cursor);
        to = put_no_tags(to, cursor->is_flexible);
    }
    to = head->acks == 0 ? response : put_end(response, to, version);
    return Py_BuildValue("ny#nnN", (Py_ssize_t)(cursor->end - frame->start), response, (Py_ssize_t)(to - response),
                         (Py_ssize_t)frame->batch_bytes,
                         (Py_ssize_t)(frame->batch_bytes + frame->unfolded_bytes + frame->found * ROW_COST),
                         frame->unsettled == NULL ? Py_NewRef(Py_None)
                                                  : Py_BuildValue("iiiO", (int)version, (int)head->acks,
                                                                  (int)Py_MAX(0, head->timeout_ms), frame->unsettled));
}

/* The frame has passed `read_plain`. NULL without an exception declines it. */
static PyObject *take_frame(Frame *frame, PyObject *client_id)
{
    PyObject *result = NULL;

    /* The response lies behind the rows. */
    if ((frame->rows = PyMem_Malloc(sizeof(Row) * (size_t)frame->plain.rows + (size_t)frame->plain.response_bytes)) ==
        NULL)
        return PyErr_NoMemory();
    if (is_of_client(frame, client_id) && find_rows(frame) && admits_rows(frame) && check_rows(frame))
        result = append_rows(frame, (uint8_t *)(frame->rows + frame->plain.rows));
    else if (frame->has_unfolded && !PyErr_Occurred())
        result = Py_NewRef(Py_False);
    for (int at = 0; at < frame->found; at++)
        Py_DECREF(frame->rows[at].target);
    PyMem_Free(frame->rows);
    Py_XDECREF(frame->unsettled);
    return result;
}
