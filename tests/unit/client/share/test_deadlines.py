"""Stories of a worker whose job is long or hung."""

from __future__ import annotations

import pytest

from raftkafka.client.share import deadlines
from raftkafka.client.share.job import HOLDS_MAX
from raftkafka.client.share.rules import GroupRules
from raftkafka.model.api.share_fetch import AcknowledgeType
from tests.unit.client.share.world import HOLD_S, World


def in_attempt(number, limit, cancel_overdue="except_last"):
    world = World(cancel_overdue=cancel_overdue)
    world.jobs.retries.learn(GroupRules(limit=limit))
    world.produce(0)
    world.logs[0][0].deliveries = number - 1
    world.flow()
    return world, *world.running


@pytest.mark.parametrize(
    ("number", "limit", "choice", "is_cancelled", "is_held"),
    [
        (4, 5, "except_last", True, False),
        (5, 5, "except_last", False, True),
        (1, 1, "except_last", False, True),
        (1, None, "except_last", True, False),
        (2, None, "except_last", False, True),
        (5, 5, "always", True, False),
        (4, 5, "never", False, False),
        (5, 5, "never", False, True),
    ],
)
def test_the_attempt_and_the_choice_decide_on_an_overdue_job(number, limit, choice, is_cancelled, is_held):
    world, job = in_attempt(number, limit, choice)
    world.advance(HOLD_S)
    assert (job.is_cancelled, bool(world.held())) == (is_cancelled, is_held)


def test_the_rules_are_needed_only_when_a_job_lasts():
    world, _ = in_attempt(1, None)
    world.advance(HOLD_S / 2 - 0.1)
    assert not world.jobs.needs_rules
    world.advance(0.2)
    assert world.jobs.needs_rules


def test_a_long_job_is_accepted_in_its_last_attempt_and_runs_alone():
    world, job = in_attempt(2, 2)
    world.produce(0)
    world.advance(HOLDS_MAX * HOLD_S - 1)
    assert world.started == [(0, 0)]
    world.finish(job)
    world.flow()
    assert world.logs[0][0].outcome is AcknowledgeType.ACCEPT


@pytest.mark.parametrize("number", [1, 2])
def test_a_handler_that_does_not_end_loses_its_record_and_its_place(number):
    world, job = in_attempt(number, 2)
    world.advance(HOLDS_MAX * HOLD_S - 1)
    world.produce(0, 3)
    world.advance(1)
    assert (job.is_detached, job.is_cancelled, world.started) == (True, number == 1, [(0, 0), (0, 1)])
    world.finish(job)
    world.flow()
    assert len(world.running) == 1


def test_the_detached_handlers_are_bounded(monkeypatch):
    monkeypatch.setattr(deadlines, "DETACHED_MAX", 0)
    world, job = in_attempt(2, 2)
    world.advance(HOLDS_MAX * HOLD_S + 1)
    assert (job.is_released, job.is_detached) == (True, False)


def test_a_drain_leaves_the_last_attempt_to_another_worker():
    world, job = in_attempt(2, 2)
    world.advance(2 * HOLD_S)
    world.jobs.drain()
    world.step()
    world.flow()
    assert (world.jobs.is_drained, job.is_cancelled, world.logs[0][0].deliveries) == (True, True, 1)


def test_a_drain_waits_for_a_handler_that_is_never_cancelled():
    world, job = in_attempt(1, 2, "never")
    world.jobs.drain()
    world.advance(HOLDS_MAX * HOLD_S + 1)
    assert (world.jobs.is_drained, job.is_detached) == (False, False)
    world.finish(job)
    assert world.jobs.is_drained
