/*
 * The work of an append that is done for each batch. kernels.py describes the functions and has their Python twins.
 *
 * Layer 2, optional. A function handles only the ordinary case and leaves the rest to the Python code, which is the
 * only source of errors for clients. _appending.h has everything that reads untrusted bytes, and _storing.h has the
 * steps of an append.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_storing.h"

static PyObject *new_appended(PyObject *type, PyObject *first_offset, const Fetched *run, int64_t size)
{
    PyObject *values[] = {Py_NewRef(first_offset),
                          PyLong_FromLongLong(run->next_offset - 1),
                          PyLong_FromLong(-1),
                          PyLong_FromLongLong(run->largest_ms),
                          PyLong_FromLongLong(run->records),
                          PyLong_FromLongLong(size)};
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

/* ---- Whole appends ---- */

enum { RESULT_TYPE, SEGMENT, ROOM, TABLE, BATCHES, NOW_MS, OFFSET, EPOCH, IS_CHECKED, APPEND_ARGUMENTS };

static int begin_with(Append *append, PyObject *const *arguments)
{
    *append = (Append){.segment = arguments[SEGMENT], .records = arguments[BATCHES], .now = arguments[NOW_MS]};
    return as_number(append->now, &append->now_ms) && as_number(arguments[OFFSET], &append->offset) &&
           as_number(arguments[EPOCH], &append->epoch) && begin_append(append, arguments[ROOM], arguments[TABLE]);
}

static PyObject *store(Append *append, PyObject *const *arguments, const Fetched *run)
{
    if (!begin_write(append) || !end_write(append) || !account(append))
        return NULL;
    return new_appended(arguments[RESULT_TYPE], arguments[OFFSET], run, append->bytes.len);
}

static PyObject *end_with(Append *append, PyObject *appended)
{
    end_append(append);
    return appended != NULL || PyErr_Occurred() ? appended : Py_NewRef(Py_None);
}

PyDoc_STRVAR(append_produced_doc, "append_produced(Appended, segment, room, table, batch, now_ms, offset, leader_epoch,"
                                  " is_checked) -> Appended | None");

static PyObject *append_produced(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    Append append;
    Fetched run;

    (void)module;
    if (!has_arguments(given, APPEND_ARGUMENTS))
        return NULL;
    if (!begin_with(&append, arguments) || !admits_produced(&append, arguments[IS_CHECKED] == Py_True, &run))
        return end_with(&append, NULL);
    stamp(append.bytes.buf, append.offset, append.epoch);
    return end_with(&append, store(&append, arguments, &run));
}

PyDoc_STRVAR(
    append_fetched_doc,
    "append_fetched(Appended, segment, room, table, records, now_ms, offset, leader_epoch) -> Appended | None");

static PyObject *append_fetched(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    Append append;
    Fetched run;

    (void)module;
    if (!has_arguments(given, APPEND_ARGUMENTS - 1))
        return NULL;
    if (!begin_with(&append, arguments) || !check_run(&append.bytes, append.offset, append.epoch, &run) ||
        run.records != run.next_offset - append.offset || run.largest_ms > append.room[TIMESTAMP_MAX] ||
        run.next_offset - 1 > append.room[OFFSET_MAX])
        return end_with(&append, NULL);
    return end_with(&append, store(&append, arguments, &run));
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
        is_plain =
            batch.len < heavy_bytes && is_one_produced(batch.buf, batch.len, ~unusual, fields) && !fields[BASE_OFFSET];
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
    .m_name = "raftkafka.compiled.append._appending",
    .m_doc = "The work of an append that is done for each batch, compiled; see kernels.py.",
    .m_size = 0,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__appending(void)
{
    crc32c_prepare();
    return intern_all(texts, names, NAMES) ? PyModule_Create(&definition) : NULL;
}
