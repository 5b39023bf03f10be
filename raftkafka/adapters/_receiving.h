/*
 * The job that receives the rest of a large frame from a socket that does not block. Plain C, Linux only.
 *
 * It does not look at the bytes. It ends early if the stream ends or fails, and the transport then finds out why.
 */

#ifndef RAFTKAFKA_RECEIVING_H
#define RAFTKAFKA_RECEIVING_H

#include <errno.h>
#include <sys/socket.h>

#include "_workers.h"

typedef struct {
    Job job;
    uint8_t *buffer;
    ssize_t size, needed, received; /* 0 < needed <= size */
} Receiving;

static JobState receive_run(Job *job, uint8_t *scratch)
{
    Receiving *receiving = (Receiving *)job;
    size_t room = (size_t)(receiving->size - receiving->received);
    ssize_t count = recv(job->descriptor, receiving->buffer + receiving->received, room, MSG_DONTWAIT);

    (void)scratch;
    if (count <= 0)
        return count < 0 && (errno == EAGAIN || errno == EINTR) ? JOB_WHEN_READABLE : JOB_DONE;
    receiving->received += count;
    return receiving->received < receiving->needed ? JOB_WHEN_READABLE : JOB_DONE;
}

#endif
