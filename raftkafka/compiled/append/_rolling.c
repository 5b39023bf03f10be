/* Encodes the snapshot that a roll writes. `rolling.py` has the reference. The input is the process's own state. */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include <stdint.h>
#include <string.h>

#define ROW_BYTES 46

/* HEAD and WRITTEN of replica/producer_entry.py. Neither has padding. */
typedef struct {
    int32_t epoch, marked_by;
    int64_t open_from, marked_ms;
} Head;

typedef struct {
    int32_t base_sequence, last_sequence;
    int64_t base_offset, last_offset, timestamp_ms;
} Written;

static inline uint8_t *put16(uint8_t *at, uint64_t value)
{
    at[0] = (uint8_t)(value >> 8);
    at[1] = (uint8_t)value;
    return at + 2;
}

static inline uint8_t *put32(uint8_t *at, uint64_t value)
{
    return put16(put16(at, value >> 16), value);
}

static inline uint8_t *put64(uint8_t *at, uint64_t value)
{
    return put32(put32(at, value >> 32), value);
}

/* The number of batches in a packed entry, or -1. */
static Py_ssize_t batches_in(PyObject *entry)
{
    Py_ssize_t size = PyBytes_Check(entry) ? PyBytes_GET_SIZE(entry) - (Py_ssize_t)sizeof(Head) : -1;

    return size < 0 || size % (Py_ssize_t)sizeof(Written) ? -1 : size / (Py_ssize_t)sizeof(Written);
}

static uint8_t *put_rows(uint8_t *out, int64_t producer_id, const char *entry, Py_ssize_t batches)
{
    Head head;
    Written batch = {-1, -1, -1, -1, -1};
    Py_ssize_t at = 0;

    memcpy(&head, entry, sizeof head);
    batch.timestamp_ms = head.marked_ms;
    do {
        if (batches)
            memcpy(&batch, entry + sizeof head + (size_t)at * sizeof batch, sizeof batch);
        out = put64(out, (uint64_t)producer_id);
        out = put16(out, (uint64_t)head.epoch);
        out = put32(out, (uint64_t)batch.last_sequence);
        out = put64(out, (uint64_t)batch.last_offset);
        out = put32(out, (uint64_t)batch.last_offset - (uint64_t)batch.base_offset);
        out = put64(out, (uint64_t)batch.timestamp_ms);
        out = put32(out, (uint64_t)head.marked_by);
        out = put64(out, (uint64_t)head.open_from);
    } while (++at < batches);
    return out;
}

/* No Python code runs between the two passes, so the dictionary stays the same. */
static PyObject *snapshot_rows(PyObject *module, PyObject *packed)
{
    PyObject *key, *entry, *rows;
    Py_ssize_t at = 0, count = 0, batches;
    uint8_t *out;

    (void)module;
    if (!PyDict_Check(packed))
        return PyErr_Format(PyExc_TypeError, "expected a dict");
    while (PyDict_Next(packed, &at, &key, &entry)) {
        if (!PyLong_Check(key) || (batches = batches_in(entry)) < 0)
            return PyErr_Format(PyExc_ValueError, "expected producer ids and packed entries");
        if (PyLong_AsLongLong(key) == -1 && PyErr_Occurred())
            return NULL;
        count += batches ? batches : 1;
    }
    if ((rows = PyBytes_FromStringAndSize(NULL, count * ROW_BYTES)) == NULL)
        return NULL;
    out = (uint8_t *)PyBytes_AS_STRING(rows);
    for (at = 0; PyDict_Next(packed, &at, &key, &entry);)
        out = put_rows(out, PyLong_AsLongLong(key), PyBytes_AS_STRING(entry), batches_in(entry));
    return rows;
}

static PyMethodDef functions[] = {
    {"snapshot_rows", snapshot_rows, METH_O, "snapshot_rows(packed) -> bytes"},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.append._rolling",
    .m_doc = "The loops of rolling.py, compiled.",
    .m_size = -1,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__rolling(void)
{
    return PyModule_Create(&definition);
}
