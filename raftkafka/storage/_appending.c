/*
 * The work of an append that is done for each batch. kernels.py describes the functions and has their Python twins.
 *
 * Layer 2, optional. A function handles only the ordinary case and leaves the rest to the Python code, which is the
 * only source of errors for clients. _appending.h has everything that reads untrusted bytes, and _accounting.h changes
 * the segment and the producer table.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <unistd.h>

#include "_accounting.h"

#define UNLOCKED_FROM_BYTES (64 << 10) /* a shorter pass costs less than handing over the GIL */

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

static int check_run(const Py_buffer *records, int64_t offset, int64_t epoch, Fetched *run)
{
    PyThreadState *unlocked = unlock_for(records);
    int is_valid;

    *run = (Fetched){offset, epoch, 0, -1};
    is_valid = continues_log(records->buf, records->len, run);
    relock(unlocked);
    return is_valid;
}

PyDoc_STRVAR(admit_fetched_doc, "admit_fetched(Appended, records, offset, leader_epoch) -> Appended | None");

static PyObject *admit_fetched(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    int64_t offset, epoch;
    PyObject *appended;
    Py_buffer records;
    Fetched run;

    (void)module;
    if (!has_arguments(given, 4) || !as_number(arguments[2], &offset) || !as_number(arguments[3], &epoch) ||
        PyObject_GetBuffer(arguments[1], &records, PyBUF_SIMPLE) < 0)
        return NULL;
    appended = check_run(&records, offset, epoch, &run) ? new_appended(arguments[0], arguments[2], &run, records.len)
                                                        : Py_NewRef(Py_None);
    PyBuffer_Release(&records);
    return appended;
}

PyDoc_STRVAR(index_doc, "index(segment, records) -> None");

static PyObject *index_records(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    Py_buffer records;
    int64_t size;
    int is_done;

    (void)module;
    if (!has_arguments(given, 2) || !get_number(arguments[0], &names[SIZE], &size) ||
        PyObject_GetBuffer(arguments[1], &records, PyBUF_SIMPLE) < 0)
        return NULL;
    is_done = index_batches(arguments[0], size, records.buf, records.len);
    PyBuffer_Release(&records);
    return is_done ? Py_NewRef(Py_None) : NULL;
}

PyDoc_STRVAR(note_doc, "note(table, records) -> int");

static PyObject *note(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    int64_t end, left = -1;
    Py_buffer records;
    Table table;

    (void)module;
    if (!has_arguments(given, 2) || PyObject_GetBuffer(arguments[1], &records, PyBUF_SIMPLE) < 0)
        return NULL;
    if (open_table(arguments[0], &table) && get_number(arguments[0], &names[END], &end))
        left = note_batches(&table, end, records.buf, records.len);
    close_table(&table);
    PyBuffer_Release(&records);
    return left < 0 ? NULL : PyLong_FromLongLong(left);
}

/* ---- Whole appends. False without an exception leaves the append to the Python code. ---- */

enum { RESULT_TYPE, SEGMENT, ROOM, TABLE, BATCHES, NOW_MS, OFFSET, EPOCH, IS_CHECKED, APPEND_ARGUMENTS };
enum { SEGMENT_MAX_BYTES, TIMESTAMP_MAX, OFFSET_MAX, BATCH_MAX_BYTES, BEFORE_MAX_MS, AFTER_MAX_MS, NEEDS_KEYS, ROOM_FIELDS };

static int is_sound(const Py_buffer *batch, const int64_t *room, int64_t now_ms, int64_t *fields)
{
    Limits limits = {room[BATCH_MAX_BYTES], now_ms, room[BEFORE_MAX_MS], room[AFTER_MAX_MS], room[NEEDS_KEYS]};
    PyThreadState *unlocked = unlock_for(batch);
    int sound = is_storable(batch->buf, batch->len, &limits, fields);

    relock(unlocked);
    return sound;
}

/* Writes at the end of a file of `size` bytes. The file itself completes a write that does not succeed at once. */
static int write_file(PyObject *file, int64_t size, PyObject *records, const Py_buffer *bytes)
{
    PyObject *call[] = {file, records, NULL}, *result = NULL;
    int64_t descriptor, written = -1;
    int is_written;

    if (!get_number(file, &names[DESCRIPTOR], &descriptor))
        return 0;
    if (descriptor >= 0) {
        PyThreadState *unlocked = unlock_for(bytes);
        written = write((int)descriptor, bytes->buf, (size_t)bytes->len);
        relock(unlocked);
    }
    if (written == bytes->len)
        return set_number(file, &names[SIZE], size + written);
    if ((call[2] = PyLong_FromLongLong(Py_MAX(written, 0))) != NULL)
        result = PyObject_VectorcallMethod(names[APPEND_REST].text, call, 3, NULL);
    is_written = result != NULL;
    Py_XDECREF(call[2]);
    Py_XDECREF(result);
    return is_written;
}

/* The arguments of an append, and the state that it starts from. */
typedef struct {
    PyObject *const *arguments;
    int64_t room[ROOM_FIELDS], size, now_ms, offset, epoch;
    Py_buffer bytes;
    PyObject *file;
    Table table;
} Append;

/* Whether the bytes fit the room, and the segment's file is open and has the expected size. */
static int begin_append(Append *append)
{
    PyObject *const *arguments = append->arguments;
    int64_t file_size;

    if (!PyBytes_Check(arguments[ROOM]) || PyBytes_GET_SIZE(arguments[ROOM]) != sizeof(append->room)) {
        PyErr_SetString(PyExc_TypeError, "expected a packed room");
        return 0;
    }
    memcpy(append->room, PyBytes_AS_STRING(arguments[ROOM]), sizeof(append->room));
    return as_number(arguments[NOW_MS], &append->now_ms) && as_number(arguments[OFFSET], &append->offset) &&
           as_number(arguments[EPOCH], &append->epoch) && get_number(arguments[SEGMENT], &names[SIZE], &append->size) &&
           PyObject_GetBuffer(arguments[BATCHES], &append->bytes, PyBUF_SIMPLE) == 0 &&
           append->bytes.len <= append->room[SEGMENT_MAX_BYTES] - append->size &&
           (append->file = get_attribute(arguments[SEGMENT], &names[SEGMENT_FILE])) != NULL && append->file != Py_None &&
           get_number(append->file, &names[SIZE], &file_size) && file_size == append->size &&
           open_table(arguments[TABLE], &append->table);
}

/* Writes, indexes and notes checked batches. Nothing has changed before the write, so a failed one changes nothing. */
static PyObject *store(Append *append, const Fetched *run)
{
    PyObject *const *arguments = append->arguments;
    const Py_buffer *bytes = &append->bytes;

    if (!write_file(append->file, append->size, arguments[BATCHES], bytes) ||
        !set_attribute(arguments[SEGMENT], &names[LAST_APPEND], arguments[NOW_MS]) ||
        !index_batches(arguments[SEGMENT], append->size, bytes->buf, bytes->len) ||
        note_batches(&append->table, append->offset, bytes->buf, bytes->len) < 0)
        return NULL;
    return new_appended(arguments[RESULT_TYPE], arguments[OFFSET], run, bytes->len);
}

static PyObject *end_append(Append *append, PyObject *appended)
{
    close_table(&append->table);
    Py_XDECREF(append->file);
    PyBuffer_Release(&append->bytes);
    return appended != NULL || PyErr_Occurred() ? appended : Py_NewRef(Py_None);
}

PyDoc_STRVAR(append_produced_doc, "append_produced(Appended, segment, room, table, batch, now_ms, offset, leader_epoch,"
                                  " is_checked) -> Appended | None");

static PyObject *append_produced(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    Append append = {.arguments = arguments};
    const Py_buffer *batch = &append.bytes;
    const int64_t *room = append.room;
    int64_t fields[HEADER_FIELDS];
    int is_checked;

    (void)module;
    if (!has_arguments(given, APPEND_ARGUMENTS))
        return NULL;
    is_checked = arguments[IS_CHECKED] == Py_True;
    if (!begin_append(&append) || batch->readonly || batch->len > room[BATCH_MAX_BYTES] ||
        !is_one_produced(batch->buf, batch->len, TRANSACTIONAL | (is_checked ? COMPRESSION_MASK : 0), fields) ||
        fields[LARGEST_TIME] > room[TIMESTAMP_MAX] || fields[LAST_DELTA] > room[OFFSET_MAX] - append.offset ||
        !is_in_sequence(&append.table, fields) || !(is_checked || is_sound(batch, room, append.now_ms, fields)))
        return end_append(&append, NULL);
    stamp(batch->buf, append.offset, append.epoch);
    return end_append(&append, store(&append, &(Fetched){append.offset + fields[COUNT], append.epoch, fields[COUNT],
                                                         Py_MAX(fields[LARGEST_TIME], -1)}));
}

PyDoc_STRVAR(append_fetched_doc,
             "append_fetched(Appended, segment, room, table, records, now_ms, offset, leader_epoch) -> Appended | None");

static PyObject *append_fetched(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    Append append = {.arguments = arguments};
    Fetched run;

    (void)module;
    if (!has_arguments(given, APPEND_ARGUMENTS - 1))
        return NULL;
    if (!begin_append(&append) || !check_run(&append.bytes, append.offset, append.epoch, &run) ||
        run.records != run.next_offset - append.offset || run.largest_ms > append.room[TIMESTAMP_MAX] ||
        run.next_offset - 1 > append.room[OFFSET_MAX])
        return end_append(&append, NULL);
    return end_append(&append, store(&append, &run));
}

/* ---- Sorting out the rows of a request ---- */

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
        PyObject *records = get_attribute(PyTuple_GET_ITEM(arguments[0], at), &names[RECORDS]);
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
    {"append_produced", (PyCFunction)(void (*)(void))append_produced, METH_FASTCALL, append_produced_doc},
    {"append_fetched", (PyCFunction)(void (*)(void))append_fetched, METH_FASTCALL, append_fetched_doc},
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
