/*
 * Varints and the outline of a record. Plain C.
 *
 * Invariants: untrusted bytes are read only below `stop` or `end`. No function touches a Python object.
 */

#ifndef RAFTKAFKA_RECORDS_H
#define RAFTKAFKA_RECORDS_H

#include <stdint.h>

#define RECORD_BYTES_MIN 7

static inline uint64_t zigzag(int64_t value)
{
    return ((uint64_t)value << 1) ^ (uint64_t)(value >> 63);
}

static inline int varint_bytes(uint64_t rest)
{
    int bytes = 1;
    while (rest >= 0x80) {
        rest >>= 7;
        bytes++;
    }
    return bytes;
}

static inline uint8_t *put_varint(uint8_t *to, uint64_t rest)
{
    while (rest >= 0x80) {
        *to++ = (uint8_t)(rest | 0x80);
        rest >>= 7;
    }
    *to++ = (uint8_t)rest;
    return to;
}

static inline int64_t unzigzag(uint64_t rest)
{
    return (int64_t)(rest >> 1) ^ -(int64_t)(rest & 1);
}

/* Reads a varint. Returns false if it exceeds `bytes_max`, 64 bits or the end of the record. */
static inline __attribute__((always_inline)) int get_varint(const uint8_t **from, const uint8_t *stop, int bytes_max,
                                                            int64_t *value)
{
    const uint8_t *at = *from;
    uint64_t rest = 0;
    int shift;

    /* Nearly all numbers in a record take one or two bytes. */
    if (at < stop && at[0] < 0x80) {
        *value = unzigzag(at[0]);
        *from = at + 1;
        return 1;
    }
    if (stop - at >= 2 && at[1] < 0x80) {
        *value = unzigzag((uint64_t)(at[0] & 0x7f) | (uint64_t)at[1] << 7);
        *from = at + 2;
        return 1;
    }
    for (shift = 0; shift < 7 * bytes_max; shift += 7) {
        uint8_t byte;
        if (at >= stop)
            return 0;
        byte = *at++;
        if (shift == 63 && byte > 1)
            return 0;
        rest |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            *value = unzigzag(rest);
            *from = at;
            return 1;
        }
    }
    return 0;
}

typedef struct {
    const uint8_t *body, *delta_at, *key_at, *stop;
    int64_t time_delta, offset_delta;
    int has_key;
} Outline;

/* Moves past a field. Returns 1, or 0 if the field is null, or -1 if it is malformed. */
static inline __attribute__((always_inline)) int pass_field(const uint8_t **from, const uint8_t *stop)
{
    int64_t length;

    if (!get_varint(from, stop, 5, &length) || length < INT32_MIN || length > stop - *from)
        return -1;
    if (length < 0)
        return 0;
    *from += length;
    return 1;
}

/* Finds the parts of the record at `at`. Returns false if it is malformed. */
static inline __attribute__((always_inline)) int outline(const uint8_t *at, const uint8_t *end, Outline *record)
{
    int64_t length, headers;
    const uint8_t *stop;

    if (!get_varint(&at, end, 5, &length) || length < RECORD_BYTES_MIN - 1 || length > end - at)
        return 0;
    record->stop = stop = at + length;
    record->body = at++; /* the attributes: unused */
    if (!get_varint(&at, stop, 10, &record->time_delta))
        return 0;
    record->delta_at = at;
    if (!get_varint(&at, stop, 5, &record->offset_delta))
        return 0;
    record->key_at = at;
    if ((record->has_key = pass_field(&at, stop)) < 0 || pass_field(&at, stop) < 0 ||
        !get_varint(&at, stop, 5, &headers) || headers < 0)
        return 0;
    for (; headers > 0; headers--)
        if (pass_field(&at, stop) < 1 || pass_field(&at, stop) < 0)
            return 0;
    return at == stop;
}

#endif
