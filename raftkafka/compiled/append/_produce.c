/*
 * Decodes an ordinary Produce request and encodes a response without errors: the compiled twins of produce.py.
 *
 * Layer 2, optional. Each function returns what the Python code returns, or None for anything unusual. The caller then
 * runs the Python code, which is the only source of errors. _produce.h has everything that reads untrusted bytes.
 * Inside this file, NULL or false without an exception means "unusual".
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <string.h>

#include "../values/_objects.h"
#include "_produce.h"

#define ELEMENTS_MAX 5000 /* this code cannot pause, so it leaves larger requests to the Python code */

enum {
    TOPIC_ID,
    PARTITION,
    LEADER_EPOCH,
    RECORDS,
    ACKS,
    TIMEOUT_MS,
    PARTITIONS,
    TRANSACTIONAL_ID,
    ADDS_PARTITIONS,
    TOPIC_NAME,
    ERROR_CODE,
    BASE_OFFSET,
    APPEND_TIME,
    LOG_START_OFFSET,
    THROTTLE_TIME,
    NAMES
};
static const char *const texts[NAMES] = {
    "topic_id",   "partition",   "leader_epoch",       "records",          "acks",
    "timeout_ms", "partitions",  "transactional_id",   "adds_partitions",  "topic_name",
    "error_code", "base_offset", "log_append_time_ms", "log_start_offset", "throttle_time_ms"};
static Name names[NAMES];

enum { PRODUCE_TYPE, ROW_TYPE, ASKED_TYPE, NOTHING_REFUSED, NO_ERROR, MODELS };
enum { ASKED_KEY, ASKED_TOPIC_ID, ASKED_PARTITIONS, ASKED_REFUSED, ASKED_MISSING, ASKED_FIELDS };

static PyObject *or_none(PyObject *result)
{
    return result != NULL || PyErr_Occurred() ? result : Py_NewRef(Py_None);
}

/* ---- The request ---- */

typedef struct {
    Cursor cursor;
    const uint8_t *start;
    PyObject *models, *frame, *topic_names, *rows;
} Reading;

static PyObject *new_bytes(Span span)
{
    return PyBytes_FromStringAndSize((const char *)span.start, span.size);
}

static PyObject *new_text(Span span)
{
    PyObject *text = PyUnicode_DecodeUTF8(span.size ? (const char *)span.start : "", span.size, NULL);

    if (text == NULL && PyErr_ExceptionMatches(PyExc_UnicodeDecodeError))
        PyErr_Clear();
    return text;
}

/* The id of the topic, if it exists. */
static PyObject *find_topic(const Reading *reading, Span name)
{
    int by_id = reading->cursor.version >= BY_ID;
    PyObject *asked = by_id ? new_bytes(name) : new_text(name), *found, *topic_id = NULL;

    if (asked == NULL)
        return NULL;
    found = PyObject_CallMethodOneArg(reading->topic_names, names[by_id ? TOPIC_NAME : TOPIC_ID].text, asked);
    if (found != NULL && found != Py_None)
        topic_id = Py_NewRef(by_id ? asked : found);
    Py_XDECREF(found);
    Py_DECREF(asked);
    return topic_id;
}

static int add_row(Reading *reading, PyObject *topic_id, PyObject *indexes)
{
    PyObject *index, *row;
    int64_t number, at;
    Span records;
    int is_added;

    if (!read_row(&reading->cursor, &number, &records) || (index = PyLong_FromLongLong(number)) == NULL)
        return 0;
    at = records.start - reading->start;
    row = new_value(PyTuple_GET_ITEM(reading->models, ROW_TYPE), names + TOPIC_ID,
                    (PyObject *[]){Py_NewRef(topic_id), Py_NewRef(index), PyLong_FromLong(-1),
                                   PySequence_GetSlice(reading->frame, at, at + records.size)},
                    4);
    is_added = row != NULL && PyList_Append(reading->rows, row) == 0 && PyList_Append(indexes, index) == 0;
    Py_XDECREF(row);
    Py_DECREF(index);
    return is_added;
}

/* Takes over `fields`. It calls `tuple.__new__`, which a named tuple's constructor does through Python code. */
static PyObject *new_named_tuple(PyObject *type, PyObject *fields)
{
    PyObject *arguments = new_tuple(&fields, 1), *made = NULL;

    if (!PyType_Check(type) || !PyType_IsSubtype((PyTypeObject *)type, &PyTuple_Type))
        PyErr_SetString(PyExc_TypeError, "expected a named tuple");
    else if (arguments != NULL)
        made = PyTuple_Type.tp_new((PyTypeObject *)type, arguments, NULL);
    Py_XDECREF(arguments);
    return made;
}

static int add_topic(Reading *reading, PyObject *topics)
{
    PyObject *models = reading->models, *topic_id, *indexes, *asked = NULL;
    Span key, name;
    int64_t count;
    int is_added;

    if (!read_topic(&reading->cursor, &key, &name, &count) || (topic_id = find_topic(reading, name)) == NULL)
        return 0;
    if ((indexes = PyList_New(0)) != NULL) {
        while (count > 0 && add_row(reading, topic_id, indexes))
            count--;
        if (count == 0 && read_no_tags(&reading->cursor)) {
            PyObject *fields[] = {new_bytes(key), Py_NewRef(topic_id), Py_NewRef(indexes),
                                  Py_NewRef(PyTuple_GET_ITEM(models, NOTHING_REFUSED)),
                                  Py_NewRef(PyTuple_GET_ITEM(models, NO_ERROR))};
            asked = new_named_tuple(PyTuple_GET_ITEM(models, ASKED_TYPE), new_tuple(fields, ASKED_FIELDS));
        }
    }
    is_added = asked != NULL && PyList_Append(topics, asked) == 0;
    Py_XDECREF(asked);
    Py_XDECREF(indexes);
    Py_DECREF(topic_id);
    return is_added;
}

static PyObject *read_request(Reading *reading, int64_t size_max, PyObject *topics)
{
    PyObject *transactional_id, *request;
    Head head;
    int is_named;

    if (!read_head(&reading->cursor, size_max, &head))
        return NULL;
    for (; head.topics > 0; head.topics--)
        if (!add_topic(reading, topics))
            return NULL;
    is_named = head.transactional_id.start != NULL;
    if (!read_no_tags(&reading->cursor) ||
        (transactional_id = is_named ? new_text(head.transactional_id) : Py_NewRef(Py_None)) == NULL)
        return NULL;
    request = new_value(PyTuple_GET_ITEM(reading->models, PRODUCE_TYPE), names + ACKS,
                        (PyObject *[]){PyLong_FromLongLong(head.acks), PyLong_FromLongLong(Py_MAX(0, head.timeout_ms)),
                                       PyList_AsTuple(reading->rows), transactional_id,
                                       PyBool_FromLong(is_named && reading->cursor.version >= ADDS_PARTITIONS_FROM)},
                        5);
    if (request == NULL)
        return NULL;
    return new_tuple((PyObject *[]){PyLong_FromLongLong(head.correlation_id),
                                    PyLong_FromLongLong(reading->cursor.version), new_text(head.client_id), request,
                                    Py_NewRef(topics), PyLong_FromSsize_t(reading->cursor.end - reading->start)},
                     6);
}

PyDoc_STRVAR(read_frame_doc, "read_frame(models, view, names, elements_max, size_max)"
                             " -> (correlation_id, version, client_id, request, topics, end) | None");

static PyObject *read_frame(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    PyObject *topics, *rows, *result = NULL;
    int64_t elements_max, size_max;
    Py_buffer frame;

    (void)module;
    if (!has_arguments(given, 5) || !is_tuple_of(arguments[0], MODELS) || !as_number(arguments[3], &elements_max) ||
        !as_number(arguments[4], &size_max) || PyObject_GetBuffer(arguments[1], &frame, PyBUF_SIMPLE) < 0)
        return NULL;
    topics = PyList_New(0);
    rows = PyList_New(0);
    if (topics != NULL && rows != NULL) {
        const uint8_t *start = frame.buf;
        Cursor cursor = {start, start + frame.len, Py_MIN(elements_max, ELEMENTS_MAX), 0};
        result =
            read_request(&(Reading){cursor, start, arguments[0], arguments[1], arguments[2], rows}, size_max, topics);
    }
    Py_XDECREF(topics);
    Py_XDECREF(rows);
    PyBuffer_Release(&frame);
    return or_none(result);
}

/* ---- The response ---- */

static int has_equal(PyObject *owner, Name *name, PyObject *expected)
{
    PyObject *value = get_attribute(owner, name);
    int is_equal = value != NULL && PyObject_RichCompareBool(value, expected, Py_EQ) == 1;

    Py_XDECREF(value);
    return is_equal;
}

/* Writes `row`, if it is the success of the partition `index`. */
static uint8_t *put_row(uint8_t *to, int64_t version, PyObject *row, PyObject *topic_id, PyObject *index)
{
    int64_t partition, code, base_offset, time_ms, start_offset;

    if (!has_equal(row, &names[TOPIC_ID], topic_id) || !has_equal(row, &names[PARTITION], index) ||
        !as_number(index, &partition) || !get_number(row, &names[ERROR_CODE], &code) || code != 0 ||
        !get_number(row, &names[BASE_OFFSET], &base_offset) || !get_number(row, &names[APPEND_TIME], &time_ms) ||
        !get_number(row, &names[LOG_START_OFFSET], &start_offset))
        return NULL;
    return put_success(to, version, partition, base_offset, time_ms, start_offset);
}

/* Writes one topic with its rows from `*next` on, if they fit below `end`. */
static uint8_t *put_topic(uint8_t *to, const uint8_t *end, int64_t version, PyObject *topic, PyObject *rows,
                          Py_ssize_t *next)
{
    PyObject *key, *indexes;
    Py_ssize_t count;

    if (!is_tuple_of(topic, ASKED_FIELDS) || !PyBytes_Check(key = PyTuple_GET_ITEM(topic, ASKED_KEY)) ||
        (indexes = PySequence_Tuple(PyTuple_GET_ITEM(topic, ASKED_PARTITIONS))) == NULL)
        return NULL;
    count = PyTuple_GET_SIZE(indexes);
    if (count > PyTuple_GET_SIZE(rows) - *next ||
        PyBytes_GET_SIZE(key) + COUNT_BYTES_MAX + count * ROW_BYTES_MAX + 1 > end - to) {
        to = NULL;
    } else {
        to = put_topic_head(to, version, (Span){(const uint8_t *)PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key)}, count);
    }
    for (Py_ssize_t at = 0; to != NULL && at < count; at++)
        to = put_row(to, version, PyTuple_GET_ITEM(rows, (*next)++), PyTuple_GET_ITEM(topic, ASKED_TOPIC_ID),
                     PyTuple_GET_ITEM(indexes, at));
    Py_DECREF(indexes);
    return to == NULL ? NULL : put_no_tags(to, version);
}

/* `topics` and `rows` are tuples. */
static PyObject *write_response(int64_t correlation_id, int64_t version, PyObject *topics, PyObject *rows,
                                int64_t throttle_ms)
{
    Py_ssize_t count = PyTuple_GET_SIZE(topics), next = 0,
               size = HEAD_BYTES_MAX + PyTuple_GET_SIZE(rows) * ROW_BYTES_MAX;
    PyObject *frame = NULL;
    uint8_t *start, *to;

    if (count + PyTuple_GET_SIZE(rows) > ELEMENTS_MAX)
        return NULL;
    for (Py_ssize_t at = 0; at < count; at++) {
        PyObject *topic = PyTuple_GET_ITEM(topics, at);
        if (!is_tuple_of(topic, ASKED_FIELDS) || !PyBytes_Check(PyTuple_GET_ITEM(topic, ASKED_KEY)))
            return NULL;
        size += PyBytes_GET_SIZE(PyTuple_GET_ITEM(topic, ASKED_KEY)) + COUNT_BYTES_MAX + 1;
    }
    if ((start = PyMem_Malloc((size_t)size + TAIL_BYTES_MAX)) == NULL)
        return PyErr_NoMemory();
    to = put_head(start, version, correlation_id, count);
    for (Py_ssize_t at = 0; to != NULL && at < count; at++)
        to = put_topic(to, start + size, version, PyTuple_GET_ITEM(topics, at), rows, &next);
    if (to != NULL && next == PyTuple_GET_SIZE(rows)) {
        to = put_end(start, to, version, throttle_ms);
        frame = new_bytes((Span){start, to - start});
    }
    PyMem_Free(start);
    return frame;
}

PyDoc_STRVAR(write_frame_doc, "write_frame(correlation_id, version, topics, response) -> bytes | None");

static PyObject *write_frame(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    PyObject *topics, *rows, *frame = NULL;
    int64_t correlation_id, version, throttle_ms;

    (void)module;
    if (!has_arguments(given, 4) || !as_number(arguments[0], &correlation_id) || !as_number(arguments[1], &version) ||
        !get_number(arguments[3], &names[THROTTLE_TIME], &throttle_ms) ||
        (topics = PySequence_Tuple(arguments[2])) == NULL)
        return NULL;
    if ((rows = get_attribute(arguments[3], &names[PARTITIONS])) != NULL && PyTuple_Check(rows))
        frame = write_response(correlation_id, version, topics, rows, throttle_ms);
    Py_XDECREF(rows);
    Py_DECREF(topics);
    return or_none(frame);
}

static PyMethodDef functions[] = {
    {"read_frame", (PyCFunction)(void (*)(void))read_frame, METH_FASTCALL, read_frame_doc},
    {"write_frame", (PyCFunction)(void (*)(void))write_frame, METH_FASTCALL, write_frame_doc},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.append._produce",
    .m_doc = "The codec of an ordinary Produce request and its response, compiled; see produce.py.",
    .m_size = 0,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__produce(void)
{
    return intern_all(texts, names, NAMES) ? PyModule_Create(&definition) : NULL;
}
