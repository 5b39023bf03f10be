/*
 * Checks a compressed batch from a producer in one pass. Plain C: callers need not hold the GIL.
 *
 * Call crc32c_prepare() first. `produced.check_produced` is the reference: it stores an ordinary batch unchanged.
 */

#ifndef RAFTKAFKA_PACKED_H
#define RAFTKAFKA_PACKED_H

#include "_crc32c.h"
#include "_scan.h"
#include "_unfold.h"

/*
 * Returns the size of the decompressed records if the bytes are one ordinary batch with base offset 0, and otherwise
 * UNFOLD_FULL or UNFOLD_DECLINED. If `unfolded` is negative, lz4 and snappy are decompressed into `room`. Otherwise the
 * caller has put that many decompressed bytes there.
 */
static inline ptrdiff_t ordinary_packed(const uint8_t *batch, ptrdiff_t size, uint8_t *room, ptrdiff_t room_size,
                                        ptrdiff_t unfolded, const Limits *limits)
{
    int64_t fields[HEADER_FIELDS];

    if (unfolded > room_size || size > limits->message_max_bytes ||
        !is_one_produced(batch, size, CODEC_MASK | TRANSACTIONAL, fields) || fields[BASE_OFFSET] != 0 ||
        fields[CRC] != crc32c_extend(0, batch + CRC_START, (size_t)size - CRC_START))
        return UNFOLD_DECLINED;
    if (unfolded < 0)
        unfolded = unfold_section((int)fields[ATTRIBUTES] & CODEC_MASK, batch + HEADER_BYTES, batch + size, room,
                                  room + room_size);
    if (unfolded < 0)
        return unfolded;
    return has_sound_records(room, room + unfolded, fields, limits) ? unfolded : UNFOLD_DECLINED;
}

#endif
