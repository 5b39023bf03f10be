/*
 * The job that sends one small message to each of several sockets that do not block. Plain C, Linux only.
 *
 * It tries each socket once. The loop gives the rest to the socket's transport, which also deals with errors.
 */

#ifndef RAFTKAFKA_SEND_GROUP_H
#define RAFTKAFKA_SEND_GROUP_H

#include <sys/socket.h>
#include <unistd.h>

#include "_cipher.h"
#include "_workers.h"

#define GROUP_MAX 64

typedef struct {
    int socket; /* a descriptor of its own, or -1 */
    const char *unsent;
    ssize_t size;
    Cipher *cipher; /* or NULL */
} Message;

typedef struct {
    Job job;
    int count;
    Message messages[GROUP_MAX];
} Group;

static inline void group_close(Message *message)
{
    int socket = message->socket;
    message->socket = -1; /* first, because a forked child closes what it finds here */
    if (socket >= 0)
        close(socket);
}

static JobState group_run(Job *job, uint8_t *scratch)
{
    Group *group = (Group *)job;

    (void)scratch;
    for (Message *message = group->messages; message < group->messages + group->count; message++) {
        struct iovec vector = {(void *)message->unsent, (size_t)message->size};
        ssize_t count = message->cipher != NULL
                            ? message->cipher->send(message->cipher, message->socket, &vector, 1, 0)
                            : send(message->socket, vector.iov_base, vector.iov_len, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (count > 0) {
            message->unsent += count;
            message->size -= count;
        }
        group_close(message);
    }
    return JOB_DONE;
}

#endif
