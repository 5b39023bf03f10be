/*
 * Verifies a run of batches in the page cache itself, without copying it (ADR 5). Plain C, Linux only.
 *
 * Invariant: the result is that of `run_in_file`, or there is none. Failed reads and short files are left to that
 * function.
 */

#ifndef RAFTKAFKA_MAPPED_RUNS_H
#define RAFTKAFKA_MAPPED_RUNS_H

#include "_runs.h"
#include "_windows.h"

#define MAPPED_PAGE_BYTES_MIN 4096

_Static_assert(WINDOW_OVERLAP_BYTES >= RUN_HEADER_BYTES, "a header must not span two windows");

/* Whether reading these bytes of a window will not wait for the device. */
static inline int mapped_is_cached(Window *window, size_t from, size_t to)
{
    unsigned char pages[WINDOW_MAPPED_BYTES / MAPPED_PAGE_BYTES_MIN + 1], all = 1;
    size_t page_bytes = (size_t)getpagesize();

    from -= from % page_bytes;
    if (mincore(window->bytes + from, to - from, pages) != 0)
        return 0;
    for (size_t at = 0, count = (to - from + page_bytes - 1) / page_bytes; at < count; at++)
        all &= pages[at];
    return all;
}

static inline int mapped_feed(Run *run, int descriptor, const struct stat *file, int64_t position)
{
    for (int64_t used = 0; run_wants_more(run, used);) {
        Window *window = window_take(descriptor, file, position + used);
        if (window == NULL)
            return 0;
        size_t from = (size_t)(position + used - window->start), to = WINDOW_MAPPED_BYTES;
        if (run->limit - used < (int64_t)(to - from))
            to = from + (size_t)(run->limit - used);
        int is_cached = mapped_is_cached(window, from, to);
        if (is_cached)
            used += (int64_t)run_feed_from_memory(run, window->bytes + from, to - from);
        if (!window_give_back(window) || !is_cached)
            return 0;
    }
    return 1;
}

/* Verifies the run that begins at `position`, without waiting for the device. If it returns false, `run` is unchanged.
 */
static inline int run_in_mapping(Run *run, int descriptor, int64_t position)
{
    Run attempt = *run;
    struct stat file;
    sigset_t faults, before;

    /* The rest of a file's last page reads as zeros, which could pass for the end of a batch. */
    if (fstat(descriptor, &file) != 0 || run->limit > file.st_size - position)
        return 0;
    sigemptyset(&faults);
    sigaddset(&faults, SIGBUS);
    pthread_sigmask(SIG_UNBLOCK, &faults, &before); /* a fault that is blocked ends the process */
    int has_result = mapped_feed(&attempt, descriptor, &file, position);
    if (sigismember(&before, SIGBUS))
        pthread_sigmask(SIG_BLOCK, &faults, NULL);
    if (has_result)
        *run = attempt;
    return has_result;
}

#endif
