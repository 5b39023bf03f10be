/* Produce, version 7. A slot is a partition's index, the size of its batch, and the batch. */

#include "load.h"

enum {
    SLOT_CHECKSUM = 8 + 17,
    SLOT_SEQUENCE = 8 + 53,
    ANSWER_BASE_OFFSET = 6,
    ANSWER_BYTES = 30,
    THROTTLE_BYTES = 4,
};

/* A CRC is linear, so each bit of the sequence flips a fixed set of its bits. The records need not be read again. */
static uint32_t checksum_with(const Run *run, uint32_t checksum, uint32_t sequence)
{
    for (int bit = 0; sequence; bit++, sequence >>= 1)
        checksum ^= run->terms[bit] & -(sequence & 1);
    return checksum;
}

/* Successive requests name different partitions, as those of a real producer do. */
static void prepare(const Run *run, Connection *connection)
{
    uint8_t *slot = connection->request + connection->first_slot;
    if (!connection->requests)
        connection->first_checksum = (uint32_t)get32(slot + SLOT_CHECKSUM);
    for (size_t left = connection->slot_count; left; left--, slot += connection->slot_bytes) {
        Partition *partition = &connection->partitions[connection->next_partition++ % connection->partition_count];
        put32(slot, (uint32_t)partition->index);
        put32(slot + SLOT_SEQUENCE, (uint32_t)partition->sequence);
        put32(slot + SLOT_CHECKSUM, checksum_with(run, connection->first_checksum, (uint32_t)partition->sequence));
        partition->sequence = (int32_t)(((uint32_t)partition->sequence + (uint32_t)run->records) & INT32_MAX);
    }
}

/* Other connections write to the same partitions, so only a lower bound of the offset is known here. The caller of the
 * program compares the end offsets with the number of acknowledged records. */
static size_t check(Run *run, Connection *connection, const uint8_t *bytes, size_t available)
{
    if (!connection->answers_left)
        return THROTTLE_BYTES;
    if (available < ANSWER_BYTES)
        return 0;
    Partition *partition = answered_partition(connection, bytes);
    int64_t offset = get64(bytes + ANSWER_BASE_OFFSET);
    if (offset < partition->offset || offset % run->records)
        fail("partition %d: unexpected offset %lld", partition->index, (long long)offset);
    partition->offset = offset + run->records;
    run->batches++;
    run->bytes += (int64_t)connection->slot_bytes - 8;
    return ANSWER_BYTES;
}

const Api PRODUCE = {prepare, check};
