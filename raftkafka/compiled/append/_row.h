/*
 * One row of a Produce request: whether it is plain, and what follows its write. _rows.c and
 * compiled/append/_frames.c include it.
 *
 * `admits_row` has the conditions of ProduceHandler._append_row, Partition.append and Log.append_as_leader, and
 * `account_row` has their effects.
 */

#include "_parts.h"

enum { RESPONSE_FIELDS = 9, VERDICT = RESPONSE_FIELDS, ADD, LEADER_END, COUNTED, HIGH_WATERMARK, ROW_NAMES };
static const char *const row_texts[ROW_NAMES] = {"topic_id",
                                                 "partition",
                                                 "error_code",
                                                 "base_offset",
                                                 "log_append_time_ms",
                                                 "log_start_offset",
                                                 "current_leader",
                                                 "current_leader_epoch",
                                                 "error_message",
                                                 "verdict",
                                                 "add",
                                                 "log_end_offset",
                                                 "_counted",
                                                 "high_watermark"};
static Name row_names[ROW_NAMES];

#define ANY_EPOCH (-1)

static int prepare_rows(void)
{
    crc32c_prepare();
    return intern_all(texts, names, NAMES) && intern_all(row_texts, row_names, ROW_NAMES) && name_parts();
}

/* ---- Before the write. False without an exception leaves the row to the Python code. ---- */

/* Whether the partition takes writes of clients with any `acks`, in the epoch that the row asks for. Sets `epoch`. */
static int is_led(PyObject *const *parts, int64_t asked, int64_t *epoch)
{
    return parts[LEADER] != Py_None && parts[OFFLINE] == Py_None && parts[IS_READ_ONLY] == Py_False &&
           parts[CAN_COMMIT] == Py_True && as_number(parts[LED_EPOCH], epoch) &&
           (asked == ANY_EPOCH || asked == *epoch);
}

/* Whether the log takes appends and has begun the leader's epoch. */
static int is_writable(PyObject *const *parts, int64_t epoch)
{
    int64_t latest;

    return parts[FAILURE] == Py_None && parts[CORRUPTION] == Py_None && as_number(parts[LATEST], &latest) &&
           latest == epoch;
}

/* Whether the row is plain. The caller has set its records and the time. It changes nothing. */
static int admits_row(Row *row, int64_t asked_epoch, int is_checked)
{
    PyObject *const *parts = row->parts;
    Append *append = &row->append;

    append->segment = parts[ACTIVE];
    return is_led(parts, asked_epoch, &append->epoch) && is_writable(parts, append->epoch) &&
           as_number(parts[LOG_END], &append->offset) && begin_append(append, parts[ROOM], parts[PRODUCERS]) &&
           admits_produced(append, is_checked, &row->run);
}

static inline void stamp_row(const Row *row)
{
    stamp(row->append.bytes.buf, row->append.offset, row->append.epoch);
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
           PyObject_Size(parts[IN_SYNC]) == 0 && PyDict_Size(parts[FOLLOWERS]) == 0 &&
           PyDict_Size(parts[CONSUMERS]) == 0 && PyObject_Size(parts[WAITS]) == 0;
}

/* Takes over `item`, which may be NULL. */
static int add_item(PyObject *list, PyObject *item)
{
    int is_added = item != NULL && PyList_Append(list, item) == 0;

    Py_XDECREF(item);
    return is_added;
}

/* Accounts for the written batch, and returns the offset after it. The parts keep their values from before. */
static PyObject *account_row(Row *row)
{
    PyObject *end = account(&row->append) ? PyLong_FromLongLong(row->run.next_offset) : NULL;

    if (end != NULL &&
        !(set_attribute(row->parts[LOG], &part_names[LOG_END], end) &&
          (row->parts[TAIL] == Py_None || add_to_tail(row, end)) && count_more(row, BYTES_IN, row->append.bytes.len) &&
          count_more(row, RECORDS_IN, row->run.records)))
        Py_CLEAR(end);
    return end;
}

/* Only if `commits_at_once`. */
static int commit(const Row *row, PyObject *end)
{
    PyObject *leader = row->parts[LEADER];

    return set_attribute(leader, &row_names[LEADER_END], end) && set_attribute(leader, &row_names[COUNTED], end) &&
           set_attribute(leader, &row_names[HIGH_WATERMARK], end);
}
