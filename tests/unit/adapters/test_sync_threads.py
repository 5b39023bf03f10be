"""Sync threads: their number is bounded, results are reported on the loop, and work is never left half done."""

from __future__ import annotations

import asyncio
import errno
import gc
import os
import signal
import sys
import threading
from contextlib import closing
from unittest.mock import Mock

import pytest

from raftkafka.adapters.disk import sync_queue, sync_threads
from raftkafka.adapters.disk.sync_threads import SyncThreads, ThreadWork
from raftkafka.adapters.workers.threads import Workers
from raftkafka.model.compiled import system
from raftkafka.model.errors import SyncFailedError, UnreadableError
from tests.support.device_sync import uncompiled_device_sync
from tests.support.forks import in_child
from tests.support.waiting import eventually


def awaitable(begin, told) -> ThreadWork:
    work = ThreadWork()

    def then(failure: BaseException | None) -> None:
        work.end(failure)
        told(failure)

    begin(then)
    return work


def run(threads, call, told=lambda _: None) -> ThreadWork:
    return awaitable(lambda then: threads.run(call, then), told)


def sync(threads, files, told=lambda _: None) -> ThreadWork:
    descriptors, named = zip(*files, strict=True)
    return awaitable(lambda then: threads.sync(list(descriptors), named, then), told)


@pytest.fixture
def threads():
    threads = Workers(2, "test")
    yield threads
    threads.close()


async def test_no_more_run_at_once_than_there_are_threads(threads):
    free = threading.Event()
    running: list[str] = []
    begun = threading.Semaphore(0)

    def call() -> None:
        running.append(threading.current_thread().name)
        begun.release()
        free.wait(10)

    work = [run(threads, call) for _ in range(5)]
    for _ in range(2):
        assert await asyncio.to_thread(begun.acquire, timeout=10)
    assert len(running) == 2
    free.set()
    await asyncio.gather(*work)
    assert len(running) == 5
    assert len(set(running)) == 2


async def test_the_loop_is_told_before_who_awaits(threads):
    told: list[object] = []
    work = run(threads, lambda: None, told.append)
    work.add_done_callback(lambda _: told.append("awaited"))
    await work
    assert told[0] is None


async def test_a_failure_goes_to_both_and_the_thread_lives_on(threads):
    told: list[BaseException | None] = []
    error = OSError("EIO")

    def fail() -> None:
        raise error

    with pytest.raises(OSError, match="EIO"):
        await run(threads, fail, told.append)
    await run(threads, lambda: None, told.append)
    assert told == [error, None]


async def test_closing_waits_for_what_was_begun():
    threads = Workers(1, "test")
    ended: list[int] = []
    work = [run(threads, lambda number=number: ended.append(number)) for number in range(3)]
    threads.close()
    assert ended == [0, 1, 2]
    await asyncio.gather(*work)


async def test_work_cannot_be_called_back(threads):
    work = run(threads, lambda: None)
    assert not work.cancel()
    await work


# Syncs through the queue, and through the workers


@pytest.fixture(params=["queue", "workers"])
def syncs(request, monkeypatch):
    if request.param == "workers":
        monkeypatch.setattr(sync_threads, "FILES_MAX", 0)
    threads = SyncThreads(2)
    yield threads
    threads.close()


class Named:
    is_closed = False

    def __init__(self, path: str) -> None:
        self.path = path


@pytest.fixture
def files(tmp_path):
    opened = [os.open(tmp_path / f"{number}", os.O_CREAT | os.O_WRONLY) for number in range(3)]
    for descriptor in opened:
        os.write(descriptor, b"x")
    yield [(descriptor, Named(f"file {number}")) for number, descriptor in enumerate(opened)]
    for descriptor in opened:
        os.close(descriptor)


async def test_a_sync_ends_and_is_told_in_order(syncs, files):
    told: list[object] = []
    work = sync(syncs, files, told.append)
    work.add_done_callback(lambda _: told.append("awaited"))
    assert told == []
    await work
    await asyncio.sleep(0)
    assert told == [None, "awaited"]


async def test_the_first_failure_is_told_with_its_path_and_nothing_behind_it_is_tried(syncs, files):
    read, write = os.pipe()
    told: list[BaseException | None] = []
    try:
        # Syncing a pipe fails (EINVAL), and so does syncing a closed descriptor.
        with pytest.raises(SyncFailedError, match=f"cannot fsync a pipe: {os.strerror(errno.EINVAL)}"):
            await sync(syncs, [files[0], (write, Named("a pipe")), (1 << 20, Named("nothing"))], told.append)
    finally:
        os.close(read)
        os.close(write)
    assert isinstance(told[0], SyncFailedError)
    await sync(syncs, files, told.append)
    assert told[1:] == [None]


async def test_what_somebody_else_removed_is_not_synced(syncs, files, tmp_path):
    (tmp_path / "0").unlink()
    (tmp_path / "2").unlink()
    files[0][1].is_closed = True  # this process removed the file itself
    with pytest.raises(UnreadableError, match="cannot fsync file 2: it was removed"):
        await sync(syncs, files)
    files[2][1].is_closed = True
    await sync(syncs, files)


@pytest.mark.long
async def test_a_failure_that_then_hears_is_nobody_elses_to_retrieve(syncs):
    told: list[BaseException | None] = []
    ended = asyncio.Event()

    def then(failure: BaseException | None) -> None:
        told.append(failure)
        ended.set()

    problems: list[object] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: problems.append(context))
    syncs.sync([1 << 20], [Named("nothing")], then)
    await asyncio.wait_for(ended.wait(), 10)
    gc.collect()
    assert [str(each) for each in told] == [f"cannot fsync nothing: {os.strerror(errno.EBADF)}"]
    assert problems == []


async def test_many_syncs_at_once_end_each_once(syncs, files):
    ended: list[int] = []
    work = [sync(syncs, files, lambda _, number=number: ended.append(number)) for number in range(200)]
    await asyncio.gather(*work)
    assert sorted(ended) == list(range(200))
    for number in range(50):
        await sync(syncs, files[:1], lambda _, number=number: ended.append(number))
    assert ended[200:] == list(range(50))


async def test_closing_finishes_what_was_begun_and_tells(syncs, files):
    ended: list[BaseException | None] = []
    work = [sync(syncs, files, ended.append) for _ in range(20)]
    syncs.close()
    await asyncio.gather(*work)
    assert ended == [None] * 20
    await sync(syncs, files, ended.append)  # the queue is gone
    assert len(ended) == 21


def test_another_loop_may_take_over(syncs, files):
    ended: list[BaseException | None] = []

    async def once() -> None:
        await sync(syncs, files, ended.append)

    asyncio.run(once())
    asyncio.run(once())
    assert ended == [None, None]


@pytest.mark.long
async def test_nothing_is_kept_of_a_sync_that_has_ended(files):
    threads = SyncThreads(1)
    then = Mock()
    await sync(threads, files, then)
    before = sys.getrefcount(then)
    for _ in range(50):
        await sync(threads, files, then)
    assert sys.getrefcount(then) == before
    sync(threads, files, then)
    threads.close()
    del threads
    gc.collect()
    assert sys.getrefcount(then) == before


def test_the_number_of_threads_is_checked():
    with pytest.raises(ValueError, match="threads is between"):
        SyncThreads(0)


@pytest.mark.parametrize("count", [0, sync_queue.FILES_MAX, sync_queue.FILES_MAX + 1])
async def test_the_last_of_any_number_of_files_is_synced(files, count):
    with closing(SyncThreads(1)) as threads, pytest.raises(SyncFailedError, match="nothing"):
        await sync(threads, [*files[:1] * (count - 1), (1 << 20, Named("nothing"))])


@pytest.fixture
def replaceable_calls(monkeypatch):
    for module in (sync_queue, sync_threads):
        monkeypatch.setattr(module, "SyncTable", uncompiled_device_sync().SyncTable)


@pytest.mark.parametrize("error", [errno.EIO, errno.ENOSPC, errno.EDQUOT, errno.ESPIPE])
async def test_a_write_that_fails_at_its_start_fails_the_sync(replaceable_calls, syncs, files, monkeypatch, error):
    """The kernel reports a failed write once, so the sync after it could succeed."""
    monkeypatch.setattr(system, "start_writing", lambda descriptor: -error * (descriptor == files[1][0]))
    if error == errno.ESPIPE:  # the file system lacks the call
        await sync(syncs, files)
    else:
        with pytest.raises(SyncFailedError, match=f"cannot fsync file 1: {os.strerror(error)}"):
            await sync(syncs, files)


async def test_the_file_whose_sync_hangs_is_listed(replaceable_calls, syncs, files, monkeypatch):
    hangs, answers = threading.Event(), threading.Event()
    monkeypatch.setattr(os, "fdatasync", lambda fd: fd == files[1][0] and (hangs.set() or answers.wait(10)))
    work = sync(syncs, files)
    await eventually(hangs.is_set)
    waits = syncs.waits()
    assert [each.path for each in waits] == ["file 1"]
    assert syncs.waits() == waits
    answers.set()
    await work
    assert syncs.waits() == []


async def test_idle_threads_end_except_the_last():
    others, ended = set(threading.enumerate()), []
    with closing(sync_queue.SyncQueue(4, idle_s=0.001)) as queue:
        for _ in range(3):
            ended.clear()
            for _ in range(8):
                queue.submit(Mock(descriptors=[], end=lambda *outcome: ended.append(outcome)))
            await eventually(lambda: len(ended) == 8 and len(set(threading.enumerate()) - others) == 1)
    assert set(threading.enumerate()) <= others


async def test_signals_are_left_to_the_main_thread(files):
    heard: list[int] = []
    threads = SyncThreads(1)
    await sync(threads, files)
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, heard.append, 1)
    for _ in range(20):
        os.kill(os.getpid(), signal.SIGUSR1)
        await sync(threads, files)
    assert heard
    threads.close()


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
async def test_a_fork_does_not_wait_for_threads_that_it_does_not_have(files):
    threads = SyncThreads(1)
    await sync(threads, files)
    inherited = [threads._queue]
    assert inherited[0] is not None
    child = os.fork()
    if child == 0:
        threads.close()
        inherited.clear()
        os._exit(7)
    _, status = await asyncio.wait_for(asyncio.to_thread(os.waitpid, child, 0), 30)
    assert os.waitstatus_to_exitcode(status) == 7
    threads.close()


async def test_a_fault_of_who_hears_of_one_keeps_nobody_else_from_hearing(syncs, files):
    reported: list[BaseException] = []
    told: list[BaseException | None] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: reported.append(context["exception"]))

    def faulty(failure: BaseException | None) -> None:
        raise ZeroDivisionError

    for _ in range(5):
        sync(syncs, files, faulty)
        sync(syncs, files, told.append)
    await eventually(lambda: len(told) + len(reported) >= 10)
    assert told == [None] * 5
    assert [type(each) for each in reported] == [ZeroDivisionError] * 5


# In forked processes


@pytest.mark.long
@pytest.mark.parametrize("forking", ["loop", "thread"])
async def test_a_forked_child_ends_and_the_parent_goes_on(syncs, files, forking):
    await sync(syncs, files)
    await run(syncs._workers, lambda: None)

    def close() -> int:
        syncs.close()
        gc.collect()
        return 0

    if forking == "loop":
        assert in_child(close) == 0
    else:
        assert await asyncio.to_thread(in_child, close) == 0
    async with asyncio.timeout(20):
        await sync(syncs, files)
        await run(syncs._workers, lambda: None)


@pytest.mark.long
async def test_a_forked_child_syncs_with_threads_of_its_own(syncs, files):
    free = threading.Event()
    under_way = [run(syncs._workers, lambda: free.wait(30)) for _ in range(2)]  # all of the parent's threads
    under_way.append(sync(syncs, files))

    def work() -> int:
        told: list[object] = []

        async def both() -> None:
            await sync(syncs, files, told.append)
            await run(syncs._workers, lambda: None, told.append)

        asyncio.run(both())
        syncs.close()
        return len(told)

    assert await asyncio.to_thread(in_child, work) == 2
    free.set()
    async with asyncio.timeout(20):
        await asyncio.gather(*under_way)
