/*
 * Decompresses lz4 frames and snappy into a buffer of the caller. Plain C: callers need not hold the GIL.
 *
 * Invariants: bytes are read only below `end` and written only below `limit`. Whatever these functions accept, the
 * libraries in codecs.py accept with the same result. They leave everything else to those libraries, so they may be
 * stricter than the formats. Bytes of the buffer behind the result may be overwritten.
 */

#ifndef RAFTKAFKA_UNFOLD_H
#define RAFTKAFKA_UNFOLD_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* Every function returns the size of its output, or one of these. */
enum { UNFOLD_FULL = -1, UNFOLD_DECLINED = -2 };

#define UNFOLD_STEP 16 /* short copies move this many bytes whatever their length, because that needs no branch */

static inline uint32_t little_endian(const uint8_t *at, int bytes)
{
    uint32_t value = 0;
    for (int byte = 0; byte < bytes; byte++)
        value |= (uint32_t)at[byte] << 8 * byte;
    return value;
}

/* Repeats the bytes from `distance` before `to`. The caller has checked the distance, and that `length` fits. */
static inline void unfold_match(uint8_t *to, const uint8_t *limit, size_t distance, size_t length)
{
    const uint8_t *from = to - distance;

    if (distance >= UNFOLD_STEP && length <= 8 * UNFOLD_STEP && (size_t)(limit - to) >= length + UNFOLD_STEP) {
        size_t done = 0;
        do
            memcpy(to + done, from + done, UNFOLD_STEP);
        while ((done += UNFOLD_STEP) < length);
        return;
    }
    /* The source overlaps the target. Each copy doubles the stretch that holds the pattern. */
    for (; length > distance; to += distance, length -= distance, distance *= 2)
        memcpy(to, from, distance);
    memcpy(to, from, length);
}

/* ---- lz4 ---- */

#define XXH_1 2654435761u
#define XXH_2 2246822519u
#define XXH_3 3266489917u
#define XXH_4 668265263u
#define XXH_5 374761393u

static inline uint32_t rotated(uint32_t value, int bits)
{
    return value << bits | value >> (32 - bits);
}

/* xxHash32 with seed 0, the checksum of lz4 frames. */
static inline uint32_t xxh32(const uint8_t *at, size_t size)
{
    const uint8_t *end = at + size;
    uint32_t hash = XXH_5;

    if (size >= 16) {
        uint32_t lanes[4] = {XXH_1 + XXH_2, XXH_2, 0, 0u - XXH_1};
        while (end - at >= 16)
            for (int lane = 0; lane < 4; lane++, at += 4)
                lanes[lane] = rotated(lanes[lane] + little_endian(at, 4) * XXH_2, 13) * XXH_1;
        hash = rotated(lanes[0], 1) + rotated(lanes[1], 7) + rotated(lanes[2], 12) + rotated(lanes[3], 18);
    }
    for (hash += (uint32_t)size; end - at >= 4; at += 4)
        hash = rotated(hash + little_endian(at, 4) * XXH_3, 17) * XXH_4;
    for (; at < end; at++)
        hash = rotated(hash + *at * XXH_5, 11) * XXH_1;
    hash = (hash ^ hash >> 15) * XXH_2;
    hash = (hash ^ hash >> 13) * XXH_3;
    return hash ^ hash >> 16;
}

/* Adds the bytes that continue a length of 15. A block has at most 4 MiB, so the sum fits into 32 bits. */
static inline int lz4_longer(const uint8_t **from, const uint8_t *end, size_t *length)
{
    uint8_t byte;
    do {
        if (*from == end)
            return 0;
        *length += byte = *(*from)++;
    } while (byte == 255);
    return 1;
}

static inline ptrdiff_t unfold_lz4_block(const uint8_t *at, const uint8_t *end, uint8_t *start, const uint8_t *limit)
{
    uint8_t *to = start, *last_match = NULL;

    while (at < end) {
        size_t literals = *at >> 4, length = *at & 15, distance;
        at++;
        if (literals < 15 && end - at >= UNFOLD_STEP && limit - to >= UNFOLD_STEP) {
            memcpy(to, at, UNFOLD_STEP);
            to += literals, at += literals;
        } else {
            if ((literals == 15 && !lz4_longer(&at, end, &literals)) || literals > (size_t)(end - at))
                return UNFOLD_DECLINED;
            if (literals > (size_t)(limit - to))
                return UNFOLD_FULL;
            memcpy(to, at, literals);
            to += literals, at += literals;
            /* The format demands this distance of the last match from the end, and other decoders rely on it. */
            if (at == end && (last_match == NULL ? literals > 0 : literals >= 5 && to - last_match >= 12))
                return to - start;
            if (end - at < 2)
                return UNFOLD_DECLINED;
        }
        distance = little_endian(at, 2);
        at += 2;
        if (distance - 1 >= (size_t)(to - start) || (length == 15 && !lz4_longer(&at, end, &length)))
            return UNFOLD_DECLINED;
        if ((length += 4) > (size_t)(limit - to))
            return UNFOLD_FULL;
        unfold_match(last_match = to, limit, distance, length);
        to += length;
    }
    return UNFOLD_DECLINED;
}

#define LZ4_MAGIC 0x184d2204u
#define LZ4_STORED 0x80000000u /* the bit of a block that is not compressed */
enum { LZ4_CONTENT_CHECKSUM = 0x04, LZ4_CONTENT_SIZE = 0x08, LZ4_BLOCK_CHECKSUMS = 0x10, LZ4_INDEPENDENT_V1 = 0x60 };

/* Exactly one frame of independent blocks, without a dictionary. */
static inline ptrdiff_t unfold_lz4(const uint8_t *at, const uint8_t *end, uint8_t *start, const uint8_t *limit)
{
    const uint8_t *descriptor;
    uint8_t *to = start;
    ptrdiff_t block_max, described, trailer;
    uint32_t word;
    int flags;

    if (end - at < 7 || little_endian(at, 4) != LZ4_MAGIC)
        return UNFOLD_DECLINED;
    descriptor = at + 4;
    flags = descriptor[0];
    described = flags & LZ4_CONTENT_SIZE ? 10 : 2;
    if ((flags & ~(LZ4_CONTENT_CHECKSUM | LZ4_CONTENT_SIZE | LZ4_BLOCK_CHECKSUMS)) != LZ4_INDEPENDENT_V1 ||
        (descriptor[1] & 0xcf) != 0x40 || end - descriptor <= described ||
        descriptor[described] != (uint8_t)(xxh32(descriptor, (size_t)described) >> 8))
        return UNFOLD_DECLINED;
    block_max = (ptrdiff_t)1 << (8 + 2 * (descriptor[1] >> 4));
    trailer = flags & LZ4_BLOCK_CHECKSUMS ? 4 : 0;
    for (at = descriptor + described + 1; end - at >= 4 && (word = little_endian(at, 4)) != 0;) {
        ptrdiff_t size = (ptrdiff_t)(word & ~LZ4_STORED), unfolded = size;
        at += 4;
        if (size == 0 || size > block_max || size + trailer > end - at ||
            (trailer && little_endian(at + size, 4) != xxh32(at, (size_t)size)))
            return UNFOLD_DECLINED;
        if (word & LZ4_STORED) {
            if (size > limit - to)
                return UNFOLD_FULL;
            memcpy(to, at, (size_t)size);
        } else if ((unfolded = unfold_lz4_block(at, at + size, to, limit - to > block_max ? to + block_max : limit)) <
                   0) {
            return limit - to >= block_max ? UNFOLD_DECLINED : unfolded;
        }
        to += unfolded, at += size + trailer;
    }
    if (end - at != (flags & LZ4_CONTENT_CHECKSUM ? 8 : 4) ||
        (flags & LZ4_CONTENT_CHECKSUM && little_endian(at + 4, 4) != xxh32(start, (size_t)(to - start))) ||
        (flags & LZ4_CONTENT_SIZE && (little_endian(descriptor + 2, 4) | (uint64_t)little_endian(descriptor + 6, 4)
                                                                             << 32) != (uint64_t)(to - start)))
        return UNFOLD_DECLINED;
    return to - start;
}

/* ---- snappy ---- */

/* Plain snappy: the size of the output, then literals and matches. */
static inline ptrdiff_t unfold_snappy_chunk(const uint8_t *at, const uint8_t *end, uint8_t *start, const uint8_t *limit)
{
    uint8_t *to = start, *stop;
    uint64_t size = 0;

    for (int shift = 0;; shift += 7) {
        if (at == end || shift > 28)
            return UNFOLD_DECLINED;
        size |= (uint64_t)(*at & 0x7f) << shift;
        if (*at++ < 0x80)
            break;
    }
    if (size == 0 || size > INT32_MAX)
        return UNFOLD_DECLINED;
    if (size > (uint64_t)(limit - to))
        return UNFOLD_FULL;
    for (stop = start + size; at < end;) {
        const unsigned tag = *at++, kind = tag & 3;
        size_t length = (tag >> 2) + 1, distance;
        if (kind == 0) {
            if (length > 60) {
                const int bytes = (int)length - 60;
                if (end - at < 4 || (length = little_endian(at, bytes)) >= size)
                    return UNFOLD_DECLINED;
                at += bytes, length++;
            }
            if (length > (size_t)(end - at) || length > (size_t)(stop - to))
                return UNFOLD_DECLINED;
            if (length <= UNFOLD_STEP && end - at >= UNFOLD_STEP && limit - to >= UNFOLD_STEP)
                memcpy(to, at, UNFOLD_STEP);
            else
                memcpy(to, at, length);
            to += length, at += length;
            continue;
        }
        if (end - at < (kind == 3 ? 4 : (int)kind))
            return UNFOLD_DECLINED;
        if (kind == 1)
            length = (tag >> 2 & 7) + 4, distance = (size_t)(tag >> 5) << 8 | *at++;
        else if (kind == 2)
            distance = little_endian(at, 2), at += 2;
        else
            distance = little_endian(at, 4), at += 4;
        if (distance - 1 >= (size_t)(to - start) || length > (size_t)(stop - to))
            return UNFOLD_DECLINED;
        unfold_match(to, limit, distance, length);
        to += length;
    }
    return to == stop ? to - start : UNFOLD_DECLINED;
}

#define XERIAL_MAGIC "\x82SNAPPY" /* with its final zero */
#define XERIAL_HEADER_BYTES 16

/* Plain snappy, or the stream of snappy-java: a header, then chunks that each begin with their length. */
static inline ptrdiff_t unfold_snappy(const uint8_t *at, const uint8_t *end, uint8_t *start, const uint8_t *limit)
{
    uint8_t *to = start;

    if ((size_t)(end - at) < sizeof XERIAL_MAGIC || memcmp(at, XERIAL_MAGIC, sizeof XERIAL_MAGIC) != 0)
        return unfold_snappy_chunk(at, end, start, limit);
    if (end - at < XERIAL_HEADER_BYTES)
        return UNFOLD_DECLINED;
    for (at += XERIAL_HEADER_BYTES; end - at > 4;) {
        const uint32_t size = (uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3];
        ptrdiff_t unfolded;
        at += 4;
        if (size > INT32_MAX || size > (size_t)(end - at))
            return UNFOLD_DECLINED;
        if ((unfolded = unfold_snappy_chunk(at, at + size, to, limit)) < 0)
            return unfolded;
        to += unfolded, at += size;
    }
    return at == end ? to - start : UNFOLD_DECLINED;
}

enum { CODEC_SNAPPY = 2, CODEC_LZ4 = 3, CODEC_MASK = 7 };

/* The record section in [at, end), with the codec of its batch, into [start, limit). */
static inline ptrdiff_t unfold_section(int codec, const uint8_t *at, const uint8_t *end, uint8_t *start,
                                       const uint8_t *limit)
{
    if (codec == CODEC_LZ4)
        return unfold_lz4(at, end, start, limit);
    return codec == CODEC_SNAPPY ? unfold_snappy(at, end, start, limit) : UNFOLD_DECLINED;
}

#endif
