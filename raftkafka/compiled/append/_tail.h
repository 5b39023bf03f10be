/*
 * Reads the newest batches of a log from the page cache. storage/read/tail.py is the twin, and explains the steps.
 *
 * Invariant (I15): every batch that it returns has passed the checks of _runs.h in this very call.
 */

#ifndef RAFTKAFKA_TAIL_H
#define RAFTKAFKA_TAIL_H

#include "../io/_runs.h"
#include "_batches.h"
#include "_state.h"

enum { INDEX_ENTRY_BYTES = 8, SKIPPED_MAX_BYTES = 72 << 10 };

/* The part of a segment that has the wanted batches. `indexed` is the last offset of its first batch, or -1. */
typedef struct {
    int64_t start, stop, indexed;
} Window;

static Py_ssize_t entries_below(const uint8_t *entries, Py_ssize_t count, int64_t relative)
{
    Py_ssize_t low = 0, high = count;

    while (low < high) {
        Py_ssize_t middle = low + (high - low) / 2;

        if (big_endian_32(entries + INDEX_ENTRY_BYTES * middle) < relative)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static Window window_of(const SegmentEnd *segment, int64_t offset, int64_t end)
{
    const uint8_t *entries = (const uint8_t *)PyByteArray_AS_STRING(segment->offset_entries);
    Py_ssize_t count = PyByteArray_GET_SIZE(segment->offset_entries) / INDEX_ENTRY_BYTES;
    Py_ssize_t first = entries_below(entries, count, offset - segment->base_offset + 1) - 1;
    Py_ssize_t following = entries_below(entries, count, end - segment->base_offset);
    Window window = {0, segment->size, -1};

    if (first >= 0) {
        window.indexed = segment->base_offset + big_endian_32(entries + INDEX_ENTRY_BYTES * first);
        window.start = big_endian_32(entries + INDEX_ENTRY_BYTES * first + 4);
    }
    if (following < count)
        window.stop = big_endian_32(entries + INDEX_ENTRY_BYTES * following + 4);
    return window;
}

/* At most what the general way counts toward `min_bytes` for the batches from `offset` up to `end`. */
static int64_t backlog_bytes(const AppendState *state, int64_t offset, int64_t end)
{
    const SegmentEnd *segment = expect(state->segment, &SegmentEnd_type);

    if (segment == NULL || segment->base_offset < 0 || end <= segment->base_offset)
        return 0;
    if (offset < segment->base_offset)
        return INT32_MAX;
    if (segment->offset_entries == NULL || !PyByteArray_Check(segment->offset_entries))
        return 0;
    const uint8_t *entries = (const uint8_t *)PyByteArray_AS_STRING(segment->offset_entries);
    Py_ssize_t count = PyByteArray_GET_SIZE(segment->offset_entries) / INDEX_ENTRY_BYTES;
    Py_ssize_t first = entries_below(entries, count, offset - segment->base_offset);
    Py_ssize_t last = entries_below(entries, count, end - segment->base_offset) - 1;

    if (first >= last)
        return 0;
    return (int64_t)big_endian_32(entries + INDEX_ENTRY_BYTES * last + 4) -
           big_endian_32(entries + INDEX_ENTRY_BYTES * first + 4);
}

/* As File.read_cached. The read never waits for the device, so it keeps the GIL. */
static PyObject *read_cached(const FileHooks *hooks, PyObject *file, int64_t position, int64_t size)
{
    PyObject *number = PyObject_CallOneArg(hooks->descriptor_of, file), *chunk;
    int64_t descriptor;
    int is_known = number != NULL && as_number(number, &descriptor);

    Py_XDECREF(number);
    if (!is_known)
        return NULL;
    if (descriptor >= 0 && descriptor <= INT_MAX) {
        if ((chunk = PyBytes_FromStringAndSize(NULL, size)) == NULL ||
            run_pread((int)descriptor, (uint8_t *)PyBytes_AS_STRING(chunk), (size_t)size, position, 0) == size)
            return chunk;
        Py_DECREF(chunk);
    }
    return PyObject_CallFunction(hooks->read, "OLL", file, (long long)position, (long long)size);
}

/* The position of the batch with `offset`, or -1 unless the batches up to it continue the index entry. */
static int64_t position_in(const Py_buffer *chunk, int64_t indexed, int64_t expected, int64_t offset)
{
    const uint8_t *start = chunk->buf;
    Batch batch;

    for (int64_t at = 0; read_batch(start + at, chunk->len - at, &batch); at += batch.size) {
        if (at == 0 && indexed >= 0 ? batch.last_offset != indexed : batch.fields[BASE_OFFSET] != expected)
            break;
        if (batch.last_offset >= offset)
            return at;
        expected = batch.last_offset + 1;
    }
    return -1;
}

static PyObject *verified(const Py_buffer *chunk, int64_t position, int64_t end, int64_t epoch, int64_t max_bytes)
{
    const uint8_t *first = (const uint8_t *)chunk->buf + position;
    const int64_t rules[RULES_MIN] = {big_endian_64(first), end, 0, epoch};
    Run run;

    if (!run_begin(&run, (const uint8_t *)rules, sizeof rules, Py_MIN(chunk->len - position, max_bytes)))
        return NULL;
    run_extend(&run, first, run.limit);
    if (run.size == 0 || run.next_offset != end || run.empty_batches > 0)
        return NULL;
    return PyBytes_FromStringAndSize((const char *)first, run.size);
}

/* NULL without an exception leaves the read to the general way. */
static PyObject *tail_of(const FileHooks *hooks, const AppendState *state, int64_t offset, int64_t end,
                         int64_t max_bytes)
{
    const SegmentEnd *segment = expect(state->segment, &SegmentEnd_type);
    PyObject *file, *chunk, *records = NULL;
    Py_buffer bytes;

    if (segment == NULL || segment->room_size <= 0 || state->corruption != Py_None || segment->file == NULL ||
        segment->file == Py_None || segment->offset_entries == NULL || !PyByteArray_Check(segment->offset_entries) ||
        segment->base_offset < 0 || segment->base_offset > INT64_MAX - UINT32_MAX || offset < segment->base_offset ||
        offset >= end || end > segment->next_offset || max_bytes <= 0)
        return NULL;
    max_bytes = Py_MIN(max_bytes, INT32_MAX);
    const Window window = window_of(segment, offset, end);
    const int64_t base_offset = segment->base_offset, epoch = segment->room_epoch;

    if (window.stop <= window.start || window.stop - window.start > max_bytes + SKIPPED_MAX_BYTES)
        return NULL;
    chunk = read_cached(hooks, file = Py_NewRef(segment->file), window.start, window.stop - window.start);
    Py_DECREF(file);
    if (chunk != NULL && chunk != Py_None && PyObject_GetBuffer(chunk, &bytes, PyBUF_SIMPLE) == 0) {
        int64_t position = position_in(&bytes, window.indexed, base_offset, offset);

        if (position >= 0)
            records = verified(&bytes, position, end, epoch, max_bytes);
        PyBuffer_Release(&bytes);
    }
    Py_XDECREF(chunk);
    return records;
}

#endif
