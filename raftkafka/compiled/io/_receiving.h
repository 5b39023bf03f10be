/*
 * The job that receives a large frame, or a part of one, from a socket that does not block. Plain C, Linux only.
 *
 * It looks only at the length. It ends early if the stream ends or fails, and the transport then finds out why.
 */

#ifndef RAFTKAFKA_RECEIVING_H
#define RAFTKAFKA_RECEIVING_H

#include <errno.h>
#include <sys/socket.h>

#include "_cipher.h"
#include "_workers.h"

#define LENGTH_BYTES 4 /* in both protocols, a frame begins with the size of its rest */

typedef struct {
    Job job;
    uint8_t *buffer;
    ssize_t size, needed, received; /* 0 < needed <= size */
    int needs_length;
    Cipher *cipher; /* or NULL */
} Receiving;

static JobState receive_run(Job *job, uint8_t *scratch)
{
    Receiving *receiving = (Receiving *)job;
    size_t room = (size_t)(receiving->needed - receiving->received);
    uint8_t *buffer = receiving->buffer, *free_space = buffer + receiving->received;
    Cipher *cipher = receiving->cipher;
    ssize_t count = cipher != NULL ? cipher->receive(cipher, job->descriptor, free_space, room)
                                   : recv(job->descriptor, free_space, room, MSG_DONTWAIT);

    if (count <= 0)
        return count < 0 && (errno == EAGAIN || errno == EINTR) ? JOB_WHEN_READABLE : JOB_DONE;
    receiving->received += count;
    /* A cipher may have read the end of the stream together with these bytes. */
    if (receiving->received < receiving->needed)
        return cipher != NULL && __atomic_load_n(&cipher->has_more, __ATOMIC_RELAXED) ? JOB_AGAIN : JOB_WHEN_READABLE;
    if (!receiving->needs_length)
        return JOB_DONE;
    int64_t rest = (int64_t)buffer[0] << 24 | buffer[1] << 16 | buffer[2] << 8 | buffer[3];
    if (rest == 0 || rest > receiving->size - LENGTH_BYTES)
        return JOB_DONE;
    receiving->needs_length = 0;
    receiving->needed += (ssize_t)rest;
    return receive_run(job, scratch);
}

#endif
