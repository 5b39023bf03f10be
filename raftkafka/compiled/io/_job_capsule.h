/* The capsule that owns a job (_workers.h), for the modules that make jobs. Include Python.h first. */

#ifndef RAFTKAFKA_JOB_CAPSULE_H
#define RAFTKAFKA_JOB_CAPSULE_H

#include "_workers.h"

typedef JobState (*JobRun)(Job *job);

static inline void free_job(PyObject *capsule)
{
    Job *job = PyCapsule_GetPointer(capsule, JOB_CAPSULE);
    if (job->release != NULL)
        job->release(job);
    PyMem_Free(job);
}

/*
 * Sets `capsule`, and returns its structure of `size` zeroed bytes, which begins with a Job. NULL with an exception.
 * `release` may be NULL. It must cope with a structure that the caller has filled only in part.
 */
static inline void *new_job(size_t size, JobRun run, void (*release)(Job *), PyObject **capsule)
{
    Job *job = PyMem_Calloc(1, size);
    if (job == NULL) {
        PyErr_NoMemory();
        return NULL;
    }
    *job = (Job){.run = run, .release = release, .descriptor = -1};
    if ((*capsule = PyCapsule_New(job, JOB_CAPSULE, free_job)) != NULL)
        return job;
    PyMem_Free(job);
    return NULL;
}

/* The structure of a job that has this `run`. NULL with an exception. */
static inline void *job_of(PyObject *capsule, JobRun run)
{
    Job *job = PyCapsule_GetPointer(capsule, JOB_CAPSULE);
    if (job != NULL && job->run != run)
        return PyErr_Format(PyExc_TypeError, "the job is of another kind");
    return job;
}

#endif
