"""Several redrives of one group at once, and runs that are killed or paused."""

from __future__ import annotations

import asyncio
import signal
from collections import Counter
from contextlib import asynccontextmanager

import pytest

from raftkafka.client import Admin, ApiError, Producer
from raftkafka.client.admin import redrive_turns
from raftkafka.client.admin.dead_letters import RECORDS_MAX
from raftkafka.client.admin.share_groups import ShareGroups
from raftkafka.testing import Cluster
from tests.support.groups.share_queue import JOBS, LETTERS, RETRIES, configure, kafkas_headers, worker
from tests.support.rk import command
from tests.support.waiting import eventually

COUNT = 2_000


@asynccontextmanager
async def with_letters(nodes: int = 1):
    async with Cluster(nodes=nodes) as cluster, Admin(cluster.bootstrap) as admin:
        await admin.create_topic("jobs")
        await admin.create_topic(LETTERS.topic, num_partitions=2)
        await configure(admin, {"errors.deadletterqueue.topic.name": LETTERS.topic})
        async with Producer(cluster.bootstrap) as producer:
            for each in range(COUNT):
                producer.send(LETTERS.topic, b"%d" % each, partition=each % 2, headers=kafkas_headers(10_000 + each))
        yield cluster, admin


async def redrive(cluster: Cluster, timeout_ms: int = 60_000, **options):
    async with Admin(cluster.bootstrap, default_api_timeout_ms=timeout_ms) as admin:
        return await admin.redrive_dead_letters("g", **options)


async def until_sent(admin: Admin, count: int) -> None:
    async def has_sent() -> bool:
        if not await admin.known_topics([RETRIES.topic]):
            return False
        return (await admin.list_offsets({RETRIES: -1}))[RETRIES].offset >= count

    await eventually(has_sent, f"{count} records are sent")


async def repeats(cluster: Cluster) -> int:
    """Fails if a job is missing."""
    sent = Counter(int(each.value) for each in await cluster.records(RETRIES.topic))
    assert sorted(sent) == list(range(COUNT))
    return sent.total() - COUNT


@pytest.fixture
def patient(monkeypatch):
    """A busy machine must not make a run look paused between two of its pages."""
    monkeypatch.setattr(redrive_turns, "QUIET_LOOKS", 20)


@pytest.mark.usefixtures("patient")
async def test_runs_with_different_options_that_start_together_or_later_send_each_job_once():
    async with with_letters() as (cluster, admin):

        async def late():
            await until_sent(admin, 1)
            return await redrive(cluster)

        runs = await asyncio.gather(
            redrive(cluster),
            redrive(cluster, topic=LETTERS.topic),
            redrive(cluster, scan_limit=450),
            redrive(cluster, until={1: 333}),
            late(),
        )
        assert (await repeats(cluster), sum(each.sent.get(JOBS, 0) for each in runs)) == (0, COUNT)
        assert (await redrive(cluster)).sent == {}
        assert (await admin.describe_share_groups(["g.redrive"]))[0].state == "Empty"


@pytest.mark.release
@pytest.mark.usefixtures("patient")
async def test_a_slow_run_keeps_its_turn_and_an_impatient_one_is_refused(monkeypatch):
    monkeypatch.setattr(redrive_turns, "PULSE_S", 0.1)
    monkeypatch.setattr(redrive_turns, "DEAD_LOOKS", 20)
    async with with_letters() as (cluster, admin):
        await cluster.delay("produce", 8_000, times=1)
        slow = asyncio.ensure_future(redrive(cluster))
        await until_sent(admin, 1)
        with pytest.raises(ApiError, match="NON_EMPTY_GROUP: another redrive of group 'g' is running"):
            await redrive(cluster, timeout_ms=1_000)
        await redrive(cluster)
        await slow
        assert await repeats(cluster) == 0


@pytest.mark.release
@pytest.mark.parametrize("blow", [signal.SIGKILL, signal.SIGSTOP, signal.SIGTERM])
async def test_the_next_run_continues_after_one_that_is_killed_or_paused(blow):
    async with with_letters() as (cluster, admin):
        delay = await cluster.delay("produce", 500)
        first = await asyncio.create_subprocess_exec(*command("group", "redrive", "g", servers=cluster.bootstrap))
        try:
            await until_sent(admin, 2 * RECORDS_MAX)
            first.send_signal(blow)
            delay.cancel()
            assert (await redrive(cluster)).sent
        finally:
            if first.returncode is None:
                first.send_signal(signal.SIGCONT)
            await first.wait()
        assert (await redrive(cluster)).sent == {}
        assert await repeats(cluster) <= (0 if blow is signal.SIGTERM else RECORDS_MAX)


async def test_a_run_that_stalls_before_it_stores_does_not_set_the_progress_back(monkeypatch):
    alter, stalled, resume = ShareGroups.alter, asyncio.Event(), asyncio.Event()

    async def stalling(self, group_id, offsets):
        if any(offsets.values()) and not stalled.is_set():
            stalled.set()
            try:
                await resume.wait()
            finally:
                await resume.wait()  # a stopped process does not notice its timeout either
        await alter(self, group_id, offsets)

    monkeypatch.setattr(ShareGroups, "alter", stalling)
    async with with_letters() as (cluster, admin):
        first = asyncio.ensure_future(redrive(cluster))
        await stalled.wait()
        await redrive(cluster)
        resume.set()
        assert ((await first).sent, await repeats(cluster)) == ({JOBS: RECORDS_MAX}, RECORDS_MAX)
        assert await admin.list_dead_letters("g") == []


@pytest.mark.release
async def test_two_runs_outlast_the_death_of_their_coordinator():
    async with with_letters(nodes=3) as (cluster, admin):
        await cluster.delay("produce", 200)
        runs = asyncio.gather(redrive(cluster), redrive(cluster), return_exceptions=True)
        await until_sent(admin, 2 * RECORDS_MAX)
        await cluster.kill((await admin.describe_share_groups(["g.redrive"]))[0].coordinator)
        assert not all(isinstance(each, BaseException) for each in await runs)
        assert await repeats(cluster) <= RECORDS_MAX


@pytest.mark.release
async def test_a_worker_in_the_progress_group_is_named_and_stays():
    async with with_letters() as (cluster, admin), worker(cluster.bootstrap, group="g.redrive"):
        with pytest.raises(ApiError, match=r"a worker \(client app at .*\) has joined it"):
            await redrive(cluster)
        assert len((await admin.describe_share_groups(["g.redrive"]))[0].members) == 1
        assert await cluster.records("jobs") == []
