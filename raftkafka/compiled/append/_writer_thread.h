/*
 * A thread that does one write while the event loop's thread does other work within the same call. Plain C.
 *
 * The workers cannot do this, because they report to the loop between its turns. All nodes of a process share the
 * thread. Invariant: `writer_begin` and `writer_end` pair up within one call, so a fork finds no task.
 */

#ifndef RAFTKAFKA_WRITER_THREAD_H
#define RAFTKAFKA_WRITER_THREAD_H

#include <pthread.h>
#include <signal.h>
#include <time.h>

#define WRITER_IDLE_S 1 /* the thread then ends */

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t posted, done;
    enum { WRITER_FREE, WRITER_POSTED, WRITER_RUNNING, WRITER_DONE } state;
    int has_thread;
    void (*run)(void *);
    void *task;
} writer;

static void *writer_work(void *unused)
{
    pthread_mutex_lock(&writer.mutex);
    for (int is_idle = 0; !is_idle || writer.state == WRITER_POSTED;) {
        if (writer.state == WRITER_POSTED) {
            writer.state = WRITER_RUNNING;
            pthread_mutex_unlock(&writer.mutex);
            writer.run(writer.task);
            pthread_mutex_lock(&writer.mutex);
            writer.state = WRITER_DONE;
            pthread_cond_signal(&writer.done);
        }
        struct timespec due;
        clock_gettime(CLOCK_REALTIME, &due);
        due.tv_sec += WRITER_IDLE_S;
        is_idle = pthread_cond_timedwait(&writer.posted, &writer.mutex, &due) != 0;
    }
    writer.has_thread = 0;
    pthread_mutex_unlock(&writer.mutex);
    return unused;
}

static int writer_start(void)
{
    pthread_t thread;
    sigset_t all, before;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    writer.has_thread = pthread_create(&thread, NULL, writer_work, NULL) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (writer.has_thread)
        pthread_detach(thread);
    return writer.has_thread;
}

/* False if the thread is busy or cannot be started. */
static int writer_begin(void (*run)(void *), void *task)
{
    pthread_mutex_lock(&writer.mutex);
    int is_posted = writer.state == WRITER_FREE && (writer.has_thread || writer_start());
    if (is_posted)
        writer.state = WRITER_POSTED, writer.run = run, writer.task = task;
    pthread_mutex_unlock(&writer.mutex);
    if (is_posted)
        pthread_cond_signal(&writer.posted);
    return is_posted;
}

static int writer_is_done(void)
{
    pthread_mutex_lock(&writer.mutex);
    int is_done = writer.state == WRITER_DONE;
    pthread_mutex_unlock(&writer.mutex);
    return is_done;
}

/* Returns when the task has run. If the thread has not got a core yet, the caller runs the task itself. */
static void writer_end(void)
{
    pthread_mutex_lock(&writer.mutex);
    while (writer.state == WRITER_RUNNING)
        pthread_cond_wait(&writer.done, &writer.mutex);
    void (*run)(void *) = writer.state == WRITER_POSTED ? writer.run : NULL;
    void *task = writer.task;
    writer.state = WRITER_FREE;
    pthread_mutex_unlock(&writer.mutex);
    if (run != NULL)
        run(task);
}

/* A forked child has no thread. */
static void writer_reset(void)
{
    pthread_mutex_init(&writer.mutex, NULL);
    pthread_cond_init(&writer.posted, NULL);
    pthread_cond_init(&writer.done, NULL);
    writer.state = WRITER_FREE;
    writer.has_thread = 0;
}

static void writer_register(void)
{
    writer_reset();
    pthread_atfork(NULL, NULL, writer_reset);
}

static void writer_prepare(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, writer_register);
}

#endif
