/*
 * Creates frozen values without running Python code. frozen.py describes them.
 *
 * Layer 0, optional. `quicken` gives a class its own vectorcall, which replaces `__new__` and `__init__` (or the Python
 * `__new__` of a named tuple) and creates the same object. Unusual calls (extra, missing or unknown arguments, or a
 * name that is not interned) fall back to the generic path, which raises the right error.
 *
 * Invariant: the class's `__init__` or `__new__` only stores its arguments. The caller of `quicken` must ensure that.
 *
 * Slots are set by name and tuples are made by `tuple.__new__`, so the layout of objects is not used.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

/* Classes with more fields take the generic path. */
#define FIELDS_MAX 32

/* ---- The fields of a class ---- */

typedef struct {
    Py_ssize_t count;      /* fields */
    Py_ssize_t positional; /* how many may be passed by position */
    PyObject *names;       /* a tuple of interned str */
    PyObject *defaults;    /* a tuple; `missing` marks a field without a default */
    PyObject *missing;
    int is_tuple;
} Layout;

static const char LAYOUT[] = "raftkafka.layout";
static PyObject *layout_key;

static void layout_free(Layout *layout)
{
    Py_XDECREF(layout->names);
    Py_XDECREF(layout->defaults);
    Py_XDECREF(layout->missing);
    PyMem_Free(layout);
}

static void capsule_free(PyObject *capsule)
{
    Layout *layout = PyCapsule_GetPointer(capsule, LAYOUT);
    if (layout == NULL)
        PyErr_Clear();
    else
        layout_free(layout);
}

/* ---- Creating an instance ---- */

static PyObject *make_generally(PyObject *type, PyObject *const *arguments, Py_ssize_t given, PyObject *names)
{
    Py_ssize_t named = names == NULL ? 0 : PyTuple_GET_SIZE(names);
    PyObject *made = NULL, *keywords = NULL, *rest = PyTuple_New(given);
    if (rest == NULL)
        return NULL;
    for (Py_ssize_t at = 0; at < given; at++)
        PyTuple_SET_ITEM(rest, at, Py_NewRef(arguments[at]));
    keywords = PyDict_New();
    if (keywords == NULL)
        goto done;
    for (Py_ssize_t at = 0; at < named; at++)
        if (PyDict_SetItem(keywords, PyTuple_GET_ITEM(names, at), arguments[given + at]) < 0)
            goto done;
    made = PyType_Type.tp_call(type, rest, keywords);
done:
    Py_DECREF(rest);
    Py_XDECREF(keywords);
    return made;
}

/* The index of the named field, or -1. The search starts at `from`, because keywords are usually in field order. */
static Py_ssize_t find_field(const Layout *layout, PyObject *name, Py_ssize_t from)
{
    for (Py_ssize_t at = from; at < layout->count; at++)
        if (PyTuple_GET_ITEM(layout->names, at) == name)
            return at;
    for (Py_ssize_t at = 0; at < from; at++)
        if (PyTuple_GET_ITEM(layout->names, at) == name)
            return at;
    return -1;
}

/* Puts a borrowed value for each field into `values`. Returns 0 for an unusual call. */
static int gather(PyObject **values, const Layout *layout, PyObject *const *arguments, Py_ssize_t given,
                  PyObject *names)
{
    Py_ssize_t named = names == NULL ? 0 : PyTuple_GET_SIZE(names), next = given;
    for (Py_ssize_t at = 0; at < layout->count; at++)
        values[at] = at < given ? arguments[at] : NULL;
    for (Py_ssize_t at = 0; at < named; at++) {
        Py_ssize_t field = find_field(layout, PyTuple_GET_ITEM(names, at), next);
        if (field < 0 || values[field] != NULL)
            return 0;
        values[field] = arguments[given + at];
        next = field + 1;
    }
    for (Py_ssize_t at = given; at < layout->count; at++)
        if (values[at] == NULL && (values[at] = PyTuple_GET_ITEM(layout->defaults, at)) == layout->missing)
            return 0;
    return 1;
}

static PyObject *make_tuple(PyTypeObject *type, PyObject **values, Py_ssize_t count)
{
    PyObject *items = PyTuple_New(count);
    if (items == NULL)
        return NULL;
    for (Py_ssize_t at = 0; at < count; at++)
        PyTuple_SET_ITEM(items, at, Py_NewRef(values[at]));
    PyObject *arguments = PyTuple_Pack(1, items);
    PyObject *self = arguments == NULL ? NULL : PyTuple_Type.tp_new(type, arguments, NULL);
    Py_XDECREF(arguments);
    Py_DECREF(items);
    return self;
}

/* Returns NULL without an exception to fall back to the generic path. */
static PyObject *make_plainly(PyTypeObject *type, const Layout *layout, PyObject *const *arguments, Py_ssize_t given,
                              PyObject *names)
{
    PyObject *values[FIELDS_MAX];
    if (layout->count > FIELDS_MAX || given > layout->positional || !gather(values, layout, arguments, given, names))
        return NULL;
    if (layout->is_tuple)
        return make_tuple(type, values, layout->count);
    PyObject *self = type->tp_alloc(type, 0);
    for (Py_ssize_t at = 0; self != NULL && at < layout->count; at++)
        if (PyObject_GenericSetAttr(self, PyTuple_GET_ITEM(layout->names, at), values[at]) < 0)
            Py_CLEAR(self);
    return self;
}

static PyObject *make(PyObject *called, PyObject *const *arguments, size_t flags, PyObject *names)
{
    PyTypeObject *type = (PyTypeObject *)called;
    Py_ssize_t given = PyVectorcall_NARGS(flags);
    PyObject *made = NULL, *capsule = PyDict_GetItemWithError(type->tp_dict, layout_key);
    if (capsule != NULL && PyCapsule_CheckExact(capsule)) {
        const Layout *layout = PyCapsule_GetPointer(capsule, LAYOUT);
        if (layout == NULL)
            return NULL;
        /* Hold a reference: allocation may run the garbage collector, and a finalizer could remove the capsule. */
        Py_INCREF(capsule);
        made = make_plainly(type, layout, arguments, given, names);
        Py_DECREF(capsule);
    }
    return made != NULL || PyErr_Occurred() ? made : make_generally(called, arguments, given, names);
}

/* ---- Registering a class ---- */

static int are_slots(PyTypeObject *type, PyObject *names)
{
    for (Py_ssize_t at = 0; at < PyTuple_GET_SIZE(names); at++) {
        PyObject *name = PyTuple_GET_ITEM(names, at), *member = PyObject_GetAttr((PyObject *)type, name);
        if (member == NULL)
            return 0;
        int is_slot = Py_IS_TYPE(member, &PyMemberDescr_Type);
        Py_DECREF(member);
        if (!is_slot) {
            PyErr_Format(PyExc_TypeError, "%s.%U is not a slot", type->tp_name, name);
            return 0;
        }
    }
    return 1;
}

static PyObject *quicken(PyObject *Py_UNUSED(module), PyObject *arguments)
{
    PyTypeObject *type;
    PyObject *names, *defaults, *missing;
    Py_ssize_t positional;
    if (!PyArg_ParseTuple(arguments, "O!O!nO!O", &PyType_Type, &type, &PyTuple_Type, &names, &positional, &PyTuple_Type,
                          &defaults, &missing))
        return NULL;
    Py_ssize_t count = PyTuple_GET_SIZE(names);
    int is_tuple = PyType_IsSubtype(type, &PyTuple_Type);
    if (!Py_IS_TYPE(type, &PyType_Type) || !(type->tp_flags & Py_TPFLAGS_HEAPTYPE) || count < 1 ||
        PyTuple_GET_SIZE(defaults) != count || positional < 0 || positional > count ||
        (!is_tuple && (type->tp_itemsize != 0 || type->tp_dictoffset != 0)) || type->tp_vectorcall != NULL) {
        PyErr_Format(PyExc_TypeError, "%s is not a class of this kind", type->tp_name);
        return NULL;
    }
    for (Py_ssize_t at = 0; at < count; at++)
        if (!PyUnicode_CheckExact(PyTuple_GET_ITEM(names, at)) ||
            !PyUnicode_CHECK_INTERNED(PyTuple_GET_ITEM(names, at))) {
            PyErr_SetString(PyExc_TypeError, "names are interned strings");
            return NULL;
        }
    Layout *layout = PyMem_Calloc(1, sizeof(Layout));
    if (layout == NULL)
        return PyErr_NoMemory();
    layout->is_tuple = is_tuple;
    layout->count = count;
    layout->positional = positional;
    layout->names = Py_NewRef(names);
    layout->defaults = Py_NewRef(defaults);
    layout->missing = Py_NewRef(missing);
    PyObject *capsule = NULL;
    if (is_tuple || are_slots(type, names))
        capsule = PyCapsule_New(layout, LAYOUT, capsule_free);
    if (capsule == NULL) {
        layout_free(layout);
        return NULL;
    }
    if (PyObject_SetAttr((PyObject *)type, layout_key, capsule) < 0) {
        Py_DECREF(capsule);
        return NULL;
    }
    Py_DECREF(capsule);
    type->tp_vectorcall = make;
    Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    {"quicken", quicken, METH_VARARGS,
     "quicken(cls, names, positional, defaults, missing): from now on a call of `cls` stores its arguments and does nothing else."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.values._frozen",
    .m_doc = "Compiled constructors for frozen values; see frozen.py.",
    .m_size = -1,
    .m_methods = methods,
};

PyMODINIT_FUNC PyInit__frozen(void)
{
    layout_key = PyUnicode_InternFromString("__frozen_layout__");
    return layout_key == NULL ? NULL : PyModule_Create(&definition);
}
