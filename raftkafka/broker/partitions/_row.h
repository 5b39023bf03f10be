/*
 * One row of a Produce request: whether it is plain, and what follows its write. It is a part of _rows.c.
 *
 * `begin_row` has the conditions of ProduceHandler._append_row, Partition.append and Log.append_as_leader, and `end_row`
 * has their effects.
 */

#include "_parts.h"

enum { RESPONSE_FIELDS = 9, VERDICT = RESPONSE_FIELDS, ADD, LEADER_END, COUNTED, HIGH_WATERMARK, ROW_NAMES };
static const char *const row_texts[ROW_NAMES] = {
    "topic_id", "partition", "error_code", "base_offset", "log_append_time_ms", "log_start_offset", "current_leader",
    "current_leader_epoch", "error_message",
    "verdict", "add", "log_end_offset", "_counted", "high_watermark"};
static Name row_names[ROW_NAMES];

enum { ROW_TYPE, CHECKED_TYPE, RESPONSE_TYPE, NO_ERROR, ABSENT, LARGE_BYTES, MODELS };

/* The arguments of a call, borrowed. */
typedef struct {
    PyObject *const *models;
    PyObject *partitions, *rows, *responses, *unsettled, *now;
    int64_t now_ms, large_bytes;
} Request;

/* ---- Before the write. False without an exception leaves the row to the Python code. ---- */

static int has_no_verdict(PyObject *wanted)
{
    PyObject *verdict = get_attribute(wanted, &row_names[VERDICT]);

    Py_XDECREF(verdict);
    return verdict == Py_None;
}

/* Whether the partition takes writes of clients with any `acks`, in the epoch that the row asks for. Sets `epoch`. */
static int is_led(PyObject *const *parts, int64_t *epoch)
{
    int64_t asked;

    return parts[LEADER] != Py_None && parts[OFFLINE] == Py_None && parts[IS_INTERNAL] == Py_False &&
           parts[CAN_COMMIT] == Py_True && as_number(parts[LED_EPOCH], epoch) && as_number(parts[ASKED_EPOCH], &asked) &&
           (asked == -1 || asked == *epoch);
}

/* Whether the log takes appends and has begun the leader's epoch. */
static int is_writable(PyObject *const *parts, int64_t epoch)
{
    int64_t latest;

    return parts[FAILURE] == Py_None && parts[CORRUPTION] == Py_None && as_number(parts[LATEST], &latest) && latest == epoch;
}

/* Whether the row is plain. It changes nothing. */
static int begin_row(const Request *request, Row *row)
{
    PyObject *const *parts = row->parts, *type = (PyObject *)Py_TYPE(parts[WANTED]);
    int is_checked = type == request->models[CHECKED_TYPE];
    Append *append = &row->append;

    append->segment = parts[ACTIVE];
    append->records = parts[BATCH];
    append->now = request->now;
    append->now_ms = request->now_ms;
    return (is_checked ? has_no_verdict(parts[WANTED]) : type == request->models[ROW_TYPE]) &&
           is_led(parts, &append->epoch) && is_writable(parts, append->epoch) && as_number(parts[LOG_END], &append->offset) &&
           begin_append(append, parts[ROOM], parts[PRODUCERS]) && append->bytes.len < request->large_bytes &&
           admits_produced(append, is_checked, &row->run);
}

/* ---- After the write. False means an exception. ---- */

static int count_more(const Row *row, int part, int64_t more)
{
    int64_t before;

    return as_number(row->parts[part], &before) && set_number(row->parts[COUNTERS], &part_names[part], before + more);
}

static int add_to_tail(const Row *row, PyObject *end)
{
    PyObject *call[] = {row->parts[TAIL], row->parts[BATCH], row->parts[LOG_END], end};
    PyObject *result = PyObject_VectorcallMethod(row_names[ADD].text, call, 4, NULL);

    Py_XDECREF(result);
    return result != NULL;
}

/* Whether Partition.announce would only move the high watermark to the log end. False may mean an exception. */
static int commits_at_once(PyObject *const *parts)
{
    return parts[COUNTS_FLUSHED] == Py_False && parts[WANTS_SYNC] == Py_False && parts[TAIL] == Py_None &&
           PyObject_Size(parts[IN_SYNC]) == 0 && PyDict_Size(parts[FOLLOWERS]) == 0 && PyDict_Size(parts[CONSUMERS]) == 0 &&
           PyObject_Size(parts[WAITS]) == 0;
}

/* Takes over `item`, which may be NULL. */
static int add_item(PyObject *list, PyObject *item)
{
    int is_added = item != NULL && PyList_Append(list, item) == 0;

    Py_XDECREF(item);
    return is_added;
}

/* Commits the row, or hands it back as unsettled. */
static int settle(const Request *request, const Row *row, PyObject *end)
{
    PyObject *leader = row->parts[LEADER], *position;

    if (commits_at_once(row->parts))
        return set_attribute(leader, &row_names[LEADER_END], end) && set_attribute(leader, &row_names[COUNTED], end) &&
               set_attribute(leader, &row_names[HIGH_WATERMARK], end);
    if (PyErr_Occurred())
        return 0;
    position = PyLong_FromSsize_t(PyList_GET_SIZE(request->responses));
    return add_item(request->unsettled, new_tuple((PyObject *[]){Py_NewRef(row->parts[PARTITION]), position, Py_NewRef(end)}, 3));
}

static PyObject *new_response(const Request *request, PyObject *const *parts)
{
    PyObject *absent = request->models[ABSENT];
    PyObject *values[RESPONSE_FIELDS] = {parts[TOPIC_ID], parts[INDEX], request->models[NO_ERROR], parts[LOG_END], absent,
                                         parts[LOG_START], absent, absent, Py_None};

    for (int at = 0; at < RESPONSE_FIELDS; at++)
        Py_INCREF(values[at]);
    return new_value(request->models[RESPONSE_TYPE], row_names, values, RESPONSE_FIELDS);
}

/* Completes the write, accounts for the batch, and adds the response. The parts keep their values from before. */
static int end_row(const Request *request, Row *row)
{
    PyObject *end = NULL;
    int is_done = end_write(&row->append) && account(&row->append) &&
                  (end = PyLong_FromLongLong(row->run.next_offset)) != NULL &&
                  set_attribute(row->parts[LOG], &part_names[LOG_END], end) &&
                  (row->parts[TAIL] == Py_None || add_to_tail(row, end)) && count_more(row, BYTES_IN, row->append.bytes.len) &&
                  count_more(row, RECORDS_IN, row->run.records) && settle(request, row, end) &&
                  add_item(request->responses, new_response(request, row->parts));

    Py_XDECREF(end);
    return is_done;
}
