/*
 * Keeps windows of files mapped while they are being read (ADR 5). Plain C, Linux only. All nodes of a process share
 * them.
 *
 * A window shows the page cache itself, so it remembers no content. Invariants:
 *
 * - At most WINDOWS_MAX windows exist. Only the sweeper, a thread that runs while there are any, unmaps them.
 * - A window has a user only while SIGBUS goes to `windows_on_fault`. Other faults reach the handler that it has
 * replaced.
 * - A mapping keeps its inode allocated, so a device and an inode number identify the file of a window.
 */

#ifndef RAFTKAFKA_WINDOWS_H
#define RAFTKAFKA_WINDOWS_H

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <time.h>

#ifndef WINDOW_BYTES /* fuzzing uses small windows */
#define WINDOW_BYTES (2 << 20)
#endif
#define WINDOW_OVERLAP_BYTES 64 /* the header of a batch that begins in a window also ends in it */
#define WINDOW_MAPPED_BYTES (WINDOW_BYTES + WINDOW_OVERLAP_BYTES)
#define WINDOWS_MAX 128
#define WINDOWS_CROWDED 112 /* the sweeper then unmaps the oldest windows at once, until WINDOWS_KEPT are left */
#define WINDOWS_KEPT 96
#define WINDOWS_SWEEP_NS 100000000 /* a window that is unused from one sweep to the next is unmapped */

typedef struct {
    uint8_t *bytes; /* NULL if the slot is free */
    dev_t device;
    ino_t inode;
    int64_t start;
    uint64_t last_use;
    int users;
    int has_failed; /* after a fault, the window shows zeros */
} Window;

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t crowded;
    Window all[WINDOWS_MAX];
    int count, has_sweeper;
    uint64_t uses;
    int is_installed; /* `windows_on_fault` is the handler, or a later handler may pass signals on to it */
    struct sigaction replaced;
} windows;

/* The reader continues on zeros, and then sees `has_failed`. This needs no jump and no state for each thread. */
static void windows_on_fault(int number, siginfo_t *fault, void *context)
{
    int saved_errno = errno, is_sent = fault->si_code <= 0;

    for (Window *each = windows.all; !is_sent && each < windows.all + WINDOWS_MAX; each++) {
        uint8_t *bytes = __atomic_load_n(&each->bytes, __ATOMIC_ACQUIRE);
        if (bytes == NULL || (uintptr_t)fault->si_addr - (uintptr_t)bytes >= WINDOW_MAPPED_BYTES)
            continue;
        __atomic_store_n(&each->has_failed, 1, __ATOMIC_SEQ_CST);
        if (mmap(bytes, WINDOW_MAPPED_BYTES, PROT_READ, MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) != MAP_FAILED) {
            errno = saved_errno;
            return;
        }
    }
    if (windows.replaced.sa_handler == SIG_DFL || (windows.replaced.sa_handler == SIG_IGN && !is_sent)) {
        signal(number, SIG_DFL);
        raise(number);
    } else if (windows.replaced.sa_handler == SIG_IGN) {
        /* The program ignores signals that are sent to it. */
    } else if (windows.replaced.sa_flags & SA_SIGINFO) {
        windows.replaced.sa_sigaction(number, fault, context);
    } else {
        windows.replaced.sa_handler(number);
    }
    errno = saved_errno;
}

/* False if the program has put its own handler over ours. To replace that one could make the two call each other. */
static int windows_catch_faults(void)
{
    struct sigaction found, ours = {.sa_sigaction = windows_on_fault, .sa_flags = SA_SIGINFO | SA_ONSTACK | SA_NODEFER};

    if (sigaction(SIGBUS, NULL, &found) != 0)
        return 0;
    if (found.sa_sigaction == windows_on_fault)
        return windows.is_installed = 1;
    if (windows.is_installed && found.sa_handler != SIG_DFL && found.sa_handler != windows.replaced.sa_handler)
        return 0;
    windows.replaced = found;
    return windows.is_installed = sigaction(SIGBUS, &ours, NULL) == 0;
}

static void windows_restore_handler(void)
{
    struct sigaction found;

    if (sigaction(SIGBUS, NULL, &found) == 0 && found.sa_sigaction == windows_on_fault)
        windows.is_installed = sigaction(SIGBUS, &windows.replaced, NULL) != 0;
}

/* Releases the mutex while it unmaps: the last reference to a removed file frees its blocks, which is slow. */
static void windows_drop_oldest(int kept, uint64_t last_use_max)
{
    while (windows.count > kept) {
        Window *oldest = NULL;
        for (Window *each = windows.all; each < windows.all + WINDOWS_MAX; each++)
            if (each->bytes != NULL && !each->users && (oldest == NULL || each->last_use < oldest->last_use))
                oldest = each;
        if (oldest == NULL || oldest->last_use > last_use_max)
            return;
        uint8_t *bytes = __atomic_exchange_n(&oldest->bytes, NULL, __ATOMIC_ACQ_REL);
        windows.count--;
        pthread_mutex_unlock(&windows.mutex);
        munmap(bytes, WINDOW_MAPPED_BYTES);
        pthread_mutex_lock(&windows.mutex);
    }
}

static void *windows_sweep(void *unused)
{
    pthread_mutex_lock(&windows.mutex);
    do {
        uint64_t uses = windows.uses;
        struct timespec due;

        clock_gettime(CLOCK_MONOTONIC, &due);
        due.tv_sec += (due.tv_nsec + WINDOWS_SWEEP_NS) / 1000000000;
        due.tv_nsec = (due.tv_nsec + WINDOWS_SWEEP_NS) % 1000000000;
        do {
            if (windows.count >= WINDOWS_CROWDED)
                windows_drop_oldest(WINDOWS_KEPT, UINT64_MAX);
        } while (pthread_cond_timedwait(&windows.crowded, &windows.mutex, &due) == 0);
        windows_drop_oldest(0, uses);
    } while (windows.count);
    windows_restore_handler();
    windows.has_sweeper = 0;
    pthread_mutex_unlock(&windows.mutex);
    return unused;
}

static int windows_start_sweeper(void)
{
    pthread_t thread;
    sigset_t all, before;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    windows.has_sweeper = pthread_create(&thread, NULL, windows_sweep, NULL) == 0;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (windows.has_sweeper)
        pthread_detach(thread);
    return windows.has_sweeper;
}

static Window *windows_find_or_map(int descriptor, const struct stat *file, int64_t start)
{
    Window *vacant = NULL;

    for (Window *each = windows.all; each < windows.all + WINDOWS_MAX; each++) {
        if (each->bytes == NULL)
            vacant = each;
        else if (each->start == start && each->inode == file->st_ino && each->device == file->st_dev)
            return __atomic_load_n(&each->has_failed, __ATOMIC_SEQ_CST) ? NULL : each;
    }
    if (windows.count >= WINDOWS_CROWDED)
        pthread_cond_signal(&windows.crowded);
    uint8_t *bytes = vacant ? mmap(NULL, WINDOW_MAPPED_BYTES, PROT_READ, MAP_SHARED, descriptor, start) : MAP_FAILED;
    if (bytes == MAP_FAILED)
        return NULL;
    madvise(bytes, WINDOW_MAPPED_BYTES, MADV_DONTFORK);
    *vacant = (Window){.device = file->st_dev, .inode = file->st_ino, .start = start};
    __atomic_store_n(&vacant->bytes, bytes, __ATOMIC_RELEASE);
    windows.count++;
    return vacant;
}

/* The window that contains `position`, or NULL if none is available. The thread must not block SIGBUS while it reads.
 */
static Window *window_take(int descriptor, const struct stat *file, int64_t position)
{
    Window *window = NULL;

    pthread_mutex_lock(&windows.mutex);
    if ((windows.has_sweeper || windows_start_sweeper()) && windows_catch_faults() &&
        (window = windows_find_or_map(descriptor, file, position - position % WINDOW_BYTES)) != NULL) {
        window->users++;
        window->last_use = ++windows.uses;
    }
    pthread_mutex_unlock(&windows.mutex);
    return window;
}

/* Returns false if the window may have shown zeros in place of the file. */
static int window_give_back(Window *window)
{
    pthread_mutex_lock(&windows.mutex);
    int has_failed = __atomic_load_n(&window->has_failed, __ATOMIC_SEQ_CST);
    window->users--;
    pthread_mutex_unlock(&windows.mutex);
    return !has_failed;
}

/* A forked child has neither the mappings nor the sweeper. */
static void windows_reset(void)
{
    pthread_condattr_t monotonic;

    memset(windows.all, 0, sizeof windows.all);
    windows.count = windows.has_sweeper = 0;
    pthread_mutex_init(&windows.mutex, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&windows.crowded, &monotonic);
    pthread_condattr_destroy(&monotonic);
    windows_restore_handler();
}

static void windows_register(void)
{
    windows_reset();
    pthread_atfork(NULL, NULL, windows_reset);
}

/* Call this before `window_take`. */
static void windows_prepare(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, windows_register);
}

#endif
