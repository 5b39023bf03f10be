/* Stored batches, in memory and from a file. runs.py describes the input. */

#define _GNU_SOURCE
#include <errno.h>
#include <unistd.h>

#include "../inputs.h"

enum { HEAD_BYTES = 3, RULES_BYTES = 64, POSITION = 7 };

static const uint8_t *file;
static size_t file_size, read_bytes_max, calls;

/* Reads are short, and the third one is interrupted. */
static ssize_t read_file(int descriptor, void *to, size_t size, off_t position)
{
    (void)descriptor;
    size_t at = (size_t)(position - POSITION), left = at < file_size ? file_size - at : 0;

    REQUIRE(position >= POSITION);
    if (++calls == 3) {
        errno = EINTR;
        return -1;
    }
    size = size < read_bytes_max ? size : read_bytes_max;
    size = size < left ? size : left;
    if (size)
        memcpy(to, file + at, size);
    return (ssize_t)size;
}

#define pread read_file
#define RUN_PIECE_BYTES 96 /* so that short inputs cross the borders of pieces */
#include "compiled/io/_runs.h"

static Run from_file(const Run *begun, int keeps)
{
    Run run = *begun;
    uint8_t *buffer = malloc((size_t)run.limit);

    calls = 0;
    for (int attempt = 0; attempt < 2; attempt++)
        run_read(&run, 0, POSITION, buffer, keeps, 1);
    REQUIRE(!keeps || memcmp(buffer, file, (size_t)run.size) == 0);
    free(buffer);
    return run;
}

/* I15, stated without the code under test. */
static void require_sound(const Run *run, const uint8_t *bytes)
{
    uint64_t next_offset = (uint64_t)run->first_offset;

    for (size_t at = 0, size; at < (size_t)run->size; at += size) {
        REQUIRE((size = whole_batch(bytes + at, (size_t)run->size - at)) && has_checksum(bytes + at, size));
        REQUIRE(bytes[at + 16] == 2 && number_at(bytes + at, 8) >= next_offset);
        REQUIRE(run->gaps_below || number_at(bytes + at, 8) == next_offset);
        next_offset = number_at(bytes + at, 8) + number_at(bytes + at + 23, 4) + 1;
        REQUIRE(next_offset <= (uint64_t)run->end);
    }
    REQUIRE(next_offset == (uint64_t)run->next_offset);
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t size)
{
    Run begun, run;

    if (size < HEAD_BYTES + RULES_BYTES)
        return -1;
    size_t chosen = number_at(input + 1, 2), rules_size = 32 + 16 * ((input[0] >> 2) % 3);
    uint8_t *rules = exact_copy(input + HEAD_BYTES, rules_size);
    size -= HEAD_BYTES + RULES_BYTES;
    uint8_t *bytes = repaired_copy(input + HEAD_BYTES + RULES_BYTES, size, input[0]);

    if (run_begin(&begun, rules, rules_size, (int64_t)size)) {
        run = begun;
        run_extend(&run, bytes, run.limit);
        REQUIRE(run.size <= (int64_t)size);
        require_sound(&run, bytes);

        file = bytes, file_size = size, read_bytes_max = 40 + chosen % 100;
        for (int keeps = 0; keeps < 2; keeps++) {
            Run read = from_file(&begun, keeps);
            REQUIRE(read.size == run.size && read.first_offset == run.first_offset);
            REQUIRE(read.next_offset == run.next_offset && read.following == run.following);
        }
        if (run.size) {
            /* A file that has shrunk, and a flipped bit, end the run before that byte. A gap can hide a changed offset.
             */
            file_size = chosen % (size_t)run.size;
            Run shrunk = from_file(&begun, 0);
            REQUIRE(shrunk.size <= (int64_t)file_size && !run_is_complete(&shrunk));
            file_size = size;
            bytes[chosen % (size_t)run.size] ^= 1 << (input[0] >> 5);
            REQUIRE(run.gaps_below || from_file(&begun, 0).size < run.size);
        }
    }
    free(bytes);
    free(rules);
    return 0;
}
