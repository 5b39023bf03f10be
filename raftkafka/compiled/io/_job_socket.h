/* Turns a descriptor from Python, which may be a `tls_transport.EncryptedSocket`, into a job's. Include Python.h first.
 */

#ifndef RAFTKAFKA_JOB_SOCKET_H
#define RAFTKAFKA_JOB_SOCKET_H

#include "_cipher.h"
#include "_own_socket.h"

/*
 * Returns the job's own descriptor, or -1 with an exception. With TLS it also sets `cipher`, and `owner` to a new
 * reference that keeps it alive. A socket whose cipher is not compiled is refused, so no job sends its plain bytes.
 */
static inline int job_socket(PyObject *socket, rlim_t end, Cipher **cipher, PyObject **owner)
{
    int number, own = -1;
    PyObject *capsule = NULL;

    if (!PyArg_Parse(socket, "i", &number) ||
        (!PyLong_CheckExact(socket) && (capsule = PyObject_GetAttrString(socket, "cipher")) == NULL))
        return -1;
    if (capsule != NULL && !PyCapsule_IsValid(capsule, CIPHER_CAPSULE))
        errno = EOPNOTSUPP;
    else
        own = own_socket(number, end);
    if (own < 0) {
        PyErr_SetFromErrno(PyExc_OSError);
        Py_XDECREF(capsule);
        return -1;
    }
    *cipher = capsule == NULL ? NULL : PyCapsule_GetPointer(capsule, CIPHER_CAPSULE);
    *owner = capsule;
    return own;
}

#endif
