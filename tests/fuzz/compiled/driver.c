/* Lets libFuzzer call a target that is written in Python. embedded.py has the Python half. */

#define PY_SSIZE_T_CLEAN
#include <Python.h>
#include <sanitizer/lsan_interface.h>

enum { FIRST_LEAK_CHECK = 2048 };

static PyObject *check;

static PyObject *or_abort(PyObject *result)
{
    if (result == NULL) {
        PyErr_Print();
        abort();
    }
    return result;
}

int LLVMFuzzerInitialize(int *count, char ***arguments)
{
    (void)count;
    (void)arguments;
    /* The interpreter never frees some of what it allocates for imports. */
    __lsan_disable();
    Py_InitializeEx(0);
    check =
        or_abort(PyObject_CallMethod(or_abort(PyImport_ImportModule("tests.fuzz.compiled.embedded")), "load", NULL));
    __lsan_enable();
    return 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t size)
{
    static size_t calls;

    Py_DECREF(or_abort(PyObject_CallFunction(check, "y#", bytes, (Py_ssize_t)size)));
    /* A search for leaks reads the whole heap, so it runs ever more rarely. */
    if (++calls >= FIRST_LEAK_CHECK && (calls & (calls - 1)) == 0 && __lsan_do_recoverable_leak_check())
        abort();
    return 0;
}
