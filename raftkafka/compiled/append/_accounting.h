/* Accounts for written batches, as Segment.note and ProducerTable.note do. False or -1 means an exception. */

#include "_sequences.h"
#include "_state.h"

/* As Entries.add. The first number takes `first_bytes`, and the second four. */
static int add_entry(PyObject *entries, int64_t first, int first_bytes, int64_t second)
{
    Py_ssize_t size;

    if ((uint64_t)second > UINT32_MAX || (first_bytes == 4 && (uint64_t)first > UINT32_MAX)) {
        PyErr_SetString(PyExc_OverflowError, "the entry does not fit into an index");
        return 0;
    }
    if (!expect(entries, &PyByteArray_Type) ||
        PyByteArray_Resize(entries, (size = PyByteArray_GET_SIZE(entries)) + first_bytes + 4) < 0)
        return 0;
    put_number(put_number((uint8_t *)PyByteArray_AS_STRING(entries) + size, first_bytes, first), 4, second);
    return 1;
}

static int add_index_entry(SegmentEnd *segment, int64_t last_offset)
{
    segment->until_index_bytes = segment->index_interval_bytes;
    if (!add_entry(segment->offset_entries, last_offset - segment->base_offset, 4, segment->size))
        return 0;
    if (segment->max_timestamp <= segment->indexed_timestamp)
        return 1;
    segment->indexed_timestamp = segment->max_timestamp;
    return add_entry(segment->time_entries, segment->max_timestamp, 8,
                     segment->max_timestamp_offset - segment->base_offset);
}

static int index_batches(SegmentEnd *segment, const uint8_t *at, int64_t left)
{
    Batch batch;

    for (; read_batch(at, left, &batch); at += batch.size, left -= batch.size) {
        if (batch.fields[LARGEST_TIME] > segment->max_timestamp && batch.size > HEADER_BYTES) {
            segment->max_timestamp = batch.fields[LARGEST_TIME];
            segment->max_timestamp_offset = batch.last_offset;
        }
        if (segment->until_index_bytes <= 0 && !add_index_entry(segment, batch.last_offset))
            return 0;
        segment->until_index_bytes -= batch.size;
        segment->size += batch.size;
        segment->next_offset = batch.last_offset + 1;
    }
    if (left > 0)
        PyErr_SetString(PyExc_ValueError, "expected whole batches");
    return left == 0;
}

/* The borrowed entry of the batch's producer, and the number of its batches. A new producer has the entry None. NULL if
 * the table is too full for it, or with an exception. */
static PyObject *find_producer(const Sequences *table, PyObject *id, const int64_t *fields, Producer *producer,
                               int *count)
{
    PyObject *entry =
        id != NULL && expect(table->packed, &PyDict_Type) ? PyDict_GetItemWithError(table->packed, id) : NULL;

    if (entry == NULL) {
        *producer = (Producer){.epoch = (int32_t)fields[PRODUCER_EPOCH], .coordinator_epoch = -1, .open_from = -1};
        *count = 0;
        return PyErr_Occurred() || PyDict_GET_SIZE(table->packed) >= table->capacity ? NULL : Py_None;
    }
    if (PyBytes_Check(entry) &&
        (*count = read_producer(PyBytes_AS_STRING(entry), (size_t)PyBytes_GET_SIZE(entry), producer)) >= 0)
        return entry;
    return PyErr_Format(PyExc_TypeError, "expected a packed producer entry");
}

/* False without an exception leaves the batch to the Python code. */
static int note_batch(Sequences *table, const Batch *batch)
{
    PyObject *id = PyLong_FromLongLong(batch->fields[PRODUCER_ID]), *before, *after = NULL, *step = NULL;
    Producer producer;
    size_t size;
    int count, opens, is_noted = 0;

    before = find_producer(table, id, batch->fields, &producer, &count);
    opens = before != NULL && reopens(&producer, count, batch->fields);
    /* Deleting the entry first keeps the most recent producers last. */
    if (before != NULL && (size = remember(&producer, count, batch)) &&
        (step = Py_BuildValue("LOO", (long long)batch->fields[BASE_OFFSET], id, before)) != NULL &&
        (after = PyBytes_FromStringAndSize((const char *)&producer, (Py_ssize_t)size)) != NULL &&
        (before == Py_None || PyDict_DelItem(table->packed, id) == 0) &&
        PyDict_SetItem(table->packed, id, after) == 0 &&
        (!opens || (expect(table->undecided, &PyDict_Type) &&
                    PyDict_SetItem(table->undecided, id, PyTuple_GET_ITEM(step, 0)) == 0))) {
        PyObject_GC_UnTrack(step); /* numbers and bytes form no cycle */
        is_noted = has_succeeded(call_with(table->note_undo, Py_NewRef(step)));
    }
    Py_XDECREF(id);
    Py_XDECREF(after);
    Py_XDECREF(step);
    return is_noted;
}

/* Stops at a batch that needs more than a new `Written`, and returns the number of bytes that remain. */
static int64_t note_batches(Sequences *table, const uint8_t *at, int64_t left)
{
    Batch batch;

    for (; read_batch(at, left, &batch); at += batch.size, left -= batch.size) {
        if (batch.fields[BASE_OFFSET] < table->end)
            continue; /* already applied */
        if (batch.fields[PRODUCER_ID] >= 0) {
            if (batch.fields[SEQUENCE] < 0 || table->until_checkpoint <= 0 || !note_batch(table, &batch))
                return PyErr_Occurred() ? -1 : left;
            table->until_checkpoint--;
        }
        table->end = batch.last_offset + 1;
    }
    return left;
}
