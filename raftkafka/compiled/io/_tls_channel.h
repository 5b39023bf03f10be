/*
 * The Cipher of one TLS connection: OpenSSL decrypts and encrypts between a socket and the caller's buffers. Plain C.
 *
 * Invariant: only the thread that has entered the channel uses OpenSSL's connection and the fields. A thread leaves
 * after each record, so the event loop never waits for a whole job.
 */

#ifndef RAFTKAFKA_TLS_CHANNEL_H
#define RAFTKAFKA_TLS_CHANNEL_H

#include <pthread.h>

#include "_cipher.h"
#include "_tls_wire.h"

#define RECORD_BYTES (16 << 10)

/*
 * Small records and key updates cost far more per byte than large records, so one call reads only CREDIT_BYTES of them.
 * Each large record earns its size back.
 */
#define CREDIT_BYTES (32 << 10)
#define LARGE_RECORD_BYTES (1 << 10)
#define RECORD_OVERHEAD_BYTES 32

typedef struct {
    Cipher cipher;
    pthread_mutex_t queue, mutex;
    Ssl *ssl;
    Bio *bio;
    Wire wire;
    size_t uncounted;   /* plain bytes that are encrypted, but that no call has reported as sent */
    int is_over, error; /* all that the peer has sent is returned; an errno if the stream has not ended properly */
    const char *reason; /* OpenSSL's, if `error` is EPROTO */
    int has_more;       /* a receive has something to report although the socket may not be readable; for the loop */
} Channel;

/* A mutex is not fair. A thread that waits for it holds `queue`, so the thread that leaves cannot enter again first. */
static void channel_enter(Channel *channel, int socket)
{
    pthread_mutex_lock(&channel->queue);
    pthread_mutex_lock(&channel->mutex);
    pthread_mutex_unlock(&channel->queue);
    channel->wire.socket = socket;
    channel->wire.credit = channel->wire.send_flags = 0;
}

static void channel_leave(Channel *channel)
{
    pthread_mutex_unlock(&channel->mutex);
}

/* OpenSSL forbids further calls after a failure. */
static void channel_fail(Channel *channel)
{
    channel->reason = openssl.ERR_reason_error_string(openssl.ERR_peek_last_error());
    channel->is_over = 1;
    channel->error = channel->wire.send_error = EPROTO;
    openssl.ERR_clear_error();
}

/* Decrypts up to one record, and returns the number of bytes. */
static size_t channel_read(Channel *channel, uint8_t *buffer, size_t size)
{
    const Wire *wire = &channel->wire;
    size_t count;

    if (channel->is_over)
        return 0;
    if (openssl.SSL_read_ex(channel->ssl, buffer, size, &count))
        return count;
    int cause = openssl.SSL_get_error(channel->ssl, 0);
    if (cause == ERROR_WANT_READ) {
        channel->error = wire->receive_error;
        channel->is_over = wire->has_ended || wire->receive_error;
    } else if (cause == ERROR_ZERO_RETURN) {
        channel->is_over = 1;
    } else {
        channel_fail(channel);
    }
    return 0;
}

/* As recv. The end of the stream or a failure follows the last bytes, and every later call reports it again. */
static ssize_t channel_receive(Channel *channel, int socket, uint8_t *buffer, size_t size)
{
    int64_t credit = CREDIT_BYTES;
    size_t filled = 0;
    int is_drained = 0, goes_on, error;

    openssl.ERR_clear_error(); /* SSL_get_error would take an older error of this thread for its own */
    do {
        channel_enter(channel, socket);
        channel->wire.credit = credit;
        channel->wire.is_drained = is_drained;
        size_t count = channel_read(channel, buffer + filled, size - filled);
        filled += count;
        credit = channel->wire.credit + (count >= LARGE_RECORD_BYTES ? (int64_t)count + RECORD_OVERHEAD_BYTES : 0);
        is_drained = channel->wire.is_drained;
        int has_pending = count && openssl.SSL_has_pending(channel->ssl);
        goes_on = count && filled < size && (has_pending || !is_drained);
        error = channel->is_over ? channel->error : EAGAIN;
        channel->has_more = has_pending || channel->is_over;
        channel_leave(channel);
    } while (goes_on);
    errno = error;
    return filled ? (ssize_t)filled : error ? -1 : 0;
}

/* Encrypts up to one record unless an earlier one waits. Returns how many of the bytes are in the socket, or -1. */
static ssize_t channel_write(Channel *channel, int socket, const uint8_t *bytes, size_t size, int has_more)
{
    Wire *wire = &channel->wire;
    size_t count = 0;

    channel_enter(channel, socket);
    wire->send_flags = has_more ? MSG_MORE : 0;
    if (wire_flush(wire) && !channel->uncounted &&
        !openssl.SSL_write_ex(channel->ssl, bytes, size, &channel->uncounted))
        channel_fail(channel);
    if (!wire->kept_size && !wire->send_error) {
        count = size < channel->uncounted ? size : channel->uncounted;
        channel->uncounted -= count;
    }
    int error = wire->send_error ? wire->send_error : EAGAIN;
    channel_leave(channel);
    errno = error;
    return count ? (ssize_t)count : -1;
}

/* Copies the next record from the vectors, which begin at `skip`, and returns its size. */
static size_t gather(uint8_t *record, const struct iovec *vector, const struct iovec *end, size_t skip)
{
    size_t size = 0;

    for (; vector < end && size < RECORD_BYTES; vector++, skip = 0) {
        size_t step = vector->iov_len - skip < RECORD_BYTES - size ? vector->iov_len - skip : RECORD_BYTES - size;
        memcpy(record + size, (const uint8_t *)vector->iov_base + skip, step);
        size += step;
    }
    return size;
}

static ssize_t channel_send(Cipher *cipher, int socket, const struct iovec *vector, size_t count, int has_more)
{
    const struct iovec *end = vector + count;
    size_t total = 0, sent = 0, skip = 0;
    uint8_t record[RECORD_BYTES];

    for (size_t at = 0; at < count; at++)
        total += vector[at].iov_len;
    while (sent < total) {
        while (skip >= vector->iov_len)
            skip -= vector++->iov_len;
        const uint8_t *bytes = (const uint8_t *)vector->iov_base + skip;
        size_t size = vector->iov_len - skip;
        if (size >= RECORD_BYTES) {
            size = RECORD_BYTES;
        } else if (sent + size < total) {
            size = gather(record, vector, end, skip);
            bytes = record;
        }
        ssize_t step = channel_write((Channel *)cipher, socket, bytes, size, has_more || sent + size < total);
        if (step < 0)
            return sent ? (ssize_t)sent : -1;
        sent += (size_t)step;
        skip += (size_t)step;
    }
    return (ssize_t)sent;
}

/* Takes over the input and output of `ssl`, before its handshake. `channel` is zeroed. False if memory is short. */
static int channel_open(Channel *channel, Ssl *ssl)
{
    if ((channel->bio = openssl.BIO_new(wire_method)) == NULL)
        return 0;
    channel->cipher = (Cipher){channel_send};
    channel->has_more = 1; /* a request may follow the handshake */
    pthread_mutex_init(&channel->queue, NULL);
    pthread_mutex_init(&channel->mutex, NULL);
    openssl.BIO_set_data(channel->bio, &channel->wire);
    openssl.BIO_set_init(channel->bio, 1);
    openssl.SSL_up_ref(channel->ssl = ssl);
    openssl.SSL_set_bio(ssl, channel->bio, channel->bio);
    openssl.SSL_set_read_ahead(ssl, 1); /* otherwise the header of each record takes a system call */
    return 1;
}

static void channel_close(Channel *channel)
{
    if (channel->ssl != NULL) {
        openssl.BIO_set_data(channel->bio, NULL);
        openssl.SSL_free(channel->ssl);
        free(channel->wire.kept);
    }
}

#endif
