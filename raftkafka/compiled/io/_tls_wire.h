/*
 * Connects OpenSSL to a socket that does not block. Plain C, Linux only. It moves encrypted bytes and does not parse
 * them.
 *
 * Invariants: OpenSSL sees no failure of the socket. A read that yields nothing asks it to try again, and a write
 * always succeeds, because the wire keeps what the socket does not take. Encrypted bytes leave in the order of their
 * writes.
 */

#ifndef RAFTKAFKA_TLS_WIRE_H
#define RAFTKAFKA_TLS_WIRE_H

#include <errno.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "_openssl.h"

/* A record is written only if nothing is kept, so more than this are alerts that the peer provokes and does not read.
 */
#define KEPT_MAX_BYTES (256 << 10)

typedef struct {
    int socket;     /* the descriptor of the current caller */
    int64_t credit; /* OpenSSL may read the socket while this is above 0 */
    int is_drained; /* a read of the current caller has emptied the socket */
    int has_ended, receive_error, send_error;
    int send_flags;
    int keeps_all; /* writes wait for `wire_flush` */
    uint8_t *kept;
    size_t kept_size;
} Wire;

static BioMethod *wire_method;

/* Returns the number of bytes that the socket has taken. */
static size_t wire_offer(Wire *wire, const void *bytes, size_t size, int flags)
{
    ssize_t count = send(wire->socket, bytes, size, MSG_NOSIGNAL | MSG_DONTWAIT | flags);

    if (count < 0 && errno != EAGAIN && errno != EINTR)
        wire->send_error = errno;
    return count < 0 ? 0 : (size_t)count;
}

/* Whether all that OpenSSL has written is sent. */
static int wire_flush(Wire *wire)
{
    if (wire->kept_size && !wire->send_error) {
        size_t count = wire_offer(wire, wire->kept, wire->kept_size, 0);
        memmove(wire->kept, wire->kept + count, wire->kept_size -= count);
        if (!wire->kept_size) {
            free(wire->kept);
            wire->kept = NULL;
        }
    }
    return !wire->kept_size && !wire->send_error;
}

static void wire_keep(Wire *wire, const char *bytes, size_t size)
{
    uint8_t *kept = wire->kept_size + size > KEPT_MAX_BYTES ? NULL : realloc(wire->kept, wire->kept_size + size);

    if (kept == NULL) {
        wire->send_error = wire->receive_error = ENOBUFS;
        return;
    }
    memcpy(kept + wire->kept_size, bytes, size);
    wire->kept = kept;
    wire->kept_size += size;
}

/* In both callbacks, the wire is NULL if Python's SSLObject has outlived it. */
static int wire_write(Bio *bio, const char *bytes, int size)
{
    Wire *wire = openssl.BIO_get_data(bio);

    if (wire == NULL)
        return -1;
    size_t count = !wire->keeps_all && wire_flush(wire) ? wire_offer(wire, bytes, (size_t)size, wire->send_flags) : 0;
    if (count < (size_t)size && !wire->send_error)
        wire_keep(wire, bytes + count, (size_t)size - count);
    return size;
}

static int wire_read(Bio *bio, char *buffer, int size)
{
    Wire *wire = openssl.BIO_get_data(bio);

    if (wire != NULL && wire->credit > 0 && !wire->is_drained && !wire->has_ended && !wire->receive_error) {
        ssize_t count = recv(wire->socket, buffer, (size_t)size, MSG_DONTWAIT);
        wire->is_drained = count < size;
        if (count > 0) {
            wire->credit -= count;
            openssl.BIO_clear_flags(bio, BIO_RETRY_READ);
            return (int)count;
        }
        if (count == 0)
            wire->has_ended = 1;
        else if (errno != EAGAIN && errno != EINTR)
            wire->receive_error = errno;
    }
    openssl.BIO_set_flags(bio, BIO_RETRY_READ);
    return -1;
}

static long wire_control(Bio *bio, int command, long number, void *argument)
{
    (void)bio, (void)number, (void)argument;
    return command == BIO_FLUSH;
}

/* Call it once, after `openssl_find`. */
static int wire_prepare(void)
{
    wire_method = openssl.BIO_meth_new(openssl.BIO_get_new_index() | BIO_SOURCE_AND_SINK, "raftkafka wire");
    return wire_method != NULL && openssl.BIO_meth_set_read(wire_method, wire_read) &&
           openssl.BIO_meth_set_write(wire_method, wire_write) && openssl.BIO_meth_set_ctrl(wire_method, wire_control);
}

#endif
