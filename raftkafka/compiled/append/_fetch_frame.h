/*
 * Reads the parts of a consumer's Fetch request and writes those of its response, versions 4 to 18. Plain C.
 *
 * Call read_fetch_head, then for each topic read_topic, its rows with read_fetch_row, and read_no_tags; then
 * read_fetch_end. The functions behave as those of _cursor.h. wire/kafka/plain_fetch.py is their twin.
 */

#ifndef RAFTKAFKA_FETCH_FRAME_H
#define RAFTKAFKA_FETCH_FRAME_H

#include "_cursor.h"

enum { FETCH_KEY = 1, FETCH_LOW = 4, FETCH_HIGH = 18 };
enum {
    FETCH_START_FROM = 5,
    FETCH_SESSIONS_FROM = 7,
    FETCH_EPOCH_FROM = 9,
    FETCH_RACK_FROM = 11,
    FETCH_FLEXIBLE = 12,
    FETCH_BY_ID = 13,
    FETCH_WITHOUT_REPLICA_FROM = 15
};
enum { FETCH_ELEMENTS_MAX = 20000 }; /* ELEMENTS_MAX of wire/kafka/session.py */
enum { ASKED_BYTES_MIN = 16 };
/* Upper bounds for a response. A topic also takes its key, and an entry its aborted transactions and its records. */
enum { TOLD_FRAME_BYTES = 32, TOLD_TOPIC_BYTES = COUNT_BYTES_MAX + 1, TOLD_ROW_BYTES = 48, TOLD_ABORTED_BYTES = 17 };

typedef struct {
    int64_t correlation_id, wait_ms, min_bytes, max_bytes, isolation_level, session_id, session_epoch, topics;
    Span client_id;
} FetchHead;

typedef struct {
    int64_t index, leader_epoch, offset, max_bytes;
} Asked;

typedef struct {
    int64_t high_watermark, last_stable_offset, log_start_offset;
} Told;

/* Reads up to the number of topics. The cursor must have exactly one frame. */
static inline int read_fetch_head(Cursor *cursor, FetchHead *head)
{
    int64_t size, key, replica_id = -1;

    if (!read_number(cursor, 4, &size) || size != cursor->end - cursor->at || !read_number(cursor, 2, &key) ||
        key != FETCH_KEY || !read_number(cursor, 2, &cursor->version) || cursor->version < FETCH_LOW ||
        cursor->version > FETCH_HIGH)
        return 0;
    cursor->is_flexible = cursor->version >= FETCH_FLEXIBLE;
    cursor->has_topic_ids = cursor->version >= FETCH_BY_ID;
    cursor->elements_left = FETCH_ELEMENTS_MAX;
    head->session_id = 0;
    head->session_epoch = -1;
    return read_number(cursor, 4, &head->correlation_id) && read_number(cursor, 2, &size) &&
           take_nullable(cursor, size, &head->client_id) && read_no_tags(cursor) &&
           (cursor->version >= FETCH_WITHOUT_REPLICA_FROM || read_number(cursor, 4, &replica_id)) && replica_id < 0 &&
           read_number(cursor, 4, &head->wait_ms) && read_number(cursor, 4, &head->min_bytes) &&
           read_number(cursor, 4, &head->max_bytes) && read_number(cursor, 1, &head->isolation_level) &&
           (cursor->version < FETCH_SESSIONS_FROM ||
            (read_number(cursor, 4, &head->session_id) && read_number(cursor, 4, &head->session_epoch))) &&
           read_count(cursor, &head->topics);
}

static inline int read_fetch_row(Cursor *cursor, Asked *asked)
{
    int epoch_bytes = cursor->version >= FETCH_EPOCH_FROM ? 4 : 0;
    /* Only followers need the last fetched epoch and the log start. */
    int skipped_bytes = (cursor->is_flexible ? 4 : 0) + (cursor->version >= FETCH_START_FROM ? 8 : 0);
    Span row;

    if (!take(cursor, ASKED_BYTES_MIN + epoch_bytes + skipped_bytes, &row))
        return 0;
    asked->index = (int32_t)big_endian_32(row.start);
    asked->leader_epoch = epoch_bytes ? (int32_t)big_endian_32(row.start + 4) : -1;
    asked->offset = big_endian_64(row.start + 4 + epoch_bytes);
    asked->max_bytes = (int32_t)big_endian_32(row.start + row.size - 4);
    return read_no_tags(cursor);
}

/* Reads the rest of a request that forgets no partitions. */
static inline int read_fetch_end(Cursor *cursor, Span *rack)
{
    int64_t forgotten = 0, size = 0;

    return (cursor->version < FETCH_SESSIONS_FROM || read_count(cursor, &forgotten)) && forgotten == 0 &&
           (cursor->version < FETCH_RACK_FROM || read_length(cursor, 2, &size)) && take_nullable(cursor, size, rack) &&
           read_no_tags(cursor) && cursor->at == cursor->end;
}

/* ---- The response, which has no throttle time, no errors and no session ---- */

static inline uint8_t *put_fetch_head(uint8_t *start, const Cursor *asked, const FetchHead *head)
{
    uint8_t *to = put_number(put_no_tags(put_number(start + 4, 4, head->correlation_id), asked->is_flexible), 4, 0);

    if (asked->version >= FETCH_SESSIONS_FROM)
        to = put_number(to, 6, 0);
    return put_count(to, asked->is_flexible, head->topics);
}

/* Writes an entry up to the number of its aborted transactions. That is -1 unless the consumer asks for them. */
static inline uint8_t *put_told(uint8_t *to, const Cursor *asked, int64_t index, const Told *told, int64_t aborted)
{
    to = put_number(put_number(to, 4, index), 2, 0);
    to = put_number(put_number(to, 8, told->high_watermark), 8, told->last_stable_offset);
    if (asked->version >= FETCH_START_FROM)
        to = put_number(to, 8, told->log_start_offset);
    return put_count(to, asked->is_flexible, aborted);
}

static inline uint8_t *put_aborted(uint8_t *to, const Cursor *asked, int64_t producer_id, int64_t first_offset)
{
    return put_no_tags(put_number(put_number(to, 8, producer_id), 8, first_offset), asked->is_flexible);
}

/* Ends an entry. */
static inline uint8_t *put_records(uint8_t *to, const Cursor *asked, Span records)
{
    if (asked->version >= FETCH_RACK_FROM)
        to = put_number(to, 4, -1); /* no preferred replica */
    to = put_count(to, asked->is_flexible, records.size);
    if (records.size > 0)
        memcpy(to, records.start, (size_t)records.size);
    return put_no_tags(to + records.size, asked->is_flexible);
}

/* It also writes the size of the frame that begins at `start`. */
static inline uint8_t *put_fetch_end(uint8_t *start, uint8_t *to, const Cursor *asked)
{
    to = put_no_tags(to, asked->is_flexible);
    put_number(start, 4, to - start - 4);
    return to;
}

#endif
