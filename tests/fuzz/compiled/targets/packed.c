/* Compressed batches from a producer. packed.py describes the input. */

#include "../inputs.h"
#include "compiled/records/_packed.h"

enum { HEAD_BYTES = 3 };

/* The record section stands for its own decompressed form, which a library gives to the node. */
int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size)
{
    if (size < HEAD_BYTES)
        return -1;
    size -= HEAD_BYTES;
    uint8_t *batch = repaired_copy(input + HEAD_BYTES, size, input[0]);
    ptrdiff_t unfolded = size < HEADER_BYTES ? -1 : (ptrdiff_t)size - HEADER_BYTES;
    ptrdiff_t room_size = (ptrdiff_t)number_at(input + 1, 2) % 4096;
    uint8_t *room = malloc((size_t)room_size);
    Limits limits = {1 << 20, 1700000000000, INT64_MAX, 3600000, input[0] >> 2 & 1};

    if (unfolded > 0 && unfolded <= room_size)
        memcpy(room, batch + HEADER_BYTES, (size_t)unfolded);
    ptrdiff_t accepted = check_ordinary(batch, (ptrdiff_t)size, room, room_size, unfolded, &limits);

    if (accepted != UNFOLD_DECLINED) {
        REQUIRE(whole_batch(batch, size) == size && has_checksum(batch, size));
        REQUIRE(accepted <= room_size && accepted == (batch[22] & CODEC_MASK ? unfolded : 0));
    }
    free(room);
    free(batch);
    return 0;
}
