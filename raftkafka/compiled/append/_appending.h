/*
 * Checks, stamps and accounts for the batches of an append. Plain C: callers need not hold the GIL.
 *
 * Invariant: untrusted bytes are read only within `size`. Call crc32c_prepare() first.
 */

#ifndef RAFTKAFKA_APPENDING_H
#define RAFTKAFKA_APPENDING_H

#include <string.h>

#include "../records/_crc32c.h"
#include "../records/_scan.h"

#define COMPRESSION_MASK 0x07
#define STORED_BYTES_MAX (128 << 20) /* BATCH_BYTES_MAX of batches.py */
#define BATCHES_REMEMBERED 5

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

/* `size` is at least HEADER_BYTES. */
static inline int has_valid_checksum(const uint8_t *batch, int64_t size, const int64_t *fields)
{
    return crc32c_extend(0, batch + CRC_START, (size_t)(size - CRC_START)) == fields[CRC];
}

/* Whether the bytes are one uncompressed batch that a leader may store as it is. Sets `fields`. */
static inline int is_storable(const uint8_t *batch, int64_t size, const Limits *limits, int64_t *fields)
{
    /* The checksum comes first: its sequential pass brings the records into the cache. */
    return size <= limits->message_max_bytes && is_one_produced(batch, size, TRANSACTIONAL, fields) &&
           has_valid_checksum(batch, size, fields) &&
           has_sound_records(batch + HEADER_BYTES, batch + size, fields, limits);
}

static inline void stamp(uint8_t *batch, int64_t offset, int64_t leader_epoch)
{
    for (int at = 0; at < 8; at++)
        batch[at] = (uint8_t)((uint64_t)offset >> (56 - 8 * at));
    for (int at = 0; at < 4; at++)
        batch[12 + at] = (uint8_t)((uint64_t)leader_epoch >> (24 - 8 * at));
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

/* A packed entry of replica/producer_entry.py. Only the batches that it has are stored. */
typedef struct {
    int32_t base_sequence, last_sequence;
    int64_t base_offset, last_offset, timestamp_ms;
} Written;

typedef struct {
    int32_t epoch, coordinator_epoch;
    int64_t open_from, marked_ms;
    Written batches[BATCHES_REMEMBERED];
} Producer;

/* Returns the number of batches, or -1 if the bytes are no entry. */
static inline int read_producer(const void *packed, size_t size, Producer *producer)
{
    if (size < offsetof(Producer, batches) || size > sizeof(Producer) ||
        (size - offsetof(Producer, batches)) % sizeof(Written))
        return -1;
    memcpy(producer, packed, size);
    return (int)((size - offsetof(Producer, batches)) / sizeof(Written));
}

/* Whether the batch has the producer's epoch and next sequence, and is transactional just if a transaction is open. */
static inline int is_next_of(const Producer *producer, int count, const int64_t *fields)
{
    int64_t last_sequence = count > 0 ? producer->batches[count - 1].last_sequence : -1;

    return fields[PRODUCER_EPOCH] == producer->epoch && fields[SEQUENCE] == ((last_sequence + 1) & INT32_MAX) &&
           (producer->open_from >= 0) == ((fields[ATTRIBUTES] & TRANSACTIONAL) != 0);
}

/* Adds the batch and returns the new size of the entry, or 0 if the batch begins an epoch or a transaction. */
static inline size_t remember(Producer *producer, int count, const Batch *batch)
{
    const int64_t *fields = batch->fields;

    if (fields[PRODUCER_EPOCH] != producer->epoch || (fields[ATTRIBUTES] & TRANSACTIONAL && producer->open_from < 0))
        return 0;
    if (count == BATCHES_REMEMBERED)
        memmove(producer->batches, producer->batches + 1, (size_t)--count * sizeof(Written));
    producer->marked_ms = -1;
    producer->batches[count++] =
        (Written){(int32_t)fields[SEQUENCE], (int32_t)((fields[SEQUENCE] + fields[LAST_DELTA]) & INT32_MAX),
                  fields[BASE_OFFSET], batch->last_offset, fields[LARGEST_TIME]};
    return offsetof(Producer, batches) + (size_t)count * sizeof(Written);
}

#endif
