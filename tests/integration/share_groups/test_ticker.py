"""The tickers of several workers enqueue each tick once."""

from __future__ import annotations

import asyncio
import json
from datetime import UTC, datetime
from itertools import takewhile

import pytest

from raftkafka.client.outputs import Outputs
from raftkafka.tasks.cron import Cron
from raftkafka.tasks.registry import Entry
from raftkafka.tasks.ticker import LEAD_S, Ticker
from raftkafka.testing import Cluster
from tests.support.waiting import PATIENCE_S

HOUR_S = 3_600
START = int(datetime(2024, 10, 26, 20, 10, tzinfo=UTC).timestamp())
"""Some hours before Berlin's clocks went back."""
HOURLY = Cron("0 * * * *", "Europe/Berlin")


def report():
    pass


class Workers:
    def __init__(self, cluster):
        self.cluster = cluster
        self.now = START

    def ticker(self, cron=HOURLY):
        entry = Entry("report", report, queue="default", module=__name__, cron=cron)
        return Ticker({entry: cron}, {"bootstrap_servers": self.cluster.bootstrap}, clock=lambda: float(self.now))

    def expected(self, cron=HOURLY, after=START):
        return list(takewhile(lambda tick: tick <= self.now + LEAD_S, cron.ticks(after=after)))

    async def enqueued(self):
        """The broker's own notes in the schedule have no due time."""
        records = await self.cluster.records("__schedule.tasks.default")
        jobs = [json.loads(each.value) for each in records if "deliver-at-ms" in dict(each.headers)]
        return sorted(int(datetime.fromisoformat(each["id"].partition("@")[2]).timestamp()) for each in jobs)


@pytest.fixture
async def workers():
    async with Cluster(topics=["tasks.default"]) as cluster:
        yield Workers(cluster)


async def test_a_later_worker_enqueues_the_ticks_that_passed_and_none_twice(workers):
    await (first := workers.ticker()).enqueue_due()
    workers.now += 10 * HOUR_S
    await workers.ticker().enqueue_due()
    await first.enqueue_due()
    assert await workers.enqueued() == workers.expected()
    assert len(await workers.cluster.records("tasks.default", at_least=10, timeout=PATIENCE_S)) == 10


async def test_a_running_job_does_not_depend_on_the_sends_of_its_workers_ticker(workers):
    """It would wait for them, and be repeated if they fail."""
    job, ticker = Outputs(), workers.ticker()
    workers.now += HOUR_S
    job.begin_work()
    ticking = asyncio.create_task(ticker.run())
    try:
        await workers.cluster.records("tasks.default", at_least=1, timeout=PATIENCE_S)
        assert not job.has_any
    finally:
        job.close()
        ticking.cancel()
        await asyncio.wait([ticking])


@pytest.mark.parametrize("reads", [1, 2])
async def test_a_worker_that_stalls_after_a_read_does_not_repeat_the_ticks_of_another(workers, reads):
    await (slow := workers.ticker()).enqueue_due()
    workers.now += HOUR_S
    read, count = slow._read, iter(range(1, 9))

    async def read_and_stall():
        await read()
        if next(count) == reads:
            await workers.ticker().enqueue_due()

    slow._read = read_and_stall
    await asyncio.gather(slow.enqueue_due(), return_exceptions=True)
    assert await workers.enqueued() == workers.expected() != []


async def test_a_worker_that_dies_before_its_commit_loses_no_tick(workers, monkeypatch):
    await (dying := workers.ticker()).enqueue_due()
    workers.now += HOUR_S
    has_sent = asyncio.Event()

    async def hang(transactions):
        await workers.cluster.records("tasks-cron.default", at_least=2, uncommitted=True, timeout=PATIENCE_S)
        has_sent.set()
        await asyncio.Future()

    with monkeypatch.context() as patch:
        patch.setattr("raftkafka.client.producer.transactions.Transactions.commit", hang)
        hanging = asyncio.create_task(dying.enqueue_due())
        await has_sent.wait()
    await workers.ticker().enqueue_due()
    hanging.cancel()
    await asyncio.gather(hanging, return_exceptions=True)
    assert await workers.enqueued() == workers.expected() != []


async def test_a_changed_expression_begins_with_its_worker(workers):
    await workers.ticker(Cron("0 0 1 1 *", None)).enqueue_due()
    workers.now = changed = START + 100 * HOUR_S
    await workers.ticker().enqueue_due()
    workers.now += 2 * HOUR_S
    await workers.ticker().enqueue_due()
    assert await workers.enqueued() == workers.expected(after=changed) != []
