/* Compressed batches from a producer. packed.py describes the input. */

#include "../inputs.h"
#include "compiled/records/_packed.h"

enum { HEAD_BYTES = 3, LARGE_ROOM_BYTES = 80000 };

static uint8_t large_room[LARGE_ROOM_BYTES];

/* The result must depend neither on the size of a room that is large enough, nor on its former contents. */
static void require_same(int codec, const uint8_t *at, const uint8_t *end, ptrdiff_t unfolded, ptrdiff_t room_size)
{
    uint8_t *room = memset(malloc((size_t)room_size), 0xa5, (size_t)room_size);
    ptrdiff_t size = unfold_section(codec, at, end, room, room + room_size);

    if (unfolded < 0)
        REQUIRE(size < 0);
    else if (unfolded > room_size)
        REQUIRE(size == UNFOLD_FULL);
    else
        REQUIRE(size == unfolded && memcmp(room, large_room, (size_t)size) == 0);
    free(room);
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size)
{
    if (size < HEAD_BYTES)
        return -1;
    size -= HEAD_BYTES;
    uint8_t *batch = repaired_copy(input + HEAD_BYTES, size, input[0]);
    ptrdiff_t room_size = (ptrdiff_t)number_at(input + 1, 2) % 4096;
    uint8_t *room = malloc((size_t)room_size);
    Limits limits = {1 << 20, 1700000000000, INT64_MAX, 3600000, input[0] >> 2 & 1};
    ptrdiff_t accepted = check_ordinary(batch, (ptrdiff_t)size, room, room_size, -1, &limits);

    REQUIRE(accepted >= UNFOLD_DECLINED && accepted <= room_size);
    REQUIRE(accepted < 0 || (whole_batch(batch, size) == size && has_checksum(batch, size)));
    if (size >= HEADER_BYTES) {
        const uint8_t *at = batch + HEADER_BYTES, *end = batch + size;
        int codec = batch[22] & CODEC_MASK;
        ptrdiff_t unfolded = unfold_section(codec, at, end, large_room, large_room + LARGE_ROOM_BYTES);
        REQUIRE(accepted < 0 || accepted == (codec ? unfolded : 0));
        require_same(codec, at, end, unfolded, room_size);
        if (unfolded > 0) {
            require_same(codec, at, end, unfolded, unfolded);
            require_same(codec, at, end, unfolded, unfolded - 1);
        }
    }
    free(room);
    free(batch);
    return 0;
}
