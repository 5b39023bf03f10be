/*
 * Reads the parts of an ordinary Produce request and writes those of its response, versions 3 to 13. Plain C.
 *
 * Call read_head, then for each topic read_topic, its rows with read_row, and read_no_tags; then read_no_tags again.
 * The functions behave as those of _cursor.h.
 */

#ifndef RAFTKAFKA_FRAME_H
#define RAFTKAFKA_FRAME_H

#include "_cursor.h"

enum { SERVED_FROM = 3, START_FROM = 5, ZSTD_FROM = 7, MESSAGES_FROM = 8, FLEXIBLE = 9, BY_ID = 13, HIGH = 13 };
enum { ATTRIBUTES_AT = 22, ZSTD = 4 };
enum { HEAD_BYTES_MAX = 9 + COUNT_BYTES_MAX, ROW_BYTES_MAX = 36, TAIL_BYTES_MAX = 5 };
/* The shortcut cannot pause. Within these limits, a frame takes it a few milliseconds. */
enum { PLAIN_ELEMENTS_MAX = 512, PLAIN_BYTES_MAX = 4 << 20 };

typedef struct {
    int64_t correlation_id, acks, timeout_ms, topics;
    Span client_id, transactional_id;
} Head;

/* Reads up to the number of topics. Sets the cursor's version, and moves its end back to the end of the frame. */
static inline int read_head(Cursor *cursor, int64_t size_max, Head *head)
{
    int64_t size, key;

    if (!read_number(cursor, 4, &size) || size < 0 || size > size_max || size > cursor->end - cursor->at)
        return 0;
    cursor->end = cursor->at + size;
    if (!read_number(cursor, 2, &key) || key != 0 || !read_number(cursor, 2, &cursor->version))
        return 0;
    cursor->is_flexible = cursor->version >= FLEXIBLE;
    cursor->has_topic_ids = cursor->version >= BY_ID;
    return cursor->version >= SERVED_FROM && cursor->version <= HIGH && read_number(cursor, 4, &head->correlation_id) &&
           read_number(cursor, 2, &size) && take_nullable(cursor, size, &head->client_id) && read_no_tags(cursor) &&
           read_length(cursor, 2, &size) && take_nullable(cursor, size, &head->transactional_id) &&
           read_number(cursor, 2, &head->acks) && head->acks >= -1 && head->acks <= 1 &&
           read_number(cursor, 4, &head->timeout_ms) && read_count(cursor, &head->topics);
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

/* ---- The response ---- */

static inline uint8_t *put_head(uint8_t *start, int64_t version, int64_t correlation_id, int64_t topics)
{
    int is_flexible = version >= FLEXIBLE;

    return put_count(put_no_tags(put_number(start + 4, 4, correlation_id), is_flexible), is_flexible, topics);
}

static inline uint8_t *put_success(uint8_t *to, int64_t version, int64_t index, int64_t base_offset, int64_t time_ms,
                                   int64_t start_offset)
{
    to = put_number(put_number(put_number(put_number(to, 4, index), 2, 0), 8, base_offset), 8, time_ms);
    if (version >= START_FROM)
        to = put_number(to, 8, start_offset);
    if (version >= MESSAGES_FROM) { /* no record errors, and a null message */
        to = put_count(to, version >= FLEXIBLE, 0);
        to = version >= FLEXIBLE ? put_number(to, 1, 0) : put_number(to, 2, -1);
    }
    return put_no_tags(to, version >= FLEXIBLE);
}

/* It also writes the size of the frame that begins at `start`. */
static inline uint8_t *put_end(uint8_t *start, uint8_t *to, int64_t version)
{
    to = put_no_tags(put_number(to, 4, 0), version >= FLEXIBLE); /* no throttle time */
    put_number(start, 4, to - start - 4);
    return to;
}

#endif
