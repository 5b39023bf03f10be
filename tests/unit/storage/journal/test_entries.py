"""Which bytes of a log enter a commit."""

from raftkafka.model.errors import FileError
from raftkafka.storage.journal import entries
from raftkafka.storage.journal.layout import ENTRY, entries_of
from tests.support.partitions.logs import Logs
from tests.support.simulated.disk import SimFile
from tests.unit.storage.recovery.log_files import BATCH_BYTES, LogFiles, batch, batches

ENTRY_BYTES = ENTRY.size + BATCH_BYTES


async def journaled_log(file_type=SimFile):
    """Its segment begins at 5, and has one synced batch and one new one."""
    files = LogFiles({5: batch(5)})
    files.disk.file_type = file_type
    log = await files.open(start=5)
    await files.flush(log)
    append(log)
    return files, log


def append(log):
    log.append_as_follower(batch(log.log_end_offset), now_ms=1_000)


def gathered(*logs, unsaved=None, logs_max=9, size_max=1_000, room_bytes=9_000):
    """The position and the bytes of each entry, the logs that have one, and those that are declined."""
    rows, room = [(log, log.appender) for log in logs], memoryview(bytearray(room_bytes))
    size, taken, declined = entries.gather(rows, {} if unsaved is None else unsaved, logs_max, 7, size_max, room)
    found = list(entries_of(room[:size]))
    assert all(each[:2] == (Logs.KEY, 5) for each in found)
    return [each[2:] for each in found], [log for log, _ in taken], declined


async def test_an_entry_has_the_bytes_after_the_last_entry_or_sync_and_counts_once_its_commit_ends():
    files, log = await journaled_log()
    assert gathered(log) == ([(BATCH_BYTES, batch(6))], [log], [])
    assert gathered(log) == ([], [], [log])
    append(log)
    append(log)
    assert gathered(log)[0] == [(2 * BATCH_BYTES, batches(7, 9))]
    append(log)
    assert (log.flushed_offset, entries.end_commit([(log, log.appender)]), log.flushed_offset) == (6, [], 7)
    await files.flush(log)
    entries.end_commit([(log, log.appender)])
    assert log.flushed_offset == 10, "the end of a commit does not undo a later sync"
    append(log)
    assert gathered(log)[0] == [(5 * BATCH_BYTES, batch(10))]


async def test_the_bytes_of_an_abandoned_commit_enter_the_next_one_and_do_not_count_as_durable():
    _, log = await journaled_log()
    gathered(log)
    append(log)
    gathered(log)
    entries.abandon(log.appender)
    entries.end_commit([(log, log.appender)])
    assert log.flushed_offset == 7
    append(log)
    assert gathered(log)[0] == [(BATCH_BYTES, batches(6, 9))]
    entries.end_commit([(log, log.appender)])
    assert log.flushed_offset == 9


async def test_a_commit_takes_logs_while_the_largest_entry_would_fit_and_declines_larger_ones():
    for row in [
        # room, largest entry: taken, declined
        (2 * ENTRY_BYTES, BATCH_BYTES, 2, 0),
        (2 * ENTRY_BYTES - 1, BATCH_BYTES, 1, 0),
        (2 * ENTRY_BYTES, BATCH_BYTES - 1, 0, 2),
    ]:
        logs = [(await journaled_log())[1] for _ in range(2)]
        found, taken, declined = gathered(*logs, room_bytes=row[0], size_max=row[1])
        assert (len(found), taken, declined) == (row[2], logs[: row[2]], logs[: row[3]]), row


async def test_only_so_many_logs_rely_on_the_journal_and_those_keep_their_place():
    first, second, third = [(await journaled_log())[1] for _ in range(3)]
    unsaved = {third: 1}
    assert gathered(first, second, third, unsaved=unsaved, logs_max=2)[1:] == ([first, third], [second])
    assert unsaved == {first: 7, third: 7}


async def test_a_log_is_declined_if_a_replay_could_not_continue_its_file():
    class Removed(SimFile):
        is_removed = True

    class Shortened(SimFile):
        def read(self, position, count):
            return super().read(position, count - 1)

    class Refusing(SimFile):
        def read(self, position, count):
            if position:
                raise FileError("permission denied")
            return super().read(position, count)

    logs = [(await journaled_log(each))[1] for each in (Removed, Shortened, Refusing, SimFile, SimFile)]
    logs[-2].cleanup.close_active(at_least=1)
    append(logs[-2])
    logs[-1].truncation.truncate_to(6)
    append(logs[-1])
    assert gathered(*logs) == ([], [], logs)
