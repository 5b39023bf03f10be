/* The parts of the load generator. It reads a script from standard input (see script.py) and talks to 127.0.0.1.
 *
 * A connection owns one encoded request. The request has one slot of fixed size for each partition that it names.
 * Responses are checked while they arrive, in a buffer that fits the processor's cache. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { SILENCE_MS_MAX = 60000 };

typedef struct {
    int socket;
    struct ssl_st *tls; /* NULL without TLS */
} Link;

typedef struct {
    int32_t index;
    int32_t sequence; /* of the next batch to send */
    int64_t offset;   /* the offset to fetch, or the lowest that the next acknowledgement may have */
} Partition;

typedef struct {
    Link link;
    Partition *partitions; /* those that the connection's broker leads */
    size_t partition_count;
    Partition **by_index;

    uint8_t *request;
    size_t request_bytes, first_slot, slot_bytes, slot_count;
    size_t next_partition;
    uint32_t first_checksum; /* of the batch with sequence 0 */
    size_t sent_bytes;
    bool sending;
    int32_t requests, responses;

    uint8_t *received;
    size_t received_bytes;
    size_t skip_bytes;   /* bytes of the response that need no check and have not arrived yet */
    size_t frame_left;   /* bytes of the response that have not been checked or skipped */
    size_t records_left; /* the same for the current partition's records */
    size_t answers_left; /* partitions of the response that have not begun */
    Partition *current;
    int64_t high_watermark;
} Connection;

typedef struct {
    size_t head_bytes;  /* of a response, up to its first partition */
    int32_t records;    /* in a batch */
    uint32_t terms[32]; /* how each bit of the sequence changes a batch's checksum */
    int64_t batches, bytes;
} Run;

/* An API. `prepare` changes the request into the next one. `check` looks at the next element of a response and returns
 * the element's size, which may exceed `available`. It returns 0 if it needs more bytes. */
typedef struct {
    void (*prepare)(const Run *run, Connection *connection);
    size_t (*check)(Run *run, Connection *connection, const uint8_t *bytes, size_t available);
} Api;

extern const Api PRODUCE, FETCH;

/* Print the message and exit with code 1. */
_Noreturn void fail(const char *format, ...);

/* Start the next partition of a response. Its first six bytes are its index and its error code in both APIs. */
Partition *answered_partition(Connection *connection, const uint8_t *bytes);

/* `authority` is the file with the certificate to trust, or NULL for a plain connection. */
Link link_open(int port, const char *authority);

/* Return when the broker has accepted the password. */
void log_in(Link *link, const char *user, const char *password);

/* These three never block. The first two return the number of bytes moved, and `link_flush` whether all have left. */
size_t link_send(Link *link, const uint8_t *bytes, size_t size);
size_t link_receive(Link *link, uint8_t *bytes, size_t room);
bool link_flush(Link *link);

static inline int16_t get16(const uint8_t *at)
{
    return (int16_t)(at[0] << 8 | at[1]);
}

static inline int32_t get32(const uint8_t *at)
{
    return (int32_t)((uint32_t)at[0] << 24 | (uint32_t)at[1] << 16 | (uint32_t)at[2] << 8 | at[3]);
}

static inline int64_t get64(const uint8_t *at)
{
    return (int64_t)((uint64_t)(uint32_t)get32(at) << 32 | (uint32_t)get32(at + 4));
}

static inline void put32(uint8_t *at, uint32_t value)
{
    at[0] = (uint8_t)(value >> 24);
    at[1] = (uint8_t)(value >> 16);
    at[2] = (uint8_t)(value >> 8);
    at[3] = (uint8_t)value;
}

static inline void put64(uint8_t *at, uint64_t value)
{
    put32(at, (uint32_t)(value >> 32));
    put32(at + 4, (uint32_t)value);
}
