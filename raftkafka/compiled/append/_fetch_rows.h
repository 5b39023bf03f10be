/*
 * Finds and checks the rows of a plain Fetch frame without a session, for _fetching.h.
 *
 * A function that returns false or NULL without an exception leaves the frame to the general way.
 */

#include "_fetch_frame.h"
#include "_spans.h"
#include "_tail.h"

/* The call cannot pause, so these limit the rows that need a read or Python code. */
enum { READS_MAX = 256, UNSTABLE_MAX = 2048, ABORTED_MAX = 256 };
enum {
    HOOK_DESCRIPTOR_OF,
    HOOK_READ,
    HOOK_STABLE,
    HOOK_KNOWN,
    HOOK_READABLE,
    HOOK_ABORTED,
    HOOK_WATCHER,
    HOOK_WATCHED,
    HOOK_IGNORES_RACKS,
    FETCH_HOOKS
};

typedef struct {
    Span key;           /* of the topic, in its first row */
    int64_t topic_rows; /* 0 in the other rows */
    PyObject *target;   /* a pair: `state`, and its partition */
    AppendState *state;
    Asked asked;
    Told told;
    int64_t end;                 /* the consumer may read below it */
    PyObject *records, *aborted; /* NULL, or bytes and a tuple */
} FetchRow;

typedef struct {
    PyObject *const *hooks;
    int64_t room_bytes;
    int is_final;
    Cursor cursor;
    FetchHead head;
    FetchRow *rows;
    int64_t found; /* the first so many rows must be released */
    int64_t unread, unstable, aborted, key_bytes, record_bytes;
} Fetch;

/* As broker.fetch.checks.may_read_tail. */
static inline int may_read_tail(const AppendState *state, const Asked *asked)
{
    return state->leader != NULL && state->leader != Py_None && state->offline == Py_None &&
           (asked->leader_epoch == -1 || asked->leader_epoch == state->leader_epoch) &&
           state->high_watermark >= state->serves_from && asked->offset >= state->log_start_offset &&
           asked->offset >= state->tier_end && asked->offset <= state->log_end_offset;
}

/* True may mean an exception. The references are held because a container's truth can run Python code. */
static inline int has_items(PyObject *container)
{
    int is_filled = Py_XNewRef(container) == NULL || PyObject_IsTrue(container) != 0;

    Py_XDECREF(container);
    return is_filled;
}

static inline int has_transactions(const AppendState *state)
{
    Sequences *table = (Sequences *)Py_XNewRef((PyObject *)expect(state->producers, &Sequences_type));
    int has_any = table == NULL || has_items(table->undecided) || has_items(table->decided);

    Py_XDECREF(table);
    return has_any;
}

/* As broker.fetch.checks.respond. */
static int note_offsets(Fetch *fetch, FetchRow *row)
{
    const AppendState *state = row->state;
    Told *told = &row->told;

    told->high_watermark = state->high_watermark;
    told->last_stable_offset = Py_MAX(state->high_watermark, state->log_start_offset);
    told->log_start_offset = state->log_start_offset <= state->tier_end ? state->tier_start : state->log_start_offset;
    if (has_transactions(state)) {
        if (PyErr_Occurred() || ++fetch->unstable > UNSTABLE_MAX)
            return 0;
        PyObject *stable = PyObject_CallOneArg(fetch->hooks[HOOK_STABLE], PyTuple_GET_ITEM(row->target, 1));
        int is_known = stable != NULL && as_number(stable, &told->last_stable_offset);

        Py_XDECREF(stable);
        if (!is_known)
            return 0;
    }
    row->end = fetch->head.isolation_level == 1 ? told->last_stable_offset : told->high_watermark;
    fetch->unread += row->asked.offset < row->end;
    return 1;
}

static int find_fetch_row(Fetch *fetch, PyObject *targets)
{
    PyObject *index, *target;
    AppendState *state;
    Asked asked;

    if (!read_fetch_row(&fetch->cursor, &asked) || (index = PyLong_FromLongLong(asked.index)) == NULL)
        return 0;
    target = PyDict_GetItemWithError(targets, index);
    Py_DECREF(index);
    if (target == NULL || !expect(target, &PyTuple_Type) || PyTuple_GetItem(target, 1) == NULL ||
        (state = expect(PyTuple_GET_ITEM(target, 0), &AppendState_type)) == NULL || !may_read_tail(state, &asked))
        return 0;
    fetch->rows[fetch->found] = (FetchRow){.target = Py_NewRef(target), .state = state, .asked = asked};
    return note_offsets(fetch, &fetch->rows[fetch->found++]);
}

/* The partitions of a topic that the client may read, or another object. */
static PyObject *targets_of(const Fetch *fetch, Span name)
{
    PyObject *known = expect(fetch->hooks[HOOK_KNOWN], &PyDict_Type);
    PyObject *topic = known == NULL ? NULL : topic_of(&fetch->cursor, name), *targets;

    if (topic == NULL)
        return NULL;
    if ((targets = Py_XNewRef(PyDict_GetItemWithError(known, topic))) == NULL && !PyErr_Occurred())
        targets = PyObject_CallOneArg(fetch->hooks[HOOK_READABLE], topic);
    Py_DECREF(topic);
    return targets;
}

static int find_fetch_rows(Fetch *fetch)
{
    Cursor *cursor = &fetch->cursor;
    Span key, name, rack;
    int64_t rows;

    for (int64_t topics = fetch->head.topics; topics > 0; topics--) {
        if (!read_topic(cursor, &key, &name, &rows) || rows == 0)
            return 0;
        PyObject *targets = targets_of(fetch, name);
        int64_t first = fetch->found, left = rows;

        while (left > 0 && targets != NULL && PyDict_Check(targets) && find_fetch_row(fetch, targets))
            left--;
        Py_XDECREF(targets);
        if (left > 0 || !read_no_tags(cursor))
            return 0;
        fetch->rows[first].key = key;
        fetch->rows[first].topic_rows = rows;
        fetch->key_bytes += key.size;
    }
    return fetch->found > 0 && read_fetch_end(cursor, &rack) &&
           (rack.size == 0 || (fetch->hooks[HOOK_IGNORES_RACKS] == Py_True && has_succeeded(text_of(rack))));
}

/* The general way serves a partition that is listed twice from its last row. */
static int lists_each_once(const Fetch *fetch)
{
    PyObject *states = PySet_New(NULL);
    int is_sound = states != NULL;

    for (int64_t at = 0; is_sound && at < fetch->found; at++)
        is_sound = PySet_Add(states, (PyObject *)fetch->rows[at].state) == 0;
    is_sound = is_sound && PySet_GET_SIZE(states) == fetch->found;
    Py_XDECREF(states);
    return is_sound;
}
