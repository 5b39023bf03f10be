/*
 * Accounts for batches in a Segment and in a ProducerTable, as their `note` methods do. It is a part of _storing.h.
 */

#include "../model/_objects.h"
#include "_appending.h"

enum { FIRST_OFFSET, LAST_OFFSET, APPEND_TIME, MAX_TIMESTAMP, RECORDS, BYTES, APPENDED_FIELDS,
       SIZE = APPENDED_FIELDS, NEXT_OFFSET, MAX_TIMESTAMP_OFFSET, UNTIL_INDEX_BYTES, ADD_INDEX_ENTRY, SEGMENT_FILE, LAST_APPEND,
       DESCRIPTOR, APPEND_REST,
       PACKED, UNDO, UNTIL_CHECKPOINT, END, APPEND, NAMES };
static const char *const texts[NAMES] = {
    "first_offset", "last_offset", "log_append_time_ms", "max_timestamp", "records", "bytes",
    "size", "next_offset", "max_timestamp_offset", "until_index_bytes", "add_index_entry", "file", "last_append_ms",
    "descriptor", "append_rest",
    "packed", "undo", "until_checkpoint", "end", "append"};
static Name names[NAMES];

/* ---- The segment. False means an exception. ---- */

static int add_index_entry(PyObject *segment, int64_t last_offset, int64_t position, int64_t *interval_bytes)
{
    PyObject *call[] = {segment, PyLong_FromLongLong(last_offset), PyLong_FromLongLong(position)}, *result = NULL;
    int is_added;

    if (call[1] != NULL && call[2] != NULL)
        result = PyObject_VectorcallMethod(names[ADD_INDEX_ENTRY].text, call, 3, NULL);
    is_added = result != NULL && as_number(result, interval_bytes);
    Py_XDECREF(call[1]);
    Py_XDECREF(call[2]);
    Py_XDECREF(result);
    return is_added;
}

/* `size` is that of the segment without the batches. */
static int index_batches(PyObject *segment, int64_t size, const uint8_t *at, int64_t left)
{
    int64_t until_bytes, largest_ms, largest_at = -1, next_offset = -1;
    Batch batch;

    if (!get_number(segment, &names[UNTIL_INDEX_BYTES], &until_bytes) ||
        !get_number(segment, &names[MAX_TIMESTAMP], &largest_ms))
        return 0;
    for (; read_batch(at, left, &batch); at += batch.size, left -= batch.size) {
        if (batch.fields[LARGEST_TIME] > largest_ms && batch.size > HEADER_BYTES) {
            largest_ms = batch.fields[LARGEST_TIME];
            largest_at = batch.last_offset;
        }
        /* The segment needs its largest timestamp for an index entry, and at the end. */
        if (largest_at >= 0 && (until_bytes <= 0 || batch.size == left)) {
            if (!set_number(segment, &names[MAX_TIMESTAMP], largest_ms) ||
                !set_number(segment, &names[MAX_TIMESTAMP_OFFSET], largest_at))
                return 0;
            largest_at = -1;
        }
        if (until_bytes <= 0 && !add_index_entry(segment, batch.last_offset, size, &until_bytes))
            return 0;
        until_bytes -= batch.size;
        size += batch.size;
        next_offset = batch.last_offset + 1;
    }
    if (left > 0 || next_offset < 0) {
        PyErr_SetString(PyExc_ValueError, "expected whole batches");
        return 0;
    }
    return set_number(segment, &names[SIZE], size) && set_number(segment, &names[UNTIL_INDEX_BYTES], until_bytes) &&
           set_number(segment, &names[NEXT_OFFSET], next_offset);
}

/* ---- The producers ---- */

/* The borrowed entry of a producer and the number of its batches. NULL if it is unknown, or with an exception. */
static PyObject *find_producer(PyObject *packed, PyObject *id, Producer *producer, int *count)
{
    PyObject *entry = id == NULL ? NULL : PyDict_GetItemWithError(packed, id);

    if (entry == NULL)
        return NULL;
    if (PyBytes_Check(entry) &&
        (*count = read_producer(PyBytes_AS_STRING(entry), (size_t)PyBytes_GET_SIZE(entry), producer)) >= 0)
        return entry;
    PyErr_SetString(PyExc_TypeError, "expected a packed producer entry");
    return NULL;
}

/* Returns false if the batch is left to the Python code, or with an exception. */
static int note_batch(PyObject *packed, PyObject *undo, const Batch *batch)
{
    PyObject *id = PyLong_FromLongLong(batch->fields[PRODUCER_ID]), *before, *after = NULL, *step = NULL, *added = NULL;
    Producer producer;
    size_t size;
    int count, is_noted;

    if ((before = find_producer(packed, id, &producer, &count)) != NULL && (size = remember(&producer, count, batch))) {
        step = new_tuple((PyObject *[]){PyLong_FromLongLong(batch->fields[BASE_OFFSET]), Py_NewRef(id), Py_NewRef(before)}, 3);
        after = PyBytes_FromStringAndSize((const char *)&producer, (Py_ssize_t)size);
    }
    /* Deleting the entry first keeps the most recent producers last. */
    if (step != NULL && after != NULL && PyDict_DelItem(packed, id) == 0 && PyDict_SetItem(packed, id, after) == 0) {
        PyObject_GC_UnTrack(step); /* numbers and bytes form no cycle */
        added = PyObject_CallMethodOneArg(undo, names[APPEND].text, step);
    }
    is_noted = added != NULL;
    Py_XDECREF(id);
    Py_XDECREF(after);
    Py_XDECREF(step);
    Py_XDECREF(added);
    return is_noted;
}

/* The parts of a ProducerTable. */
typedef struct {
    PyObject *owner, *packed, *undo;
    int64_t until_checkpoint;
} Table;

static int open_table(PyObject *owner, Table *table)
{
    *table = (Table){.owner = Py_NewRef(owner)};
    return (table->packed = get_attribute(owner, &names[PACKED])) != NULL &&
           (table->undo = get_attribute(owner, &names[UNDO])) != NULL &&
           get_number(owner, &names[UNTIL_CHECKPOINT], &table->until_checkpoint);
}

static void close_table(Table *table)
{
    Py_XDECREF(table->owner);
    Py_XDECREF(table->packed);
    Py_XDECREF(table->undo);
}

/* `end` is that of the table. Returns the number of bytes that remain, or -1 with an exception. */
static int64_t note_batches(Table *table, int64_t end, const uint8_t *at, int64_t left)
{
    Batch batch;

    for (; read_batch(at, left, &batch); at += batch.size, left -= batch.size) {
        if (batch.fields[BASE_OFFSET] < end)
            continue; /* already applied */
        if (batch.fields[PRODUCER_ID] >= 0) {
            if (batch.fields[SEQUENCE] < 0 || table->until_checkpoint <= 0 || !note_batch(table->packed, table->undo, &batch))
                break;
            table->until_checkpoint--;
        }
        end = batch.last_offset + 1;
    }
    if (PyErr_Occurred() || !set_number(table->owner, &names[END], end) ||
        !set_number(table->owner, &names[UNTIL_CHECKPOINT], table->until_checkpoint))
        return -1;
    return left;
}

static int is_in_sequence(const Table *table, const int64_t *fields)
{
    Producer producer;
    PyObject *id;
    int count, is_next;

    if (fields[PRODUCER_ID] < 0)
        return 1;
    id = PyLong_FromLongLong(fields[PRODUCER_ID]);
    is_next = find_producer(table->packed, id, &producer, &count) != NULL && is_next_of(&producer, count, fields);
    Py_XDECREF(id);
    return is_next && table->until_checkpoint > 0;
}
