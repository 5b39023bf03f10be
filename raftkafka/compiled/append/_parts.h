/*
 * Reads the attributes that an append depends on, for several rows at once. It is a part of _row.h.
 *
 * With many partitions, nearly every object is a cache miss. One attribute is therefore read for all rows before the
 * next one, so that the processor waits for several misses at a time.
 */

#include "_storing.h"

enum {
    WANTED,
    TOPIC_ID,
    INDEX,
    PARTITION,
    BATCH,
    ASKED_EPOCH,
    LEADER,
    LOG,
    COUNTERS,
    FETCHES,
    COMMITS,
    OFFLINE,
    IS_READ_ONLY,
    LED_EPOCH,
    COUNTS_FLUSHED,
    SEGMENTS,
    PRODUCERS,
    EPOCHS,
    FAILURE,
    CORRUPTION,
    LOG_END,
    LOG_START,
    TAIL,
    WANTS_SYNC,
    CAN_COMMIT,
    IN_SYNC,
    BYTES_IN,
    RECORDS_IN,
    FOLLOWERS,
    CONSUMERS,
    WAITS,
    LATEST,
    ACTIVE,
    ROOM,
    NEEDED_PARTS,
    ITS_PACKED = NEEDED_PARTS,
    ITS_UNDO,
    ITS_CHECKPOINT,
    ITS_FILE,
    ITS_SIZE,
    ITS_INDEX_BYTES,
    ITS_TIMESTAMP,
    FILE_SIZE,
    PARTS
};

/* Each part is an attribute of an earlier one. The two parts without a name are given and looked up. */
static const struct {
    int owner;
    const char *text;
} paths[PARTS] = {
    [TOPIC_ID] = {WANTED, "topic_id"},
    [INDEX] = {WANTED, "partition"},
    [BATCH] = {WANTED, "records"},
    [ASKED_EPOCH] = {WANTED, "leader_epoch"},

    [LEADER] = {PARTITION, "leader"},
    [LOG] = {PARTITION, "log"},
    [COUNTERS] = {PARTITION, "counters"},
    [FETCHES] = {PARTITION, "waiting_fetches"},
    [COMMITS] = {PARTITION, "waiting_commits"},
    [OFFLINE] = {PARTITION, "offline"},
    [IS_READ_ONLY] = {PARTITION, "is_read_only"},
    [LED_EPOCH] = {PARTITION, "leader_epoch"},
    [COUNTS_FLUSHED] = {PARTITION, "_counts_flushed"},

    [SEGMENTS] = {LOG, "_segments"},
    [PRODUCERS] = {LOG, "producers"},
    [EPOCHS] = {LOG, "epochs"},
    [FAILURE] = {LOG, "_failure"},
    [CORRUPTION] = {LOG, "corruption"},
    [LOG_END] = {LOG, "log_end_offset"},
    [LOG_START] = {LOG, "log_start_offset"},
    [TAIL] = {LOG, "tail"},
    [WANTS_SYNC] = {LOG, "wants_sync"},

    [CAN_COMMIT] = {LEADER, "can_commit"},
    [IN_SYNC] = {LEADER, "_in_sync"},
    [BYTES_IN] = {COUNTERS, "bytes_in"},
    [RECORDS_IN] = {COUNTERS, "records_in"},
    [FOLLOWERS] = {FETCHES, "followers"},
    [CONSUMERS] = {FETCHES, "consumers"},
    [WAITS] = {COMMITS, "waits"},
    [LATEST] = {EPOCHS, "latest"},
    [ACTIVE] = {SEGMENTS, "active"},
    [ROOM] = {SEGMENTS, "room"},

    /* _storing.h reads these itself. They are here only to bring them into the cache. */
    [ITS_PACKED] = {PRODUCERS, "packed"},
    [ITS_UNDO] = {PRODUCERS, "undo"},
    [ITS_CHECKPOINT] = {PRODUCERS, "until_checkpoint"},
    [ITS_FILE] = {ACTIVE, "file"},
    [ITS_SIZE] = {ACTIVE, "size"},
    [ITS_INDEX_BYTES] = {ACTIVE, "until_index_bytes"},
    [ITS_TIMESTAMP] = {ACTIVE, "max_timestamp"},
    [FILE_SIZE] = {ITS_FILE, "size"},
};
static Name part_names[PARTS];

/* It owns the parts that are not NULL. */
typedef struct {
    PyObject *parts[PARTS];
    Append append;
    Fetched run;
} Row;

static int name_parts(void)
{
    for (int part = 0; part < PARTS; part++)
        if (paths[part].text != NULL && !intern_all(&paths[part].text, &part_names[part], 1))
            return 0;
    return 1;
}

/* The borrowed partition. NULL if there is none, or with an exception. The other two arguments may be NULL. */
static PyObject *find_partition(PyObject *partitions, PyObject *topic_id, PyObject *index)
{
    PyObject *key = topic_id == NULL || index == NULL ? NULL : PyTuple_Pack(2, topic_id, index);
    PyObject *partition = key == NULL ? NULL : PyDict_GetItemWithError(partitions, key);

    Py_XDECREF(key);
    return partition;
}

/* Sets the parts up to PARTITION. False if this node has no such partition, or with an exception. */
static inline int find_row(PyObject *partitions, PyObject *wanted, Row *row)
{
    PyObject **parts = row->parts;

    *row = (Row){.parts[WANTED] = Py_NewRef(wanted)};
    if ((parts[TOPIC_ID] = get_attribute(wanted, &part_names[TOPIC_ID])) != NULL)
        parts[INDEX] = get_attribute(wanted, &part_names[INDEX]);
    parts[PARTITION] = Py_XNewRef(find_partition(partitions, parts[TOPIC_ID], parts[INDEX]));
    return parts[PARTITION] != NULL;
}

/* Sets the other parts. The attributes of None are None. False means an exception. */
static int read_parts(Row *rows, int count)
{
    for (int part = PARTITION + 1; part < (count > 1 ? PARTS : NEEDED_PARTS); part++) {
        for (Row *row = rows; row < rows + count; row++) {
            PyObject *owner = row->parts[paths[part].owner];
            PyObject *value = owner == Py_None ? Py_NewRef(owner) : get_attribute(owner, &part_names[part]);

            if ((row->parts[part] = value) == NULL)
                return 0;
            __builtin_prefetch((const void *)((uintptr_t)value + 64)); /* most objects reach into a second cache line */
        }
    }
    return 1;
}

static void release_row(Row *row)
{
    end_append(&row->append);
    for (int part = 0; part < PARTS; part++)
        Py_XDECREF(row->parts[part]);
}
