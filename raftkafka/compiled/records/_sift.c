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
 * - A mark only saves work: it says that the key of the record at this offset is in the map with a later offset.
 * - The GIL is released once per call, however many batches the call has.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <stddef.h>
#include <string.h>

#include "_records.h"

#define DELETE_HORIZON 0x40
#define TIME_MAX_MS ((INT64_C(1) << 62) - 1)
#define SLOTS_MIN 64
#define AHEAD_RECORDS 12
#define AHEAD_BYTES 2048
#define ENTRY_HEAD_BYTES 12       /* the offset and the length of the key */
#define RETIMED_BYTES_MAX 15      /* the new length and the new time delta of a record */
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

static inline const uint8_t *start_of(const Batch *batch)
{
    return batch->section.buf;
}

static inline const uint8_t *end_of(const Batch *batch)
{
    return start_of(batch) + batch->section.len;
}

static inline int64_t offset_of(const Batch *batch, const Outline *record)
{
    return (int64_t)((uint64_t)batch->base_offset + (uint64_t)record->offset_delta);
}

/* Returns false if the time is out of range. */
static inline int time_of(const Batch *batch, const Outline *record, int64_t *time_ms)
{
    return !__builtin_add_overflow(batch->base_ms, record->time_delta, time_ms) && *time_ms >= -TIME_MAX_MS &&
           *time_ms <= TIME_MAX_MS;
}

/* The key of a record, and what else the cleaner must know about that record. */
typedef struct {
    const uint8_t *bytes;
    uint32_t length, hash;
    int64_t offset;
    uint8_t head_bytes; /* from the start of the record to `bytes`: four varints and the attributes */
    uint8_t is_tombstone;
} Key;

static Py_hash_t (*keyed_hash)(const void *, Py_ssize_t);

/* Returns false if the record has no key. */
static inline int key_of(const uint8_t *start, const Outline *record, Key *key)
{
    const uint8_t *at = record->key_at;
    int64_t length;

    if (!get_varint(&at, record->stop, 5, &length) || length < 0 || length > record->stop - at || length > INT32_MAX)
        return 0;
    key->bytes = at;
    key->head_bytes = (uint8_t)(at - start);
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
    Growing keys; /* the result of `read_keys` */
    int64_t count, used_bytes, limit_bytes, entry_bytes;
    /* A bit for each offset from `first_offset` on, set if its record is superseded. There are at most `marks_max`. */
    Growing marks;
    uint64_t marks_max;
    int64_t first_offset, added_offset;
    int has_batch, is_busy;
} KeyMap;

static inline int is_marked(const KeyMap *map, int64_t offset)
{
    uint64_t place = (uint64_t)offset - (uint64_t)map->first_offset;

    return place / 8 < map->marks.size && map->marks.bytes[place / 8] >> place % 8 & 1;
}

/* Returns false without memory. */
static inline int mark(KeyMap *map, int64_t offset)
{
    uint64_t place = (uint64_t)offset - (uint64_t)map->first_offset;

    if (place >= map->marks_max)
        return 1;
    if (place / 8 >= map->marks.size) {
        size_t more = (size_t)(place / 8) + 1 - map->marks.size;
        uint8_t *fresh = reserve(&map->marks, more);
        if (fresh == NULL)
            return 0;
        memset(fresh, 0, more);
        map->marks.size += more;
    }
    map->marks.bytes[place / 8] |= (uint8_t)(1 << place % 8);
    return 1;
}

static inline void give_up_marks(KeyMap *map)
{
    map->marks_max = map->marks.size = 0;
}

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

enum { NO_MEMORY, UNREADABLE, ODD_TIME, READ };

/*
 * Lists the keys of the batch in `map->keys`, except those of marked records. The batch is unreadable unless it holds
 * exactly the stated number of records, with ascending offsets that fit into 64 bits.
 */
static int read_keys(KeyMap *map, const Batch *batch)
{
    const uint8_t *at = start_of(batch), *end;
    int64_t index, previous = -1, time_ms;
    int result = READ;
    Outline record;
    Key *key;

    if (batch->section.obj == NULL || batch->count < 0 || batch->count > batch->section.len / RECORD_BYTES_MIN ||
        __builtin_add_overflow(batch->base_offset, batch->last_delta, &index))
        return UNREADABLE;
    map->keys.size = 0;
    if ((key = (Key *)reserve(&map->keys, (size_t)batch->count * sizeof(Key))) == NULL)
        return NO_MEMORY;
    for (index = 0, end = end_of(batch); index < batch->count; index++, at = record.stop) {
        /* Each record's length leads to the next one, so the processor would wait for one cache miss after another. */
        if (end - at > AHEAD_BYTES + 64) {
            __builtin_prefetch(at + AHEAD_BYTES);
            __builtin_prefetch(at + AHEAD_BYTES + 64);
        }
        if (!outline(at, end, &record) || record.offset_delta <= previous || record.offset_delta > batch->last_delta)
            return UNREADABLE;
        previous = record.offset_delta;
        if (!time_of(batch, &record, &time_ms))
            result = ODD_TIME;
        key->offset = offset_of(batch, &record);
        key += !is_marked(map, key->offset) && key_of(at, &record, key);
    }
    map->keys.size = (size_t)((uint8_t *)key - map->keys.bytes);
    return at == end ? result : UNREADABLE;
}

/* Fetches the slot of one later key and the entry of another, because a large map exceeds the cache. */
static inline __attribute__((always_inline)) void fetch_ahead(const KeyMap *map, const Key *keys, ptrdiff_t at,
                                                              ptrdiff_t count)
{
    size_t mask = map->slot_count - 1, entry_end;

    if (at + 2 * AHEAD_RECORDS < count)
        __builtin_prefetch(&map->slots[keys[at + 2 * AHEAD_RECORDS].hash & mask]);
    at += AHEAD_RECORDS;
    if (at >= 0 && at < count && (entry_end = map->slots[keys[at].hash & mask].entry_end) != 0) {
        __builtin_prefetch(map->entries.bytes + entry_end - ENTRY_HEAD_BYTES);
        __builtin_prefetch(map->entries.bytes + Py_MIN(map->entries.size, entry_end + 16));
    }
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
static int put(KeyMap *map, const Key *key)
{
    const int64_t offset = key->offset;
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
    } else {
        int64_t before;
        memcpy(&before, map->entries.bytes + slot->entry_end - ENTRY_HEAD_BYTES, sizeof before);
        if (!mark(map, before))
            return 0;
    }
    memcpy(map->entries.bytes + slot->entry_end - ENTRY_HEAD_BYTES, &offset, sizeof offset);
    return 1;
}

/* Returns false without memory. */
static int add_batch(KeyMap *map, const Batch *batch)
{
    const Key *keys;
    ptrdiff_t at, count;
    int read;

    if (!map->has_batch)
        map->first_offset = batch->base_offset;
    else if (batch->base_offset <= map->added_offset)
        give_up_marks(map);
    map->has_batch = 1;
    map->added_offset = batch->base_offset;
    if ((read = read_keys(map, batch)) == NO_MEMORY || read == UNREADABLE)
        return read == UNREADABLE;
    if (read == ODD_TIME)
        give_up_marks(map); /* this batch stays even if all its records are superseded */
    map->added_offset += batch->last_delta;
    keys = (const Key *)map->keys.bytes;
    count = (ptrdiff_t)(map->keys.size / sizeof(Key));
    for (at = -2 * AHEAD_RECORDS; at < count; at++) {
        fetch_ahead(map, keys, at, count);
        if (at >= 0 && !put(map, &keys[at]))
            return 0;
    }
    return 1;
}

typedef struct {
    int64_t now_ms, horizon_ms;
    int keeps_tombstones;
    Growing out;
} Sifting;

/* Moves the keys of the records that stay to the front of `map->keys`. */
static void choose(KeyMap *map, Batch *batch, const Sifting *sifting)
{
    int has_horizon = (batch->attributes & DELETE_HORIZON) != 0;
    int expired = has_horizon && sifting->now_ms >= batch->base_ms && !sifting->keeps_tombstones;
    Key *keys = (Key *)map->keys.bytes;
    ptrdiff_t at, count = (ptrdiff_t)(map->keys.size / sizeof(Key));

    for (at = -2 * AHEAD_RECORDS; at < count; at++) {
        fetch_ahead(map, keys, at, count);
        if (at >= 0 && last_offset(map, &keys[at]) <= keys[at].offset && !(keys[at].is_tombstone && expired)) {
            batch->is_retimed |= keys[at].is_tombstone && !has_horizon;
            keys[batch->kept++] = keys[at];
        }
    }
}

/* Appends the chosen records to the output. Returns false without memory. */
static int copy_chosen(const Key *keys, Batch *batch, Sifting *sifting)
{
    int64_t index, time_ms;
    Outline record;

    batch->from = sifting->out.size;
    batch->newest_ms = -TIME_MAX_MS;
    for (index = 0; index < batch->kept; index++) {
        const uint8_t *copied = keys[index].bytes - keys[index].head_bytes;
        size_t size;
        uint8_t *to;
        if (!outline(copied, end_of(batch), &record) || !time_of(batch, &record, &time_ms)) {
            batch->is_read = 0;
            break;
        }
        batch->newest_ms = Py_MAX(batch->newest_ms, time_ms);
        copied = batch->is_retimed ? record.delta_at : copied;
        size = (size_t)(record.stop - copied);
        if ((to = reserve(&sifting->out, size + 1 + RETIMED_BYTES_MAX)) == NULL)
            return 0;
        if (batch->is_retimed) {
            uint64_t time = zigzag((int64_t)((uint64_t)time_ms - (uint64_t)sifting->horizon_ms));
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

static inline int is_changed(const Batch *batch)
{
    return batch->is_retimed || batch->kept != batch->count;
}

/* Returns false without memory. */
static int sift_batch(KeyMap *map, Batch *batch, Sifting *sifting)
{
    int read = read_keys(map, batch);

    if (!(batch->is_read = read == READ)) {
        sifting->keeps_tombstones = 1;
        return read != NO_MEMORY;
    }
    choose(map, batch, sifting);
    return !batch->kept || !is_changed(batch) || copy_chosen((const Key *)map->keys.bytes, batch, sifting);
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
    PyMem_RawFree(sifting.out.bytes);
    release_batches(batches, count);
    return results;
}

static PyObject *is_superseded(PyObject *self, PyObject *header)
{
    const KeyMap *map = (KeyMap *)self;
    Batch batch = {0};
    int64_t index = 0;

    if (!parse_batch(header, Py_None, &batch))
        return NULL;
    if (map->is_busy)
        return PyErr_Format(PyExc_RuntimeError, "another thread uses the key map");
    if (batch.count <= 0 || batch.count - 1 != batch.last_delta)
        Py_RETURN_FALSE;
    while (index < batch.count && is_marked(map, (int64_t)((uint64_t)batch.base_offset + (uint64_t)index)))
        index++;
    return PyBool_FromLong(index == batch.count);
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
    map->marks_max = (uint64_t)map->limit_bytes;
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
    PyMem_RawFree(((KeyMap *)self)->marks.bytes);
    PyMem_RawFree(((KeyMap *)self)->keys.bytes);
    Py_TYPE(self)->tp_free(self);
}

static PyMethodDef methods[] = {
    {"add", add, METH_O, "add(batches) -> int"},
    {"is_superseded", is_superseded, METH_O, "is_superseded(header) -> bool"},
    {"sift", sift, METH_VARARGS, "sift(batches, now_ms, horizon_ms, keeps_tombstones) -> list[Sifted]"},
    {NULL, NULL, 0, NULL},
};

static PyTypeObject key_map_type = {
    .ob_base = PyVarObject_HEAD_INIT(NULL, 0)
    .tp_name = "raftkafka.compiled.records._sift.KeyMap",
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
    if (!PyArg_ParseTuple(arguments, "OOLL", &header, &section, &from_delta, &since_ms) ||
        !parse_batch(header, section, &batch))
        return NULL;
    if (batch.section.obj == NULL)
        Py_RETURN_NONE;
    /* A large section is searched in a thread. For a small one, the wait to get the GIL back would cost more. */
    released = batch.section.len > (2 << 20) ? PyEval_SaveThread() : NULL;
    for (index = 0, at = start_of(&batch); index < batch.count && outline(at, end_of(&batch), &record);
         index++, at = record.stop) {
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
    {"find_time", find_time, METH_VARARGS,
     "find_time(header, section, from_delta, since_ms) -> tuple[int, int] | None"},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.records._sift",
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
