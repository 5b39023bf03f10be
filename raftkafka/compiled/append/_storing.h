/*
 * The steps of an append to a segment that has room: begin, check, write, account. Include it after Python.h.
 *
 * Invariant: nothing changes before the write, so an append that is refused or whose write fails changes nothing. False
 * without an exception leaves the append to the Python code.
 */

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

enum {
    SEGMENT_MAX_BYTES,
    TIMESTAMP_MAX,
    OFFSET_MAX,
    BATCH_MAX_BYTES,
    BEFORE_MAX_MS,
    AFTER_MAX_MS,
    NEEDS_KEYS,
    ROOM_FIELDS
};

/* The caller sets the first two lines, keeps those objects alive, and zeroes the rest. It may set `bytes` instead of
 * `records`, which only an incomplete write needs. */
typedef struct {
    PyObject *segment, *records, *now;
    int64_t now_ms, offset, epoch;
    int64_t room[ROOM_FIELDS], size, descriptor, written;
    Py_buffer bytes;
    PyObject *file;
    Table table;
} Append;

/* Whether the bytes fit the room, and the segment's file is open and has the expected size. */
static int begin_append(Append *append, PyObject *room, PyObject *table)
{
    int64_t file_size;

    if (!PyBytes_Check(room) || PyBytes_GET_SIZE(room) != sizeof(append->room)) {
        PyErr_SetString(PyExc_TypeError, "expected a packed room");
        return 0;
    }
    memcpy(append->room, PyBytes_AS_STRING(room), sizeof(append->room));
    return get_number(append->segment, &names[SIZE], &append->size) &&
           (append->bytes.buf != NULL || PyObject_GetBuffer(append->records, &append->bytes, PyBUF_SIMPLE) == 0) &&
           append->bytes.len <= append->room[SEGMENT_MAX_BYTES] - append->size &&
           (append->file = get_attribute(append->segment, &names[SEGMENT_FILE])) != NULL && append->file != Py_None &&
           get_number(append->file, &names[SIZE], &file_size) && file_size == append->size &&
           get_number(append->file, &names[DESCRIPTOR], &append->descriptor) && open_table(table, &append->table);
}

static void end_append(Append *append)
{
    close_table(&append->table);
    Py_XDECREF(append->file);
    PyBuffer_Release(&append->bytes);
}

static int is_sound(const Append *append, int64_t *fields)
{
    const int64_t *room = append->room;
    Limits limits = {room[BATCH_MAX_BYTES], append->now_ms, room[BEFORE_MAX_MS], room[AFTER_MAX_MS], room[NEEDS_KEYS]};
    PyThreadState *unlocked = unlock_for(&append->bytes);
    int sound = is_storable(append->bytes.buf, append->bytes.len, &limits, fields);

    relock(unlocked);
    return sound;
}

/* Whether the bytes are one batch that needs no correction and is the next of its producer. Sets `run` to its end. */
static int admits_produced(const Append *append, int is_checked, Fetched *run)
{
    const Py_buffer *batch = &append->bytes;
    const int64_t *room = append->room;
    int64_t fields[HEADER_FIELDS];

    if (batch->readonly || batch->len > room[BATCH_MAX_BYTES] ||
        !is_one_produced(batch->buf, batch->len, TRANSACTIONAL | (is_checked ? COMPRESSION_MASK : 0), fields) ||
        fields[LARGEST_TIME] > room[TIMESTAMP_MAX] || fields[LAST_DELTA] > room[OFFSET_MAX] - append->offset ||
        !is_in_sequence(&append->table, fields) || !(is_checked || is_sound(append, fields)))
        return 0;
    *run = (Fetched){append->offset + fields[COUNT], append->epoch, fields[COUNT], Py_MAX(fields[LARGEST_TIME], -1)};
    return 1;
}

static inline int is_written(const Append *append)
{
    return append->written == append->bytes.len;
}

/* One system call, which needs no GIL. `note_write` and `end_write` must follow. */
static inline void try_write(Append *append)
{
    if (append->descriptor >= 0)
        append->written = write((int)append->descriptor, append->bytes.buf, (size_t)append->bytes.len);
}

/* It runs no Python code. False means an exception. */
static inline int note_write(const Append *append)
{
    return !is_written(append) || set_number(append->file, &names[SIZE], append->size + append->written);
}

static inline int begin_write(Append *append)
{
    PyThreadState *unlocked = unlock_for(&append->bytes);

    try_write(append);
    relock(unlocked);
    return note_write(append);
}

/* The file itself completes a write that did not succeed at once, or undoes it and raises the error. */
static int end_write(const Append *append)
{
    PyObject *call[] = {append->file, append->records, NULL}, *result = NULL;
    int is_done;

    if (is_written(append))
        return 1;
    if ((call[2] = PyLong_FromLongLong(Py_MAX(append->written, 0))) != NULL)
        result = PyObject_VectorcallMethod(names[APPEND_REST].text, call, 3, NULL);
    is_done = result != NULL;
    Py_XDECREF(call[2]);
    Py_XDECREF(result);
    return is_done;
}

/* Indexes and notes the written batches. */
static int account(Append *append)
{
    const Py_buffer *bytes = &append->bytes;

    return set_attribute(append->segment, &names[LAST_APPEND], append->now) &&
           index_batches(append->segment, append->size, bytes->buf, bytes->len) &&
           note_batches(&append->table, append->offset, bytes->buf, bytes->len) >= 0;
}
