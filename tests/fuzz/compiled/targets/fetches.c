/* Fetch requests, and the room for their responses. fetches.py describes the input. */

#include "../inputs.h"
#include "compiled/append/_fetch_frame.h"

/* The sizes of an entry come from its row, so that the fuzzer can choose them. */
static int answer_row(Cursor *cursor)
{
    static const uint8_t content[1 << 15];
    const Told told = {INT64_MAX, INT64_MIN, -1};
    Asked asked;

    if (!read_fetch_row(cursor, &asked))
        return 0;
    REQUIRE(asked.index >= INT32_MIN && asked.index <= INT32_MAX && asked.max_bytes <= INT32_MAX);
    int64_t aborted = (asked.offset & 0xff) - 1;
    Span records = {content, asked.max_bytes & (sizeof content - 1)};
    uint8_t *start = malloc((size_t)(TOLD_ROW_BYTES + (aborted > 0 ? aborted : 0) * TOLD_ABORTED_BYTES + records.size));
    uint8_t *to = put_told(start, cursor, asked.index, &told, aborted);

    for (; aborted > 0; aborted--)
        to = put_aborted(to, cursor, INT64_MAX, asked.offset);
    put_records(to, cursor, records);
    free(start);
    return 1;
}

/* Each part of the response goes into a heap block of the size that `_fetching.h` reserves for it. */
static void answer(Cursor *cursor)
{
    const int64_t size = cursor->end - cursor->at;
    int64_t elements = 0, found = 0, rows;
    Span key, name, rack;
    FetchHead head;

    if (!read_fetch_head(cursor, &head))
        return;
    uint8_t *start = malloc(TOLD_FRAME_BYTES);

    put_fetch_end(start, put_fetch_head(start, cursor, &head), cursor);
    free(start);
    for (; head.topics > 0; head.topics--) {
        if (!read_topic(cursor, &key, &name, &rows))
            return;
        REQUIRE(name.start >= key.start && name.start + name.size == key.start + key.size);
        REQUIRE((elements += 1 + rows) <= FETCH_ELEMENTS_MAX);
        start = malloc((size_t)(TOLD_TOPIC_BYTES + key.size));
        put_no_tags(put_topic_head(start, cursor->is_flexible, key, rows), cursor->is_flexible);
        free(start);
        for (; rows > 0; rows--) {
            if (!answer_row(cursor))
                return;
            REQUIRE(++found <= size / ASKED_BYTES_MIN);
        }
        if (!read_no_tags(cursor))
            return;
    }
    if (read_fetch_end(cursor, &rack))
        REQUIRE(cursor->at == cursor->end && (rack.size == 0 || rack.start + rack.size <= cursor->end));
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size)
{
    if (size < 2)
        return -1;
    uint8_t *frame = exact_copy(input + 2, size -= 2);
    Cursor cursor = {.at = frame, .end = frame + size};

    if (input[0] & FITS_LENGTH && size >= 4)
        put_32(frame, (uint32_t)size - 4);
    answer(&cursor);
    REQUIRE(cursor.at >= frame && cursor.at <= cursor.end);
    free(frame);
    return 0;
}
