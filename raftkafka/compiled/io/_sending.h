/*
 * The job that sends buffers and regions of files to a socket that does not block. Plain C, Linux only.
 *
 * Invariant (I15): bytes of a region are sent only if its file has not shrunk, and if it was verified less than
 * `trusted_s` ago. Otherwise the job ends in the middle of the frame, and the client discards the frame.
 */

#ifndef RAFTKAFKA_SENDING_H
#define RAFTKAFKA_SENDING_H

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <time.h>

#include "_runs.h"
#include "_cipher.h"
#include "_workers.h"

#define SEND_STEP_BYTES (2 << 20)   /* after this much, other jobs get the thread */
#define SEND_BUFFERS_MAX 256        /* in one system call */
#define SEND_PIECE_BYTES (64 << 10) /* of a region, read at once to be encrypted */
#define SEND_REPORT_S 0.25          /* a job that has sent a part ends after this time, to report its progress */

enum { SEND_TRUNCATED = -1, SEND_DAMAGED = -2 }; /* in `job.error`, besides an errno of the socket */

_Static_assert(JOB_SCRATCH_BYTES >= RUN_SCRATCH_BYTES, "a region is verified in the scratch space");

typedef struct {
    int64_t size;
    const uint8_t *bytes; /* of a buffer */

    int file; /* of a region, or -1 */
    int64_t position;
    double verified_at;
    const uint8_t *truncated, *rules;
    size_t rules_size;
} Part;

typedef struct {
    Job job;
    Part *parts; /* none is empty */
    size_t count, at;
    int64_t at_byte; /* within the part `at` */
    int64_t unsent;
    double trusted_s, report_at;
    int corks, is_corked;
    Cipher *cipher; /* or NULL */
} Sending;

static inline double send_now(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static inline int send_is_truncated(const Part *region)
{
    return __atomic_load_n(region->truncated, __ATOMIC_ACQUIRE);
}

/* sendfile has no MSG_MORE, so without the cork each region would end with a short packet. */
static inline void send_set_cork(Sending *sending, int is_corked)
{
    if (sending->corks && sending->is_corked != is_corked)
        setsockopt(sending->job.descriptor, IPPROTO_TCP, TCP_CORK, &is_corked, sizeof is_corked);
    sending->is_corked = is_corked;
}

/* These functions return what the system call returns, and set `wanted` to what they have asked for. */
static inline ssize_t send_buffers(Sending *sending, int64_t *wanted)
{
    struct iovec vectors[SEND_BUFFERS_MAX];
    size_t count = 0;
    int64_t skip = sending->at_byte;
    const Part *part = &sending->parts[sending->at], *stop = &sending->parts[sending->count];

    for (*wanted = 0; part < stop && part->file < 0 && count < SEND_BUFFERS_MAX && *wanted < SEND_STEP_BYTES; part++) {
        int64_t size = part->size - skip < SEND_STEP_BYTES ? part->size - skip : SEND_STEP_BYTES;
        int is_whole = size == part->size - skip;
        vectors[count++] = (struct iovec){(void *)(part->bytes + skip), (size_t)size};
        *wanted += size;
        skip = 0;
        if (!is_whole)
            break;
    }
    if (sending->cipher != NULL)
        return sending->cipher->send(sending->cipher, sending->job.descriptor, vectors, count,
                                     *wanted < sending->unsent);
    struct msghdr message = {.msg_iov = vectors, .msg_iovlen = count};
    return sendmsg(sending->job.descriptor, &message, MSG_NOSIGNAL | (*wanted < sending->unsent ? MSG_MORE : 0));
}

static inline ssize_t send_encrypted(Sending *sending, int64_t *wanted, uint8_t *scratch)
{
    const Part *region = &sending->parts[sending->at];
    int64_t size =
        region->size - sending->at_byte < SEND_PIECE_BYTES ? region->size - sending->at_byte : SEND_PIECE_BYTES;

    if ((*wanted = pread(region->file, scratch, (size_t)size, (off_t)(region->position + sending->at_byte))) < 0)
        return -1;
    if (*wanted == 0 || send_is_truncated(region)) {
        errno = SEND_TRUNCATED;
        return -1;
    }
    struct iovec piece = {scratch, (size_t)*wanted};
    return sending->cipher->send(sending->cipher, sending->job.descriptor, &piece, 1, *wanted < sending->unsent);
}

static inline ssize_t send_region(Sending *sending, int64_t *wanted, uint8_t *scratch)
{
    Part *region = &sending->parts[sending->at];
    int is_sound = 1;

    if (send_now() - region->verified_at >= sending->trusted_s) {
        is_sound =
            run_is_sound(region->file, region->position, region->size, region->rules, region->rules_size, scratch);
        region->verified_at = send_now();
    }
    if (!is_sound || send_is_truncated(region)) {
        errno = send_is_truncated(region) ? SEND_TRUNCATED : SEND_DAMAGED;
        return -1;
    }
    if (sending->cipher != NULL)
        return send_encrypted(sending, wanted, scratch);
    off_t position = (off_t)(region->position + sending->at_byte);
    *wanted = region->size - sending->at_byte < SEND_STEP_BYTES ? region->size - sending->at_byte : SEND_STEP_BYTES;
    ssize_t count = sendfile(sending->job.descriptor, region->file, &position, (size_t)*wanted);
    if (count == 0 || send_is_truncated(region)) {
        errno = SEND_TRUNCATED;
        return -1;
    }
    return count;
}

static inline void send_advance(Sending *sending, int64_t count)
{
    sending->unsent -= count;
    sending->at_byte += count;
    while (sending->at < sending->count && sending->at_byte >= sending->parts[sending->at].size)
        sending->at_byte -= sending->parts[sending->at++].size;
}

/* The job can be submitted again while `unsent` is above 0 and `job.error` is 0. */
static JobState send_run(Job *job, uint8_t *scratch)
{
    Sending *sending = (Sending *)job;
    int64_t sent = 0;
    int is_full = 0;

    send_set_cork(sending, 1);
    while (sending->unsent && !is_full && sent < SEND_STEP_BYTES) {
        int64_t wanted = 0;
        ssize_t count = sending->parts[sending->at].file < 0 ? send_buffers(sending, &wanted)
                                                             : send_region(sending, &wanted, scratch);
        if (count < 0 && errno != EAGAIN && errno != EINTR) {
            job->error = errno;
            return JOB_DONE;
        }
        is_full = count < wanted;
        if (count > 0) {
            send_advance(sending, count);
            sent += count;
        }
    }
    if (!sending->unsent) {
        send_set_cork(sending, 0);
        return JOB_DONE;
    }
    if (sent && send_now() >= sending->report_at) {
        sending->report_at = send_now() + SEND_REPORT_S;
        return JOB_DONE;
    }
    return is_full ? JOB_WHEN_WRITABLE : JOB_AGAIN;
}

#endif
