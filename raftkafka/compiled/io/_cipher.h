/*
 * What a job calls instead of sendmsg if its socket has TLS. Plain C. _tls_channel.h implements it.
 *
 * Any thread may call it at any time. `socket` is the caller's descriptor of the connection, and does not block. The
 * result is that of the system call, and counts plain bytes.
 */

#ifndef RAFTKAFKA_CIPHER_H
#define RAFTKAFKA_CIPHER_H

#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#define CIPHER_CAPSULE "raftkafka.cipher"

typedef struct Cipher {
    /* The next call must begin with the bytes that this one has not counted: some of them may be encrypted already. */
    ssize_t (*send)(struct Cipher *cipher, int socket, const struct iovec *vectors, size_t count, int has_more);
} Cipher;

#endif
