/*
 * The job that receives the rest of a large frame from a socket that does not block. Plain C, Linux only.
 *
 * It does not look at the bytes. It ends early if the stream ends or fails, and the transport then finds out why.
 */

#ifndef RAFTKAFKA_RECEIVING_H
#define RAFTKAFKA_RECEIVING_H

#include <errno.h>
#include <sys/socket.h>

#include "_cipher.h"
#include "_workers.h"

typedef struct {
    Job job;
    uint8_t *buffer;
    ssize_t size, needed, received; /* 0 < needed <= size */
    Cipher *cipher;                 /* or NULL */
} Receiving;

static JobState receive_run(Job *job, uint8_t *scratch)
{
    Receiving *receiving = (Receiving *)job;
    size_t room = (size_t)(receiving->size - receiving->received);
    uint8_t *free_space = receiving->buffer + receiving->received;
    Cipher *cipher = receiving->cipher;
    ssize_t count = cipher != NULL ? cipher->receive(cipher, job->descriptor, free_space, room)
                                   : recv(job->descriptor, free_space, room, MSG_DONTWAIT);

    (void)scratch;
    if (count <= 0)
        return count < 0 && (errno == EAGAIN || errno == EINTR) ? JOB_WHEN_READABLE : JOB_DONE;
    receiving->received += count;
    if (receiving->received >= receiving->needed)
        return JOB_DONE;
    /* A cipher may have read the end of the stream together with these bytes. */
    return cipher != NULL && __atomic_load_n(&cipher->has_more, __ATOMIC_RELAXED) ? JOB_AGAIN : JOB_WHEN_READABLE;
}

#endif
