/*
 * A job for the threads of _workers.c. Plain C.
 *
 * A module puts a Job at the start of its own structure, which a capsule owns (_job_capsule.h). The pool keeps the
 * capsule until the job has ended or the threads have stopped, and only one thread runs a job at a time.
 */

#ifndef RAFTKAFKA_WORKERS_H
#define RAFTKAFKA_WORKERS_H

#include <stdint.h>

#define JOB_CAPSULE "raftkafka.job"
#define JOB_STEP_BYTES (2 << 20) /* after moving this much, a job lets others have the thread */

typedef enum {
    JOB_DONE,
    JOB_AGAIN,         /* run again after the jobs that are ready */
    JOB_WHEN_WRITABLE, /* run again when `descriptor` is writable or has failed */
} JobState;

typedef struct Job {
    /* It must not touch Python. In a shared pool, it should return within milliseconds. */
    JobState (*run)(struct Job *job);
    void (*release)(struct Job *job); /* frees what the structure owns, with the GIL */
    int descriptor;
    int error; /* an errno; the pool sets it and ends the job if it cannot watch `descriptor` */

    /* Only the pool uses these. */
    struct Job *next;
    void *capsule;
} Job;

#endif
