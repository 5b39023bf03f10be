/*
 * Encodes, decodes and checks the records of a batch: the compiled loops of layout.py, walk.py, scanning.py and
 * copying.py.
 *
 * Layer 1, optional. Each function returns the same result as the Python code, or None for unusual input: malformed
 * bytes, numbers beyond 64 bits, unexpected types. The caller then falls back to the Python code, which does the work
 * or raises the right error. `scan`, `list_bad` and `renumber` never fall back, so that no producer can make a broker
 * run the slow code. Tests check that both implementations agree.
 *
 * Invariants: untrusted bytes are read only within [at, end), and every length is checked against the remaining bytes
 * before use. No Python code runs between the two passes of an encoder (the objects are exact lists, tuples, bytes,
 * ints and strings), so the measured size is the written size.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stdint.h>
#include <string.h>

#include "_header_numbers.h"
#include "_scan.h"

#define SECTION_BYTES_MAX INT32_MAX /* a batch's length has 31 bits */
#define FIELD_BYTES_MAX INT32_MAX
#define UNLOCKED_FROM_BYTES (64 << 10) /* a shorter pass costs less than handing over the GIL */

/* ---- Writing ---- */

/* The length of a bytes field, -1 for None, or -2 for any other type. */
static inline Py_ssize_t field_length(PyObject *field)
{
    if (field == Py_None)
        return -1;
    if (!PyBytes_CheckExact(field) || PyBytes_GET_SIZE(field) > FIELD_BYTES_MAX)
        return -2;
    return PyBytes_GET_SIZE(field);
}

static inline int64_t field_bytes(Py_ssize_t length)
{
    return varint_bytes(zigzag(length)) + (length > 0 ? length : 0);
}

static inline uint8_t *put_field(uint8_t *to, PyObject *field, Py_ssize_t length)
{
    to = put_varint(to, zigzag(length));
    if (length > 0) {
        memcpy(to, PyBytes_AS_STRING(field), (size_t)length);
        to += length;
    }
    return to;
}

static PyObject *new_section(int64_t bytes)
{
    PyObject *out;
    if (bytes > SECTION_BYTES_MAX)
        Py_RETURN_NONE;
    out = PyByteArray_FromStringAndSize(NULL, (Py_ssize_t)(HEADER_BYTES + bytes));
    if (out != NULL)
        memset(PyByteArray_AS_STRING(out), 0, HEADER_BYTES);
    return out;
}

static inline int is_plain_sequence(PyObject *given)
{
    return PyList_CheckExact(given) || PyTuple_CheckExact(given);
}

PyDoc_STRVAR(lay_out_values_doc, "lay_out_values(values) -> bytearray | None\n\n"
                                 "Room for the header, then null-keyed records of the values, all with one timestamp.");

static PyObject *lay_out_values(PyObject *module, PyObject *values)
{
    Py_ssize_t count, at;
    PyObject **items, *out;
    int64_t total = 0;
    uint8_t *to;

    (void)module;
    if (!is_plain_sequence(values))
        Py_RETURN_NONE;
    count = PySequence_Fast_GET_SIZE(values);
    items = PySequence_Fast_ITEMS(values);
    for (at = 0; at < count; at++) {
        int64_t body;
        if (!PyBytes_CheckExact(items[at]) || PyBytes_GET_SIZE(items[at]) > FIELD_BYTES_MAX)
            Py_RETURN_NONE;
        /* attributes, time delta, null key and header count take a byte each */
        body = 4 + varint_bytes(zigzag(at)) + field_bytes(PyBytes_GET_SIZE(items[at]));
        total += varint_bytes(zigzag(body)) + body;
        if (total > SECTION_BYTES_MAX)
            Py_RETURN_NONE;
    }
    out = new_section(total);
    if (out == NULL || out == Py_None)
        return out;
    to = (uint8_t *)PyByteArray_AS_STRING(out) + HEADER_BYTES;
    for (at = 0; at < count; at++) {
        Py_ssize_t length = PyBytes_GET_SIZE(items[at]);
        to = put_varint(to, zigzag(4 + varint_bytes(zigzag(at)) + field_bytes(length)));
        *to++ = 0;
        *to++ = 0;
        to = put_varint(to, zigzag(at));
        *to++ = 1;
        to = put_field(to, items[at], length);
        *to++ = 0;
    }
    return out;
}

/* The encoded size of a record's headers and their count, or -1 to fall back to Python. */
static int64_t headers_bytes(PyObject *headers)
{
    Py_ssize_t count, at;
    PyObject **items;
    int64_t total;

    if (!is_plain_sequence(headers))
        return -1;
    count = PySequence_Fast_GET_SIZE(headers);
    items = PySequence_Fast_ITEMS(headers);
    total = varint_bytes(zigzag(count));
    for (at = 0; at < count; at++) {
        Py_ssize_t name_bytes, length;
        if (!PyTuple_CheckExact(items[at]) || PyTuple_GET_SIZE(items[at]) != 2)
            return -1;
        if (!PyUnicode_CheckExact(PyTuple_GET_ITEM(items[at], 0)))
            return -1;
        if (PyUnicode_AsUTF8AndSize(PyTuple_GET_ITEM(items[at], 0), &name_bytes) == NULL) {
            PyErr_Clear();
            return -1;
        }
        length = field_length(PyTuple_GET_ITEM(items[at], 1));
        if (length < -1 || name_bytes > FIELD_BYTES_MAX)
            return -1;
        total += field_bytes(name_bytes) + field_bytes(length);
        if (total > SECTION_BYTES_MAX)
            return -1;
    }
    return total;
}

static uint8_t *put_headers(uint8_t *to, PyObject *headers)
{
    Py_ssize_t count = PySequence_Fast_GET_SIZE(headers), at;
    PyObject **items = PySequence_Fast_ITEMS(headers);

    to = put_varint(to, zigzag(count));
    for (at = 0; at < count; at++) {
        Py_ssize_t name_bytes;
        PyObject *content = PyTuple_GET_ITEM(items[at], 1);
        /* This cannot fail: the first pass cached the UTF-8 form. */
        const char *name = PyUnicode_AsUTF8AndSize(PyTuple_GET_ITEM(items[at], 0), &name_bytes);
        to = put_varint(to, zigzag(name_bytes));
        memcpy(to, name, (size_t)name_bytes);
        to += name_bytes;
        to = put_field(to, content, field_length(content));
    }
    return to;
}

/* Computes a record's body size and time delta. Returns false to fall back to Python. */
static int measure(PyObject *record, Py_ssize_t offset_delta, int64_t base, int64_t *body, int64_t *time_delta)
{
    Py_ssize_t key, value;
    int64_t headers;
    long long time;
    int overflow;

    if (!PyTuple_CheckExact(record) || PyTuple_GET_SIZE(record) != 4 || !PyLong_CheckExact(PyTuple_GET_ITEM(record, 2)))
        return 0;
    time = PyLong_AsLongLongAndOverflow(PyTuple_GET_ITEM(record, 2), &overflow);
    if (overflow || __builtin_sub_overflow((int64_t)time, base, time_delta))
        return 0;
    key = field_length(PyTuple_GET_ITEM(record, 0));
    value = field_length(PyTuple_GET_ITEM(record, 1));
    if (key < -1 || value < -1)
        return 0;
    headers = headers_bytes(PyTuple_GET_ITEM(record, 3));
    if (headers < 0)
        return 0;
    *body = 1 + varint_bytes(zigzag(*time_delta)) + varint_bytes(zigzag(offset_delta)) + field_bytes(key) +
            field_bytes(value) + headers;
    return *body <= SECTION_BYTES_MAX;
}

PyDoc_STRVAR(
    lay_out_records_doc,
    "lay_out_records(records) -> tuple[bytearray, int, int] | None\n\n"
    "Room for the header, then the records (key, value, timestamp_ms, headers); the first and the largest time.");

static PyObject *lay_out_records(PyObject *module, PyObject *records)
{
    Py_ssize_t count, at;
    PyObject **items, *out;
    int64_t total = 0, base, newest;
    uint8_t *to;
    int overflow;

    (void)module;
    if (!is_plain_sequence(records) || PySequence_Fast_GET_SIZE(records) == 0)
        Py_RETURN_NONE;
    count = PySequence_Fast_GET_SIZE(records);
    items = PySequence_Fast_ITEMS(records);
    if (!PyTuple_CheckExact(items[0]) || PyTuple_GET_SIZE(items[0]) != 4 ||
        !PyLong_CheckExact(PyTuple_GET_ITEM(items[0], 2)))
        Py_RETURN_NONE;
    base = newest = PyLong_AsLongLongAndOverflow(PyTuple_GET_ITEM(items[0], 2), &overflow);
    if (overflow)
        Py_RETURN_NONE;
    for (at = 0; at < count; at++) {
        int64_t body, time_delta;
        if (!measure(items[at], at, base, &body, &time_delta))
            Py_RETURN_NONE;
        if (base + time_delta > newest)
            newest = base + time_delta;
        total += varint_bytes(zigzag(body)) + body;
        if (total > SECTION_BYTES_MAX)
            Py_RETURN_NONE;
    }
    out = new_section(total);
    if (out == NULL || out == Py_None)
        return out;
    to = (uint8_t *)PyByteArray_AS_STRING(out) + HEADER_BYTES;
    for (at = 0; at < count; at++) {
        int64_t body, time_delta;
        PyObject *key = PyTuple_GET_ITEM(items[at], 0), *value = PyTuple_GET_ITEM(items[at], 1);
        measure(items[at], at, base, &body, &time_delta);
        to = put_varint(to, zigzag(body));
        *to++ = 0;
        to = put_varint(to, zigzag(time_delta));
        to = put_varint(to, zigzag(at));
        to = put_field(to, key, field_length(key));
        to = put_field(to, value, field_length(value));
        to = put_headers(to, PyTuple_GET_ITEM(items[at], 3));
    }
    return Py_BuildValue("(NLL)", out, (long long)base, (long long)newest);
}

/* ---- Reading ---- */

/* Returns bytes, None for a negative length, or NULL without an exception to fall back to Python. */
static inline PyObject *get_field(const uint8_t **from, const uint8_t *stop)
{
    int64_t length;
    PyObject *field;

    if (!get_varint(from, stop, 5, &length))
        return NULL;
    if (length < 0)
        return Py_NewRef(Py_None);
    if (length > stop - *from)
        return NULL;
    field = PyBytes_FromStringAndSize((const char *)*from, (Py_ssize_t)length);
    *from += length;
    return field;
}

static inline int skip_field(const uint8_t **from, const uint8_t *stop)
{
    int64_t length;

    if (!get_varint(from, stop, 5, &length))
        return 0;
    if (length > 0) {
        if (length > stop - *from)
            return 0;
        *from += length;
    }
    return 1;
}

/* Returns a tuple of (str, bytes | None), or NULL like get_field. */
static PyObject *get_headers(const uint8_t **from, const uint8_t *stop, PyObject *none)
{
    int64_t count, at;
    PyObject *headers;

    if (!get_varint(from, stop, 5, &count) || count < 0 || count > (stop - *from) / 2)
        return NULL;
    if (count == 0)
        return Py_NewRef(none);
    headers = PyTuple_New((Py_ssize_t)count);
    for (at = 0; headers != NULL && at < count; at++) {
        int64_t length;
        PyObject *name = NULL, *content = NULL, *pair = NULL;
        if (get_varint(from, stop, 5, &length) && length >= 0 && length <= stop - *from) {
            name = PyUnicode_DecodeUTF8((const char *)*from, (Py_ssize_t)length, "replace");
            *from += length;
        }
        if (name != NULL)
            content = get_field(from, stop);
        if (content != NULL)
            pair = PyTuple_Pack(2, name, content);
        Py_XDECREF(name);
        Py_XDECREF(content);
        if (pair == NULL)
            Py_CLEAR(headers);
        else
            PyTuple_SET_ITEM(headers, (Py_ssize_t)at, pair);
    }
    return headers;
}

typedef struct {
    const uint8_t *at, *end;
    int64_t last_delta, previous;
    int is_full; /* every offset has a record, so the position of a record gives its offset */
} Reader;

/* Reads the time delta and offset delta of the next record, and sets *stop to its end. */
static inline int next_record(Reader *reader, const uint8_t **stop, int64_t *time_delta, int64_t *offset_delta)
{
    int64_t length;

    if (!get_varint(&reader->at, reader->end, 5, &length) || length < RECORD_BYTES_MIN - 1 ||
        length > reader->end - reader->at)
        return 0;
    *stop = reader->at + length;
    reader->at++; /* the attributes: unused */
    if (!get_varint(&reader->at, *stop, 10, time_delta) || !get_varint(&reader->at, *stop, 5, offset_delta))
        return 0;
    if (reader->is_full)
        *offset_delta = reader->previous + 1;
    else if (*offset_delta <= reader->previous || *offset_delta > reader->last_delta)
        return 0;
    reader->previous = *offset_delta;
    return 1;
}

/* Positions the reader at the first record. Returns false if the section is too small for `count` records. */
static int begin(Reader *reader, const Py_buffer *section, Py_ssize_t at, Py_ssize_t end, Py_ssize_t count,
                 long long last_delta)
{
    if (at < 0 || end < at || end > section->len || count < 0 || count > (end - at) / RECORD_BYTES_MIN)
        return 0;
    reader->at = (const uint8_t *)section->buf + at;
    reader->end = (const uint8_t *)section->buf + end;
    reader->last_delta = last_delta;
    reader->previous = -1;
    reader->is_full = count > last_delta;
    return 1;
}

/* Returns the list if it is complete, else None. Only a lack of memory raises an exception, never malformed input. */
static PyObject *finish(PyObject *list, int whole)
{
    if (whole)
        return list;
    Py_XDECREF(list);
    if (PyErr_Occurred())
        return NULL;
    Py_RETURN_NONE;
}

PyDoc_STRVAR(read_values_doc, "read_values(section, at, end, count, last_delta) -> list[bytes | None] | None");

static PyObject *read_values(PyObject *module, PyObject *arguments)
{
    Py_buffer section;
    Py_ssize_t at, end, count, number;
    long long last_delta;
    PyObject *values = NULL, *headers, *none = NULL;
    Reader reader;
    int whole = 0;

    (void)module;
    if (!PyArg_ParseTuple(arguments, "y*nnnL", &section, &at, &end, &count, &last_delta))
        return NULL;
    if (begin(&reader, &section, at, end, count, last_delta) && (none = PyTuple_New(0)) != NULL &&
        (values = PyList_New(count)) != NULL) {
        for (number = 0; number < count; number++) {
            const uint8_t *stop;
            int64_t time_delta, offset_delta;
            PyObject *value;
            if (!next_record(&reader, &stop, &time_delta, &offset_delta) || !skip_field(&reader.at, stop) ||
                (value = get_field(&reader.at, stop)) == NULL)
                break;
            PyList_SET_ITEM(values, number, value);
            if (reader.at < stop && *reader.at == 0)
                reader.at++;
            else if ((headers = get_headers(&reader.at, stop, none)) != NULL)
                Py_DECREF(headers); /* decoded only to validate them */
            else
                break;
            if (reader.at != stop)
                break;
        }
        whole = number == count && reader.at == reader.end;
    }
    Py_XDECREF(none);
    PyBuffer_Release(&section);
    return finish(values, whole);
}

PyDoc_STRVAR(read_records_doc,
             "read_records(section, at, end, count, last_delta, base_offset, base_timestamp, append_time, record_type)"
             " -> list[Record] | None\n\n"
             "`append_time` None, or the time of all records; `record_type` is a tuple type with five fields.");

static PyObject *read_records(PyObject *module, PyObject *arguments)
{
    Py_buffer section;
    Py_ssize_t at, end, count, number;
    long long last_delta, base_offset, base_timestamp;
    PyObject *append_time, *records = NULL, *none = NULL, *time = NULL;
    PyTypeObject *type;
    int64_t timed = 0;
    Reader reader;
    int whole = 0;

    (void)module;
    if (!PyArg_ParseTuple(arguments, "y*nnnLLLOO!", &section, &at, &end, &count, &last_delta, &base_offset,
                          &base_timestamp, &append_time, &PyType_Type, &type))
        return NULL;
    if (!PyType_IsSubtype(type, &PyTuple_Type)) {
        PyBuffer_Release(&section);
        PyErr_SetString(PyExc_TypeError, "record_type is no tuple type");
        return NULL;
    }
    if (append_time != Py_None)
        time = Py_NewRef(append_time);
    if (begin(&reader, &section, at, end, count, last_delta) && (none = PyTuple_New(0)) != NULL &&
        (records = PyList_New(count)) != NULL) {
        for (number = 0; number < count; number++) {
            const uint8_t *stop;
            int64_t time_delta, offset_delta, offset, timestamp;
            PyObject *record;
            if (!next_record(&reader, &stop, &time_delta, &offset_delta) ||
                __builtin_add_overflow((int64_t)base_offset, offset_delta, &offset))
                break;
            if (append_time == Py_None && (time == NULL || timed != time_delta)) {
                if (__builtin_add_overflow((int64_t)base_timestamp, time_delta, &timestamp))
                    break;
                Py_XDECREF(time);
                if ((time = PyLong_FromLongLong(timestamp)) == NULL)
                    break;
                timed = time_delta;
            }
            if ((record = type->tp_alloc(type, 5)) == NULL)
                break;
            ((PyTupleObject *)record)->ob_hash = -1; /* not computed yet; tp_alloc leaves 0, which is a valid hash */
            PyList_SET_ITEM(records, number, record);
            PyTuple_SET_ITEM(record, 0, PyLong_FromLongLong(offset));
            PyTuple_SET_ITEM(record, 1, Py_NewRef(time));
            PyTuple_SET_ITEM(record, 2, get_field(&reader.at, stop));
            if (PyTuple_GET_ITEM(record, 0) == NULL || PyTuple_GET_ITEM(record, 2) == NULL)
                break;
            PyTuple_SET_ITEM(record, 3, get_field(&reader.at, stop));
            if (PyTuple_GET_ITEM(record, 3) == NULL)
                break;
            PyTuple_SET_ITEM(record, 4, get_headers(&reader.at, stop, none));
            if (PyTuple_GET_ITEM(record, 4) == NULL || reader.at != stop)
                break;
        }
        whole = number == count && reader.at == reader.end;
    }
    Py_XDECREF(time);
    Py_XDECREF(none);
    PyBuffer_Release(&section);
    return finish(records, whole);
}

/* ---- Checking: no Python object is touched, so that large sections are checked without the GIL ---- */

static PyObject *scan_result(const Scan *found)
{
    Py_ssize_t count = found->count < NAMED_MAX ? (Py_ssize_t)found->count : NAMED_MAX, at;
    PyObject *named = PyTuple_New(count);

    for (at = 0; named != NULL && at < count; at++) {
        PyObject *pair = Py_BuildValue("(LL)", (long long)found->indexes[at], (long long)found->times_ms[at]);
        if (pair == NULL)
            Py_CLEAR(named);
        else
            PyTuple_SET_ITEM(named, at, pair);
    }
    if (named == NULL)
        return NULL;
    return Py_BuildValue("(LLLN)", (long long)found->flaw, (long long)found->largest_ms, (long long)found->count,
                         named);
}

static inline PyThreadState *unlock_for(const Py_buffer *section)
{
    return section->len >= UNLOCKED_FROM_BYTES ? PyEval_SaveThread() : NULL;
}

static inline void relock(PyThreadState *unlocked)
{
    if (unlocked != NULL)
        PyEval_RestoreThread(unlocked);
}

/* Takes a buffer and then `count` integers. Returns false with an exception set. */
static int parse_bytes_and_numbers(PyObject *const *arguments, Py_ssize_t given, Py_buffer *bytes, int64_t *numbers,
                                   int count)
{
    int at;

    if (given != count + 1) {
        PyErr_Format(PyExc_TypeError, "expected %d arguments, got %zd", count + 1, given);
        return 0;
    }
    for (at = 0; at < count; at++)
        if ((numbers[at] = PyLong_AsLongLong(arguments[at + 1])) == -1 && PyErr_Occurred())
            return 0;
    return PyObject_GetBuffer(arguments[0], bytes, PyBUF_SIMPLE) == 0;
}

PyDoc_STRVAR(scan_doc, "scan(section, count, last_delta, base_ms, earliest_ms, latest_ms, needs_keys)"
                       " -> (flaw, largest_ms, count, named)");

static PyObject *scan(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    int64_t numbers[6];
    Py_buffer section;
    PyThreadState *unlocked;
    Expected expected;
    Scan found;

    (void)module;
    if (!parse_bytes_and_numbers(arguments, given, &section, numbers, 6))
        return NULL;
    expected = (Expected){numbers[0], numbers[1], numbers[2], numbers[3], numbers[4], numbers[5]};
    unlocked = unlock_for(&section);
    found = scan_section(section.buf, (const uint8_t *)section.buf + section.len, &expected);
    relock(unlocked);
    PyBuffer_Release(&section);
    return scan_result(&found);
}

PyDoc_STRVAR(list_bad_doc, "list_bad(section, count, base_ms, earliest_ms, latest_ms, needs_keys, lists_all, named_max,"
                           " explained_max) -> (count, indexes, keyless, times_ms)");

static PyObject *list_bad(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    int64_t numbers[8];
    Py_buffer section;
    Expected expected;
    Listing listing;
    PyObject *result;

    (void)module;
    if (!parse_bytes_and_numbers(arguments, given, &section, numbers, 8))
        return NULL;
    expected = (Expected){numbers[0], 0, numbers[1], numbers[2], numbers[3], numbers[4]};
    /* A section has fewer records than bytes. */
    listing.named_max = Py_MAX(0, Py_MIN(numbers[6], section.len));
    listing.explained_max = Py_MAX(0, Py_MIN(numbers[7], section.len));
    listing.indexes = PyMem_New(int32_t, listing.named_max);
    listing.keyless = PyMem_New(uint8_t, listing.explained_max);
    listing.times_ms = PyMem_New(int64_t, listing.explained_max);
    if (listing.indexes == NULL || listing.keyless == NULL || listing.times_ms == NULL) {
        result = PyErr_NoMemory();
    } else {
        const uint8_t *start = section.buf;
        PyThreadState *unlocked = unlock_for(&section);
        int64_t count = list_section(start, start + section.len, &expected, numbers[5] != 0, &listing);
        Py_ssize_t named = Py_MIN(count, listing.named_max), explained = Py_MIN(count, listing.explained_max);
        relock(unlocked);
        result = Py_BuildValue("(Ly#y#y#)", (long long)count, (const char *)listing.indexes, named * 4,
                               (const char *)listing.keyless, explained, (const char *)listing.times_ms, explained * 8);
    }
    PyMem_Free(listing.indexes);
    PyMem_Free(listing.keyless);
    PyMem_Free(listing.times_ms);
    PyBuffer_Release(&section);
    return result;
}

/* Returns the size of the renumbered records, or -1 if one is malformed or they exceed `room`. Writes them unless `to`
 * is NULL. */
static int64_t put_renumbered(const uint8_t *at, const uint8_t *end, uint8_t *to, int64_t room)
{
    int64_t index, total = 0;
    Outline record;

    for (index = 0; at < end; index++, at = record.stop) {
        int64_t before, after, body;
        if (!outline(at, end, &record))
            return -1;
        before = record.delta_at - record.body;
        after = record.stop - record.key_at;
        body = before + varint_bytes(zigzag(index)) + after;
        total += varint_bytes(zigzag(body)) + body;
        if (total > room)
            return -1;
        if (to != NULL) {
            to = put_varint(to, zigzag(body));
            memcpy(to, record.body, (size_t)before);
            to = put_varint(to + before, zigzag(index));
            memcpy(to, record.key_at, (size_t)after);
            to += after;
        }
    }
    return total;
}

PyDoc_STRVAR(renumber_doc, "renumber(section) -> bytes\n\nThe records with the offset deltas 0, 1, 2 and so on.");

static PyObject *renumber(PyObject *module, PyObject *given)
{
    Py_buffer section;
    PyThreadState *unlocked;
    PyObject *out = NULL;
    const uint8_t *start;
    int64_t size, written = -1;

    (void)module;
    if (PyObject_GetBuffer(given, &section, PyBUF_SIMPLE) < 0)
        return NULL;
    start = section.buf;
    unlocked = unlock_for(&section);
    size = put_renumbered(start, start + section.len, NULL, PY_SSIZE_T_MAX);
    relock(unlocked);
    if (size >= 0 && (out = PyBytes_FromStringAndSize(NULL, (Py_ssize_t)size)) != NULL) {
        uint8_t *to = (uint8_t *)PyBytes_AS_STRING(out);
        /* This pass checks every length again, because another thread may have changed the section. */
        unlocked = unlock_for(&section);
        written = put_renumbered(start, start + section.len, to, size);
        relock(unlocked);
    }
    PyBuffer_Release(&section);
    if (size < 0 || (out != NULL && written != size)) {
        Py_CLEAR(out);
        PyErr_SetString(PyExc_ValueError, "a malformed record");
    }
    return out;
}

PyDoc_STRVAR(header_numbers_doc, "header_numbers(section, name, digits, /)\n--\n\n"
                                 "See due_times.header_numbers_in_python.");

static PyObject *header_numbers(PyObject *module, PyObject *arguments)
{
    Py_buffer section;
    const char *name;
    Py_ssize_t name_size, digits, most;
    int64_t *numbers = NULL;
    PyObject *result = NULL;

    (void)module;
    if (!PyArg_ParseTuple(arguments, "y*y#n", &section, &name, &name_size, &digits))
        return NULL;
    if (digits < 1 || digits > DIGITS_MAX) {
        PyErr_SetString(PyExc_ValueError, "a number has 1 to 18 digits");
    } else if ((numbers = PyMem_New(int64_t, 3 * (most = section.len / (name_size + digits)))) == NULL) {
        PyErr_NoMemory();
    } else {
        const Field records = {section.buf, section.len}, header = {(const uint8_t *)name, name_size};
        PyThreadState *unlocked = unlock_for(&section);
        Py_ssize_t count = list_numbers(records, header, digits, most, numbers, numbers + most);
        relock(unlocked);
        result = Py_BuildValue("(y#y#)", (const char *)numbers, count * 8, (const char *)(numbers + most), count * 16);
    }
    PyMem_Free(numbers);
    PyBuffer_Release(&section);
    return result;
}

/* ---- Copying ---- */

PyDoc_STRVAR(stamp_epochs_doc, "stamp_epochs(records, leader_epoch, span, bytes_max, batches_max, /)\n--\n\n"
                               "See copying.stamp_epochs_in_python.");

static PyObject *stamp_epochs(PyObject *module, PyObject *arguments)
{
    enum { EPOCH_AT = 12, FORMAT_AT = 16, LENGTH_MIN = 49 };
    Py_buffer records;
    Py_ssize_t at = 0, bytes_max, batches_left;
    long long span;
    int64_t first = 0;
    int epoch;

    (void)module;
    if (!PyArg_ParseTuple(arguments, "w*iLnn", &records, &epoch, &span, &bytes_max, &batches_left))
        return NULL;
    for (; batches_left > 0 && span > 0 && at < bytes_max && records.len - at > FORMAT_AT; batches_left--) {
        uint8_t *batch = (uint8_t *)records.buf + at;
        int64_t offset = big_endian_64(batch);
        int32_t length = (int32_t)big_endian_32(batch + 8);

        if (at == 0)
            first = offset;
        if (length < LENGTH_MIN || length > records.len - at - EPOCH_AT || (int8_t)batch[FORMAT_AT] < 2 ||
            offset < first || (uint64_t)offset - (uint64_t)first >= (uint64_t)span)
            break;
        for (int byte = 0; byte < 4; byte++)
            batch[EPOCH_AT + byte] = (uint8_t)((uint32_t)epoch >> (24 - 8 * byte));
        at += EPOCH_AT + (Py_ssize_t)length;
    }
    PyBuffer_Release(&records);
    return PyLong_FromSsize_t(at);
}

static PyMethodDef functions[] = {
    {"lay_out_values", lay_out_values, METH_O, lay_out_values_doc},
    {"lay_out_records", lay_out_records, METH_O, lay_out_records_doc},
    {"read_values", read_values, METH_VARARGS, read_values_doc},
    {"read_records", read_records, METH_VARARGS, read_records_doc},
    {"scan", (PyCFunction)(void (*)(void))scan, METH_FASTCALL, scan_doc},
    {"header_numbers", header_numbers, METH_VARARGS, header_numbers_doc},
    {"list_bad", (PyCFunction)(void (*)(void))list_bad, METH_FASTCALL, list_bad_doc},
    {"renumber", renumber, METH_O, renumber_doc},
    {"stamp_epochs", stamp_epochs, METH_VARARGS, stamp_epochs_doc},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.records._codec",
    .m_doc = "The loops of the record codec, compiled; see layout.py, walk.py and scanning.py for what they do.",
    .m_size = 0,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__codec(void)
{
    return PyModule_Create(&definition);
}
