/*
 * Checks a batch from a producer in one pass. Plain C: callers need not hold the GIL.
 *
 * Call crc32c_prepare() first. `produced.check_produced` is the reference: it stores an ordinary batch unchanged.
 */

#ifndef RAFTKAFKA_PACKED_H
#define RAFTKAFKA_PACKED_H

#include "../crc32c.h"
#include "_scan.h"

enum { CODEC_SNAPPY = 2, CODEC_LZ4 = 3, CODEC_MASK = 7 };
enum { UNFOLD_FULL = -1, UNFOLD_DECLINED = -2 }; /* FULL and DECLINED of packed.py */

/* The rules of a topic for produced batches, and the broker's time. */
typedef struct {
    int64_t message_max_bytes, now_ms, before_max_ms, after_max_ms, needs_keys;
} Limits;

/* Whether the bytes are one batch within the size limit, whose header a producer may send. Sets `fields`. */
static inline int is_one_produced(const uint8_t *batch, int64_t size, const Limits *limits, int64_t *fields)
{
    if (size < HEADER_BYTES || size > limits->message_max_bytes)
        return 0;
    read_header(batch, fields);
    return fields[LENGTH] == size - LENGTH_OVERHEAD && fields[MAGIC] == 2 &&
           !(fields[ATTRIBUTES] & ~(CODEC_MASK | TRANSACTIONAL)) && fields[COUNT] >= 1 &&
           fields[COUNT] == fields[LAST_DELTA] + 1 &&
           (fields[PRODUCER_ID] < 0 || (fields[PRODUCER_EPOCH] >= 0 && fields[SEQUENCE] >= 0));
}

/* Whether the uncompressed records in [at, end) match the header's `fields` and need no correction. */
static inline int has_sound_records(const uint8_t *at, const uint8_t *end, const int64_t *fields, const Limits *limits)
{
    Expected expected = {fields[COUNT], fields[LAST_DELTA], fields[BASE_TIME], 0, 0, limits->needs_keys};
    Scan found;

    if (__builtin_sub_overflow(limits->now_ms, limits->before_max_ms, &expected.earliest_ms))
        return 0;
    if (__builtin_add_overflow(limits->now_ms, limits->after_max_ms, &expected.latest_ms))
        expected.latest_ms = INT64_MAX;
    found = scan_section(at, end, &expected);
    return found.flaw == SOUND && found.largest_ms == fields[LARGEST_TIME];
}

/* `size` is at least HEADER_BYTES. */
static inline int has_valid_checksum(const uint8_t *batch, int64_t size, const int64_t *fields)
{
    return crc32c_extend(0, batch + CRC_START, (size_t)(size - CRC_START)) == fields[CRC];
}

/*
 * If the bytes are one ordinary batch with base offset 0, returns the bytes that its records take in `room`, which is 0
 * without compression. Otherwise returns UNFOLD_DECLINED. The caller has decompressed `unfolded` bytes into `room`.
 */
static inline ptrdiff_t check_ordinary(const uint8_t *batch, ptrdiff_t size, const uint8_t *room, ptrdiff_t room_size,
                                       ptrdiff_t unfolded, const Limits *limits)
{
    int64_t fields[HEADER_FIELDS];

    /* The checksum comes first: its sequential pass brings the records into the cache. */
    if (unfolded > room_size || !is_one_produced(batch, size, limits, fields) || fields[BASE_OFFSET] != 0 ||
        !has_valid_checksum(batch, size, fields))
        return UNFOLD_DECLINED;
    if (!(fields[ATTRIBUTES] & CODEC_MASK))
        return has_sound_records(batch + HEADER_BYTES, batch + size, fields, limits) ? 0 : UNFOLD_DECLINED;
    return unfolded >= 0 && has_sound_records(room, room + unfolded, fields, limits) ? unfolded : UNFOLD_DECLINED;
}

#endif
