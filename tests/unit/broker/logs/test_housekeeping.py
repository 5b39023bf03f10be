"""Each periodic task runs at its own interval, and keeps running after a disk error."""

from __future__ import annotations

import asyncio

from raftkafka.broker.jobs.housekeeping import Duty, Housekeeping
from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.errors import DiskFullError, StorageError


async def test_each_duty_has_its_rhythm_and_survives_the_disk():
    done = {"often": 0, "seldom": 0}

    def duty(name: str, interval_s: float, error: StorageError | None = None) -> Duty:
        async def work() -> None:
            done[name] += 1
            if error is not None:
                raise error

        return Duty(name=name, interval_s=interval_s, work=work)

    housekeeping = Housekeeping([duty("often", 1, StorageError("EIO")), duty("seldom", 4)])
    housekeeping.start()
    await asyncio.sleep(8.5)
    await housekeeping.stop()
    await asyncio.sleep(10)
    assert done == {"often": 8, "seldom": 2}


async def test_run_now_works_everything_off_and_never_twice_at_once():
    running, runs_at_once, done = 0, 0, []

    def duty(name: str, interval_s: float) -> Duty:
        async def work() -> None:
            nonlocal running, runs_at_once
            running += 1
            runs_at_once = max(runs_at_once, running)
            await asyncio.sleep(3)
            running -= 1
            done.append(name)

        return Duty(name=name, interval_s=interval_s, work=work)

    housekeeping = Housekeeping([duty("slow", 5)])
    housekeeping.start()
    await asyncio.sleep(6)  # in the middle of the first run
    await housekeeping.run_now()
    assert (done, runs_at_once) == (["slow", "slow"], 1)
    await housekeeping.stop()
    once = Housekeeping([duty("a", 1_000), duty("b", 1_000)])
    once.start()
    await once.run_now()
    assert done[2:] == ["a", "b"]
    await once.stop()


async def test_a_storage_error_is_a_problem_only_while_it_recurs():
    failures_left = 1

    async def work() -> None:
        nonlocal failures_left
        if failures_left:
            failures_left -= 1
            raise DiskFullError("no space left")

    housekeeping = Housekeeping([Duty(name=TaskKind.RETENTION, interval_s=100, work=work)])
    housekeeping.start()
    await asyncio.sleep(190)
    assert node_problems().current() == []
    failures_left = 1
    await asyncio.sleep(50)
    assert [each.causes for each in node_problems().current()] == [("no space left",)]
    await asyncio.sleep(70)
    assert node_problems().current() == []
    await housekeeping.stop()
