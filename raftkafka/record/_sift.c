/*
 * Selects records by key for compaction, and by time for ListOffsets: the compiled loops of sifting.py.
 *
 * Layer 1, optional. Every function returns the same result as the Python code, for malformed records too.
 *
 * Invariants:
 * - Untrusted bytes are read only through `outline`, which checks every length, also in a second pass: another thread
 *   may have changed the section.
 * - Keys are compared in full. The hash only chooses a slot. It is the interpreter's keyed hash, so a producer cannot
 *   aim keys at one slot.
 * - The GIL is released once per call, however many batches the call has.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <string.h>

#include "_records.h"

#define DELETE_HORIZON 0x40
#define TIME_MAX_MS ((INT64_C(1) << 62) - 1)
#define SLOTS_MIN 64
#define WINDOW_RECORDS 32
#define ENTRY_HEAD_BYTES 12 /* the offset and the length of the key */
#define RETIMED_BYTES_MAX 15 /* the new length and the new time delta of a record */
#define LIMIT_BYTES_MAX INT32_MAX /* a slot has 32 bits for the place of its entry */

enum { BASE_OFFSET = 0, ATTRIBUTES = 5, LAST_DELTA = 6, BASE_TIME = 7, COUNT = 12, HEADER_FIELDS };

typedef struct {
    Py_buffer section; /* `obj` is NULL if the batch could not be decompressed */
    int64_t base_offset, attributes, last_delta, base_ms, count;
    /* The results of `sift`. The kept records lie in the output from `from` to `to`. */
    int is_read, is_retimed;
    int64_t kept, newest_ms;
    size_t from, to;
} Batch;

typedef struct {
    uint8_t *bytes;
    size_t size, room;
} Growing;

/* Returns the place for `more` bytes at the end, or NULL without memory. */
static uint8_t *reserve(Growing *buffer, size_t more)
{
    if (buffer->bytes == NULL || more > buffer->room - buffer->size) {
        size_t room;
        uint8_t *bytes;
        if (more > SIZE_MAX / 4 || buffer->size > SIZE_MAX / 4)
            return NULL;
        room = 2 * buffer->size + more + 1;
        if ((bytes = PyMem_RawRealloc(buffer->bytes, room)) == NULL)
            return NULL;
        buffer->bytes = bytes;
        buffer->room = room;
    }
    return buffer->bytes + buffer->size;
}

/* ---- Arguments ---- */

static int number_at(PyObject *header, Py_ssize_t field, int64_t *number)
{
    *number = PyLong_AsLongLong(PyTuple_GET_ITEM(header, field));
    return *number != -1 || !PyErr_Occurred();
}

/* Fills a zeroed batch. Returns false with an exception set. */
static int parse_batch(PyObject *header, PyObject *section, Batch *batch)
{
    if (!PyTuple_Check(header) || PyTuple_GET_SIZE(header) != HEADER_FIELDS) {
        PyErr_SetString(PyExc_TypeError, "expected a batch header");
        return 0;
    }
    return number_at(header, BASE_OFFSET, &batch->base_offset) && number_at(header, ATTRIBUTES, &batch->attributes) &&
           number_at(header, LAST_DELTA, &batch->last_delta) && number_at(header, BASE_TIME, &batch->base_ms) &&
           number_at(header, COUNT, &batch->count) &&
           (section == Py_None || PyObject_GetBuffer(section, &batch->section, PyBUF_SIMPLE) == 0);
}

static void release_batches(Batch *batches, Py_ssize_t count)
{
    while (count > 0)
        PyBuffer_Release(&batches[--count].section);
    PyMem_Free(batches);
}

/* Takes a sequence of (header, section). Returns NULL with an exception set. */
static Batch *parse_batches(PyObject *given, Py_ssize_t *count)
{
    PyObject *pairs = PySequence_Tuple(given);
    Batch *batches;
    Py_ssize_t at;

    if (pairs == NULL)
        return NULL;
    *count = PyTuple_GET_SIZE(pairs);
    if ((batches = PyMem_Calloc((size_t)*count, sizeof(Batch))) == NULL)
        PyErr_NoMemory();
    for (at = 0; batches != NULL && at < *count; at++) {
        PyObject *pair = PyTuple_GET_ITEM(pairs, at);
        if (!PyTuple_Check(pair) || PyTuple_GET_SIZE(pair) != 2)
            PyErr_SetString(PyExc_TypeError, "expected a header and a section");
        else if (parse_batch(PyTuple_GET_ITEM(pair, 0), PyTuple_GET_ITEM(pair, 1), &batches[at]))
            continue;
        release_batches(batches, at);
        batches = NULL;
    }
    Py_DECREF(pairs);
    return batches;
}

/* ---- Records ---- */

static inline const uint8_t *start_of(const Batch *batch) { return batch->section.buf; }

static inline const uint8_t *end_of(const Batch *batch) { return start_of(batch) + batch->section.len; }

/* Whether the section holds exactly the stated number of records, with ascending offsets that fit into 64 bits. */
static int is_readable(const Batch *batch)
{
    const uint8_t *at;
    int64_t index, previous = -1;
    Outline record;

    if (batch->section.obj == NULL || batch->count < 0 || __builtin_add_overflow(batch->base_offset, batch->last_delta, &index))
        return 0;
    for (index = 0, at = start_of(batch); index < batch->count; index++, at = record.stop) {
        if (!outline(at, end_of(batch), &record) || record.offset_delta <= previous || record.offset_delta > batch->last_delta)
            return 0;
        previous = record.offset_delta;
    }
    return at == end_of(batch);
}

static inline int64_t offset_of(const Batch *batch, const Outline *record)
{
    return (int64_t)((uint64_t)batch->base_offset + (uint64_t)record->offset_delta);
}

typedef struct {
    const uint8_t *bytes;
    uint32_t length, hash;
    int is_tombstone;
} Key;

static Py_hash_t (*keyed_hash)(const void *, Py_ssize_t);

/* Returns false if the record has no key. */
static inline int key_of(const Outline *record, Key *key)
{
    const uint8_t *at = record->key_at;
    int64_t length;

    if (!get_varint(&at, record->stop, 5, &length) || length < 0 || length > record->stop - at || length > INT32_MAX)
        return 0;
    key->bytes = at;
    key->length = (uint32_t)length;
    key->hash = (uint32_t)keyed_hash(at, (Py_ssize_t)length);
    at += length;
    key->is_tombstone = pass_field(&at, record->stop) == 0;
    return 1;
}

/* ---- The map: open addressing, at most half full ---- */

typedef struct {
    uint32_t hash, entry_end; /* `entry_end` is where the head of the entry ends and its key begins, or 0 if free */
} Slot;

typedef struct {
    PyObject_HEAD
    Slot *slots;
    size_t slot_count;
    Growing entries;
    int64_t count, used_bytes, limit_bytes, entry_bytes;
    int is_busy;
} KeyMap;

/* The slot of the key, or the free slot where it belongs. */
static inline Slot *slot_of(const KeyMap *map, const Key *key)
{
    size_t mask = map->slot_count - 1, at;

    for (at = key->hash & mask; map->slots[at].entry_end != 0; at = (at + 1) & mask) {
        const uint8_t *stored = map->entries.bytes + map->slots[at].entry_end;
        uint32_t length;
        if (map->slots[at].hash != key->hash)
            continue;
        memcpy(&length, stored - sizeof length, sizeof length);
        if (length == key->length && memcmp(stored, key->bytes, length) == 0)
            break;
    }
    return &map->slots[at];
}

static inline int64_t last_offset(const KeyMap *map, const Key *key)
{
    const Slot *slot = slot_of(map, key);
    int64_t offset = -1;

    if (slot->entry_end != 0)
        memcpy(&offset, map->entries.bytes + slot->entry_end - ENTRY_HEAD_BYTES, sizeof offset);
    return offset;
}

/* The next records of a batch. Their slots and entries are fetched together, because a large map exceeds the cache. */
typedef struct {
    const uint8_t *at, *end;
    int count;
    Outline records[WINDOW_RECORDS];
    Key keys[WINDOW_RECORDS];
} Window;

static inline void open_window(Window *window, const Batch *batch)
{
    window->at = start_of(batch);
    window->end = end_of(batch);
}

/* Returns false if no record follows. */
static int move_window(Window *window, const KeyMap *map)
{
    size_t mask = map->slot_count - 1;
    int at;

    for (at = 0; at < WINDOW_RECORDS && outline(window->at, window->end, &window->records[at]); at++) {
        window->at = window->records[at].stop;
        window->records[at].has_key = key_of(&window->records[at], &window->keys[at]);
        if (window->records[at].has_key)
            __builtin_prefetch(&map->slots[window->keys[at].hash & mask]);
    }
    window->count = at;
    for (at = 0; at < window->count; at++) {
        uint32_t entry_end = window->records[at].has_key ? map->slots[window->keys[at].hash & mask].entry_end : 0;
        if (entry_end != 0) {
            __builtin_prefetch(map->entries.bytes + entry_end - ENTRY_HEAD_BYTES);
            __builtin_prefetch(map->entries.bytes + Py_MIN(map->entries.size, (size_t)entry_end + 16));
        }
    }
    return window->count > 0;
}

static int resize(KeyMap *map, size_t slot_count)
{
    Slot *slots = PyMem_RawCalloc(slot_count, sizeof(Slot));
    size_t from, to;

    if (slots == NULL)
        return 0;
    for (from = 0; from < map->slot_count; from++) {
        if (map->slots[from].entry_end == 0)
            continue;
        for (to = map->slots[from].hash & (slot_count - 1); slots[to].entry_end != 0;)
            to = (to + 1) & (slot_count - 1);
        slots[to] = map->slots[from];
    }
    PyMem_RawFree(map->slots);
    map->slots = slots;
    map->slot_count = slot_count;
    return 1;
}

/* Returns false without memory. */
static int put(KeyMap *map, const Key *key, int64_t offset)
{
    Slot *slot;

    if ((size_t)map->count >= map->slot_count / 2 && !resize(map, 2 * map->slot_count))
        return 0;
    slot = slot_of(map, key);
    if (slot->entry_end == 0) {
        size_t size = ENTRY_HEAD_BYTES + (size_t)key->length;
        uint8_t *entry;
        if (size > UINT32_MAX - map->entries.size || (entry = reserve(&map->entries, size)) == NULL)
            return 0;
        memcpy(entry + sizeof offset, &key->length, sizeof key->length);
        memcpy(entry + ENTRY_HEAD_BYTES, key->bytes, key->length);
        *slot = (Slot){key->hash, (uint32_t)(map->entries.size + ENTRY_HEAD_BYTES)};
        map->entries.size += size;
        map->count++;
        map->used_bytes += map->entry_bytes + key->length;
    }
    memcpy(map->entries.bytes + slot->entry_end - ENTRY_HEAD_BYTES, &offset, sizeof offset);
    return 1;
}

static int add_batch(KeyMap *map, const Batch *batch)
{
    Window window;
    int at;

    if (!is_readable(batch))
        return 1;
    for (open_window(&window, batch); move_window(&window, map);)
        for (at = 0; at < window.count; at++)
            if (window.records[at].has_key && !put(map, &window.keys[at], offset_of(batch, &window.records[at])))
                return 0;
    return 1;
}

typedef struct {
    int64_t now_ms, horizon_ms;
    int keeps_tombstones;
    Growing stays; /* a flag for each record of the current batch */
    Growing out;
} Sifting;

/* Decides which records stay. Returns false if a time is out of range. */
static int choose(const KeyMap *map, Batch *batch, const Sifting *sifting)
{
    int has_horizon = (batch->attributes & DELETE_HORIZON) != 0;
    int expired = has_horizon && sifting->now_ms >= batch->base_ms && !sifting->keeps_tombstones;
    int64_t index = 0, time_ms;
    Window window;
    int at;

    batch->newest_ms = -TIME_MAX_MS;
    for (open_window(&window, batch); move_window(&window, map);) {
        for (at = 0; at < window.count; at++, index++) {
            const Outline *record = &window.records[at];
            const Key *key = &window.keys[at];
            if (index == batch->count || __builtin_add_overflow(batch->base_ms, record->time_delta, &time_ms) ||
                time_ms < -TIME_MAX_MS || time_ms > TIME_MAX_MS)
                return 0;
            sifting->stays.bytes[index] =
                record->has_key && last_offset(map, key) <= offset_of(batch, record) && !(key->is_tombstone && expired);
            if (sifting->stays.bytes[index]) {
                batch->kept++;
                batch->is_retimed |= key->is_tombstone && !has_horizon;
                batch->newest_ms = Py_MAX(batch->newest_ms, time_ms);
            }
        }
    }
    return index == batch->count;
}

/* Appends the chosen records to the output. Returns false without memory. */
static int copy_chosen(Batch *batch, Sifting *sifting)
{
    const uint8_t *at = start_of(batch);
    int64_t index;
    Outline record;

    batch->from = sifting->out.size;
    for (index = 0; index < batch->count && outline(at, end_of(batch), &record); index++, at = record.stop) {
        const uint8_t *copied = batch->is_retimed ? record.delta_at : at;
        size_t size = (size_t)(record.stop - copied);
        uint8_t *to;
        if (!sifting->stays.bytes[index])
            continue;
        if ((to = reserve(&sifting->out, size + 1 + RETIMED_BYTES_MAX)) == NULL)
            return 0;
        if (batch->is_retimed) {
            uint64_t time = zigzag((int64_t)((uint64_t)batch->base_ms + (uint64_t)record.time_delta - (uint64_t)sifting->horizon_ms));
            to = put_varint(to, zigzag(1 + varint_bytes(time) + (int64_t)size));
            *to++ = 0;
            to = put_varint(to, time);
        }
        memcpy(to, copied, size);
        sifting->out.size = (size_t)(to + size - sifting->out.bytes);
    }
    batch->to = sifting->out.size;
    return 1;
}

static inline int is_changed(const Batch *batch) { return batch->is_retimed || batch->kept != batch->count; }

/* Returns false without memory. */
static int sift_batch(const KeyMap *map, Batch *batch, Sifting *sifting)
{
    if (is_readable(batch)) {
        if (reserve(&sifting->stays, (size_t)batch->count) == NULL)
            return 0;
        batch->is_read = choose(map, batch, sifting);
    }
    if (!batch->is_read)
        sifting->keeps_tombstones = 1;
    return !batch->is_read || !batch->kept || !is_changed(batch) || copy_chosen(batch, sifting);
}

static PyObject *sifted(const Batch *batch, const Growing *out)
{
    if (!batch->is_read)
        Py_RETURN_NONE;
    if (!batch->kept || !is_changed(batch))
        return PyBool_FromLong(batch->kept != 0);
    return Py_BuildValue("(y#LLO)", (const char *)out->bytes + batch->from, (Py_ssize_t)(batch->to - batch->from),
                         (long long)batch->kept, (long long)batch->newest_ms, batch->is_retimed ? Py_True : Py_False);
}

/* ---- The type ---- */

/* Like parse_batches, and reserves the map for this thread. */
static Batch *begin(KeyMap *map, PyObject *given, Py_ssize_t *count)
{
    Batch *batches = parse_batches(given, count);

    if (batches != NULL && map->is_busy) {
        release_batches(batches, *count);
        PyErr_SetString(PyExc_RuntimeError, "another thread uses the key map");
        return NULL;
    }
    map->is_busy |= batches != NULL;
    return batches;
}

static PyObject *add(PyObject *self, PyObject *given)
{
    KeyMap *map = (KeyMap *)self;
    Py_ssize_t count, taken;
    Batch *batches = begin(map, given, &count);
    int fits = 1;

    if (batches == NULL)
        return NULL;
    Py_BEGIN_ALLOW_THREADS
    for (taken = 0; fits && taken < count && map->used_bytes < map->limit_bytes; taken++)
        fits = add_batch(map, &batches[taken]);
    Py_END_ALLOW_THREADS
    map->is_busy = 0;
    release_batches(batches, count);
    return fits ? PyLong_FromSsize_t(taken) : PyErr_NoMemory();
}

static PyObject *sift(PyObject *self, PyObject *arguments)
{
    KeyMap *map = (KeyMap *)self;
    PyObject *given, *results;
    long long now_ms, horizon_ms;
    Sifting sifting = {0};
    Py_ssize_t count, at;
    Batch *batches;
    int fits = 1;

    if (!PyArg_ParseTuple(arguments, "OLLp", &given, &now_ms, &horizon_ms, &sifting.keeps_tombstones) ||
        (batches = begin(map, given, &count)) == NULL)
        return NULL;
    sifting.now_ms = now_ms;
    sifting.horizon_ms = horizon_ms;
    Py_BEGIN_ALLOW_THREADS
    for (at = 0; fits && at < count; at++)
        fits = sift_batch(map, &batches[at], &sifting);
    Py_END_ALLOW_THREADS
    map->is_busy = 0;
    results = fits ? PyList_New(count) : PyErr_NoMemory();
    for (at = 0; results != NULL && at < count; at++) {
        PyObject *result = sifted(&batches[at], &sifting.out);
        if (result == NULL)
            Py_CLEAR(results);
        else
            PyList_SET_ITEM(results, at, result);
    }
    PyMem_RawFree(sifting.stays.bytes);
    PyMem_RawFree(sifting.out.bytes);
    release_batches(batches, count);
    return results;
}

static PyObject *new_map(PyTypeObject *type, PyObject *arguments, PyObject *named)
{
    static char *names[] = {"limit_bytes", "entry_bytes", NULL};
    long long limit_bytes;
    int entry_bytes;
    KeyMap *map;

    if (!PyArg_ParseTupleAndKeywords(arguments, named, "Li", names, &limit_bytes, &entry_bytes) ||
        (map = (KeyMap *)type->tp_alloc(type, 0)) == NULL)
        return NULL;
    map->limit_bytes = Py_MAX(1, Py_MIN(limit_bytes, LIMIT_BYTES_MAX));
    map->entry_bytes = entry_bytes;
    if (!resize(map, SLOTS_MIN)) {
        Py_DECREF(map);
        return PyErr_NoMemory();
    }
    return (PyObject *)map;
}

static void free_map(PyObject *self)
{
    PyMem_RawFree(((KeyMap *)self)->slots);
    PyMem_RawFree(((KeyMap *)self)->entries.bytes);
    Py_TYPE(self)->tp_free(self);
}

static PyMethodDef methods[] = {
    {"add", add, METH_O, "add(batches) -> int"},
    {"sift", sift, METH_VARARGS, "sift(batches, now_ms, horizon_ms, keeps_tombstones) -> list[Sifted]"},
    {NULL, NULL, 0, NULL},
};

static PyTypeObject key_map_type = {
    .ob_base = PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "raftkafka.record._sift.KeyMap",
    .tp_basicsize = sizeof(KeyMap),
    .tp_flags = Py_TPFLAGS_DEFAULT,
    .tp_new = new_map,
    .tp_dealloc = free_map,
    .tp_methods = methods,
};

/* ---- By time ---- */

static PyObject *find_time(PyObject *module, PyObject *arguments)
{
    PyObject *header, *section;
    long long from_delta, since_ms, best_ms = 0, best_delta = -1;
    int64_t index, time_ms, previous = -1;
    Batch batch = {0};
    const uint8_t *at;
    Outline record;
    PyThreadState *released;
    int is_whole;

    (void)module;
    if (!PyArg_ParseTuple(arguments, "OOLL", &header, &section, &from_delta, &since_ms) || !parse_batch(header, section, &batch))
        return NULL;
    if (batch.section.obj == NULL)
        Py_RETURN_NONE;
    /* A large section is searched in a thread. For a small one, the wait to get the GIL back would cost more. */
    released = batch.section.len > (2 << 20) ? PyEval_SaveThread() : NULL;
    for (index = 0, at = start_of(&batch); index < batch.count && outline(at, end_of(&batch), &record); index++, at = record.stop) {
        if (batch.count > batch.last_delta)
            record.offset_delta = index;
        else if (record.offset_delta <= previous || record.offset_delta > batch.last_delta)
            break;
        previous = record.offset_delta;
        if (__builtin_add_overflow(batch.base_ms, record.time_delta, &time_ms))
            time_ms = record.time_delta < 0 ? INT64_MIN : INT64_MAX;
        if (previous >= from_delta && (best_delta < 0 || (best_ms < since_ms && time_ms > best_ms))) {
            best_ms = time_ms;
            best_delta = previous;
        }
    }
    if (released != NULL)
        PyEval_RestoreThread(released);
    is_whole = index == batch.count && at == end_of(&batch);
    PyBuffer_Release(&batch.section);
    if (!is_whole)
        Py_RETURN_NONE;
    return Py_BuildValue("(LL)", best_ms, best_delta);
}

static PyMethodDef functions[] = {
    {"find_time", find_time, METH_VARARGS, "find_time(header, section, from_delta, since_ms) -> tuple[int, int] | None"},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.record._sift",
    .m_doc = "The loops of sifting.py, compiled.",
    .m_size = -1,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__sift(void)
{
    PyObject *module = PyModule_Create(&definition);

    keyed_hash = PyHash_GetFuncDef()->hash;
    if (module != NULL && PyModule_AddType(module, &key_map_type) < 0)
        Py_CLEAR(module);
    return module;
}
