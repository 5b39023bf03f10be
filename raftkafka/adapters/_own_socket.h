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

/* Returns -1 and sets errno on failure. Jobs are optional, so they leave the last quarter of the descriptors alone. */
static inline int own_socket(int socket)
{
    struct rlimit limit;
    int own = fcntl(socket, F_DUPFD_CLOEXEC, 3); /* the lowest free number, so all below it are in use */

    if (own >= 0 && getrlimit(RLIMIT_NOFILE, &limit) == 0 && (rlim_t)own >= limit.rlim_cur / 4 * 3) {
        close(own);
        errno = EMFILE;
        return -1;
    }
    return own;
}

#endif
