/*
 * The threads of _workers.c and their queues. Plain C, Linux only.
 *
 * All threads wait in one epoll instance. It holds the descriptors of the jobs that wait, and an eventfd that stands
 * for the queue of ready jobs. A job that waits therefore takes no thread, and epoll serves both kinds in turn.
 * epoll wakes the thread that began to wait last, so those that a burst has left over stay idle, and end.
 *
 * Invariant: a job is in one place only: in a queue, in the epoll instance, or in a thread.
 */

#ifndef RAFTKAFKA_WORKER_THREADS_H
#define RAFTKAFKA_WORKER_THREADS_H

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "_workers.h"

#define POOL_THREADS_MAX 64

typedef struct {
    Job *first, **last;
} Queue;

typedef struct {
    pthread_mutex_t mutex; /* for `ready`, `done`, `ending` and changes of `threads` */
    Queue ready, done;
    int ending;
    int poller, ready_event, done_event;
    int idle_ms;
    _Atomic int threads_count;
    pthread_t threads[POOL_THREADS_MAX];
} Pool;

static void signal_event(int event)
{
    uint64_t one = 1;
    if (write(event, &one, sizeof one) < 0) {
        /* Only a counter of 2^64 is full. */
    }
}

/* The event is signalled only for the first job: the code that empties a queue looks for more. */
static void pool_put(Pool *pool, Queue *queue, int event, Job *job)
{
    pthread_mutex_lock(&pool->mutex);
    int was_empty = queue->first == NULL;
    job->next = NULL;
    *queue->last = job;
    queue->last = &job->next;
    pthread_mutex_unlock(&pool->mutex);
    if (was_empty)
        signal_event(event);
}

static void pool_submit(Pool *pool, Job *job)
{
    pool_put(pool, &pool->ready, pool->ready_event, job);
}

/* The jobs that have ended, linked by `next`. */
static Job *pool_collect(Pool *pool)
{
    uint64_t count;
    if (read(pool->done_event, &count, sizeof count) < 0) {
        /* An earlier call has taken the jobs together with the signal. */
    }
    pthread_mutex_lock(&pool->mutex);
    Job *first = pool->done.first;
    pool->done = (Queue){NULL, &pool->done.first};
    pthread_mutex_unlock(&pool->mutex);
    return first;
}

/* Whether the calling thread has left the pool. The last one stays: jobs may wait, and a new thread may be refused. */
static int pool_leave(Pool *pool)
{
    pthread_mutex_lock(&pool->mutex);
    int leaves = !pool->ending && pool->threads_count > 1, at = 0;
    if (leaves) {
        while (!pthread_equal(pool->threads[at], pthread_self()))
            at++;
        pool->threads[at] = pool->threads[--pool->threads_count];
        pthread_detach(pthread_self());
    }
    pthread_mutex_unlock(&pool->mutex);
    return leaves;
}

/* The next job that can run, or NULL. Sets `ending` if the calling thread must end. */
static Job *pool_next(Pool *pool, int timeout_ms, int *ending)
{
    struct epoll_event event;
    if (epoll_wait(pool->poller, &event, 1, timeout_ms) != 1) {
        *ending = timeout_ms > 0 && pool_leave(pool);
        return NULL;
    }
    Job *job = event.data.ptr;
    if (job != NULL) {
        epoll_ctl(pool->poller, EPOLL_CTL_DEL, job->descriptor, NULL);
        return job;
    }
    pthread_mutex_lock(&pool->mutex);
    *ending = pool->ending;
    job = pool->ready.first;
    if (job != NULL && (pool->ready.first = job->next) == NULL)
        pool->ready.last = &pool->ready.first;
    int has_more = pool->ready.first != NULL;
    pthread_mutex_unlock(&pool->mutex);
    if (has_more || *ending)
        signal_event(pool->ready_event); /* an edge wakes only one thread */
    return job;
}

static void *pool_work(void *argument)
{
    Pool *pool = argument;
    Job *job = NULL;
    for (int ending = 0; !ending;) {
        if (job == NULL) {
            job = pool_next(pool, pool->idle_ms, &ending);
            continue;
        }
        JobState state = job->run(job);
        if (state == JOB_AGAIN) {
            Job *other = pool_next(pool, 0, &ending);
            if (other != NULL) {
                pool_submit(pool, job);
                job = other;
            }
            continue;
        }
        struct epoll_event awaited = {EPOLLOUT | EPOLLONESHOT, {.ptr = job}};
        if (state != JOB_DONE && epoll_ctl(pool->poller, EPOLL_CTL_ADD, job->descriptor, &awaited) != 0) {
            job->error = errno;
            state = JOB_DONE;
        }
        if (state == JOB_DONE)
            pool_put(pool, &pool->done, pool->done_event, job);
        job = NULL;
    }
    return NULL;
}

/* Returns 0 or an errno. Call `pool_close` in both cases. */
static int pool_open(Pool *pool)
{
    *pool =
        (Pool){.ready.last = &pool->ready.first, .done.last = &pool->done.first, .ready_event = -1, .done_event = -1};
    pthread_mutex_init(&pool->mutex, NULL);
    struct epoll_event edges = {EPOLLIN | EPOLLET, {.ptr = NULL}};
    if ((pool->poller = epoll_create1(EPOLL_CLOEXEC)) < 0 ||
        (pool->ready_event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0 ||
        (pool->done_event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0 ||
        epoll_ctl(pool->poller, EPOLL_CTL_ADD, pool->ready_event, &edges) != 0)
        return errno;
    return 0;
}

/* Returns 0 or an errno. */
static int pool_add_thread(Pool *pool)
{
    sigset_t all, before;
    sigfillset(&all); /* signals are for Python's main thread */
    pthread_sigmask(SIG_SETMASK, &all, &before);
    pthread_mutex_lock(&pool->mutex);
    int error = pthread_create(&pool->threads[pool->threads_count], NULL, pool_work, pool);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (!error)
        pool->threads_count++;
    pthread_mutex_unlock(&pool->mutex);
    return error;
}

/* Wait until each thread has returned from its job. Jobs that have not ended are abandoned. */
static void pool_stop(Pool *pool)
{
    pthread_mutex_lock(&pool->mutex);
    pool->ending = 1;
    pthread_mutex_unlock(&pool->mutex);
    if (pool->threads_count)
        signal_event(pool->ready_event);
    while (pool->threads_count)
        pthread_join(pool->threads[--pool->threads_count], NULL);
}

static void pool_close(Pool *pool)
{
    int descriptors[] = {pool->poller, pool->ready_event, pool->done_event};
    for (int at = 0; at < 3; at++)
        if (descriptors[at] >= 0)
            close(descriptors[at]);
}

#endif
