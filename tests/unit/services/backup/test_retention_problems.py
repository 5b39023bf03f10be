"""The controller reports a retention that it holds back, and restore points that stay longer than the clock allows."""

from __future__ import annotations

import asyncio

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.services.backup.controller.expiry import OVERDUE_MAX_MS, WAIT_MAX_S, Expiry
from raftkafka.storage.backup.names import PointId
from tests.unit.services.backup.controlled import Controlled

DAY_MS = 86_400_000


def expiry_with(retention_ms, delay_ms=DAY_MS):
    return Expiry(Controlled(backup_retention_ms=retention_ms, delete_delay_ms=delay_ms).context)


def points(*times_ms, rounds_apart=1):
    return [PointId(1 + at * rounds_apart, time_ms, 0, True) for at, time_ms in enumerate(times_ms)]


async def problems_of(one_round):
    """What the node shows of the backup while a job has done this, and the grace is over. They end with the job."""

    async def work():
        one_round()
        await runner.pause(runner.GRACE_S)
        shown.extend([each.causes[0] for each in node_problems().current(TaskKind.BACKUP_ROUNDS)])

    shown = []
    await background.start(TaskKind.BACKUP_ROUNDS, work)
    assert node_problems().current() == []
    return "\n".join(shown)


async def overdue(expiry, kept, in_use=None):
    expiry.ages_ms(kept)
    return await problems_of(lambda: expiry.report_overdue(kept, in_use=in_use))


async def test_a_restore_point_is_overdue_after_a_tenth_of_the_retention_or_six_hours():
    for retention_ms, slack_ms in ((DAY_MS, DAY_MS // 10), (7 * DAY_MS, OVERDUE_MAX_MS)):
        limit_ms = retention_ms + slack_ms
        assert await overdue(expiry_with(retention_ms), points(0, limit_ms)) == ""
        assert "is over for 1 restore point," in await overdue(expiry_with(retention_ms), points(0, 1, limit_ms + 1))


async def test_a_restore_point_that_must_stay_is_not_overdue():
    kept = points(0, 9 * DAY_MS)
    assert await overdue(expiry_with(DAY_MS), kept, in_use=kept[0]) == ""
    assert await overdue(expiry_with(DAY_MS), [kept[0], kept[1]._replace(is_complete=False)]) == ""


async def test_a_lowered_retention_is_the_only_problem_until_its_wait_is_over():
    kept = points(0, 3 * DAY_MS, rounds_apart=30_000)
    for delay_ms, wait_s in ((DAY_MS, WAIT_MAX_S), (60_000, 60)):
        expiry = expiry_with(DAY_MS, delay_ms)
        expiry.take_over(kept, in_use=None)
        ends_at = asyncio.get_running_loop().time() + wait_s
        assert await overdue(expiry, kept) == ""
        await asyncio.sleep(ends_at - 1 - asyncio.get_running_loop().time())
        assert "older restore points are dropped in 1 min" in await problems_of(expiry.retention_ms)
        assert await problems_of(expiry.retention_ms) == ""


async def test_a_restore_point_that_was_kept_for_a_restore_is_no_sign_of_a_lowered_retention():
    kept = points(0, 3 * DAY_MS, rounds_apart=30_000)
    expiry = expiry_with(DAY_MS)
    expiry.take_over(kept, in_use=kept[0])
    assert expiry.retention_ms() == DAY_MS
