/* The rule for the sequences of an idempotent producer, as in replica/producers.py. Plain C. */

#include "_batches.h"

#define BATCHES_REMEMBERED 5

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

/* Whether the batch begins a further transaction of a producer that has a marker, and batches of its epoch. */
static inline int reopens(const Producer *producer, int count, const int64_t *fields)
{
    return fields[ATTRIBUTES] & TRANSACTIONAL && producer->open_from < 0 && count > 0 &&
           producer->coordinator_epoch >= 0;
}

/* Whether the batch has the producer's epoch and next sequence, and is transactional just if a transaction is open or
 * it `reopens` one. */
static inline int is_next_of(const Producer *producer, int count, const int64_t *fields)
{
    int64_t last_sequence = count > 0 ? producer->batches[count - 1].last_sequence : -1;

    return fields[PRODUCER_EPOCH] == producer->epoch && fields[SEQUENCE] == ((last_sequence + 1) & INT32_MAX) &&
           ((producer->open_from >= 0) == ((fields[ATTRIBUTES] & TRANSACTIONAL) != 0) ||
            reopens(producer, count, fields));
}

/* Adds the batch and returns the new size of the entry, or 0 if the batch begins an epoch or a first transaction. */
static inline size_t remember(Producer *producer, int count, const Batch *batch)
{
    const int64_t *fields = batch->fields;

    if (fields[PRODUCER_EPOCH] != producer->epoch)
        return 0;
    if (reopens(producer, count, fields))
        producer->open_from = fields[BASE_OFFSET];
    else if (fields[ATTRIBUTES] & TRANSACTIONAL && producer->open_from < 0)
        return 0;
    if (count == BATCHES_REMEMBERED)
        memmove(producer->batches, producer->batches + 1, (size_t)--count * sizeof(Written));
    producer->marked_ms = -1;
    producer->batches[count++] =
        (Written){(int32_t)fields[SEQUENCE], (int32_t)((fields[SEQUENCE] + fields[LAST_DELTA]) & INT32_MAX),
                  fields[BASE_OFFSET], batch->last_offset, fields[LARGEST_TIME]};
    return offsetof(Producer, batches) + (size_t)count * sizeof(Written);
}
