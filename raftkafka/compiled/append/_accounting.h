/*
 * Accounts for batches in a Segment and in a ProducerTable, as their `note` methods do. It is a part of _storing.h.
 */

#include "../values/_objects.h"
#include "_appending.h"

enum {
    FIRST_OFFSET,
    LAST_OFFSET,
    APPEND_TIME,
    MAX_TIMESTAMP,
    RECORDS,
    BYTES,
    APPENDED_FIELDS,
    SIZE = APPENDED_FIELDS,
    NEXT_OFFSET,
    MAX_TIMESTAMP_OFFSET,
    UNTIL_INDEX_BYTES,
    SEGMENT_FILE,
    LAST_APPEND,
    SEGMENT_BASE,
    INDEX_INTERVAL,
    OFFSET_INDEX,
    TIME_INDEX,
    ENTRIES_ADDED,
    ENTRIES_COUNT,
    LAST_ENTRY,
    DESCRIPTOR,
    APPEND_REST,
    PACKED,
    UNDO,
    UNTIL_CHECKPOINT,
    END,
    APPEND,
    NAMES
};
static const char *const texts[NAMES] = {"first_offset",
                                         "last_offset",
                                         "log_append_time_ms",
                                         "max_timestamp",
                                         "records",
                                         "bytes",
                                         "size",
                                         "next_offset",
                                         "max_timestamp_offset",
                                         "until_index_bytes",
                                         "file",
                                         "last_append_ms",
                                         "base_offset",
                                         "_index_interval_bytes",
                                         "index",
                                         "time_index",
                                         "_added",
                                         "_count",
                                         "last",
                                         "descriptor",
                                         "append_rest",
                                         "packed",
                                         "undo",
                                         "until_checkpoint",
                                         "end",
                                         "append"};
static Name names[NAMES];

/* ---- The segment. False means an exception. ---- */

/* As Entries.add. The first number takes `first_bytes`, and the second four. */
static int add_entry(PyObject *entries, int64_t first, int first_bytes, int64_t second)
{
    PyObject *added, *last = NULL;
    int64_t count;
    int is_added = 0;

    if ((uint64_t)second > UINT32_MAX || (first_bytes == 4 && (uint64_t)first > UINT32_MAX)) {
        PyErr_SetString(PyExc_OverflowError, "the entry does not fit into an index");
        return 0;
    }
    if (!get_number(entries, &names[ENTRIES_COUNT], &count) ||
        (added = get_attribute(entries, &names[ENTRIES_ADDED])) == NULL)
        return 0;
    if (!PyByteArray_Check(added)) {
        PyErr_SetString(PyExc_TypeError, "expected the entries of an index");
    } else if ((last = new_tuple((PyObject *[]){PyLong_FromLongLong(first), PyLong_FromLongLong(second)}, 2)) != NULL &&
               PyByteArray_Resize(added, PyByteArray_GET_SIZE(added) + first_bytes + 4) == 0) {
        uint8_t *end = (uint8_t *)PyByteArray_AS_STRING(added) + PyByteArray_GET_SIZE(added);
        for (int at = 0; at < 4; at++)
            *--end = (uint8_t)((uint64_t)second >> 8 * at);
        for (int at = 0; at < first_bytes; at++)
            *--end = (uint8_t)((uint64_t)first >> 8 * at);
        is_added =
            set_number(entries, &names[ENTRIES_COUNT], count + 1) && set_attribute(entries, &names[LAST_ENTRY], last);
    }
    Py_DECREF(added);
    Py_XDECREF(last);
    return is_added;
}

/* As TimeIndex.add, with the segment's largest timestamp. */
static int add_time_entry(PyObject *segment, PyObject *entries, int64_t base_offset, int64_t largest_ms)
{
    PyObject *last = get_attribute(entries, &names[LAST_ENTRY]);
    int64_t last_ms = INT64_MIN, offset;
    int is_read =
        last == Py_None || (last != NULL && is_tuple_of(last, 2) && as_number(PyTuple_GET_ITEM(last, 0), &last_ms));

    Py_XDECREF(last);
    if (!is_read || largest_ms <= last_ms)
        return is_read;
    return get_number(segment, &names[MAX_TIMESTAMP_OFFSET], &offset) &&
           add_entry(entries, largest_ms, 8, offset - base_offset);
}

/* As Segment.add_index_entry. */
static int add_index_entry(PyObject *segment, int64_t last_offset, int64_t position, int64_t largest_ms,
                           int64_t *interval_bytes)
{
    PyObject *offsets = NULL, *times = NULL;
    int64_t base_offset;
    int is_added = get_number(segment, &names[SEGMENT_BASE], &base_offset) &&
                   get_number(segment, &names[INDEX_INTERVAL], interval_bytes) &&
                   (offsets = get_attribute(segment, &names[OFFSET_INDEX])) != NULL &&
                   (times = get_attribute(segment, &names[TIME_INDEX])) != NULL &&
                   add_entry(offsets, last_offset - base_offset, 4, position) &&
                   add_time_entry(segment, times, base_offset, largest_ms);

    Py_XDECREF(offsets);
    Py_XDECREF(times);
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
        if (until_bytes <= 0 && !add_index_entry(segment, batch.last_offset, size, largest_ms, &until_bytes))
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
        step = new_tuple(
            (PyObject *[]){PyLong_FromLongLong(batch->fields[BASE_OFFSET]), Py_NewRef(id), Py_NewRef(before)}, 3);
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
            if (batch.fields[SEQUENCE] < 0 || table->until_checkpoint <= 0 ||
                !note_batch(table->packed, table->undo, &batch))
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
