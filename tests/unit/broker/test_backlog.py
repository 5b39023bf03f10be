"""Steps keep their order, whether they pause, fail or add further steps."""

from __future__ import annotations

import asyncio

from raftkafka.broker.backlog import Backlog
from raftkafka.broker.turns import turns
from raftkafka.model.slices import sliced
from tests.unit.broker.pausing import STEP_MAX, largest_step, pause_often


async def test_a_step_waits_for_one_that_has_paused():
    pause_often()
    backlog, done = Backlog(), []

    def long():
        backlog.add(done.append, "inner")
        for each in sliced(range(100)):
            done.append(each)

    backlog.add(long)
    backlog.add(done.append, "outer")
    assert await largest_step(done.__len__, 102) < STEP_MAX
    assert done == [*range(100), "inner", "outer"]


async def test_a_failed_step_is_reported_and_later_ones_run():
    pause_often()
    reported, done, backlog = [], [], Backlog()
    asyncio.get_running_loop().set_exception_handler(lambda _, context: reported.append(context["exception"]))
    backlog.add(int, "x")
    backlog.add(done.append, 1)
    await largest_step(done.__len__, 1)
    assert [type(each) for each in reported] == [ValueError]


async def test_a_step_for_the_next_turn_keeps_its_place():
    backlog, done = Backlog(), []
    backlog.add_soon(done.append, 1)
    backlog.add(done.append, 2)
    assert not done
    await asyncio.sleep(0)
    assert done == [1, 2]


async def test_a_brief_step_runs_at_once_unless_another_is_due():
    backlog, done = Backlog(), []
    backlog.add_brief(lambda: done.append(1))
    backlog.add_soon(done.append, 2)
    backlog.add_brief(lambda: done.append(3))
    assert done == [1]
    await asyncio.sleep(0)
    assert done == [1, 2, 3]


async def test_a_step_that_a_brief_one_adds_follows_it():
    backlog, done = Backlog(), []
    backlog.add_brief(lambda: (backlog.add(done.append, 2), done.append(1)))
    await asyncio.sleep(0)
    assert done == [1, 2]


async def test_a_brief_step_waits_if_the_turn_is_used_up(monkeypatch):
    backlog, done = Backlog(), []
    monkeypatch.setattr(turns(), "run_if_time_left", lambda _: False)
    backlog.add_brief(lambda: done.append(1))
    assert not done
    await asyncio.sleep(0)
    assert done == [1]


async def test_a_failed_brief_step_is_reported_and_later_ones_run():
    reported, done, backlog = [], [], Backlog()
    asyncio.get_running_loop().set_exception_handler(lambda _, context: reported.append(context["exception"]))
    backlog.add_brief(lambda: int("x"))
    backlog.add_brief(lambda: done.append(1))
    assert ([type(each) for each in reported], done) == ([ValueError], [1])
