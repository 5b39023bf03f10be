/* A library for LD_PRELOAD on Linux. Each fsync and fdatasync first sleeps for SYNC_DELAY_US microseconds, and appends
 * its file's path as a line to the file that SYNC_LIST names. Syncs of different threads sleep at the same time. */

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static struct timespec delay;
static int list;

__attribute__((constructor)) static void read_environment(void)
{
    const char *delay_us = getenv("SYNC_DELAY_US"), *path = getenv("SYNC_LIST");
    if (!delay_us || !path || (list = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600)) < 0) {
        fputs("set SYNC_DELAY_US to a number, and SYNC_LIST to a file that can be written\n", stderr);
        exit(1);
    }
    delay = (struct timespec){.tv_sec = atol(delay_us) / 1000000, .tv_nsec = atol(delay_us) % 1000000 * 1000};
}

/* One write for each line keeps the lines of different threads apart. */
static void note_path(int descriptor)
{
    char link[32], line[PATH_MAX + 1];
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    ssize_t length = readlink(link, line, PATH_MAX);
    if (length < 0)
        return; /* the sync reports the bad descriptor */
    line[length++] = '\n';
    if (write(list, line, (size_t)length) != length)
        abort();
}

static int delayed(long call, int descriptor)
{
    note_path(descriptor);
    for (struct timespec left = delay; nanosleep(&left, &left) && errno == EINTR;)
        continue;
    return (int)syscall(call, descriptor);
}

int fsync(int descriptor)
{
    return delayed(SYS_fsync, descriptor);
}

int fdatasync(int descriptor)
{
    return delayed(SYS_fdatasync, descriptor);
}
