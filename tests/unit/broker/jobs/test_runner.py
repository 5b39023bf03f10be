"""The runner repeats work, and the table shows how it goes. Time is virtual."""

from __future__ import annotations

import asyncio
from itertools import pairwise

import pytest

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import STALL_S, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.backoff import Backoff


@pytest.fixture
async def tasks():
    started = background.Tasks()
    yield started
    await started.stop()


async def symptoms_after(seconds):
    await asyncio.sleep(seconds)
    return [each.key.symptom for each in node_problems().current()]


class Work:
    """Raises `error` unless it is None, and notes the time of each call."""

    def __init__(self, error=None):
        self.error = error
        self.times = []

    async def __call__(self):
        self.times.append(asyncio.get_running_loop().time())
        if self.error is not None:
            raise self.error("no answer")

    def pauses(self):
        return pytest.approx([later - earlier for earlier, later in pairwise(self.times)])


async def test_a_busy_wait_is_a_stall_until_it_ends(tasks):
    tasks.start(TaskKind.FLUSH, lambda: asyncio.sleep(60))
    assert await symptoms_after(STALL_S - 1) == []
    assert await symptoms_after(2) == ["stall"]
    assert await symptoms_after(15) == []


async def test_neither_progress_nor_nested_idle_waits_are_stalls(tasks):
    async def steps():
        while True:
            await asyncio.sleep(STALL_S - 1)
            runner.progressed()

    async def waits():
        await runner.pause(1)
        await asyncio.sleep(1_000)

    tasks.start(TaskKind.FLUSH, steps)
    tasks.start(TaskKind.RETENTION, lambda: runner.idle(waits()))
    assert await symptoms_after(200) == []


async def test_an_idle_child_does_not_hide_a_stall(tasks):
    async def work():
        await asyncio.create_task(runner.pause(1_000))

    tasks.start(TaskKind.FLUSH, work)
    assert await symptoms_after(STALL_S + 1) == ["stall"]


async def test_retry_backs_off_and_shows_an_error_after_the_grace(tasks):
    work = Work(OSError)
    tasks.start(TaskKind.FLUSH, lambda: runner.retry(work, on=(OSError,), backoff=Backoff(first_s=2, max_s=8)))
    assert await symptoms_after(runner.GRACE_S - 0.5) == []
    assert await symptoms_after(1) == ["error"]
    work.error = None
    assert await symptoms_after(100) == []
    assert work.pauses() == [2, 4, 8, 8]


async def test_repeat_backs_off_only_after_errors_and_can_be_woken(tasks):
    work = Work(OSError)
    wake = asyncio.Event()
    options = {"on": (OSError,), "backoff": Backoff(first_s=1, max_s=2), "grace_s": 0, "wake": wake}
    tasks.start(TaskKind.FLUSH, lambda: runner.repeat(work, every_s=100, **options))
    assert await symptoms_after(4) == ["error"]
    work.error = None
    assert await symptoms_after(106) == []
    wake.set()
    await asyncio.sleep(1)
    assert work.pauses() == [1, 2, 2, 100, 5]


async def test_an_error_ends_with_its_job(tasks):
    tasks.start(TaskKind.FLUSH, lambda: runner.retry(Work(OSError), on=(OSError,), grace_s=0))
    assert await symptoms_after(1) == ["error"]
    await tasks.stop()
    assert await symptoms_after(0) == []


async def test_an_exception_in_a_round_stays_until_a_round_without_it(tasks, failed_tasks):
    work = Work(ZeroDivisionError)

    async def one_round():
        with background.contained(TaskKind.RETENTION, of="t-0"):
            await work()

    tasks.start(TaskKind.RETENTION, lambda: runner.repeat(one_round, every_s=300))
    assert await symptoms_after(1) == ["exception"]
    work.error = None
    assert await symptoms_after(298) == ["exception"]
    assert await symptoms_after(2) == []


async def test_an_exception_outlasts_a_job_that_does_not_restart(tasks, failed_tasks):
    tasks.start(TaskKind.FENCING, lambda: runner.repeat(Work(ZeroDivisionError), every_s=1))
    assert await symptoms_after(background.EXCEPTION_LASTS_S - 1) == ["exception"]
    assert await symptoms_after(2) == []
