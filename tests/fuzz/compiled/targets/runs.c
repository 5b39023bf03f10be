/* Stored batches, in memory, from a file and through mappings. runs.py describes the input. */

#define _GNU_SOURCE
#include <errno.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "../inputs.h"

enum { HEAD_BYTES = 3, RULES_BYTES = 64, POSITION = 7 };

static const uint8_t *file;
static size_t file_size, read_bytes_max;

/* Reads are short, and every third one is interrupted. */
static ssize_t read_file(int descriptor, void *to, size_t size, off_t position)
{
    (void)descriptor;
    static unsigned calls;
    size_t at = (size_t)(position - POSITION), left = at < file_size ? file_size - at : 0;

    REQUIRE(position >= POSITION);
    if (++calls % 3 == 0) {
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
    uint8_t *buffer = malloc(keeps ? (size_t)run.limit : RUN_SCRATCH_BYTES);

    REQUIRE(run_in_file(&run, 0, POSITION, buffer, keeps) == 0);
    REQUIRE(!keeps || memcmp(buffer, file, (size_t)run.size) == 0);
    free(buffer);
    return run;
}

#ifdef __linux__
static off_t claimed_size;

/* The file appears to be whole and cached, as if it were truncated just after these checks. */
static int claim_size(int descriptor, struct stat *status)
{
    int failure = fstat(descriptor, status);
    status->st_size = claimed_size;
    return failure;
}

static int claim_cached(void *start, size_t size, unsigned char *pages)
{
    (void)start;
    memset(pages, 1, (size + (size_t)getpagesize() - 1) / (size_t)getpagesize());
    return 0;
}

#define fstat claim_size
#define mincore claim_cached
#define WINDOW_BYTES (64 << 10)
#include "compiled/io/_mapped_runs.h"

/* The batches begin shortly before the end of a window, and the file may lose the pages after it. */
static void require_same_when_mapped(const Run *begun, const Run *expected, const uint8_t *bytes, size_t chosen)
{
    int descriptor = memfd_create("log", 0);
    size_t size = (size_t)begun->limit, before_end = chosen % (size % 4096 + 1);
    off_t position = WINDOW_BYTES - (off_t)before_end;
    Run run = *begun;

    windows_prepare();
    REQUIRE(pwrite(descriptor, bytes, size, position) == (ssize_t)size);
    claimed_size = position + (off_t)size;
    if (run_in_mapping(&run, descriptor, position)) {
        REQUIRE(run.size == expected->size && run.first_offset == expected->first_offset);
        REQUIRE(run.next_offset == expected->next_offset && run.following == expected->following);
    } else {
        REQUIRE(run.size == 0 && !run.is_done); /* the sweeper has not kept up */
    }
    if (expected->size > (int64_t)before_end) {
        run = *begun;
        REQUIRE(ftruncate(descriptor, WINDOW_BYTES) == 0);
        REQUIRE(!run_in_mapping(&run, descriptor, position) && run.size == 0);
    }
    close(descriptor);
}
#else
#define require_same_when_mapped(...)
#endif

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
        run_in_memory(&run, bytes);
        REQUIRE(run.size <= (int64_t)size);
        require_sound(&run, bytes);
        require_same_when_mapped(&begun, &run, bytes, chosen);

        file = bytes, file_size = size, read_bytes_max = 40 + chosen % 100;
        for (int keeps = 0; keeps < 2; keeps++) {
            Run read = from_file(&begun, keeps);
            REQUIRE(read.size == run.size && read.first_offset == run.first_offset);
            REQUIRE(read.next_offset == run.next_offset && read.following == run.following);
        }
        if (run.size) {
            /* A file that has shrunk, and a flipped bit, end the run before that byte. A gap can hide a changed offset.
             */
            uint8_t *scratch = malloc(RUN_SCRATCH_BYTES);
            REQUIRE(run_is_sound(0, POSITION, run.size, rules, rules_size, scratch));
            file_size = chosen % (size_t)run.size;
            Run shrunk = from_file(&begun, 0);
            REQUIRE(shrunk.size <= (int64_t)file_size && shrunk.following == RUN_DAMAGED);
            file_size = size;
            bytes[chosen % (size_t)run.size] ^= 1 << (input[0] >> 5);
            REQUIRE(run.gaps_below || !run_is_sound(0, POSITION, run.size, rules, rules_size, scratch));
            free(scratch);
        }
    }
    free(bytes);
    free(rules);
    return 0;
}
