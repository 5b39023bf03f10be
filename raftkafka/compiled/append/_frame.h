/*
 * Reads the parts of an ordinary Produce request and writes those of its response, versions 3 to 13. Plain C.
 *
 * Call read_head, then for each topic read_topic, its rows with read_row, and read_no_tags; then read_no_tags again.
 * A function returns false for anything malformed or unusual, such as a tagged field or a null array.
 *
 * Invariant: untrusted bytes are read only in [at, end), and only by `take`.
 */

#ifndef RAFTKAFKA_FRAME_H
#define RAFTKAFKA_FRAME_H

#include "_batches.h"

enum { SERVED_FROM = 3, START_FROM = 5, ZSTD_FROM = 7, MESSAGES_FROM = 8, FLEXIBLE = 9, BY_ID = 13, HIGH = 13 };
enum { UUID_BYTES = 16, ATTRIBUTES_AT = 22, ZSTD = 4 };
enum { COUNT_BYTES_MAX = 5, HEAD_BYTES_MAX = 9 + COUNT_BYTES_MAX, ROW_BYTES_MAX = 36, TAIL_BYTES_MAX = 5 };
/* The shortcut cannot pause. Within these limits, a frame takes it a few milliseconds. */
enum { PLAIN_ELEMENTS_MAX = 512, PLAIN_BYTES_MAX = 4 << 20 };

typedef struct {
    const uint8_t *at, *end;
    int64_t elements_left; /* topics and partitions */
    int64_t version;
} Cursor;

typedef struct {
    const uint8_t *start; /* NULL for a null string */
    int64_t size;
} Span;

typedef struct {
    int64_t correlation_id, acks, timeout_ms, topics;
    Span client_id, transactional_id;
} Head;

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

    if (cursor->version < FLEXIBLE)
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

    return cursor->version < FLEXIBLE || (read_number(cursor, 1, &count) && count == 0);
}

/* Reads up to the number of topics. Sets the cursor's version, and moves its end back to the end of the frame. */
static inline int read_head(Cursor *cursor, int64_t size_max, Head *head)
{
    int64_t size, key;

    if (!read_number(cursor, 4, &size) || size < 0 || size > size_max || size > cursor->end - cursor->at)
        return 0;
    cursor->end = cursor->at + size;
    return read_number(cursor, 2, &key) && key == 0 && read_number(cursor, 2, &cursor->version) &&
           cursor->version >= SERVED_FROM && cursor->version <= HIGH && read_number(cursor, 4, &head->correlation_id) &&
           read_number(cursor, 2, &size) && take_nullable(cursor, size, &head->client_id) && read_no_tags(cursor) &&
           read_length(cursor, 2, &size) && take_nullable(cursor, size, &head->transactional_id) &&
           read_number(cursor, 2, &head->acks) && head->acks >= -1 && head->acks <= 1 &&
           read_number(cursor, 4, &head->timeout_ms) && read_count(cursor, &head->topics);
}

/* `name` is the topic's name or id, and `key` is the same with its length. */
static inline int read_topic(Cursor *cursor, Span *key, Span *name, int64_t *rows)
{
    const uint8_t *start = cursor->at;
    int64_t size = UUID_BYTES;

    if ((cursor->version < BY_ID && !read_length(cursor, 2, &size)) || !take(cursor, size, name))
        return 0;
    *key = (Span){start, cursor->at - start};
    return read_count(cursor, rows);
}

static inline int read_row(Cursor *cursor, int64_t *index, Span *records)
{
    int64_t size;

    return read_number(cursor, 4, index) && read_length(cursor, 4, &size) && take(cursor, size, records) &&
           read_no_tags(cursor) &&
           !(cursor->version < ZSTD_FROM && size > ATTRIBUTES_AT && (records->start[ATTRIBUTES_AT] & 7) == ZSTD);
}

/* ---- Plain frames ---- */

typedef struct {
    Head head;
    int64_t rows, response_bytes; /* an upper bound of a response without errors */
} Plain;

/*
 * Whether the cursor is at a small, complete frame, in which every topic has rows and every batch has offset 0.
 * Its batches are transactional just if it has a transactional id.
 *
 * If so, the cursor is left as by read_head, and reading the rest succeeds.
 */
static inline int read_plain(Cursor *cursor, int64_t size_max, Plain *plain)
{
    Span key, name, records;
    int64_t rows, index;
    Cursor rest;

    cursor->elements_left = PLAIN_ELEMENTS_MAX;
    if (!read_head(cursor, size_max < PLAIN_BYTES_MAX ? size_max : PLAIN_BYTES_MAX, &plain->head) ||
        plain->head.topics == 0)
        return 0;
    rest = *cursor;
    plain->rows = 0;
    plain->response_bytes = HEAD_BYTES_MAX + TAIL_BYTES_MAX;
    for (int64_t topics = plain->head.topics; topics > 0; topics--) {
        if (!read_topic(&rest, &key, &name, &rows) || rows == 0)
            return 0;
        plain->rows += rows;
        plain->response_bytes += key.size + COUNT_BYTES_MAX + rows * ROW_BYTES_MAX + 1;
        for (; rows > 0; rows--)
            if (!read_row(&rest, &index, &records) || records.size <= ATTRIBUTES_AT ||
                !(records.start[ATTRIBUTES_AT] & TRANSACTIONAL) != !plain->head.transactional_id.start ||
                memcmp(records.start, &(int64_t){0}, 8) != 0)
                return 0;
        if (!read_no_tags(&rest))
            return 0;
    }
    return read_no_tags(&rest);
}

/* ---- The response. Each function returns the end of what it has written; the caller provides the room. ---- */

static inline uint8_t *put_count(uint8_t *to, int64_t version, int64_t count)
{
    if (version < FLEXIBLE)
        return put_number(to, 4, count);
    for (count++; count >= 0x80; count >>= 7)
        *to++ = (uint8_t)(count | 0x80);
    return put_number(to, 1, count);
}

static inline uint8_t *put_no_tags(uint8_t *to, int64_t version)
{
    return put_number(to, version >= FLEXIBLE, 0);
}

static inline uint8_t *put_head(uint8_t *start, int64_t version, int64_t correlation_id, int64_t topics)
{
    return put_count(put_no_tags(put_number(start + 4, 4, correlation_id), version), version, topics);
}

static inline uint8_t *put_topic_head(uint8_t *to, int64_t version, Span key, int64_t rows)
{
    memcpy(to, key.start, (size_t)key.size);
    return put_count(to + key.size, version, rows);
}

static inline uint8_t *put_success(uint8_t *to, int64_t version, int64_t index, int64_t base_offset, int64_t time_ms,
                                   int64_t start_offset)
{
    to = put_number(put_number(put_number(put_number(to, 4, index), 2, 0), 8, base_offset), 8, time_ms);
    if (version >= START_FROM)
        to = put_number(to, 8, start_offset);
    if (version >= MESSAGES_FROM) { /* no record errors, and a null message */
        to = put_count(to, version, 0);
        to = version >= FLEXIBLE ? put_number(to, 1, 0) : put_number(to, 2, -1);
    }
    return put_no_tags(to, version);
}

/* It also writes the size of the frame that begins at `start`. */
static inline uint8_t *put_end(uint8_t *start, uint8_t *to, int64_t version)
{
    to = put_no_tags(put_number(to, 4, 0), version); /* no throttle time */
    put_number(start, 4, to - start - 4);
    return to;
}

#endif
