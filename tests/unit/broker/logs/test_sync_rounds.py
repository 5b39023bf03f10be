"""How the flusher divides waiting partitions among syncs, and when a caller's wait for them ends."""

import asyncio

import pytest

from raftkafka.broker.logs.flusher import RETRY_S, SHARE, SHARE_MIN, SYNCS_AT_ONCE, Flusher
from raftkafka.model.errors import FileError, NoDescriptorError, StorageError
from raftkafka.ports.probe import NullProbe


class Log:
    """It is its own file."""

    def __init__(self, *, is_dirty=True):
        self.is_dirty, self.flushes, self.errors = is_dirty, 0, []

    def files_to_sync(self):
        return [self] * self.is_dirty, 1

    def on_flushed(self, end, files):
        self.flushes += 1

    def device_failed(self, error):
        self.errors.append(error)


class Rig(NullProbe):
    """A flusher with a disk whose syncs end when the test says so."""

    def __init__(self):
        self.running, self.failures, self.measured = [], [], []
        self.refuses = lambda files: False
        self.flusher = Flusher(disk=self, probe=self, on_failure=self.failures.append)

    def sync_then(self, files, then):
        if self.refuses(files):
            raise NoDescriptorError("too many open files")
        self.running.append((files, then))

    def log_sync(self, seconds, files):
        self.measured.append((round(seconds), files))

    async def request(self, *logs):
        for log in logs:
            self.flusher.request(log)
        await asyncio.sleep(0)

    async def wait(self, *among, **options):
        waiting = asyncio.ensure_future(self.flusher.next_sync(among or None, **options))
        await asyncio.sleep(0)
        return waiting

    async def end(self, failure=None, *, at=0):
        self.running.pop(at)[1](failure)
        await asyncio.sleep(0)

    @property
    def groups(self):
        return [files for files, _ in self.running]

    @property
    def sizes(self):
        return [len(files) for files in self.groups]


def logs(count, **options):
    return [Log(**options) for _ in range(count)]


async def test_waiting_partitions_are_divided_evenly_among_a_few_syncs():
    for count, sizes in (
        (SHARE_MIN, [SHARE_MIN]),
        (SHARE_MIN + 1, [SHARE_MIN, 1]),
        (10 * SYNCS_AT_ONCE + 1, [11] + [10] * (SYNCS_AT_ONCE - 1)),
        (SHARE * SYNCS_AT_ONCE + 1, [SHARE] * SYNCS_AT_ONCE),
    ):
        rig = Rig()
        await rig.request(*logs(count))
        assert rig.sizes == sizes


async def test_a_partition_that_finds_all_syncs_busy_begins_as_soon_as_one_ends():
    rig, (*first, late) = Rig(), logs(SYNCS_AT_ONCE + 1)
    for log in first:
        await rig.request(log)
    rig.flusher.request(late)
    rig.running.pop(0)[1](None)
    assert rig.groups == [[log] for log in (*first[1:], late)]
    await rig.request(Log())
    assert len(rig.running) == SYNCS_AT_ONCE


async def test_partitions_without_unsynced_files_are_told_in_bounded_turns():
    rig, clean = Rig(), logs(2 * SHARE * SYNCS_AT_ONCE + 1, is_dirty=False)
    await rig.request(*clean)
    assert sum(log.flushes for log in clean) == SHARE * SYNCS_AT_ONCE
    await rig.request(*clean[-1:])
    assert sum(log.flushes for log in clean) <= 2 * SHARE * SYNCS_AT_ONCE
    await rig.flusher.next_sync()
    assert ({log.flushes for log in clean}, rig.running) == ({1}, [])


async def test_a_sync_is_measured_with_its_time_and_its_files():
    rig = Rig()
    await rig.request(*logs(2))
    await asyncio.sleep(3)
    await rig.end()
    assert rig.measured == [(3, 2)]


async def test_without_descriptors_half_as_many_partitions_try_after_a_pause_and_others_go_first():
    rig, some = Rig(), logs(SHARE_MIN + 1)
    rig.refuses = lambda files: True
    await rig.request(*some)
    rig.refuses = lambda files: False
    await rig.request(some[0])
    assert rig.running == []
    await asyncio.sleep(2 * RETRY_S)
    assert (rig.groups[0], max(rig.sizes)) == ([some[-1], some[0]], SHARE_MIN // 2)
    while rig.running:
        await rig.end()
    await rig.request(*logs(SHARE_MIN))
    assert rig.sizes == [SHARE_MIN], "the shortage is over"


async def test_a_single_partition_without_descriptors_keeps_trying():
    rig, log = Rig(), Log()
    rig.refuses = lambda files: True
    await rig.request(log)
    await asyncio.sleep(3 * RETRY_S)
    rig.refuses = lambda files: False
    await asyncio.sleep(2 * RETRY_S)
    assert rig.groups == [[log]]


async def test_a_caller_waits_only_for_the_partitions_that_it_names():
    rig, (mine, other, idle) = Rig(), logs(3)
    await rig.request(other)
    await rig.request(mine)
    assert (await rig.wait(idle)).done()
    progress = []
    own, every = await rig.wait(mine, idle), await rig.wait(on_progress=lambda: progress.append(len(rig.running)))
    await rig.end(at=1)
    assert (own.done(), every.done(), progress) == (True, False, [1])
    await rig.end()
    assert (every.done(), progress) == (True, [1])


async def test_a_caller_does_not_wait_for_later_requests():
    rig, log = Rig(), Log()
    await rig.request(log)
    waiting = await rig.wait()
    await rig.request(log)
    await rig.end()
    assert (waiting.done(), rig.groups) == (True, [[log]])


async def test_a_forgotten_partition_ends_its_running_sync_and_gets_no_other():
    rig, log = Rig(), Log()
    await rig.request(log)
    await rig.request(log)
    waiting = await rig.wait()
    rig.flusher.forget(log)
    await asyncio.sleep(0)
    assert not waiting.done()
    await rig.end()
    assert (waiting.done(), rig.running) == (True, [])


async def test_a_wait_for_a_partition_ends_if_that_is_forgotten_before_its_sync():
    rig, (*busy, log) = Rig(), logs(SYNCS_AT_ONCE + 1)
    for each in (*busy, log):
        await rig.request(each)
    waiting = await rig.wait(log)
    rig.flusher.forget(log)
    await asyncio.sleep(0)
    assert waiting.done()
    await rig.end()
    await rig.request(log)
    assert rig.groups[-1] == [log], "a forgotten partition may ask again"


async def test_after_an_error_of_one_file_each_partition_of_the_group_is_synced_alone_once():
    rig, (good, bad), error = Rig(), logs(2), FileError("not permitted")
    await rig.request(good, bad)
    waiting = await rig.wait()
    await rig.end(error)
    assert (rig.groups, waiting.done(), good.flushes) == ([[good], [bad]], False, 0)
    await rig.end(error, at=1)
    assert (rig.groups, waiting.done(), good.errors, bad.errors) == ([[good]], False, [], [error])
    await rig.end()
    assert (waiting.done(), good.flushes, bad.flushes) == (True, 1, 0)
    await rig.request(good, bad)
    assert rig.groups == [[good, bad]]


async def test_after_a_failed_sync_no_other_sync_counts_and_no_caller_waits(caplog):
    rig, some, error = Rig(), logs(SYNCS_AT_ONCE + 1), StorageError("EIO")
    for log in some:
        await rig.request(log)
    waiting = await rig.wait()
    await rig.end(error)
    assert waiting.done()
    await rig.request(*some)
    assert (await rig.wait()).done()
    await rig.end(StorageError("a second error"))
    while rig.running:
        await rig.end()
    assert (rig.failures, {log.flushes for log in some}, len(caplog.messages)) == ([error], {0}, 1)


async def test_a_sync_that_cannot_begin_takes_the_directory_offline():
    rig, log, error = Rig(), Log(), StorageError("EIO")

    def fail():
        raise error

    log.files_to_sync = fail
    rig.flusher.request(log)
    await rig.flusher.next_sync()
    assert rig.failures == [error]


async def test_neither_a_closing_loop_nor_a_bug_is_a_failure_of_the_disk_and_both_end_the_waits():
    rig, log = Rig(), Log()
    await rig.request(log)
    cancelled = await rig.wait()
    await rig.end(asyncio.CancelledError())
    await rig.request(log)
    broken = await rig.wait()
    with pytest.raises(ValueError, match="a bug"):
        await rig.end(ValueError("a bug"))
    await asyncio.sleep(0)
    assert (cancelled.done(), broken.done(), rig.failures, log.flushes) == (True, True, [], 0)


async def test_a_caller_waits_for_the_second_sync_of_a_partition_that_has_asked_during_the_first():
    rig, log = Rig(), Log()
    for _ in range(2):
        await rig.request(log)
    waiting = await rig.wait()
    await rig.end()
    assert not waiting.done()
    await rig.end()
    assert (waiting.done(), log.flushes) == (True, 2)


async def test_a_caller_waits_for_a_partition_whose_sync_has_not_begun():
    rig, (*others, log) = Rig(), logs(SYNCS_AT_ONCE + SHARE + 1)
    for each in (*others, log):
        await rig.request(each)
    waiting = await rig.wait(log)
    await rig.end()
    assert not waiting.done()
    while rig.running:
        await rig.end()
    assert (waiting.done(), log.flushes) == (True, 1)
