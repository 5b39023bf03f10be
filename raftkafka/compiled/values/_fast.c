/*
 * The producer's per-record path, compiled. appending.py describes it.
 *
 * Layer 3, optional. Like the Python class, `Appender` handles the common case and returns None for all others; tests
 * check that both agree. It updates the counters of `Filling`, `Room` and `Sticky`, which Python accesses as
 * attributes.
 *
 * Invariants: anything that may run Python code (a clock, an allocation that triggers the garbage collector) comes
 * before the final check, so its result is still true when it is used. Either all counters are updated or none.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stddef.h>
#include <stdint.h>
#include <structmember.h>
#include <time.h>

/* A test checks that these match build.py. */
#define RECORD_OVERHEAD_MAX 36
#define HEADER_OVERHEAD_MAX 10
#define CHARACTER_BYTES_MAX 4

/* ---- Counters ---- */

typedef struct {
    PyObject_HEAD
    PyObject *records, *encoded, *outcome;
    Py_ssize_t size_bytes;
} Filling;

static int filling_traverse(Filling *self, visitproc visit, void *arg)
{
    Py_VISIT(self->records);
    Py_VISIT(self->encoded);
    Py_VISIT(self->outcome);
    return 0;
}

static int filling_clear(Filling *self)
{
    Py_CLEAR(self->records);
    Py_CLEAR(self->encoded);
    Py_CLEAR(self->outcome);
    return 0;
}

static void filling_dealloc(Filling *self)
{
    PyObject_GC_UnTrack(self);
    filling_clear(self);
    Py_TYPE(self)->tp_free((PyObject *)self);
}

static PyMemberDef filling_members[] = {
    {"records", T_OBJECT_EX, offsetof(Filling, records), 0, NULL},
    {"encoded", T_OBJECT_EX, offsetof(Filling, encoded), 0, NULL},
    {"outcome", T_OBJECT_EX, offsetof(Filling, outcome), 0, NULL},
    {"size_bytes", T_PYSSIZET, offsetof(Filling, size_bytes), 0, NULL},
    {NULL, 0, 0, 0, NULL},
};

static PyTypeObject filling_type = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "raftkafka.compiled.values._fast.Filling",
    .tp_basicsize = sizeof(Filling),
    .tp_flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_BASETYPE | Py_TPFLAGS_HAVE_GC,
    .tp_new = PyType_GenericNew,
    .tp_dealloc = (destructor)filling_dealloc,
    .tp_traverse = (traverseproc)filling_traverse,
    .tp_clear = (inquiry)filling_clear,
    .tp_members = filling_members,
};

typedef struct {
    PyObject_HEAD
    PyObject *waiters;
    Py_ssize_t used_bytes, max_bytes;
} Room;

static int room_traverse(Room *self, visitproc visit, void *arg)
{
    Py_VISIT(self->waiters);
    return 0;
}

static int room_clear(Room *self)
{
    Py_CLEAR(self->waiters);
    return 0;
}

static void room_dealloc(Room *self)
{
    PyObject_GC_UnTrack(self);
    room_clear(self);
    Py_TYPE(self)->tp_free((PyObject *)self);
}

static PyMemberDef room_members[] = {
    {"waiters", T_OBJECT_EX, offsetof(Room, waiters), 0, NULL},
    {"used_bytes", T_PYSSIZET, offsetof(Room, used_bytes), 0, NULL},
    {"max_bytes", T_PYSSIZET, offsetof(Room, max_bytes), 0, NULL},
    {NULL, 0, 0, 0, NULL},
};

static PyTypeObject room_type = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "raftkafka.compiled.values._fast.Room",
    .tp_basicsize = sizeof(Room),
    .tp_flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_BASETYPE | Py_TPFLAGS_HAVE_GC,
    .tp_new = PyType_GenericNew,
    .tp_dealloc = (destructor)room_dealloc,
    .tp_traverse = (traverseproc)room_traverse,
    .tp_clear = (inquiry)room_clear,
    .tp_members = room_members,
};

typedef struct {
    PyObject_HEAD
    Py_ssize_t current, given_bytes, switch_bytes;
} Sticky;

static PyMemberDef sticky_members[] = {
    {"current", T_PYSSIZET, offsetof(Sticky, current), 0, NULL},
    {"given_bytes", T_PYSSIZET, offsetof(Sticky, given_bytes), 0, NULL},
    {"switch_bytes", T_PYSSIZET, offsetof(Sticky, switch_bytes), 0, NULL},
    {NULL, 0, 0, 0, NULL},
};

static PyTypeObject sticky_type = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "raftkafka.compiled.values._fast.Sticky",
    .tp_basicsize = sizeof(Sticky),
    .tp_flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_BASETYPE,
    .tp_new = PyType_GenericNew,
    .tp_members = sticky_members,
};

/* ---- Hashing ---- */

static uint32_t hash_of(const uint8_t *key, Py_ssize_t length)
{
    const uint32_t m = 0x5BD1E995;
    uint32_t hashed = 0x9747B28C ^ (uint32_t)length;

    for (; length >= 4; key += 4, length -= 4) {
        uint32_t word = (key[0] | (uint32_t)key[1] << 8 | (uint32_t)key[2] << 16 | (uint32_t)key[3] << 24) * m;
        hashed = (hashed * m) ^ ((word ^ word >> 24) * m);
    }
    if (length > 0) {
        while (length-- > 0)
            hashed ^= (uint32_t)key[length] << (8 * length);
        hashed *= m;
    }
    hashed = (hashed ^ hashed >> 13) * m;
    return hashed ^ hashed >> 15;
}

static PyObject *murmur2(PyObject *module, PyObject *given)
{
    Py_buffer key;
    uint32_t hashed;

    (void)module;
    if (PyObject_GetBuffer(given, &key, PyBUF_SIMPLE) < 0)
        return NULL;
    hashed = hash_of(key.buf, key.len);
    PyBuffer_Release(&key);
    return PyLong_FromLong((int32_t)hashed);
}

/* ---- Appending ---- */

typedef struct {
    PyObject_HEAD
    PyObject *queues; /* a list of exact deques or None */
    Room *room;
    Sticky *sticky;
    PyTypeObject *delivery;
    PyObject *now_ms; /* NULL for the system clock */
    PyObject *deque, *time;
    int64_t time_ms; /* the value of `time` */
    Py_ssize_t batch_bytes, outcome_at, index_at;
    int hashes_keys;
} Appender;

static int appender_traverse(Appender *self, visitproc visit, void *arg)
{
    Py_VISIT(self->queues);
    Py_VISIT(self->room);
    Py_VISIT(self->sticky);
    Py_VISIT(self->delivery);
    Py_VISIT(self->now_ms);
    Py_VISIT(self->deque);
    return 0;
}

static int appender_clear(Appender *self)
{
    Py_CLEAR(self->queues);
    Py_CLEAR(self->room);
    Py_CLEAR(self->sticky);
    Py_CLEAR(self->delivery);
    Py_CLEAR(self->now_ms);
    Py_CLEAR(self->deque);
    Py_CLEAR(self->time);
    return 0;
}

static void appender_dealloc(Appender *self)
{
    PyObject_GC_UnTrack(self);
    appender_clear(self);
    Py_TYPE(self)->tp_free((PyObject *)self);
}

/* The offset of the named slot in an instance, or -1 with an exception. */
static Py_ssize_t slot_of(PyTypeObject *type, const char *name)
{
    PyObject *descriptor = PyObject_GetAttrString((PyObject *)type, name);
    Py_ssize_t at = -1;

    if (descriptor == NULL)
        return -1;
    if (Py_TYPE(descriptor) == &PyMemberDescr_Type) {
        PyMemberDescrObject *slot = (PyMemberDescrObject *)descriptor;
        if (slot->d_member->type == T_OBJECT_EX && PyType_IsSubtype(type, slot->d_common.d_type))
            at = slot->d_member->offset;
    }
    Py_DECREF(descriptor);
    if (at < (Py_ssize_t)sizeof(PyObject) || at + (Py_ssize_t)sizeof(PyObject *) > type->tp_basicsize) {
        PyErr_Format(PyExc_TypeError, "%s has no slot %s", type->tp_name, name);
        return -1;
    }
    return at;
}

static PyObject *appender_new(PyTypeObject *type, PyObject *arguments, PyObject *names)
{
    static char *keywords[] = {"queues", "room", "sticky", "hashes_keys", "batch_bytes", "delivery", "now_ms", NULL};
    PyObject *queues, *room, *sticky, *delivery, *now_ms, *collections;
    Py_ssize_t batch_bytes;
    int hashes_keys;
    Appender *self;

    if (!PyArg_ParseTupleAndKeywords(arguments, names, "O!O!O!pnO!O", keywords, &PyList_Type, &queues, &room_type,
                                     &room, &sticky_type, &sticky, &hashes_keys, &batch_bytes, &PyType_Type, &delivery,
                                     &now_ms))
        return NULL;
    if ((self = (Appender *)type->tp_alloc(type, 0)) == NULL)
        return NULL;
    self->queues = Py_NewRef(queues);
    self->room = (Room *)Py_NewRef(room);
    self->sticky = (Sticky *)Py_NewRef(sticky);
    self->delivery = (PyTypeObject *)Py_NewRef(delivery);
    self->now_ms = now_ms == Py_None ? NULL : Py_NewRef(now_ms);
    self->hashes_keys = hashes_keys;
    self->batch_bytes = batch_bytes;
    if ((collections = PyImport_ImportModule("collections")) == NULL)
        goto fail;
    self->deque = PyObject_GetAttrString(collections, "deque");
    Py_DECREF(collections);
    if (self->deque == NULL)
        goto fail;
    if ((self->outcome_at = slot_of(self->delivery, "outcome")) < 0 ||
        (self->index_at = slot_of(self->delivery, "index")) < 0)
        goto fail;
    return (PyObject *)self;
fail:
    Py_DECREF(self);
    return NULL;
}

/* A new reference to the time in milliseconds since the epoch. */
static PyObject *time_now(Appender *self)
{
    struct timespec now;
    int64_t now_ms;

    if (self->now_ms != NULL)
        return PyObject_CallNoArgs(self->now_ms);
    if (timespec_get(&now, TIME_UTC) != TIME_UTC) {
        PyErr_SetString(PyExc_OSError, "there is no clock");
        return NULL;
    }
    now_ms = (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
    if (self->time == NULL || self->time_ms != now_ms) {
        PyObject *time = PyLong_FromLongLong(now_ms);
        if (time == NULL)
            return NULL;
        Py_XSETREF(self->time, time);
        self->time_ms = now_ms;
    }
    return Py_NewRef(self->time);
}

/* Adds the length of a key or value to `bytes`. Returns false for the slow path. */
static inline int add_field(PyObject *field, int64_t *bytes)
{
    if (field == Py_None)
        return 1;
    if (!PyBytes_CheckExact(field) || PyBytes_GET_SIZE(field) > INT32_MAX)
        return 0;
    *bytes += PyBytes_GET_SIZE(field);
    return *bytes <= INT32_MAX;
}

static inline int is_timestamp(PyObject *time)
{
    int overflow = 1;

    if (PyLong_CheckExact(time))
        PyLong_AsLongLongAndOverflow(time, &overflow);
    return !overflow;
}

/* Like add_field, for a tuple of headers. */
static int add_headers(PyObject *headers, int64_t *bytes)
{
    for (Py_ssize_t at = 0; at < PyTuple_GET_SIZE(headers); at++) {
        PyObject *header = PyTuple_GET_ITEM(headers, at), *name;
        if (!PyTuple_CheckExact(header) || PyTuple_GET_SIZE(header) != 2)
            return 0;
        name = PyTuple_GET_ITEM(header, 0);
        if (!PyUnicode_CheckExact(name) || !PyUnicode_IS_COMPACT_ASCII(name) || PyUnicode_GET_LENGTH(name) > INT32_MAX)
            return 0;
        *bytes += HEADER_OVERHEAD_MAX + CHARACTER_BYTES_MAX * (int64_t)PyUnicode_GET_LENGTH(name);
        if (*bytes > INT32_MAX || !add_field(PyTuple_GET_ITEM(header, 1), bytes))
            return 0;
    }
    return 1;
}

/* The record's partition, or -1 if the slow path must choose. `key` is bytes or None. */
static Py_ssize_t partition_of(Appender *self, PyObject *key, PyObject *chosen)
{
    Py_ssize_t count = PyList_GET_SIZE(self->queues);
    int overflow;

    if (chosen != Py_None)
        return PyLong_CheckExact(chosen) ? PyLong_AsLongAndOverflow(chosen, &overflow) : -1;
    if (key == Py_None)
        return self->sticky->given_bytes < self->sticky->switch_bytes ? self->sticky->current : -1;
    if (!self->hashes_keys || count == 0)
        return -1;
    return (Py_ssize_t)(hash_of((const uint8_t *)PyBytes_AS_STRING(key), PyBytes_GET_SIZE(key)) & 0x7FFFFFFF) % count;
}

/* A borrowed reference to the open batch if `bytes` more fit without side effects, or NULL for the slow path. */
static Filling *open_batch(Appender *self, Py_ssize_t partition, Py_ssize_t bytes)
{
    PyObject *waiting, *last;
    Filling *batch;
    Py_ssize_t count;
    Room *room = self->room;

    if (partition < 0 || partition >= PyList_GET_SIZE(self->queues))
        return NULL;
    waiting = PyList_GET_ITEM(self->queues, partition);
    if ((PyObject *)Py_TYPE(waiting) != self->deque)
        return NULL;
    if (room->waiters == NULL || (PyObject *)Py_TYPE(room->waiters) != self->deque || Py_SIZE(room->waiters) != 0)
        return NULL;
    if (bytes > room->max_bytes || room->used_bytes < 0 || room->used_bytes > room->max_bytes - bytes)
        return NULL;
    if ((count = Py_SIZE(waiting)) == 0)
        return NULL;
    if ((last = PySequence_GetItem(waiting, count - 1)) == NULL) {
        PyErr_Clear();
        return NULL;
    }
    Py_DECREF(last); /* the deque holds it, and nothing runs until it is used */
    if (!PyObject_TypeCheck(last, &filling_type))
        return NULL;
    batch = (Filling *)last;
    if (batch->encoded != Py_None || batch->outcome == NULL || batch->records == NULL ||
        !PyList_CheckExact(batch->records))
        return NULL;
    if (bytes >= self->batch_bytes || batch->size_bytes < 0 || batch->size_bytes >= self->batch_bytes - bytes)
        return NULL;
    return batch;
}

/* A new reference to (key, value, time, headers), None for the slow path, or NULL with an exception. */
static PyObject *new_record(Appender *self, PyObject *key, PyObject *value, PyObject *time, PyObject *headers,
                            int64_t *bytes)
{
    PyObject *record = NULL;

    if (!add_field(key, bytes) || !add_field(value, bytes))
        Py_RETURN_NONE;
    if (!PyTuple_CheckExact(headers) && !PyList_CheckExact(headers))
        Py_RETURN_NONE;
    if ((headers = PySequence_Tuple(headers)) == NULL) /* the caller may change a list later */
        return NULL;
    if ((time = time == Py_None ? time_now(self) : Py_NewRef(time)) != NULL) {
        int is_plain = is_timestamp(time) && add_headers(headers, bytes);
        record = is_plain ? PyTuple_Pack(4, key, value, time, headers) : Py_NewRef(Py_None);
        Py_DECREF(time);
    }
    Py_DECREF(headers);
    return record;
}

static PyObject *appender_append(Appender *self, PyObject *const *arguments, Py_ssize_t count)
{
    enum { VALUE, KEY, PARTITION, TIME, HEADERS, COUNT };
    PyObject *record, *delivery, *index;
    Filling *batch;
    int64_t bytes = RECORD_OVERHEAD_MAX;

    if (count != COUNT) {
        PyErr_SetString(PyExc_TypeError, "append takes a value, a key, a partition, a timestamp and headers");
        return NULL;
    }
    record = new_record(self, arguments[KEY], arguments[VALUE], arguments[TIME], arguments[HEADERS], &bytes);
    if (record == NULL || record == Py_None)
        return record;
    if ((delivery = self->delivery->tp_alloc(self->delivery, 0)) == NULL)
        goto fail;
    batch = open_batch(self, partition_of(self, arguments[KEY], arguments[PARTITION]), (Py_ssize_t)bytes);
    if (batch == NULL) {
        Py_DECREF(record);
        Py_DECREF(delivery);
        Py_RETURN_NONE;
    }
    if ((index = PyLong_FromSsize_t(PyList_GET_SIZE(batch->records))) == NULL)
        goto fail;
    *(PyObject **)((char *)delivery + self->index_at) = index;
    *(PyObject **)((char *)delivery + self->outcome_at) = Py_NewRef(batch->outcome);
    if (PyList_Append(batch->records, record) < 0)
        goto fail;
    /* The record holds only bytes and text, so it cannot be part of a cycle. A full buffer would slow each collection.
     */
    PyObject_GC_UnTrack(record);
    Py_DECREF(record);
    batch->size_bytes += bytes;
    self->room->used_bytes += bytes;
    if (arguments[KEY] == Py_None && arguments[PARTITION] == Py_None &&
        self->sticky->given_bytes <= PY_SSIZE_T_MAX - bytes)
        self->sticky->given_bytes += bytes;
    return delivery;
fail:
    Py_DECREF(record);
    Py_XDECREF(delivery);
    return NULL;
}

static PyMethodDef appender_methods[] = {
    {"append", (PyCFunction)(void (*)(void))appender_append, METH_FASTCALL, NULL},
    {NULL, NULL, 0, NULL},
};

PyDoc_STRVAR(appender_doc, "Appender(queues, room, sticky, hashes_keys, batch_bytes, delivery, now_ms)\n\n"
                           "See appending.py.");

static PyTypeObject appender_type = {
    PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "raftkafka.compiled.values._fast.Appender",
    .tp_basicsize = sizeof(Appender),
    .tp_flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_HAVE_GC,
    .tp_doc = appender_doc,
    .tp_new = appender_new,
    .tp_dealloc = (destructor)appender_dealloc,
    .tp_traverse = (traverseproc)appender_traverse,
    .tp_clear = (inquiry)appender_clear,
    .tp_methods = appender_methods,
};

static PyMethodDef functions[] = {
    {"murmur2", murmur2, METH_O, "murmur2(key) -> int\n\nSee appending.py."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.values._fast",
    .m_doc = "The producer's per-record path, compiled; see appending.py.",
    .m_size = 0,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__fast(void)
{
    PyObject *module = PyModule_Create(&definition);

    if (module == NULL)
        return NULL;
    if (PyModule_AddType(module, &filling_type) < 0 || PyModule_AddType(module, &room_type) < 0 ||
        PyModule_AddType(module, &sticky_type) < 0 || PyModule_AddType(module, &appender_type) < 0) {
        Py_DECREF(module);
        return NULL;
    }
    return module;
}
