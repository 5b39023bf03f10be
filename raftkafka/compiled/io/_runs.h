/*
 * Reads and verifies a run of stored batches. Plain C: callers need not hold the GIL.
 *
 * `runs.sound_run_in_python` is the reference. Call crc32c_prepare() first. Invariants: every batch below
 * `run.size` has passed all checks (I15), and no byte at or above `run.limit` is read.
 */

#ifndef RAFTKAFKA_RUNS_H
#define RAFTKAFKA_RUNS_H

#include <sys/types.h>
#include <sys/uio.h>
#include <unistd.h>

#include "../crc32c.h"

#ifndef RUN_PIECE_BYTES             /* fuzzing uses small pieces */
#define RUN_PIECE_BYTES (256 << 10) /* a piece is still in the processor's cache when its checksum is computed */
#endif
#define RUN_DAMAGED (-1)

enum {
    RUN_LENGTH_AT = 8,
    RUN_EPOCH_AT = 12,
    RUN_MAGIC_AT = 16,
    RUN_CRC_AT = 17,
    RUN_CRC_START = 21,
    RUN_LAST_DELTA_AT = 23,
    RUN_LENGTH_OVERHEAD = 12,
    RUN_HEADER_BYTES = 61,
    RUN_MAGIC = 2
};

/* The rules are 64-bit numbers in the machine's byte order. Pairs of a start offset and an epoch follow these. */
enum { RULE_BASE_OFFSET, RULE_END, RULE_GAPS_BELOW, RULE_EPOCH, RULES_MIN };

typedef struct {
    /* The result, as in `ports.disk.Run`. */
    int64_t size, first_offset, next_offset, following, empty_batches;

    int64_t limit, end, gaps_below, epoch;
    const uint8_t *epochs, *epochs_stop;
} Run;

static inline uint32_t run_uint32(const uint8_t *at)
{
    return (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3];
}

static inline int64_t run_rule(const uint8_t *rules, int index)
{
    return (int64_t)crc32c_word(rules + 8 * index);
}

/* Prepares a run of at most `limit` bytes. `rules` must outlive it. Returns false if they are malformed. */
static inline int run_begin(Run *run, const uint8_t *rules, size_t rules_size, int64_t limit)
{
    memset(run, 0, sizeof *run);
    if (rules_size < 8 * RULES_MIN || rules_size % 16 || limit < 0)
        return 0;
    run->first_offset = run->next_offset = run_rule(rules, RULE_BASE_OFFSET);
    run->end = run_rule(rules, RULE_END);
    run->gaps_below = run_rule(rules, RULE_GAPS_BELOW);
    run->epoch = run_rule(rules, RULE_EPOCH);
    run->epochs = rules + 8 * RULES_MIN;
    run->epochs_stop = rules + rules_size;
    run->limit = limit;
    run->following = RUN_HEADER_BYTES;
    return run->next_offset >= 0 && run->end >= 0 && run->gaps_below >= 0;
}

/* Adds the batch if it is whole and sound. Sets `following` and returns false if not. `size_max` covers a header. */
static inline int run_add(Run *run, const uint8_t *batch, int64_t size_max)
{
    int64_t base = (int64_t)((uint64_t)run_uint32(batch) << 32 | run_uint32(batch + 4));
    int64_t size = (int64_t)(int32_t)run_uint32(batch + RUN_LENGTH_AT) + RUN_LENGTH_OVERHEAD;
    int64_t last_delta = (int32_t)run_uint32(batch + RUN_LAST_DELTA_AT);

    run->following = RUN_DAMAGED;
    if (batch[RUN_MAGIC_AT] != RUN_MAGIC || size < RUN_HEADER_BYTES || last_delta < 0)
        return 0;
    if (base != run->next_offset && (base < run->next_offset || base >= run->gaps_below - last_delta))
        return 0;
    for (; run->epochs < run->epochs_stop && base >= run_rule(run->epochs, 0); run->epochs += 16)
        run->epoch = run_rule(run->epochs, 1);
    if ((int32_t)run_uint32(batch + RUN_EPOCH_AT) != run->epoch)
        return 0;
    if (size > size_max) {
        run->following = size;
        return 0;
    }
    /* The checksum comes before `end`: a damaged batch may appear to extend past it. */
    if (crc32c_extend(0, batch + RUN_CRC_START, (size_t)size - RUN_CRC_START) != run_uint32(batch + RUN_CRC_AT))
        return 0;
    if (base >= run->end - last_delta) {
        run->following = 0;
        return 0;
    }
    if (!run->size)
        run->first_offset = base;
    run->size += size;
    run->empty_batches += size == RUN_HEADER_BYTES;
    run->next_offset = base + last_delta + 1;
    run->following = RUN_HEADER_BYTES;
    return 1;
}

/* Extends the run within `size` bytes that follow it. */
static inline void run_extend(Run *shared, const uint8_t *bytes, int64_t size)
{
    Run run = *shared; /* a copy stays in registers */

    for (int64_t at = 0; size - at >= RUN_HEADER_BYTES && run_add(&run, bytes + at, size - at);)
        at = run.size - shared->size;
    *shared = run;
}

/* Whether no further batch can join the run. */
static inline int run_is_complete(const Run *run)
{
    return run->following <= 0 || run->following > run->limit - run->size;
}

static inline ssize_t run_pread(int descriptor, uint8_t *to, size_t size, int64_t position, int may_wait)
{
#ifdef RWF_NOWAIT
    if (!may_wait)
        return preadv2(descriptor, &(struct iovec){to, size}, 1, (off_t)position, RWF_NOWAIT);
#endif
    return may_wait ? pread(descriptor, to, size, (off_t)position) : -1;
}

/*
 * Reads the run at `position` into `buffer`, which has `run->limit` bytes. The run stays incomplete if a read fails,
 * if the file ends early, or if a read needs the device without `may_wait`. Another call then continues it.
 * Without `keeps`, each piece overwrites the last, so that the buffer stays in the processor's cache.
 */
static inline void run_read(Run *run, int descriptor, int64_t position, uint8_t *buffer, int keeps, int may_wait)
{
    for (int64_t filled = run->size; !run_is_complete(run);) {
        /* A read that completes a large batch ends with the next header, because that batch may not fit. */
        int64_t stop =
            run->following > RUN_PIECE_BYTES ? run->size + run->following + RUN_HEADER_BYTES : filled + RUN_PIECE_BYTES;
        size_t size = (size_t)((stop < run->limit ? stop : run->limit) - filled);
        int64_t start = run->size;
        uint8_t *rest = keeps ? buffer + start : buffer;
        ssize_t count = run_pread(descriptor, rest + (filled - start), size, position + filled, may_wait);
        if (count <= 0)
            return;
        filled += count;
        run_extend(run, rest, filled - start);
        if (!keeps && !run_is_complete(run))
            memmove(rest, rest + (run->size - start), (size_t)(filled - run->size));
    }
}

#endif
