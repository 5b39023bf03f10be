"""A task's exception is reported once, and the task restarts only if its kind says so."""

from __future__ import annotations

import asyncio
from itertools import pairwise

import pytest

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind, Unit


async def breaks() -> None:
    raise ZeroDivisionError("a secret")


async def test_only_an_exception_is_reported_and_its_text_stays_in_the_log(failed_tasks):
    problems = []
    works = lambda: asyncio.sleep(0), breaks, lambda: asyncio.sleep(99)
    tasks = [background.start(TaskKind.FENCING, work, on_failure=problems.append) for work in works]
    await asyncio.sleep(30)
    tasks[2].cancel()
    await asyncio.sleep(1)
    assert failed_tasks == [TaskKind.FENCING]
    assert problems == ["fencing has failed with ZeroDivisionError; see the node's log"]


async def test_restarts_slow_down_until_the_task_has_run_for_a_while(failed_tasks):
    times = []

    async def work():
        times.append(asyncio.get_running_loop().time())
        await asyncio.sleep(60 if len(times) == 10 else 0)
        if len(times) < 11:
            await breaks()

    await background.start(TaskKind.UPKEEP, work)
    assert [b - a for a, b in pairwise(times)] == pytest.approx([0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 6.4, 10, 10, 60.1])
    assert len(failed_tasks) == 10


async def test_a_task_restarts_even_if_its_owner_fails_too(failed_tasks):
    task = background.Single(TaskKind.UPKEEP, breaks, on_failure=int)
    first = task.start()
    await asyncio.sleep(0.15)
    assert task.start() is first
    await task.stop()
    await asyncio.sleep(60)
    assert len(failed_tasks) == 4


def test_no_task_restarts_in_a_node_that_ends():
    assert not [each for each in TaskKind if each.unit is Unit.NODE and each.restarts]
