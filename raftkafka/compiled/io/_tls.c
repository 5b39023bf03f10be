/*
 * The compiled twin of `PythonStream` (_tls_channel.h). adapters/tls/stream.py uses it, and describes the methods.
 *
 * Layer 4, optional, Linux only. Python's ssl module creates and configures each connection and runs its handshake.
 * OpenSSL reports each connection that it creates, so this module need not look into Python's objects.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_tls_channel.h"

typedef struct {
    PyObject_HEAD
    Channel channel;
    PyObject *tls;
    int socket; /* the transport's descriptor, or -1 */
    char has_ended;
} Stream;

static PyObject *ssl_error;
static _Thread_local Ssl *last_created;
static _Thread_local unsigned created_count;

static void note_created(void *created, void *value, void *values, int index, long number, void *argument)
{
    (void)value, (void)values, (void)index, (void)number, (void)argument;
    last_created = created;
    created_count++;
}

static PyObject *stream_new(PyTypeObject *type, PyObject *arguments, PyObject *Py_UNUSED(keywords))
{
    int socket;
    unsigned count_before = created_count;
    PyObject *wrap;
    Stream *self;

    if (!PyArg_ParseTuple(arguments, "iO", &socket, &wrap) || (self = (Stream *)type->tp_alloc(type, 0)) == NULL)
        return NULL;
    self->socket = socket;
    if ((self->tls = PyObject_CallNoArgs(wrap)) != NULL) {
        if (created_count != count_before + 1)
            PyErr_SetString(PyExc_OSError, "expected one new connection of OpenSSL");
        else if (!channel_open(&self->channel, last_created))
            PyErr_NoMemory();
        else
            return (PyObject *)self;
    }
    Py_DECREF(self);
    return NULL;
}

static void stream_dealloc(Stream *self)
{
    PyTypeObject *type = Py_TYPE(self);

    channel_close(&self->channel);
    Py_XDECREF(self->tls);
    type->tp_free(self);
    Py_DECREF(type);
}

static PyObject *raise_error(Stream *self, int error)
{
    channel_enter(&self->channel, self->socket);
    const char *reason = self->channel.reason;
    channel_leave(&self->channel);
    if (error == EPROTO)
        return PyErr_Format(ssl_error, "%s", reason == NULL ? "the TLS connection has failed" : reason);
    errno = error;
    return PyErr_SetFromErrno(PyExc_OSError);
}

/* No job has the cipher yet, so Python may use the connection without entering the channel. */
static PyObject *shake_hands(Stream *self, PyObject *Py_UNUSED(none))
{
    Wire *wire = &self->channel.wire;

    wire->socket = self->socket;
    wire->credit = CREDIT_BYTES;
    wire->is_drained = 0;
    /* If the client has closed already, the first session ticket provokes a reset, and a second write would fail. */
    wire->keeps_all = 1;
    PyObject *result = PyObject_CallMethod(self->tls, "do_handshake", NULL);
    wire->keeps_all = 0;
    if (result != NULL || !(wire->has_ended || wire->receive_error))
        return result;
    PyErr_Clear();
    return raise_error(self, wire->has_ended ? ECONNRESET : wire->receive_error);
}

static PyObject *receive(Stream *self, PyObject *buffer)
{
    Py_buffer view;

    if (PyObject_GetBuffer(buffer, &view, PyBUF_WRITABLE) < 0)
        return NULL;
    PyThreadState *unlocked = PyEval_SaveThread();
    ssize_t count = channel_receive(&self->channel, self->socket, view.buf, (size_t)view.len);
    int error = errno;
    PyEval_RestoreThread(unlocked);
    PyBuffer_Release(&view);
    self->has_ended = count == 0;
    return count < 0 && error != EAGAIN ? raise_error(self, error) : PyLong_FromSsize_t(Py_MAX(count, 0));
}

static PyObject *send_plain(Stream *self, PyObject *plain)
{
    Py_buffer view;

    if (PyObject_GetBuffer(plain, &view, PyBUF_SIMPLE) < 0)
        return NULL;
    PyThreadState *unlocked = PyEval_SaveThread();
    ssize_t count =
        channel_send(&self->channel.cipher, self->socket, &(struct iovec){view.buf, (size_t)view.len}, 1, 0);
    int error = errno;
    PyEval_RestoreThread(unlocked);
    PyBuffer_Release(&view);
    return count < 0 && error != EAGAIN ? raise_error(self, error) : PyLong_FromSsize_t(Py_MAX(count, 0));
}

static PyObject *flush(Stream *self, PyObject *Py_UNUSED(none))
{
    channel_enter(&self->channel, self->socket);
    int is_sent = wire_flush(&self->channel.wire), error = self->channel.wire.send_error;
    channel_leave(&self->channel);
    return error ? raise_error(self, error) : PyBool_FromLong(is_sent);
}

static PyObject *say_goodbye(Stream *self, PyObject *Py_UNUSED(none))
{
    channel_enter(&self->channel, self->socket);
    if (!self->channel.wire.send_error && openssl.SSL_shutdown(self->channel.ssl) < 0)
        openssl.ERR_clear_error();
    channel_leave(&self->channel);
    Py_RETURN_NONE;
}

static PyObject *detach(Stream *self, PyObject *Py_UNUSED(none))
{
    self->socket = -1;
    Py_RETURN_NONE;
}

static void release_cipher(PyObject *capsule)
{
    Py_XDECREF((PyObject *)PyCapsule_GetContext(capsule));
}

static PyObject *get_cipher(Stream *self, void *Py_UNUSED(closure))
{
    PyObject *capsule = PyCapsule_New(&self->channel.cipher, CIPHER_CAPSULE, release_cipher);

    if (capsule != NULL)
        PyCapsule_SetContext(capsule, Py_NewRef((PyObject *)self));
    return capsule;
}

static PyObject *get_tls(Stream *self, void *Py_UNUSED(closure))
{
    return Py_NewRef(self->tls);
}

static PyObject *get_has_ended(Stream *self, void *Py_UNUSED(closure))
{
    return PyBool_FromLong(self->has_ended);
}

static PyObject *get_has_more(Stream *self, void *Py_UNUSED(closure))
{
    return PyBool_FromLong(!self->has_ended && self->channel.has_more);
}

static PyMethodDef stream_methods[] = {
    {"shake_hands", (PyCFunction)shake_hands, METH_NOARGS, NULL},
    {"receive", (PyCFunction)receive, METH_O, NULL},
    {"send", (PyCFunction)send_plain, METH_O, NULL},
    {"flush", (PyCFunction)flush, METH_NOARGS, NULL},
    {"say_goodbye", (PyCFunction)say_goodbye, METH_NOARGS, NULL},
    {"detach", (PyCFunction)detach, METH_NOARGS, NULL},
    {NULL, NULL, 0, NULL},
};

static PyGetSetDef stream_attributes[] = {
    {"cipher", (getter)get_cipher, NULL, NULL, NULL},
    {"tls", (getter)get_tls, NULL, NULL, NULL},
    {"has_ended", (getter)get_has_ended, NULL, NULL, NULL},
    {"has_more", (getter)get_has_more, NULL, NULL, NULL},
    {NULL, NULL, NULL, NULL, NULL},
};

static PyType_Slot stream_slots[] = {
    {Py_tp_new, stream_new},
    {Py_tp_dealloc, stream_dealloc},
    {Py_tp_methods, stream_methods},
    {Py_tp_getset, stream_attributes},
    {Py_tp_doc, "Stream(socket, wrap): `wrap` returns a new SSLObject, whose input and output the stream takes over."},
    {0, NULL},
};

static PyType_Spec stream_spec = {.name = "raftkafka.compiled.io._tls.Stream",
                                  .basicsize = sizeof(Stream),
                                  .flags = Py_TPFLAGS_DEFAULT,
                                  .slots = stream_slots};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.io._tls",
    .m_doc = "TLS connections that any thread can use without the GIL; see adapters/tls/stream.py.",
    .m_size = -1,
};

/* `ssl` is the module `_ssl`. */
static int find_library(PyObject *ssl)
{
    PyObject *file = PyModule_GetFilenameObject(ssl), *path = file == NULL ? NULL : PyUnicode_EncodeFSDefault(file);

    PyErr_Clear(); /* a built-in module has no file */
    PyObject *version = PyObject_GetAttrString(ssl, "OPENSSL_VERSION");
    const char *text = version == NULL ? NULL : PyUnicode_AsUTF8(version);
    int is_found = text != NULL && openssl_find(path == NULL ? NULL : PyBytes_AsString(path), text) && wire_prepare() &&
                   openssl.CRYPTO_get_ex_new_index(EX_INDEX_OF_SSL, 0, NULL, note_created, NULL, NULL) >= 0;
    Py_XDECREF(file);
    Py_XDECREF(path);
    Py_XDECREF(version);
    if (!is_found)
        PyErr_SetString(
            PyExc_ImportError,
            "this Python does not expose the functions of OpenSSL 3; install a Python that links it dynamically, such as the distribution's");
    return is_found;
}

PyMODINIT_FUNC PyInit__tls(void)
{
    PyObject *ssl = PyImport_ImportModule("_ssl"), *module = NULL, *type = NULL;

    /* A second callback would count each connection twice. */
    if (ssl != NULL && ssl_error == NULL && find_library(ssl))
        ssl_error = PyObject_GetAttrString(ssl, "SSLError");
    if (ssl != NULL && ssl_error != NULL && (type = PyType_FromSpec(&stream_spec)) != NULL &&
        (module = PyModule_Create(&definition)) != NULL && PyModule_AddObjectRef(module, "Stream", type) < 0)
        Py_CLEAR(module);
    Py_XDECREF(ssl);
    Py_XDECREF(type);
    return module;
}
