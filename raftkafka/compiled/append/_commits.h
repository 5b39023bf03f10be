/*
 * The rows of a commit, from the append to the high watermark. _append.pyi describes the functions.
 *
 * Invariant: a step here changes only what its twin would, and leaves every callback to the Python code.
 */

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "_shortcut.h"

#define KEY_BYTES 20   /* a topic id and a partition */
#define ENTRY_BYTES 36 /* ENTRY of journal/layout.py */

/* ---- Waiting ---- */

/* As Partition.announce. A writer whose `unsynced` is not empty is busy, and needs no call. */
static int announce(AppendState *state, PyObject *partition, PyObject *twin)
{
    if (state->counts_flushed && state->uncommitted == Py_None && is_empty(state->followers) &&
        state->unsynced != NULL && PyDict_Check(state->unsynced) && PyDict_GET_SIZE(state->unsynced) > 0)
        return PyDict_SetItem(state->unsynced, partition, (PyObject *)state) == 0;
    return has_succeeded(PyObject_CallOneArg(twin, partition));
}

/* As Commits.await_commit. */
static int await_commit(Countdown *request, const AppendState *state, PyObject *position, int64_t end)
{
    PyObject *last = PyLong_FromLongLong(end - 1), *wait = last ? PyTuple_Pack(3, last, request, position) : NULL;
    int is_added = wait != NULL && expect(state->waits, &PyList_Type) && PyList_Append(state->waits, wait) == 0;

    request->open += is_added;
    Py_XDECREF(last);
    Py_XDECREF(wait);
    return is_added;
}

/* Returns whether the row has an error instead of an end offset, or -1. */
static int settle_row(Countdown *request, PyObject *row, int waits, PyObject *twin)
{
    AppendState *state;
    int64_t end;

    if (!expect(row, &PyTuple_Type) || PyTuple_GetItem(row, 3) == NULL ||
        (state = expect(PyTuple_GET_ITEM(row, 3), &AppendState_type)) == NULL)
        return -1;
    if (!PyLong_Check(PyTuple_GET_ITEM(row, 2)))
        return 1;
    if (!as_number(PyTuple_GET_ITEM(row, 2), &end) || !announce(state, PyTuple_GET_ITEM(row, 0), twin))
        return -1;
    return !waits || state->high_watermark >= end || await_commit(request, state, PyTuple_GET_ITEM(row, 1), end) ? 0
                                                                                                                 : -1;
}

/* ---- The entries of a commit ---- */

static int has_name(int descriptor)
{
#ifdef STATX_NLINK
    /* After a look at a file's times, the kernel updates them at its next write. */
    struct statx links;

    if (statx(descriptor, "", AT_EMPTY_PATH, STATX_NLINK, &links) == 0 && links.stx_mask & STATX_NLINK)
        return links.stx_nlink > 0;
#endif
    struct stat file;

    return fstat(descriptor, &file) == 0 && file.st_nlink > 0;
}

/* As journal.entries._read_back. Whether all `size` bytes were read. False may mean an exception. */
static int read_file(const FileHooks *hooks, PyObject *file, uint8_t *to, int64_t position, int64_t size)
{
    PyObject *result = PyObject_CallOneArg(hooks->descriptor_of, file);
    int64_t descriptor;
    int is_whole = result != NULL && as_number(result, &descriptor);

    Py_XDECREF(result);
    if (!is_whole || descriptor > INT_MAX)
        return 0;
    if (descriptor >= 0) {
        /* If a call blocks, the disk's watchdog needs the GIL to report it. */
        Py_BEGIN_ALLOW_THREADS
        is_whole = has_name((int)descriptor) && pread((int)descriptor, to, (size_t)size, position) == size;
        Py_END_ALLOW_THREADS
        return is_whole; /* after an error, the sync of the segment decides */
    }
    result = PyObject_CallFunction(hooks->read, "OLL", file, (long long)position, (long long)size);
    if ((is_whole = result != NULL && PyBytes_Check(result) && PyBytes_GET_SIZE(result) == size))
        memcpy(to, PyBytes_AS_STRING(result), (size_t)size);
    Py_XDECREF(result);
    return is_whole;
}

/* As journal.entries.add_entry. `to` has room for the largest entry. Returns its size, 0, or -1. */
static int64_t add_journal_entry(const FileHooks *hooks, AppendState *state, uint8_t *to, int64_t sequence,
                                 int64_t size_max)
{
    SegmentEnd *segment = expect(state->segment, &SegmentEnd_type);
    int64_t start, size;
    PyObject *file, *end = NULL;

    if (segment == NULL || !expect(state->journal_key, &PyBytes_Type))
        return -1;
    start = Py_MAX(segment->journaled_size, segment->flushed_size);
    if (!segment->takes_journal || segment->file == NULL || segment->file == Py_None || start < 0 ||
        segment->size <= start || (size = segment->size - start) > size_max ||
        PyBytes_GET_SIZE(state->journal_key) != KEY_BYTES)
        return 0;
    memcpy(to, PyBytes_AS_STRING(state->journal_key), KEY_BYTES);
    put_number(put_number(put_number(to + KEY_BYTES, 8, segment->base_offset), 4, start), 4, size);
    Py_INCREF(segment);
    if (read_file(hooks, file = Py_NewRef(segment->file), to + ENTRY_BYTES, start, size) &&
        expect(state->journaling, &PyList_Type) && (end = PyLong_FromLongLong(state->log_end_offset)) != NULL &&
        PyList_Append(state->journaling, end) == 0) {
        segment->journaled_size = start + size;
        segment->journal_sequence = sequence;
        size += ENTRY_BYTES;
    } else {
        size = PyErr_Occurred() ? -1 : 0;
    }
    Py_XDECREF(end);
    Py_DECREF(file);
    Py_DECREF(segment);
    return size;
}

/* The state of a pair of a partition and its state. */
static AppendState *state_of(PyObject *pair)
{
    PyObject *state = expect(pair, &PyTuple_Type) ? PyTuple_GetItem(pair, 1) : NULL;

    return state == NULL ? NULL : expect(state, &AppendState_type);
}

/* ---- The end of a commit ---- */

typedef struct {
    PyObject *asked; /* the `has_lease` whose answer is known */
    int holds;
} Lease;

/* Whether a wait can end without a call: its request waits for other rows too, and the lease holds. Or -1. */
static int ends_quietly(PyObject *on_done, Lease *lease)
{
    Countdown *request = (Countdown *)on_done;
    PyObject *answer;

    if (!PyObject_TypeCheck(on_done, &Countdown_type) || request->open <= 1 || request->has_lease == NULL)
        return 0;
    if (request->has_lease != lease->asked) {
        Py_XSETREF(lease->asked, Py_NewRef(request->has_lease));
        if ((answer = PyObject_CallNoArgs(lease->asked)) == NULL)
            return -1;
        lease->holds = answer == Py_True;
        Py_DECREF(answer);
    }
    return lease->holds;
}

/* As CommitQueue.complete, up to the first wait that needs a call. Returns whether there is one, or -1. */
static int complete_quietly(const AppendState *state, Lease *lease)
{
    PyObject *waits = expect(state->waits, &PyList_Type), *wait;
    Py_ssize_t count = 0;
    int64_t last;
    int result = 0;

    if (waits == NULL)
        return -1;
    for (Py_INCREF(waits); result == 0 && count < PyList_GET_SIZE(waits); Py_DECREF(wait)) {
        wait = Py_NewRef(PyList_GET_ITEM(waits, count));
        if (!expect(wait, &PyTuple_Type) || PyTuple_GetItem(wait, 1) == NULL ||
            !as_number(PyTuple_GET_ITEM(wait, 0), &last))
            result = -1;
        else if (last >= state->high_watermark)
            result = 2;
        else if ((result = ends_quietly(PyTuple_GET_ITEM(wait, 1), lease)) > 0) {
            ((Countdown *)PyTuple_GET_ITEM(wait, 1))->open--;
            count++;
            result = 0;
        } else if (result == 0)
            result = 1;
    }
    if (count > 0 && PyList_SetSlice(waits, 0, count, NULL) < 0)
        result = -1;
    Py_DECREF(waits);
    return result == 2 ? 0 : result;
}

/* As journal.entries.end_commit for one partition. Returns whether Partition.watermark_moved has work left, or -1. */
static int end_journaling(AppendState *state, Lease *lease)
{
    PyObject *oldest = expect(state->journaling, &PyList_Type) ? PyList_GetItem(state->journaling, 0) : NULL;
    int64_t before = state->high_watermark, end;
    int has_calls;

    if (oldest == NULL || !as_number(oldest, &end) || PyList_SetSlice(state->journaling, 0, 1, NULL) < 0)
        return -1;
    state->flushed_offset = Py_MAX(state->flushed_offset, end);
    if (state->leader == Py_None || (state->high_watermark = committed_offset(state)) == before)
        return 0;
    if ((has_calls = complete_quietly(state, lease)) != 0)
        return has_calls;
    return state->uncommitted != Py_None || !is_empty(state->followers) || !is_empty(state->consumers);
}
