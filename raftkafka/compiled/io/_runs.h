/*
 * Verifies a run of stored batches, in memory or straight from a file. Plain C: callers need not hold the GIL.
 *
 * `runs.sound_run_in_python` is the reference. Call crc32c_prepare() first. Invariants: every batch below
 * `run.size` has passed all checks (I15), and no byte at or above `run.limit` is read.
 */

#ifndef RAFTKAFKA_RUNS_H
#define RAFTKAFKA_RUNS_H

#include <errno.h>
#include <sys/types.h>
#include <sys/uio.h>
#include <unistd.h>

#include "../records/_crc32c.h"

#ifndef RUN_PIECE_BYTES             /* fuzzing uses small pieces */
#define RUN_PIECE_BYTES (128 << 10) /* a piece is still in the processor's cache when its checksum is computed */
#endif
#define RUN_LINE_BYTES 64 /* the kernel copies faster if both sides have the same place in a cache line */
#define RUN_SCRATCH_BYTES (RUN_PIECE_BYTES + RUN_LINE_BYTES)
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
    /* The result, as in `runs.Run`. */
    int64_t size, first_offset, next_offset, following;

    int64_t limit, end, gaps_below, epoch;
    const uint8_t *epochs, *epochs_stop;
    int is_done;
    int only_cached; /* if the caller sets it, a read that may wait for the device fails with EAGAIN */

    /* The batch that has begun. `rest` of its bytes are still to come. */
    int64_t batch_size, batch_base, batch_last, rest;
    uint32_t crc, stored_crc;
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

static inline int run_stop(Run *run, int64_t following)
{
    run->following = following;
    run->is_done = 1;
    return 0;
}

/* Checks the fields that the checksum does not cover. Returns false if the run ends before this batch. */
static inline int run_open_batch(Run *run, const uint8_t *header)
{
    int64_t base = (int64_t)((uint64_t)run_uint32(header) << 32 | run_uint32(header + 4));
    int64_t size = (int64_t)(int32_t)run_uint32(header + RUN_LENGTH_AT) + RUN_LENGTH_OVERHEAD;
    int64_t last_delta = (int32_t)run_uint32(header + RUN_LAST_DELTA_AT);

    if (header[RUN_MAGIC_AT] != RUN_MAGIC || size < RUN_HEADER_BYTES || last_delta < 0)
        return run_stop(run, RUN_DAMAGED);
    if (base != run->next_offset && (base < run->next_offset || base >= run->gaps_below - last_delta))
        return run_stop(run, RUN_DAMAGED);
    for (; run->epochs < run->epochs_stop && base >= run_rule(run->epochs, 0); run->epochs += 16)
        run->epoch = run_rule(run->epochs, 1);
    if ((int32_t)run_uint32(header + RUN_EPOCH_AT) != run->epoch)
        return run_stop(run, RUN_DAMAGED);
    if (size > run->limit - run->size)
        return run_stop(run, size);
    run->batch_size = size;
    run->batch_base = base;
    run->batch_last = base < run->end - last_delta ? base + last_delta : run->end;
    run->stored_crc = run_uint32(header + RUN_CRC_AT);
    run->crc = 0;
    run->rest = size - RUN_CRC_START;
    return 1;
}

/* The checksum comes before `end`: a damaged batch may appear to extend past it. */
static inline int run_close_batch(Run *run)
{
    if (run->crc != run->stored_crc)
        return run_stop(run, RUN_DAMAGED);
    if (run->batch_last >= run->end)
        return run_stop(run, 0);
    if (!run->size)
        run->first_offset = run->batch_base;
    run->size += run->batch_size;
    run->next_offset = run->batch_last + 1;
    return 1;
}

/* Continues with the next bytes, and returns how many it has used. It leaves an incomplete header unused. */
CRC32C_INLINE size_t run_feed_with(Run *shared, const uint8_t *bytes, size_t size, int prefetches)
{
    const uint8_t *at = bytes, *stop = bytes + size;
    Run run = *shared; /* a copy stays in registers */

    do {
        size_t part;

        if (!run.rest) {
            if (stop - at < RUN_HEADER_BYTES || !run_open_batch(&run, at))
                break;
            at += RUN_CRC_START;
        }
        part = run.rest < stop - at ? (size_t)run.rest : (size_t)(stop - at);
        run.crc = prefetches ? crc32c_extend_streaming(run.crc, at, part) : crc32c_extend(run.crc, at, part);
        at += part;
        run.rest -= (int64_t)part;
    } while (!run.rest && run_close_batch(&run));
    *shared = run;
    return (size_t)(at - bytes);
}

static inline size_t run_feed(Run *run, const uint8_t *bytes, size_t size)
{
    return run_feed_with(run, bytes, size, 0);
}

/* The same for bytes that are not in the processor's cache. */
static inline size_t run_feed_from_memory(Run *run, const uint8_t *bytes, size_t size)
{
    return run_feed_with(run, bytes, size, 1);
}

static inline int run_wants_more(const Run *run, int64_t used)
{
    return !run->is_done && run->limit - used >= (run->rest ? 1 : RUN_HEADER_BYTES);
}

/* `bytes` has `run->limit` bytes. */
static inline void run_in_memory(Run *run, const uint8_t *bytes)
{
    run_feed(run, bytes, (size_t)run->limit);
}

static inline ssize_t run_pread(Run *run, int descriptor, uint8_t *to, size_t size, int64_t position)
{
    if (!run->only_cached)
        return pread(descriptor, to, size, (off_t)position);
#ifdef RWF_NOWAIT
    struct iovec vector = {to, size};
    ssize_t count = preadv2(descriptor, &vector, 1, (off_t)position, RWF_NOWAIT);
    if (count > 0)
        return count;
#endif
    errno = EAGAIN; /* the file system may lack the flag, so a plain read decides */
    return -1;
}

/*
 * Reads from `position` on, and may wait for the device. With `keeps`, `buffer` has `run->limit` bytes and receives the
 * run. Without, it has RUN_SCRATCH_BYTES and is scratch space. Returns 0 or an errno. A file that ends early is
 * damaged.
 */
static inline int run_in_file(Run *run, int descriptor, int64_t position, uint8_t *buffer, int keeps)
{
    int64_t used = 0;

    while (run_wants_more(run, used)) {
        size_t wanted = run->limit - used < RUN_PIECE_BYTES ? (size_t)(run->limit - used) : RUN_PIECE_BYTES, got = 0;
        uint8_t *piece =
            buffer + (keeps ? (size_t)used : ((size_t)(position + used) - (uintptr_t)buffer) % RUN_LINE_BYTES);

        while (got < wanted) {
            ssize_t count = run_pread(run, descriptor, piece + got, wanted - got, position + used + (int64_t)got);
            if (count == 0)
                break;
            if (count < 0 && errno != EINTR)
                return errno;
            got += count < 0 ? 0 : (size_t)count;
        }
        used += (int64_t)run_feed(run, piece, got);
        if (got < wanted && !run->is_done)
            run_stop(run, RUN_DAMAGED);
    }
    return 0;
}

/* Whether the `size` bytes at `position` are still one sound run. `scratch` has RUN_SCRATCH_BYTES. */
static inline int run_is_sound(int descriptor, int64_t position, int64_t size, const uint8_t *rules, size_t rules_size,
                               uint8_t *scratch)
{
    Run run;
    return run_begin(&run, rules, rules_size, size) && !run_in_file(&run, descriptor, position, scratch, 0) &&
           run.size == size;
}

#endif
