/* What the fuzzers in C share. inputs.py does the same for those in Python. */

#include <stdio.h>
#include <stdlib.h>

#include "compiled/crc32c.h"

#define REQUIRE(condition) \
    ((condition) ? (void)0 : (fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #condition), abort()))

/* Bits of an input's first byte. Without them, nearly every mutation would end at a length or a checksum. */
enum { KEEPS_CHECKSUMS = 1, FITS_LENGTH = 2 };

int LLVMFuzzerInitialize(int *count, char ***arguments)
{
    (void)count;
    (void)arguments;
    return 0;
}

/* A heap block of exactly this size, so that AddressSanitizer notices any access beyond it. */
static inline uint8_t *exact_copy(const uint8_t *bytes, size_t size)
{
    return memcpy(malloc(size), bytes, size);
}

static inline uint64_t number_at(const uint8_t *at, int size)
{
    uint64_t number = 0;
    while (size--)
        number = number << 8 | *at++;
    return number;
}

static inline void put_32(uint8_t *at, uint32_t number)
{
    for (int byte = 0; byte < 4; byte++)
        at[byte] = (uint8_t)(number >> (24 - 8 * byte));
}

/* The size of the batch at `at`, or 0 if it is incomplete. */
static inline size_t whole_batch(const uint8_t *at, size_t size)
{
    size_t stated = size < 61 ? 0 : 12 + number_at(at + 8, 4);
    return stated >= 61 && stated <= size ? stated : 0;
}

/* It uses the tables, while the code under test uses the processor's instructions. */
static inline uint32_t checksum_of(const uint8_t *batch, size_t size)
{
    return ~crc32c_by_tables(~0u, batch + 21, size - 21);
}

static inline int has_checksum(const uint8_t *batch, size_t size)
{
    return number_at(batch + 17, 4) == checksum_of(batch, size);
}

static inline uint8_t *repaired_copy(const uint8_t *bytes, size_t size, int flags)
{
    uint8_t *copy = exact_copy(bytes, size);

    if (flags & FITS_LENGTH && size >= 12)
        put_32(copy + 8, (uint32_t)size - 12);
    for (size_t at = 0, each; !(flags & KEEPS_CHECKSUMS) && (each = whole_batch(copy + at, size - at)); at += each)
        put_32(copy + at + 17, checksum_of(copy + at, each));
    return copy;
}
