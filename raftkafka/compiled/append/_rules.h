/*
 * The rules of an append. Each function names its twin in Python.
 *
 * Invariant: a rule here accepts only what its twin accepts. It never refuses a batch: it declines, and the twin
 * decides.
 */

#include "_accounting.h"

/* Who may write: append_rules.check_writer, for a client with acks=all that names no epoch. */
static inline int may_write(const AppendState *state)
{
    return state->read_only == Py_None && state->offline == Py_None && state->leader != Py_None && state->can_commit;
}

/* Whether a sound log takes these bytes without a roll, a new epoch or more disk space: rolling.has_room. */
static inline int has_room(const AppendState *state, int64_t size, int64_t offsets, int64_t largest_ms, int64_t epoch)
{
    const SegmentEnd *segment = expect(state->segment, &SegmentEnd_type);

    return segment != NULL && state->failure == Py_None && state->corruption == Py_None &&
           epoch == segment->room_epoch && size <= segment->room_size - segment->size &&
           largest_ms <= segment->room_timestamp && offsets - 1 <= segment->room_offset - state->log_end_offset;
}

/* Sequences: ProducerTable.check. Sets `opens` if the batch begins a transaction, which needs a confirmation. */
static int is_in_sequence(const AppendState *state, const int64_t *fields, int *opens)
{
    const Sequences *table;
    Producer producer;
    PyObject *id;
    int count, is_next;

    *opens = 0;
    if (fields[PRODUCER_ID] < 0)
        return 1;
    if ((table = expect(state->producers, &Sequences_type)) == NULL)
        return 0;
    id = PyLong_FromLongLong(fields[PRODUCER_ID]);
    is_next = find_producer(table, id, fields, &producer, &count) != NULL && is_next_of(&producer, count, fields);
    Py_XDECREF(id);
    *opens = is_next && reopens(&producer, count, fields);
    return is_next && table->until_checkpoint > 0;
}

static inline Limits limits_of(const AppendState *state, int64_t now_ms)
{
    return (Limits){state->message_max_bytes, now_ms, state->before_max_ms, state->after_max_ms, state->needs_keys};
}

/* What may be written, by the header of a batch: Appender.admit. Sets `fields`, and `opens` as
 * `is_in_sequence` does. False may mean an exception. */
static int admits(const AppendState *state, const uint8_t *batch, int64_t size, int64_t epoch, int64_t now_ms,
                  int64_t *fields, int *opens)
{
    const Limits limits = limits_of(state, now_ms);

    return is_one_produced(batch, size, &limits, fields) &&
           (state->codec < 0 || state->codec == (fields[ATTRIBUTES] & CODEC_MASK)) &&
           has_room(state, size, fields[COUNT], state->stamps_append_time ? now_ms : fields[LARGEST_TIME], epoch) &&
           is_in_sequence(state, fields, opens);
}

/* Where the high watermark belongs: append_rules.advance_watermark. */
static inline int64_t committed_offset(const AppendState *state)
{
    int64_t own = state->counts_flushed ? state->flushed_offset : state->log_end_offset;

    return state->can_commit ? Py_MAX(state->high_watermark, Py_MIN(own, state->replicated_offset))
                             : state->high_watermark;
}
