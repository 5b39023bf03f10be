"""`ShareConsumer.run` sets up its group, and the topics for jobs keep what is not finished."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager, suppress

import pytest

from raftkafka.client import Admin, ApiError, Producer, RejectRecord, RetryLater, ShareConsumer, TopicPartition
from raftkafka.client.admin.job_topics import JobTopic
from raftkafka.model.errors import ErrorCode
from raftkafka.model.queues import GROUPS_CONFIG
from raftkafka.tasks import task
from raftkafka.testing import Cluster
from tests.integration.share_groups.worker_process import own_configs
from tests.support.groups.worker_queue import Queue, accept
from tests.support.waiting import PATIENCE_S, eventually

DAY_S = 86_400
BACKOFF = "share.retry.backoff.ms"


@pytest.fixture
async def cluster():
    async with Cluster(topics=["jobs"]) as cluster:
        yield cluster


@asynccontextmanager
async def running(cluster, handler, topic="jobs", group="g", **options):
    """As in the guide, it is a member before it runs."""
    async with ShareConsumer(cluster.bootstrap, group_id=group, **options) as consumer:
        consumer.subscribe([topic])
        run = asyncio.create_task(consumer.run(handler))
        yield consumer
        consumer.drain()
        await run


async def test_consumers_that_start_at_once_do_the_committed_backlog_and_keep_a_dead_letter(cluster):
    async with Producer(cluster.bootstrap, transactional_id="t") as producer:
        with suppress(ZeroDivisionError):
            async with producer.transaction():
                await producer.send_and_wait("jobs", b"aborted")
                raise ZeroDivisionError
        async with producer.transaction():
            await producer.send_and_wait("jobs", b"committed")
    seen = []

    def reject(record):
        seen.append(record.value)
        raise RejectRecord

    async with running(cluster, reject), running(cluster, reject):
        [letter] = await cluster.records("dlq.g", at_least=1, timeout=PATIENCE_S)
    assert (seen, letter.value) == ([b"committed"], b"committed")


async def test_members_that_may_not_set_configs_still_do_the_backlog(cluster, caplog):
    await Queue(cluster).put(3)
    await cluster.fail("IncrementalAlterConfigs", "GROUP_AUTHORIZATION_FAILED", times=None)
    async with ShareConsumer(cluster.bootstrap, group_id="g") as first, Admin(cluster.bootstrap) as admin:
        first.subscribe(["jobs"])

        async def has_joined():
            return (await admin.describe_share_groups(["g"]))[0].members

        await eventually(has_joined, "the first consumer is a member")
        seen = []
        async with running(cluster, seen.append):
            await eventually(lambda: "an operator should run" in caplog.text, "the second waits for the first")
            run = asyncio.create_task(first.run(seen.append))
            await eventually(lambda: len(seen) == 3, "the backlog")
    await run


@pytest.mark.parametrize(("options", "backoff"), [({}, "3000"), ({"redelivery_delay_ms": 5}, None)])
async def test_the_back_off_yields_to_the_programs_delay(new_cluster, options, backoff):
    cluster = new_cluster(1, {})
    cluster.start()
    await cluster.ready()
    async with Producer(cluster.bootstrap) as producer:
        await producer.send_and_wait("jobs", b"job")
    async with running(cluster, (seen := []).append, **options):
        await eventually(lambda: seen, "the job")
    assert (await own_configs(Admin(cluster.bootstrap))).get(BACKOFF) == backoff


@pytest.mark.parametrize("end", ["drain", "stop"])
async def test_a_run_that_waits_for_the_cluster_can_be_ended(cluster, end):
    await cluster.kill(1)
    async with ShareConsumer(cluster.bootstrap, group_id="g") as consumer, asyncio.timeout(PATIENCE_S):
        consumer.subscribe(["jobs"])
        run = asyncio.create_task(consumer.run(accept))
        await eventually(lambda: consumer._first_run._task, "the setup has begun")
        await (asyncio.to_thread(consumer.drain) if end == "drain" else consumer.stop())
        await run


@task
def refund(order):
    pass


async def test_jobs_retries_and_dead_letters_outlast_the_retention(cluster, monkeypatch):
    monkeypatch.setenv("RK_BOOTSTRAP_SERVER", cluster.bootstrap)
    topics = ("tasks.default", "__retry.tasks.tasks.default", "dlq.tasks")

    def handler(record):
        raise RetryLater(DAY_S) if record.offset else RejectRecord

    await refund.aenqueue(0)
    await refund.aenqueue(1)
    async with running(cluster, handler, "tasks.default", "tasks"):
        await cluster.wait_until_consumed("tasks.default", "tasks", timeout=PATIENCE_S)
    await refund.aenqueue(2)
    for _ in range(2):
        await cluster.advance(8 * DAY_S)
    assert [(await cluster.records(each))[-1].offset for each in topics] == [2, 0, 0]


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ({}, {GROUPS_CONFIG: "a%2Cb"}),
        ({GROUPS_CONFIG: "c", "retention.ms": "5"}, {GROUPS_CONFIG: "c,a%2Cb", "retention.ms": "5"}),
        ({"retention.ms": "5"}, {"retention.ms": "5"}),
    ],
)
async def test_an_older_topic_is_kept_unless_an_operator_has_chosen_its_retention(cluster, before, after):
    await cluster.create_topic("older", configs=before)
    async with Admin(cluster.bootstrap) as admin:
        topic = JobTopic(admin, "older", "a,b", {})
        assert not await topic.create()
        await topic.keep(await topic.own_configs())
        assert await topic.own_configs() == after


async def test_a_topic_keeps_everything_until_the_cluster_knows_the_config(cluster):
    class BelowTheLevel(Admin):
        async def create_topic(self, name, *, configs, **options):
            if GROUPS_CONFIG in configs:
                raise ApiError(ErrorCode.INVALID_CONFIG)
            return await super().create_topic(name, configs=configs, **options)

    async with BelowTheLevel(cluster.bootstrap) as admin, Producer(cluster.bootstrap) as producer:
        topic = JobTopic(admin, "early", "g", {})
        assert await topic.create()
        await producer.send_and_wait("early", b"job")
        await cluster.advance(8 * DAY_S)
        assert len(await cluster.records("early")) == 1
        await admin.alter_share_group_offsets("audit", {TopicPartition("early", 0): 0})
        await topic.keep(await topic.own_configs())
        assert await topic.own_configs() == {GROUPS_CONFIG: "g,audit", "cleanup.policy": "delete"}


async def test_a_job_is_followed_in_the_group_that_reads_a_queue_without_named_groups(cluster, monkeypatch):
    monkeypatch.setenv("RK_BOOTSTRAP_SERVER", cluster.bootstrap)
    await cluster.create_topic("tasks.default", configs={"retention.ms": "86400000"})
    job = await refund.aenqueue(0)
    async with running(cluster, accept, "tasks.default", "shop"):
        await cluster.wait_until_consumed("tasks.default", "shop", timeout=PATIENCE_S)
    assert (await job.astate(), await job.acancel()) == ("done", "ended")


async def test_a_delayed_job_that_its_schedule_has_not_read_yet_still_waits(cluster, monkeypatch):
    async def is_listed(trail, job):
        return False

    monkeypatch.setenv("RK_BOOTSTRAP_SERVER", cluster.bootstrap)
    monkeypatch.setattr("raftkafka.client.jobs.finding.Trail._waits", is_listed)
    job = await refund.using(delay=600).aenqueue(0)
    assert (await job.astate(), await job.acancel()) == ("delayed", "cancelled")
