/* Batches from a producer or a leader. appending.py describes the input. */

#include "../inputs.h"
#include "compiled/append/_sequences.h"

enum { HEAD_BYTES = 3, OFFSET = 10, EPOCH = 3 };

static int is_storable(const uint8_t *batch, int64_t size, const Limits *limits, int64_t *fields)
{
    return is_one_produced(batch, size, limits, fields) && !(fields[ATTRIBUTES] & CODEC_MASK) &&
           check_ordinary(batch, size, NULL, 0, -1, limits) == 0;
}

/* A batch that a leader stores, its followers accept. With one flipped bit that the checksum covers, neither does. */
static void check_produced(const uint8_t *sent, size_t size, const Limits *limits, size_t chosen)
{
    uint8_t *batch = exact_copy(sent, size);
    int64_t fields[HEADER_FIELDS];
    Fetched follower = {OFFSET, EPOCH, 0, -1}, other = follower;

    if (is_storable(batch, (int64_t)size, limits, fields)) {
        REQUIRE(whole_batch(batch, size) == size && has_checksum(batch, size) && fields[COUNT] <= (int64_t)size / 7);
        stamp(batch, OFFSET, EPOCH);
        REQUIRE(continues_log(batch, (int64_t)size, &follower) && follower.next_offset == OFFSET + fields[COUNT]);
        batch[16 + chosen % (size - 16)] ^= 1 << chosen % 8;
        REQUIRE(!continues_log(batch, (int64_t)size, &other));
        stamp(batch, 0, EPOCH);
        REQUIRE(!is_storable(batch, (int64_t)size, limits, fields));
    }
    free(batch);
}

static void check_fetched(const uint8_t *bytes, size_t size)
{
    Fetched log = {OFFSET, EPOCH, 0, -1};
    uint64_t next_offset = OFFSET;

    if (!continues_log(bytes, (int64_t)size, &log))
        return;
    for (size_t at = 0, each; at < size; at += each) {
        REQUIRE((each = whole_batch(bytes + at, size - at)) && has_checksum(bytes + at, each));
        REQUIRE(number_at(bytes + at, 8) >= next_offset && number_at(bytes + at + 12, 4) == EPOCH);
        next_offset = number_at(bytes + at, 8) + number_at(bytes + at + 23, 4) + 1;
    }
    REQUIRE(next_offset == (uint64_t)log.next_offset && log.next_offset > OFFSET);
}

/* An entry stays readable, and a batch that it remembers is no longer the next one unless the sequence wraps fully. */
static void check_producer(const uint8_t *at, int64_t left)
{
    Producer producer = {.open_from = -1};
    Batch batch;
    size_t size;
    int count = 0;

    for (; read_batch(at, left, &batch) && batch.fields[SEQUENCE] >= 0; at += batch.size, left -= batch.size) {
        if (!(size = remember(&producer, count, &batch)))
            continue;
        uint8_t *packed = exact_copy((const uint8_t *)&producer, size);
        REQUIRE((count = read_producer(packed, size, &producer)) >= 1 && count <= BATCHES_REMEMBERED);
        REQUIRE(producer.batches[count - 1].last_offset == batch.last_offset);
        REQUIRE(!is_next_of(&producer, count, batch.fields) || batch.fields[LAST_DELTA] == INT32_MAX);
        free(packed);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size)
{
    if (size < HEAD_BYTES)
        return -1;
    size -= HEAD_BYTES;
    uint8_t *bytes = repaired_copy(input + HEAD_BYTES, size, input[0]);
    Limits limits = {1 << 20, 1700000000000, input[0] & 8 ? 3600000 : INT64_MAX, 3600000, input[0] >> 2 & 1};
    size_t first = whole_batch(bytes, size);

    check_produced(bytes, first ? first : size, &limits, number_at(input + 1, 2));
    check_fetched(bytes, size);
    check_producer(bytes, (int64_t)size);
    free(bytes);
    return 0;
}
