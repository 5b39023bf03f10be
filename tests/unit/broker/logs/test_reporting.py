"""Long work on logs raises no alarm while it advances."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import STALL_S, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.reporting import progress_callback, run_long_step, run_step
from raftkafka.model.slices import pause


@pytest.mark.parametrize("reports", ["step", "yield point", "callback", "nothing"])
async def test_work_is_a_stall_only_if_it_reports_nothing(reports):
    async def work() -> None:
        callbacks.append(progress_callback())
        while True:
            await asyncio.sleep(STALL_S / 2)
            if reports == "step":
                await run_step(lambda: None)
            elif reports == "yield point":
                await run_long_step(pause)

    callbacks = []
    task = background.start(TaskKind.COMPACTION, work)
    for _ in range(5):
        await asyncio.sleep(STALL_S / 2)
        if reports == "callback":
            assert runner.current_job() is None
            callbacks[0]()
    assert bool(node_problems().current()) == (reports == "nothing")
    task.cancel()
    await asyncio.wait([task])
