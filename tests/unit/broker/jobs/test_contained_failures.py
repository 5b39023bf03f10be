"""A bug that one partition or group triggers every time leaves the others working."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.cleaner import LogCleaner
from raftkafka.broker.logs.log_opener import LogOpener
from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.common.timers import Timers
from raftkafka.storage.cleanup.log_cleanup import LogCleanup


@pytest.fixture
async def break_for_bad(world, monkeypatch):
    """Makes a method fail for the topic `bad`, and returns the list of its other calls."""
    world.start_brokers(1, 2)
    world.run()

    def patch(owner, name, subject=lambda self, *_: str(self)):
        original, served = getattr(owner, name), []

        def method(*arguments, **named):
            if "bad" in subject(*arguments):
                raise ZeroDivisionError
            served.append(subject(*arguments))
            return original(*arguments, **named)

        monkeypatch.setattr(owner, name, method)
        return served

    return patch


async def test_a_log_that_cannot_be_opened_is_reported_and_retried(world, break_for_bad, failed_tasks, monkeypatch):
    break_for_bad(LogOpener, "config_of", lambda _, topic: topic.name)
    bad = world.create("bad", 1)
    await world.leading("good")
    assert [each.topic_id for each in world.reconciler.offline()] == [bad.topic_id]
    monkeypatch.undo()
    await world.until(lambda: world.replicas.get(bad) is not None)
    assert set(failed_tasks) == {TaskKind.REPLICA_LOG}


async def test_a_replica_that_cannot_change_its_role_goes_offline_and_can_be_deleted(
    world, break_for_bad, failed_tasks
):
    bad, good = await world.leading("bad", 1, 2), await world.leading("good", 1, 2)
    break_for_bad(Partition, "lead")
    world.fence(2)
    assert (bad.offline is not None, bad.is_leader, good.leader.isr) == (True, False, (1,))
    assert failed_tasks == [TaskKind.REPLICA_ROLE]
    world.delete(bad.topic_partition)
    await world.until(lambda: not world.logs.holds(bad.topic_partition))


@pytest.mark.parametrize(
    ("method", "kind"),
    [
        ("delete_old_segments", TaskKind.RETENTION),
        ("expire_producers", TaskKind.PRODUCER_EXPIRY),
        ("cleanable", TaskKind.COMPACTION),
    ],
)
async def test_housekeeping_skips_only_the_log_in_which_it_fails(world, break_for_bad, failed_tasks, method, kind):
    bad, _ = [await world.leading(name, cleanup_policy="compact,delete") for name in ("bad", "good")]
    served = break_for_bad(LogCleanup, method, lambda self: str(self._state))
    await world.logs.delete_old_segments()
    await world.logs.expire_producers()
    await LogCleaner(logs=world.logs, settings=lambda: world.live.log, clock=world.clock).clean_all()
    assert (len(served), failed_tasks, bad.is_leader) == (1, [kind], True)


async def test_a_timer_that_fails_rings_again_and_delays_no_other(failed_tasks):
    rung = []

    def on_due(key):
        rung.append(key)
        if len(rung) == 1:
            raise ZeroDivisionError

    timers = Timers(on_due)
    for key in ("bad", "good"):
        timers.set(key, asyncio.get_running_loop().time() + 1)
    await asyncio.sleep(60)
    assert (rung, failed_tasks) == (["bad", "good", "bad"], [TaskKind.GROUP_TIMER])
