/*
 * The loops over the rows of a request. rows.py describes the functions and has their Python twins.
 *
 * Layer 3, optional. Rows are appended in runs: first all are checked, then all are written, then all are accounted
 * for. The kernel's code and ours then each stay in the processor's caches. The result is that of one row after the
 * other, because the rows of a run share nothing, and a run ends with its first incomplete write.
 */

#define PY_SSIZE_T_CLEAN
#include <Python.h>

#include "_row.h"

/* This code cannot pause, so one call takes about a millisecond at most. */
#define STEP_ROWS 64
#define STEP_BYTES (1 << 20)
#define RUN_ROWS 32
#define RUN_BYTES (128 << 10) /* what has been checked is still in the cache when it is written */

enum { ROW_TYPE, CHECKED_TYPE, RESPONSE_TYPE, NO_ERROR, ABSENT, LARGE_BYTES, MODELS };

/* The arguments of a call, borrowed. */
typedef struct {
    PyObject *const *models;
    PyObject *partitions, *rows, *responses, *unsettled, *now;
    int64_t now_ms, large_bytes;
} Request;

/* ---- One row ---- */

static int has_no_verdict(PyObject *wanted)
{
    PyObject *verdict = get_attribute(wanted, &row_names[VERDICT]);

    Py_XDECREF(verdict);
    return verdict == Py_None;
}

/* Whether the row is plain. False may mean an exception. */
static int begin_row(const Request *request, Row *row)
{
    PyObject *const *parts = row->parts, *type = (PyObject *)Py_TYPE(parts[WANTED]);
    int is_checked = type == request->models[CHECKED_TYPE];
    int64_t asked_epoch;
    Py_ssize_t size;

    row->append.records = parts[BATCH];
    row->append.now = request->now;
    row->append.now_ms = request->now_ms;
    return (is_checked ? has_no_verdict(parts[WANTED]) : type == request->models[ROW_TYPE]) &&
           (size = PyObject_Size(parts[BATCH])) >= 0 && size < request->large_bytes &&
           as_number(parts[ASKED_EPOCH], &asked_epoch) && admits_row(row, asked_epoch, is_checked);
}

/* Commits the row, or hands it back as unsettled. */
static int settle(const Request *request, const Row *row, PyObject *end)
{
    PyObject *position;

    if (commits_at_once(row->parts))
        return commit(row, end);
    if (PyErr_Occurred())
        return 0;
    position = PyLong_FromSsize_t(PyList_GET_SIZE(request->responses));
    return add_item(request->unsettled,
                    new_tuple((PyObject *[]){Py_NewRef(row->parts[PARTITION]), position, Py_NewRef(end)}, 3));
}

static PyObject *new_response(const Request *request, PyObject *const *parts)
{
    PyObject *absent = request->models[ABSENT];
    PyObject *values[RESPONSE_FIELDS] = {parts[TOPIC_ID], parts[INDEX], request->models[NO_ERROR],
                                         parts[LOG_END],  absent,       parts[LOG_START],
                                         absent,          absent,       Py_None};

    for (int at = 0; at < RESPONSE_FIELDS; at++)
        Py_INCREF(values[at]);
    return new_value(request->models[RESPONSE_TYPE], row_names, values, RESPONSE_FIELDS);
}

/* Completes the write, accounts for the batch, and adds the response. False means an exception. */
static int end_row(const Request *request, Row *row)
{
    PyObject *end = end_write(&row->append) ? account_row(row) : NULL;
    int is_done =
        end != NULL && settle(request, row, end) && add_item(request->responses, new_response(request, row->parts));

    Py_XDECREF(end);
    return is_done;
}

/* ---- Runs ---- */

/* The first `found` rows must be released, and the first `plain` ones may be written. */
typedef struct {
    Row rows[RUN_ROWS];
    int found, plain;
    int64_t bytes;
} Run;

static int has_partition(const Run *run, const Row *row)
{
    for (const Row *each = run->rows; each < row; each++)
        if (each->parts[PARTITION] == row->parts[PARTITION])
            return 1;
    return 0;
}

/* Finds up to `most` of the next rows, with different partitions. */
static void find_run(const Request *request, Py_ssize_t most, Run *run)
{
    Py_ssize_t next = PyList_GET_SIZE(request->responses);

    for (run->found = 0; run->found < most; run->found++) {
        Row *row = &run->rows[run->found];

        if (!find_row(request->partitions, PyTuple_GET_ITEM(request->rows, next + run->found), row) ||
            has_partition(run, row)) {
            release_row(row);
            return;
        }
    }
}

/* Counts the leading plain rows. False if they end at one that is not plain, or with an exception. */
static int check_run(const Request *request, Run *run)
{
    run->plain = 0;
    run->bytes = 0;
    if (PyErr_Occurred() || run->found == 0 || !read_parts(run->rows, run->found))
        return 0;
    while (run->plain < run->found && run->bytes < RUN_BYTES) {
        Row *row = &run->rows[run->plain];

        if (!begin_row(request, row))
            return 0;
        run->plain++;
        run->bytes += row->append.bytes.len;
        if (row->append.descriptor < 0)
            break; /* its write will be incomplete */
    }
    return 1;
}

/* False means an exception. An incomplete write is completed last, because reopening a file may close other idle ones.
 */
static int append_run(const Request *request, Run *run)
{
    int begun = 0;

    for (int is_whole = 1; is_whole && begun < run->plain; begun++) {
        stamp_row(&run->rows[begun]);
        if (!begin_write(&run->rows[begun].append))
            return 0;
        is_whole = is_written(&run->rows[begun].append);
    }
    for (int at = 0; at < begun; at++) {
        stamp_row(&run->rows[at]); /* again, in case several rows are views of the same bytes */
        if (!end_row(request, &run->rows[at]))
            return 0;
    }
    return 1;
}

static void append_step(const Request *request)
{
    Py_ssize_t stop = Py_MIN(PyTuple_GET_SIZE(request->rows), PyList_GET_SIZE(request->responses) + STEP_ROWS), left;
    int64_t bytes = 0;
    int most = 1, goes_on = 1;
    Run run;

    while (goes_on && bytes < STEP_BYTES && (left = stop - PyList_GET_SIZE(request->responses)) > 0) {
        find_run(request, Py_MIN(left, most), &run);
        goes_on = check_run(request, &run);
        if (PyErr_Occurred() || !append_run(request, &run))
            goes_on = 0;
        for (int at = 0; at < run.found; at++)
            release_row(&run.rows[at]);
        bytes += run.bytes;
        most = Py_MIN(RUN_ROWS, 8 * run.plain); /* little is read in vain while runs end early */
    }
}

static int has_partitions_and_rows(PyObject *const *arguments)
{
    if (PyDict_Check(arguments[0]) && PyTuple_Check(arguments[1]))
        return 1;
    PyErr_SetString(PyExc_TypeError, "expected a dict of partitions and a tuple of rows");
    return 0;
}

PyDoc_STRVAR(append_plain_doc, "append_plain(models, partitions, rows, responses, unsettled, now_ms) -> None");

static PyObject *append_plain(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    Request request;

    (void)module;
    if (!has_arguments(given, 6) || !is_tuple_of(arguments[0], MODELS) || !has_partitions_and_rows(arguments + 1))
        return NULL;
    if (!PyList_Check(arguments[3]) || !PyList_Check(arguments[4]))
        return PyErr_Format(PyExc_TypeError, "expected two lists");
    request = (Request){.models = PySequence_Fast_ITEMS(arguments[0]),
                        .partitions = arguments[1],
                        .rows = arguments[2],
                        .responses = arguments[3],
                        .unsettled = arguments[4],
                        .now = arguments[5]};
    if (as_number(request.now, &request.now_ms) && as_number(request.models[LARGE_BYTES], &request.large_bytes))
        append_step(&request);
    return PyErr_Occurred() ? NULL : Py_NewRef(Py_None);
}

/* The rows of several APIs pass here, and must not displace the slots of Produce from `part_names`. */
static Name key_names[2];

PyDoc_STRVAR(leads_all_doc, "leads_all(partitions, rows) -> bool");

static PyObject *leads_all(PyObject *module, PyObject *const *arguments, Py_ssize_t given)
{
    int leads = 1;

    (void)module;
    if (!has_arguments(given, 2) || !has_partitions_and_rows(arguments))
        return NULL;
    for (Py_ssize_t at = 0; leads && at < PyTuple_GET_SIZE(arguments[1]); at++) {
        PyObject *row = PyTuple_GET_ITEM(arguments[1], at), *topic_id = get_attribute(row, &key_names[0]);
        PyObject *index = topic_id == NULL ? NULL : get_attribute(row, &key_names[1]);
        PyObject *partition = find_partition(arguments[0], topic_id, index);
        PyObject *leader = partition == NULL ? NULL : get_attribute(partition, &part_names[LEADER]);

        leads = leader != NULL && leader != Py_None;
        Py_XDECREF(topic_id);
        Py_XDECREF(index);
        Py_XDECREF(leader);
    }
    return PyErr_Occurred() ? NULL : PyBool_FromLong(leads);
}

static PyMethodDef functions[] = {
    {"append_plain", (PyCFunction)(void (*)(void))append_plain, METH_FASTCALL, append_plain_doc},
    {"leads_all", (PyCFunction)(void (*)(void))leads_all, METH_FASTCALL, leads_all_doc},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    .m_base = PyModuleDef_HEAD_INIT,
    .m_name = "raftkafka.compiled.append._rows",
    .m_doc = "The loops over the rows of a request, compiled; see rows.py.",
    .m_size = 0,
    .m_methods = functions,
};

PyMODINIT_FUNC PyInit__rows(void)
{
    return prepare_rows() && intern_all(row_texts, key_names, 2) ? PyModule_Create(&definition) : NULL;
}
