/*
 * The work of an append that is done for each batch. kernels.py describes the functions and has their Python twins.
 *
 * Layer 2, optional. A function handles only the ordinary case and leaves the rest to the Python code, which is the
 * only source of errors for clients. _appending.h has everything that reads untrusted bytes.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "../model/_objects.h"
#include "_appending.h"

#define UNLOCKED_FROM_BYTES (256 << 10) /* a shorter pass costs less than handing over the GIL */

enum { FIRST_OFFSET, LAST_OFFSET, APPEND_TIME, MAX_TIMESTAMP, RECORDS, BYTES, APPENDED_FIELDS,
       SIZE = APPENDED_FIELDS, NEXT_OFFSET, MAX_TIMESTAMP_OFFSET, UNTIL_INDEX_BYTES, ADD_INDEX_ENTRY,
       PACKED, UNDO, UNTIL_CHECKPOINT, END, APPEND, NAMES };
static const char *const texts[NAMES] = {
    "first_offset", "last_offset", "log_append_time_ms", "max_timestamp", "records", "bytes",
    "size", "next_offset", "max_timestamp_offset", "until_index_bytes", "add_index_entry",
    "packed", "undo", "until_checkpoint", "end", "append"};
static PyObject *names[NAMES];

static inline PyThreadState *unlock_for(const Py_buffer *bytes)
{
    return bytes->len >= UNLOCKED_FROM_BYTES ? PyEval_SaveThread() : NULL;
}

static inline void relock(PyThreadState *unlocked)
{
    if (unlocked != NULL)
        PyEval_RestoreThread(unlocked);
}

static PyObject *new_appended(PyObject *type, PyObject *first_offset, const Fetched *run, int64_t size)
{
    PyObject *values[] = {Py_NewRef(first_offset), PyLong_FromLongLong(run->next_offset - 1), PyLong_FromLong(-1),
                          PyLong_FromLongLong(run->largest_ms), PyLong_FromLongLong(run->records), PyLong_FromLongLong(size)};
    return new_value(type, names, values, APPENDED_FIELDS);
}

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

static int is_in_sequence(PyObject *packed, const int64_t *fields)
{
    Producer producer;
    PyObject *id;
    int count, is_next;

    if (fields[PRODUCER_ID] < 0)
        return 1;
    id = PyLong_FromLongLong(fields[PRODUCER_ID]);
    is_next = find_producer(packed, id, &producer, &count) != NULL && is_next_of(&producer, count, fields);
    Py_XDECREF(id);
    return is_next;
}

PyDoc_STRVAR(admit_doc, "admit(Appended, batch, limits, is_checked, now_ms, packed, offset, leader_epoch) -> Appended | None");

static PyObject *admit(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    int64_t fields[HEADER_FIELDS], offset, leader_epoch;
    PyObject *appended = NULL;
    Py_buffer batch;
    Limits limits;
    int is_sound;

    (void)module;
    if (!has_arguments(given, 8) || !is_tuple_of(arguments[2], 4) ||
        !as_number(PyTuple_GET_ITEM(arguments[2], 0), &limits.message_max_bytes) ||
        !as_number(PyTuple_GET_ITEM(arguments[2], 1), &limits.before_max_ms) ||
        !as_number(PyTuple_GET_ITEM(arguments[2], 2), &limits.after_max_ms) ||
        !as_number(PyTuple_GET_ITEM(arguments[2], 3), &limits.needs_keys) || !as_number(arguments[4], &limits.now_ms) ||
        !as_number(arguments[6], &offset) || !as_number(arguments[7], &leader_epoch) ||
        PyObject_GetBuffer(arguments[1], &batch, PyBUF_SIMPLE) < 0)
        return NULL;
    if (arguments[3] == Py_True) {
        is_sound = batch.len <= limits.message_max_bytes &&
                   is_one_produced(batch.buf, batch.len, TRANSACTIONAL | COMPRESSION_MASK, fields);
    } else {
        PyThreadState *unlocked = unlock_for(&batch);
        is_sound = is_storable(batch.buf, batch.len, &limits, fields);
        relock(unlocked);
    }
    if (is_sound && !batch.readonly && offset < INT64_MAX - fields[COUNT] && is_in_sequence(arguments[5], fields)) {
        Fetched run = {offset + fields[COUNT], leader_epoch, fields[COUNT], Py_MAX(fields[LARGEST_TIME], -1)};
        stamp(batch.buf, offset, leader_epoch);
        appended = new_appended(arguments[0], arguments[6], &run, batch.len);
    }
    PyBuffer_Release(&batch);
    return appended != NULL || PyErr_Occurred() ? appended : Py_NewRef(Py_None);
}

PyDoc_STRVAR(admit_fetched_doc, "admit_fetched(Appended, records, offset, leader_epoch) -> Appended | None");

static PyObject *admit_fetched(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    Fetched run = {.largest_ms = -1};
    PyThreadState *unlocked;
    PyObject *appended;
    Py_buffer records;
    int is_sound;

    (void)module;
    if (!has_arguments(given, 4) || !as_number(arguments[2], &run.next_offset) || !as_number(arguments[3], &run.epoch) ||
        PyObject_GetBuffer(arguments[1], &records, PyBUF_SIMPLE) < 0)
        return NULL;
    unlocked = unlock_for(&records);
    is_sound = continues_log(records.buf, records.len, &run);
    relock(unlocked);
    appended = is_sound ? new_appended(arguments[0], arguments[2], &run, records.len) : Py_NewRef(Py_None);
    PyBuffer_Release(&records);
    return appended;
}

static int add_index_entry(PyObject *segment, int64_t last_offset, int64_t position, int64_t *interval_bytes)
{
    PyObject *call[] = {segment, PyLong_FromLongLong(last_offset), PyLong_FromLongLong(position)}, *result = NULL;
    int is_added;

    if (call[1] != NULL && call[2] != NULL)
        result = PyObject_VectorcallMethod(names[ADD_INDEX_ENTRY], call, 3, NULL);
    is_added = result != NULL && as_number(result, interval_bytes);
    Py_XDECREF(call[1]);
    Py_XDECREF(call[2]);
    Py_XDECREF(result);
    return is_added;
}

static int index_batches(PyObject *segment, const uint8_t *at, int64_t left)
{
    int64_t size, until_bytes, largest_ms, largest_at = -1, next_offset = -1;
    Batch batch;

    if (!get_number(segment, names[SIZE], &size) || !get_number(segment, names[UNTIL_INDEX_BYTES], &until_bytes) ||
        !get_number(segment, names[MAX_TIMESTAMP], &largest_ms))
        return 0;
    for (; read_batch(at, left, &batch); at += batch.size, left -= batch.size) {
        if (batch.fields[LARGEST_TIME] > largest_ms && batch.size > HEADER_BYTES) {
            largest_ms = batch.fields[LARGEST_TIME];
            largest_at = batch.last_offset;
        }
        /* The segment needs its largest timestamp for an index entry, and at the end. */
        if (largest_at >= 0 && (until_bytes <= 0 || batch.size == left)) {
            if (!set_number(segment, names[MAX_TIMESTAMP], largest_ms) ||
                !set_number(segment, names[MAX_TIMESTAMP_OFFSET], largest_at))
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
    return set_number(segment, names[SIZE], size) && set_number(segment, names[UNTIL_INDEX_BYTES], until_bytes) &&
           set_number(segment, names[NEXT_OFFSET], next_offset);
}

PyDoc_STRVAR(index_doc, "index(segment, records) -> None");

static PyObject *index_records(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    Py_buffer records;
    int is_done;

    (void)module;
    if (!has_arguments(given, 2) || PyObject_GetBuffer(arguments[1], &records, PyBUF_SIMPLE) < 0)
        return NULL;
    is_done = index_batches(arguments[0], records.buf, records.len);
    PyBuffer_Release(&records);
    return is_done ? Py_NewRef(Py_None) : NULL;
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
        added = PyObject_CallMethodOneArg(undo, names[APPEND], step);
    }
    is_noted = added != NULL;
    Py_XDECREF(id);
    Py_XDECREF(after);
    Py_XDECREF(step);
    Py_XDECREF(added);
    return is_noted;
}

/* Returns the number of bytes that remain, or -1 with an exception. */
static int64_t note_batches(PyObject *table, PyObject *packed, PyObject *undo, const uint8_t *at, int64_t left)
{
    int64_t end, until_checkpoint;
    Batch batch;

    if (!get_number(table, names[END], &end) || !get_number(table, names[UNTIL_CHECKPOINT], &until_checkpoint))
        return -1;
    for (; read_batch(at, left, &batch) && batch.fields[BASE_OFFSET] >= end; at += batch.size, left -= batch.size) {
        if (batch.fields[PRODUCER_ID] >= 0) {
            if (batch.fields[SEQUENCE] < 0 || until_checkpoint <= 0 || !note_batch(packed, undo, &batch))
                break;
            until_checkpoint--;
        }
        end = batch.last_offset + 1;
    }
    if (PyErr_Occurred() || !set_number(table, names[END], end) ||
        !set_number(table, names[UNTIL_CHECKPOINT], until_checkpoint))
        return -1;
    return left;
}

PyDoc_STRVAR(note_doc, "note(table, records) -> int");

static PyObject *note(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    PyObject *packed = NULL, *undo = NULL;
    Py_buffer records;
    int64_t left = -1;

    (void)module;
    if (!has_arguments(given, 2) || PyObject_GetBuffer(arguments[1], &records, PyBUF_SIMPLE) < 0)
        return NULL;
    if ((packed = PyObject_GetAttr(arguments[0], names[PACKED])) != NULL &&
        (undo = PyObject_GetAttr(arguments[0], names[UNDO])) != NULL)
        left = note_batches(arguments[0], packed, undo, records.buf, records.len);
    Py_XDECREF(packed);
    Py_XDECREF(undo);
    PyBuffer_Release(&records);
    return left < 0 ? NULL : PyLong_FromLongLong(left);
}

PyDoc_STRVAR(plain_rows_doc, "plain_rows(rows, unusual_attributes, heavy_bytes) -> int");

static PyObject *plain_rows(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    int64_t unusual, heavy_bytes, fields[HEADER_FIELDS];
    Py_ssize_t count, at;

    (void)module;
    if (!has_arguments(given, 3) || !as_number(arguments[1], &unusual) || !as_number(arguments[2], &heavy_bytes) ||
        (count = PyTuple_Size(arguments[0])) < 0)
        return NULL;
    for (at = 0; at < count; at++) {
        PyObject *records = PyObject_GetAttr(PyTuple_GET_ITEM(arguments[0], at), names[RECORDS]);
        Py_buffer batch;
        int is_plain = records != NULL && PyObject_GetBuffer(records, &batch, PyBUF_SIMPLE) == 0;

        Py_XDECREF(records);
        if (!is_plain)
            return NULL;
        is_plain = batch.len < heavy_bytes && is_one_produced(batch.buf, batch.len, ~unusual, fields) && !fields[BASE_OFFSET];
        PyBuffer_Release(&batch);
        if (!is_plain)
            break;
    }
    return PyLong_FromSsize_t(at);
}

static PyMethodDef functions[] = {
    {"admit", (PyCFunction)(void (*)(void))admit, METH_FASTCALL, admit_doc},
    {"admit_fetched", (PyCFunction)(void (*)(void))admit_fetched, METH_FASTCALL, admit_fetched_doc},
    {"index", (PyCFunction)(void (*)(void))index_records, METH_FASTCALL, index_doc},
    {"note", (PyCFunction)(void (*)(void))note, METH_FASTCALL, note_doc},
    {"plain_rows", (PyCFunction)(void (*)(void))plain_rows, METH_FASTCALL, plain_rows_doc},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.storage._appending",
    .m_doc = "The work of an append that is done for each batch, compiled; see kernels.py.",
    .m_size = 0,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__appending(void)
{
    crc32c_prepare();
    return intern_all(texts, names, NAMES) ? PyModule_Create(&definition) : NULL;
}
