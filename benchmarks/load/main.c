/* The event loop of the load generator: load produce|fetch [AUTHORITY [USER PASSWORD]] < SCRIPT
 *
 * It prints a line when all connections are open. At the end it prints the number of responses, batches and bytes, the
 * elapsed seconds and its own processor seconds. */

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <time.h>

#include "load.h"

enum { RECEIVE_BYTES = 256 << 10, EVENTS_MAX = 64, CORRELATION_ID = 8 };

static Run run;
static const Api *api;
static size_t in_flight_max, partition_count;

_Noreturn void fail(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vfprintf(stderr, format, arguments);
    va_end(arguments);
    fputc('\n', stderr);
    exit(1);
}

Partition *answered_partition(Connection *connection, const uint8_t *bytes)
{
    int32_t index = get32(bytes);
    if (index < 0 || (size_t)index >= partition_count || !connection->by_index[index] || !connection->answers_left)
        fail("a response has the unexpected partition %d", index);
    if (get16(bytes + 4))
        fail("partition %d: error code %d", index, get16(bytes + 4));
    connection->answers_left--;
    return connection->by_index[index];
}

static void *allocate(size_t count, size_t size)
{
    void *memory = calloc(count, size);
    if (!memory)
        fail("out of memory");
    return memory;
}

static void read_script(uint8_t *bytes, size_t size)
{
    if (fread(bytes, 1, size, stdin) != size)
        fail("the script is too short");
}

static size_t read_number(void)
{
    uint8_t bytes[8];
    read_script(bytes, sizeof bytes);
    return (size_t)get64(bytes);
}

static void open_connection(Connection *connection, const char *authority)
{
    connection->link = link_open((int)read_number(), authority);
    connection->partition_count = read_number();
    connection->partitions = allocate(connection->partition_count, sizeof(Partition));
    connection->by_index = allocate(partition_count, sizeof(Partition *));
    for (size_t at = 0; at < connection->partition_count; at++) {
        connection->partitions[at].index = (int32_t)read_number();
        connection->by_index[connection->partitions[at].index] = &connection->partitions[at];
    }
    connection->first_slot = read_number();
    connection->slot_bytes = read_number();
    connection->slot_count = read_number();
    connection->request_bytes = read_number();
    connection->request = allocate(connection->request_bytes, 1);
    read_script(connection->request, connection->request_bytes);
    connection->received = allocate(RECEIVE_BYTES, 1);
}

/* Send until the socket is full or enough requests are in flight. A request that has begun is always completed. */
static void send_requests(Connection *connection, bool more)
{
    for (;;) {
        if (!connection->sending) {
            if (!more || (size_t)(connection->requests - connection->responses) >= in_flight_max)
                return;
            api->prepare(&run, connection);
            put32(connection->request + CORRELATION_ID, (uint32_t)connection->requests++);
            connection->sent_bytes = 0;
            connection->sending = true;
        }
        size_t left = connection->request_bytes - connection->sent_bytes;
        if (left)
            connection->sent_bytes += link_send(&connection->link, connection->request + connection->sent_bytes, left);
        if (connection->sent_bytes < connection->request_bytes || !link_flush(&connection->link))
            return;
        connection->sending = false;
    }
}

/* The head of a response ends with the number of partitions. An error of the whole request leaves them out. */
static size_t check_head(Connection *connection, const uint8_t *bytes, size_t available)
{
    if (available >= 4 && (size_t)get32(bytes) + 4 < run.head_bytes)
        fail("a response has no partitions");
    if (available < run.head_bytes)
        return 0;
    connection->frame_left = (size_t)get32(bytes) + 4;
    connection->answers_left = (size_t)get32(bytes + run.head_bytes - 4);
    if (get32(bytes + 4) != connection->responses || connection->answers_left != connection->slot_count)
        fail("response %d does not match its request", connection->responses);
    return run.head_bytes;
}

/* Check the buffer, and keep the start of an element that is incomplete. */
static void check_responses(Connection *connection)
{
    const uint8_t *bytes = connection->received;
    size_t available = connection->received_bytes;
    while (available) {
        if (!connection->skip_bytes)
            connection->skip_bytes = connection->frame_left ? api->check(&run, connection, bytes, available)
                                                            : check_head(connection, bytes, available);
        if (!connection->skip_bytes)
            break;
        if (connection->skip_bytes > connection->frame_left)
            fail("response %d is malformed", connection->responses);
        size_t step = connection->skip_bytes < available ? connection->skip_bytes : available;
        bytes += step;
        available -= step;
        connection->skip_bytes -= step;
        connection->frame_left -= step;
        if (!connection->frame_left) {
            if (connection->answers_left || connection->records_left)
                fail("response %d is too short", connection->responses);
            connection->responses++;
        }
    }
    memmove(connection->received, bytes, available);
    connection->received_bytes = available;
}

/* Events are edge-triggered, so the socket must be emptied. A short read proves that only without TLS. */
static void receive_responses(Connection *connection)
{
    size_t room, size;
    do {
        room = RECEIVE_BYTES - connection->received_bytes;
        size = link_receive(&connection->link, connection->received + connection->received_bytes, room);
        connection->received_bytes += size;
        check_responses(connection);
    } while (connection->link.tls ? size > 0 : size == room);
}

static double seconds_of(clockid_t clock)
{
    struct timespec time;
    clock_gettime(clock, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9;
}

static bool is_waiting(const Connection *connections, size_t count)
{
    for (size_t at = 0; at < count; at++)
        if (connections[at].requests > connections[at].responses)
            return true;
    return false;
}

static void generate(Connection *connections, size_t count, double until_s, int64_t bytes_max)
{
    int poller = epoll_create1(0);
    for (size_t at = 0; at < count; at++) {
        struct epoll_event interest = {.events = EPOLLIN | EPOLLOUT | EPOLLET, .data.ptr = &connections[at]};
        epoll_ctl(poller, EPOLL_CTL_ADD, connections[at].link.socket, &interest);
        send_requests(&connections[at], true);
    }
    for (bool more = true; more || is_waiting(connections, count);) {
        struct epoll_event events[EVENTS_MAX];
        int ready = epoll_wait(poller, events, EVENTS_MAX, SILENCE_MS_MAX);
        if (!ready)
            fail("the broker has been silent for %d ms", SILENCE_MS_MAX);
        more = seconds_of(CLOCK_MONOTONIC) < until_s && run.bytes < bytes_max;
        for (int at = 0; at < ready; at++) {
            if (events[at].events != EPOLLOUT)
                receive_responses(events[at].data.ptr);
            send_requests(events[at].data.ptr, more);
        }
    }
}

int main(int count, char **arguments)
{
    if (count < 2)
        fail("usage: load produce|fetch [AUTHORITY [USER PASSWORD]] < SCRIPT");
    signal(SIGPIPE, SIG_IGN);
    api = strcmp(arguments[1], "produce") ? &FETCH : &PRODUCE;
    double duration_s = (double)read_number() / 1e3;
    int64_t bytes_max = (int64_t)read_number();
    in_flight_max = read_number();
    partition_count = read_number();
    run.records = (int32_t)read_number();
    run.head_bytes = read_number();
    for (int bit = 0; bit < 32; bit++)
        run.terms[bit] = (uint32_t)read_number();
    size_t connection_count = read_number();
    Connection *connections = allocate(connection_count, sizeof(Connection));
    for (size_t at = 0; at < connection_count; at++) {
        open_connection(&connections[at], arguments[2]);
        if (count == 5)
            log_in(&connections[at].link, arguments[3], arguments[4]);
        connections[at].next_partition = at;
    }
    puts("connected");
    fflush(stdout);

    double began_s = seconds_of(CLOCK_MONOTONIC), used_s = seconds_of(CLOCK_PROCESS_CPUTIME_ID);
    generate(connections, connection_count, began_s + duration_s, bytes_max);
    long long responses = 0;
    for (size_t at = 0; at < connection_count; at++)
        responses += connections[at].responses;
    printf("%lld %lld %lld %f %f\n", responses, (long long)run.batches, (long long)run.bytes,
           seconds_of(CLOCK_MONOTONIC) - began_s, seconds_of(CLOCK_PROCESS_CPUTIME_ID) - used_s);
    return 0;
}
