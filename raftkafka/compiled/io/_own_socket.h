/*
 * A job's own descriptor of a socket. A transport closes the original as soon as a read fails, and the next connection
 * may then get its number. Plain C.
 */

#ifndef RAFTKAFKA_OWN_SOCKET_H
#define RAFTKAFKA_OWN_SOCKET_H

#include <errno.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <unistd.h>

/* Jobs are optional, so they leave the last quarter of the descriptors alone. */
static inline rlim_t own_sockets_end(void)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur / 4 * 3 : RLIM_INFINITY;
}

/* `end` is from `own_sockets_end`. Returns -1 and sets errno on failure. */
static inline int own_socket(int socket, rlim_t end)
{
    int own = fcntl(socket, F_DUPFD_CLOEXEC, 3); /* the lowest free number, so all below it are in use */

    if (own >= 0 && (rlim_t)own >= end) {
        close(own);
        errno = EMFILE;
        return -1;
    }
    return own;
}

#endif
