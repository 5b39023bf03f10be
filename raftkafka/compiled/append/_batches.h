/*
 * Reads, stamps and verifies the batches of an append. Plain C: callers need not hold the GIL.
 *
 * Invariant: untrusted bytes are read only within `size`. Call crc32c_prepare() first.
 */

#ifndef RAFTKAFKA_BATCHES_H
#define RAFTKAFKA_BATCHES_H

#include <string.h>

#include "../records/_packed.h"

#define LOG_APPEND_TIME 0x08
#define STORED_BYTES_MAX (128 << 20) /* BATCH_BYTES_MAX of batches.py */

typedef struct {
    int64_t fields[HEADER_FIELDS], size, last_offset;
} Batch;

/* Whether a whole batch with a plausible header begins at `at`, and an offset can follow its last one. */
static inline int read_batch(const uint8_t *at, int64_t size, Batch *batch)
{
    const int64_t *fields = batch->fields;

    if (size < HEADER_BYTES)
        return 0;
    read_header(at, batch->fields);
    batch->size = fields[LENGTH] + LENGTH_OVERHEAD;
    if (fields[MAGIC] != 2 || batch->size < HEADER_BYTES || batch->size > size || batch->size > STORED_BYTES_MAX ||
        fields[BASE_OFFSET] < 0 || fields[LAST_DELTA] < 0 || fields[LEADER_EPOCH] < -1 ||
        fields[BASE_OFFSET] >= INT64_MAX - fields[LAST_DELTA])
        return 0;
    batch->last_offset = fields[BASE_OFFSET] + fields[LAST_DELTA];
    return 1;
}

/* Writes a big-endian number, and returns its end. */
static inline uint8_t *put_number(uint8_t *to, int size, int64_t number)
{
    while (size-- > 0)
        *to++ = (uint8_t)((uint64_t)number >> 8 * size);
    return to;
}

static inline void stamp(uint8_t *batch, int64_t offset, int64_t leader_epoch)
{
    put_number(batch, 8, offset);
    put_number(batch + 12, 4, leader_epoch);
}

/* As header.set_log_append_time. */
static inline void stamp_time(uint8_t *batch, int64_t size, int64_t now_ms)
{
    batch[22] |= LOG_APPEND_TIME;
    put_number(batch + 35, 8, now_ms);
    put_number(batch + 17, 4, crc32c_extend(0, batch + CRC_START, (size_t)(size - CRC_START)));
}

/* The end of a log, and the totals of the batches that have led there. */
typedef struct {
    int64_t next_offset, epoch, records, largest_ms;
} Fetched;

/* Whether the bytes are one or more valid batches of the log's epoch that continue it. Moves `log` past them. */
static inline int continues_log(const uint8_t *at, int64_t size, Fetched *log)
{
    Batch batch;

    do {
        if (!read_batch(at, size, &batch) || batch.fields[BASE_OFFSET] < log->next_offset ||
            batch.fields[LEADER_EPOCH] != log->epoch || !has_valid_checksum(at, batch.size, batch.fields))
            return 0;
        log->next_offset = batch.last_offset + 1;
        log->records += batch.fields[LAST_DELTA] + 1;
        if (batch.fields[LARGEST_TIME] > log->largest_ms)
            log->largest_ms = batch.fields[LARGEST_TIME];
        at += batch.size;
        size -= batch.size;
    } while (size > 0);
    return 1;
}

#endif
