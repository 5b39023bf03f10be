/*
 * Reads and writes the types of Kafka's protocol. Plain C.
 *
 * A function that reads returns false for anything malformed or unusual, such as a tagged field or a null array. One
 * that writes returns the end of what it has written, and its caller provides the room.
 *
 * Invariant: untrusted bytes are read only in [at, end), and only by `take`.
 */

#ifndef RAFTKAFKA_CURSOR_H
#define RAFTKAFKA_CURSOR_H

#include "_batches.h"

enum { UUID_BYTES = 16, COUNT_BYTES_MAX = 5 };

typedef struct {
    const uint8_t *at, *end;
    int64_t elements_left; /* topics and partitions */
    int64_t version;
    int is_flexible, has_topic_ids;
} Cursor;

typedef struct {
    const uint8_t *start; /* NULL for a null string */
    int64_t size;
} Span;

static inline int take(Cursor *cursor, int64_t size, Span *span)
{
    if (size < 0 || size > cursor->end - cursor->at)
        return 0;
    *span = (Span){cursor->at, size};
    cursor->at += size;
    return 1;
}

/* A signed big-endian number of 1 to 4 bytes. */
static inline int read_number(Cursor *cursor, int size, int64_t *number)
{
    Span span;

    if (!take(cursor, size, &span))
        return 0;
    *number = (int8_t)span.start[0];
    for (int at = 1; at < size; at++)
        *number = *number * 256 + span.start[at];
    return 1;
}

/* The length of a string, an array or records; negative for null. It has `size` bytes unless the version is flexible.
 */
static inline int read_length(Cursor *cursor, int size, int64_t *length)
{
    int64_t byte;

    if (!cursor->is_flexible)
        return read_number(cursor, size, length);
    *length = -1;
    for (int shift = 0; shift <= 28 && read_number(cursor, 1, &byte); shift += 7) {
        *length += (byte & 0x7f) << shift;
        if (byte >= 0)
            return 1;
    }
    return 0;
}

static inline int take_nullable(Cursor *cursor, int64_t size, Span *span)
{
    *span = (Span){NULL, 0};
    return size < 0 || take(cursor, size, span);
}

static inline int read_count(Cursor *cursor, int64_t *count)
{
    return read_length(cursor, 4, count) && *count >= 0 && *count <= cursor->end - cursor->at &&
           (cursor->elements_left -= *count) >= 0;
}

static inline int read_no_tags(Cursor *cursor)
{
    int64_t count;

    return !cursor->is_flexible || (read_number(cursor, 1, &count) && count == 0);
}

/* `name` is the topic's name or id, and `key` is the same with its length. */
static inline int read_topic(Cursor *cursor, Span *key, Span *name, int64_t *rows)
{
    const uint8_t *start = cursor->at;
    int64_t size = UUID_BYTES;

    if ((!cursor->has_topic_ids && !read_length(cursor, 2, &size)) || !take(cursor, size, name))
        return 0;
    *key = (Span){start, cursor->at - start};
    return read_count(cursor, rows);
}

static inline uint8_t *put_count(uint8_t *to, int is_flexible, int64_t count)
{
    if (!is_flexible)
        return put_number(to, 4, count);
    for (count++; count >= 0x80; count >>= 7)
        *to++ = (uint8_t)(count | 0x80);
    return put_number(to, 1, count);
}

static inline uint8_t *put_no_tags(uint8_t *to, int is_flexible)
{
    return put_number(to, is_flexible, 0);
}

static inline uint8_t *put_topic_head(uint8_t *to, int is_flexible, Span key, int64_t rows)
{
    memcpy(to, key.start, (size_t)key.size);
    return put_count(to + key.size, is_flexible, rows);
}

#endif
