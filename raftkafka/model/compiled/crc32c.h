/*
 * CRC32C (Castagnoli), the checksum of a record batch. Plain C: callers need not hold the GIL.
 *
 * crc32c_extend(0, bytes, size) is the checksum of the bytes, and crc32c_extend(crc, more, size) continues a checksum.
 * Define CRC32C_PORTABLE to use only the tables.
 */

#ifndef RAFTKAFKA_CRC32C_H
#define RAFTKAFKA_CRC32C_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#if !defined(CRC32C_PORTABLE) && defined(__x86_64__) && defined(__GNUC__)
#define CRC32C_X86 1
#include <immintrin.h>
#elif !defined(CRC32C_PORTABLE) && defined(__AARCH64EL__) && (defined(__linux__) || defined(__ARM_FEATURE_CRC32))
#define CRC32C_ARM 1
#ifndef __ARM_FEATURE_CRC32
#include <sys/auxv.h>
#endif
#endif

#define CRC32C_POLYNOMIAL 0x82f63b78u /* bit-reversed, like every polynomial in this file */

/* crc32c_tables[n][byte] is the state after the byte and n zero bytes. */
static uint32_t crc32c_tables[8][256];
static int crc32c_has_instructions;

static inline uint32_t crc32c_by_tables(uint32_t state, const uint8_t *at, size_t size)
{
    for (; size >= 8; at += 8, size -= 8)
        state = crc32c_tables[7][(state ^ at[0]) & 0xff] ^ crc32c_tables[6][(state >> 8 ^ at[1]) & 0xff] ^
                crc32c_tables[5][(state >> 16 ^ at[2]) & 0xff] ^ crc32c_tables[4][state >> 24 ^ at[3]] ^
                crc32c_tables[3][at[4]] ^ crc32c_tables[2][at[5]] ^ crc32c_tables[1][at[6]] ^ crc32c_tables[0][at[7]];
    for (; size; at++, size--)
        state = state >> 8 ^ crc32c_tables[0][(state ^ *at) & 0xff];
    return state;
}

static inline uint64_t crc32c_word(const uint8_t *at)
{
    uint64_t word;
    memcpy(&word, at, sizeof word);
    return word;
}

#ifdef CRC32C_X86

#define CRC32C_STREAM_WORDS_MIN 12 /* below this, joining the streams costs more than it saves */
#define CRC32C_STREAM_WORDS_MAX 512

/* crc32c_shifts[n] is x^(64n - 33). A carry-less product with it, once reduced, moves a state past n zero words. */
static uint32_t crc32c_shifts[2 * CRC32C_STREAM_WORDS_MAX + 1];

/* The instruction takes three cycles and can start in every cycle, so three independent streams keep it busy. */
__attribute__((target("sse4.2,pclmul"))) static inline uint32_t crc32c_by_instructions(uint32_t state,
                                                                                       const uint8_t *at, size_t size)
{
    uint64_t first = state;

    while (size >= 3 * 8 * CRC32C_STREAM_WORDS_MIN) {
        size_t words = size / 24 < CRC32C_STREAM_WORDS_MAX ? size / 24 : CRC32C_STREAM_WORDS_MAX;
        size_t stride = 8 * words;
        const uint8_t *stop = at + stride;
        uint64_t second = 0, third = 0;
        __m128i moved;

        for (; at < stop; at += 8) {
            first = _mm_crc32_u64(first, crc32c_word(at));
            second = _mm_crc32_u64(second, crc32c_word(at + stride));
            third = _mm_crc32_u64(third, crc32c_word(at + 2 * stride));
        }
        moved = _mm_xor_si128(
            _mm_clmulepi64_si128(_mm_cvtsi64_si128((long long)first), _mm_cvtsi64_si128(crc32c_shifts[2 * words]), 0),
            _mm_clmulepi64_si128(_mm_cvtsi64_si128((long long)second), _mm_cvtsi64_si128(crc32c_shifts[words]), 0));
        first = _mm_crc32_u64(0, (uint64_t)_mm_cvtsi128_si64(moved)) ^ third;
        at += 2 * stride;
        size -= 3 * stride;
    }
    for (; size >= 32; at += 32, size -= 32) {
        first = _mm_crc32_u64(_mm_crc32_u64(first, crc32c_word(at)), crc32c_word(at + 8));
        first = _mm_crc32_u64(_mm_crc32_u64(first, crc32c_word(at + 16)), crc32c_word(at + 24));
    }
    for (; size >= 8; at += 8, size -= 8)
        first = _mm_crc32_u64(first, crc32c_word(at));
    state = (uint32_t)first;
    if (size >= 4) {
        uint32_t half;
        memcpy(&half, at, sizeof half);
        state = _mm_crc32_u32(state, half);
        at += 4;
        size -= 4;
    }
    for (; size; at++, size--)
        state = _mm_crc32_u8(state, *at);
    return state;
}

#elif defined(CRC32C_ARM)

/* The instructions are optional in ARMv8.0, which distributions compile for. This is assembly because the <arm_acle.h>
 * of older compilers declares them only if the whole file may use them. `volatile` keeps them behind the caller's
 * check. */
static inline uint32_t crc32c_by_instructions(uint32_t state, const uint8_t *at, size_t size)
{
#pragma GCC unroll 4
    for (; size >= 8; at += 8, size -= 8)
        __asm__ volatile(".arch_extension crc\n\tcrc32cx %w0, %w0, %x1" : "+r"(state) : "r"(crc32c_word(at)));
    for (; size; at++, size--)
        __asm__ volatile(".arch_extension crc\n\tcrc32cb %w0, %w0, %w1" : "+r"(state) : "r"((uint32_t)*at));
    return state;
}

#endif

/* Runs when the module is loaded. */
__attribute__((constructor)) static void crc32c_prepare(void)
{
    int byte, step;

    for (byte = 0; byte < 256; byte++) {
        uint32_t state = (uint32_t)byte;
        for (step = 0; step < 8; step++)
            state = state & 1 ? state >> 1 ^ CRC32C_POLYNOMIAL : state >> 1;
        crc32c_tables[0][byte] = state;
    }
    for (step = 1; step < 8; step++)
        for (byte = 0; byte < 256; byte++) {
            uint32_t state = crc32c_tables[step - 1][byte];
            crc32c_tables[step][byte] = state >> 8 ^ crc32c_tables[0][state & 0xff];
        }
#ifdef CRC32C_X86
    crc32c_shifts[1] = 1; /* x^31 */
    for (step = 2; step <= 2 * CRC32C_STREAM_WORDS_MAX; step++) {
        static const uint8_t zero_word[8];
        crc32c_shifts[step] = crc32c_by_tables(crc32c_shifts[step - 1], zero_word, sizeof zero_word);
    }
    __builtin_cpu_init();
    crc32c_has_instructions = __builtin_cpu_supports("sse4.2") && __builtin_cpu_supports("pclmul");
#elif defined(CRC32C_ARM) && defined(__ARM_FEATURE_CRC32)
    crc32c_has_instructions = 1;
#elif defined(CRC32C_ARM)
    crc32c_has_instructions = (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
#else
    crc32c_has_instructions = 0;
#endif
}

static inline uint32_t crc32c_extend(uint32_t crc, const void *bytes, size_t size)
{
#if defined(CRC32C_X86) || defined(CRC32C_ARM)
    if (crc32c_has_instructions)
        return ~crc32c_by_instructions(~crc, (const uint8_t *)bytes, size);
#endif
    return ~crc32c_by_tables(~crc, (const uint8_t *)bytes, size);
}

#endif
