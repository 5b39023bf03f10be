/* Fetch, version 11, without a session. A connection reads all of its partitions, and starts again at their ends. */

#include "load.h"

enum {
    SLOT_OFFSET = 8,
    ANSWER_HIGH_WATERMARK = 6,
    ANSWER_ABORTED_COUNT = 30,
    ANSWER_RECORDS_SIZE = 38,
    ANSWER_BYTES = 42,
    BATCH_LENGTH = 8,
    BATCH_UNCOUNTED_BYTES = 12,
    BATCH_LAST_OFFSET_DELTA = 23,
    BATCH_HEADER_BYTES = 61,
};

static void prepare(const Run *run, Connection *connection)
{
    (void)run;
    uint8_t *slot = connection->request + connection->first_slot;
    for (size_t at = 0; at < connection->slot_count; at++, slot += connection->slot_bytes)
        put64(slot + SLOT_OFFSET, (uint64_t)connection->partitions[at].offset);
}

static size_t check_partition(Connection *connection, const uint8_t *bytes, size_t available)
{
    if (available < ANSWER_BYTES)
        return 0;
    connection->current = answered_partition(connection, bytes);
    connection->high_watermark = get64(bytes + ANSWER_HIGH_WATERMARK);
    if (get32(bytes + ANSWER_ABORTED_COUNT) > 0)
        fail("partition %d: unexpected aborted transactions", connection->current->index);
    int32_t size = get32(bytes + ANSWER_RECORDS_SIZE);
    connection->records_left = size > 0 ? (size_t)size : 0;
    return ANSWER_BYTES;
}

/* Apache Kafka ends a partition's records with a part of a batch. That part does not count. */
static size_t skip_partial_batch(Connection *connection)
{
    size_t size = connection->records_left;
    connection->records_left = 0;
    return size;
}

static size_t check_batch(Run *run, Connection *connection, const uint8_t *bytes, size_t available)
{
    if (connection->records_left < BATCH_HEADER_BYTES)
        return skip_partial_batch(connection);
    if (available < BATCH_HEADER_BYTES)
        return 0;
    Partition *partition = connection->current;
    int64_t offset = get64(bytes);
    if (offset != partition->offset || get32(bytes + BATCH_LAST_OFFSET_DELTA) != run->records - 1)
        fail("partition %d: unexpected batch at offset %lld, expected offset %lld", partition->index, (long long)offset,
             (long long)partition->offset);
    size_t size = BATCH_UNCOUNTED_BYTES + (size_t)(uint32_t)get32(bytes + BATCH_LENGTH);
    if (size > connection->records_left)
        return skip_partial_batch(connection);
    connection->records_left -= size;
    partition->offset += run->records;
    if (partition->offset >= connection->high_watermark)
        partition->offset = 0;
    run->batches++;
    run->bytes += (int64_t)size;
    return size;
}

static size_t check(Run *run, Connection *connection, const uint8_t *bytes, size_t available)
{
    if (connection->records_left)
        return check_batch(run, connection, bytes, available);
    return check_partition(connection, bytes, available);
}

const Api FETCH = {prepare, check};
