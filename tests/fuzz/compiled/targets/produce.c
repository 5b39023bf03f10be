/* Produce requests. produce.py describes the input. */

#include "../inputs.h"
#include "wire/kafka/_produce.h"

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

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size)
{
    if (size < 1)
        return -1;
    uint8_t *frame = exact_copy(input + 1, --size);
    Cursor cursor = {frame, frame + size, ELEMENTS_MAX, 0};

    if (input[0] & FITS_LENGTH && size >= 4)
        put_32(frame, (uint32_t)size - 4);
    checked_up_to = frame;
    read_request(&cursor);
    REQUIRE(cursor.at >= frame && cursor.at <= cursor.end && cursor.end <= frame + size);
    free(frame);
    return 0;
}
