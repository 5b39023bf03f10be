/* Produce requests. frames.py describes the input. */

#include "../inputs.h"
#include "compiled/append/_frame.h"

enum { ELEMENTS_MAX = 300, FRAME_BYTES_MAX = 4000 };

static const uint8_t *checked_up_to;

/* Spans lie within the part of the frame that was read, in order. */
static void require_next(const Cursor *cursor, Span span)
{
    if (span.start == NULL)
        return;
    REQUIRE(span.size >= 0 && span.start >= checked_up_to && span.start + span.size <= cursor->at);
    checked_up_to = span.start + span.size;
}

static void read_request(Cursor *cursor)
{
    int64_t elements = 0, rows, index;
    Span key, name, records;
    Head head;

    if (!read_head(cursor, FRAME_BYTES_MAX, &head))
        return;
    require_next(cursor, head.client_id);
    require_next(cursor, head.transactional_id);
    for (; head.topics > 0; head.topics--) {
        if (!read_topic(cursor, &key, &name, &rows))
            return;
        require_next(cursor, key);
        REQUIRE(name.start >= key.start && name.start + name.size == key.start + key.size);
        REQUIRE((elements += 1 + rows) <= ELEMENTS_MAX);
        for (; rows > 0; rows--) {
            if (!read_row(cursor, &index, &records))
                return;
            require_next(cursor, records);
            REQUIRE(index >= INT32_MIN && index <= INT32_MAX);
        }
        if (!read_no_tags(cursor))
            return;
    }
    read_no_tags(cursor);
}

/* What read_plain accepts can be read without checks, and its response fits the room that it has announced. */
static void answer_plain(Cursor cursor)
{
    int64_t rows, index;
    Span key, name, records;
    Plain plain;

    if (!read_plain(&cursor, FRAME_BYTES_MAX, &plain))
        return;
    uint8_t *start = malloc((size_t)plain.response_bytes);
    uint8_t *to = put_head(start, cursor.version, plain.head.correlation_id, plain.head.topics);

    REQUIRE(plain.rows > 0 && plain.rows < PLAIN_ELEMENTS_MAX);
    for (; plain.head.topics > 0; plain.head.topics--) {
        REQUIRE(read_topic(&cursor, &key, &name, &rows));
        to = put_topic_head(to, cursor.is_flexible, key, rows);
        for (; rows > 0; rows--, plain.rows--) {
            REQUIRE(read_row(&cursor, &index, &records));
            to = put_success(to, cursor.version, index, INT64_MAX, -1, 0);
        }
        REQUIRE(read_no_tags(&cursor));
        to = put_no_tags(to, cursor.is_flexible);
    }
    REQUIRE(plain.rows == 0 && put_end(start, to, cursor.version) <= start + plain.response_bytes);
    free(start);
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size)
{
    if (size < 1)
        return -1;
    uint8_t *frame = exact_copy(input + 1, --size);
    Cursor cursor = {.at = frame, .end = frame + size, .elements_left = ELEMENTS_MAX};

    if (input[0] & FITS_LENGTH && size >= 4)
        put_32(frame, (uint32_t)size - 4);
    answer_plain(cursor);
    checked_up_to = frame;
    read_request(&cursor);
    REQUIRE(cursor.at >= frame && cursor.at <= cursor.end && cursor.end <= frame + size);
    free(frame);
    return 0;
}
