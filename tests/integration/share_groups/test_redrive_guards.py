"""A redrive reaches only its own group, and changes nothing if a name is wrong."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack
from functools import partial

import pytest

from raftkafka.client import Admin, ApiError, Producer, RejectRecord, ShareConsumer
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType
from raftkafka.testing import Cluster
from tests.support import clusters
from tests.support.groups.share_queue import JOBS, LETTERS, RETRIES, busy_queue, configure, kafkas_headers
from tests.support.nodes.security import PASSWORD, SECURE
from tests.support.waiting import PATIENCE_S, eventually


@pytest.fixture
async def cluster():
    async with Cluster() as cluster:
        yield cluster


@pytest.fixture
async def admin(cluster):
    async with Admin(cluster.bootstrap) as admin:
        yield admin


async def make_queue(admin: Admin, configs: dict[str, str]) -> None:
    await admin.create_topic("jobs", configs=configs)
    await admin.create_topic(LETTERS.topic)
    await configure(admin, {"errors.deadletterqueue.topic.name": LETTERS.topic})


async def fail(producer: Producer, key: bytes, value: bytes | None = b"old", *, copies: bool = True) -> None:
    """Write a record and its letter."""
    headers = kafkas_headers((await producer.send("jobs", value, key=key)).offset)
    await producer.send(LETTERS.topic, value if copies else None, key=key if copies else None, headers=headers)


@pytest.mark.parametrize("copies", [True, False])
async def test_a_compacted_topic_keeps_its_newer_value(cluster, admin, copies):
    await make_queue(admin, {"cleanup.policy": "compact", "min.compaction.lag.ms": "3600000"})
    async with Producer(cluster.bootstrap) as producer:
        await fail(producer, b"lamp", copies=copies)
        await producer.send("jobs", b"new", key=b"lamp")
    done = await admin.redrive_dead_letters("g")
    assert (done.sent, done.retry_topics) == ({JOBS: 1}, (RETRIES.topic,))
    assert [each.value for each in await cluster.records("jobs")] == [b"old", b"new"]
    [copy] = await cluster.records(RETRIES.topic)
    assert (copy.key, copy.value, copy.headers) == (b"lamp", b"old", [("retry-of", b"jobs 0 0")])


async def test_a_job_that_fits_only_compressed_comes_back_to_its_group_alone(cluster, admin):
    document, seen = b"in stock, " * 300_000, {"mailer": [], "cashier": []}
    async with Producer(cluster.bootstrap, compression_type="gzip", max_request_size=5 << 20) as producer:
        await producer.send_and_wait("orders", b"small")
        await producer.send_and_wait("orders", document)

    def handle(group, record):
        seen[group].append((record.topic, record.offset, len(record.value)))
        if group == "mailer" and record.offset == 1 and len(seen[group]) < 4:
            raise RejectRecord("no template")

    async def has_letter():
        return await admin.list_dead_letters("mailer")

    async with asyncio.TaskGroup() as running, AsyncExitStack() as stack:
        for group in seen:
            consumer = await stack.enter_async_context(ShareConsumer(cluster.bootstrap, group_id=group))
            consumer.subscribe(["orders"])
            running.create_task(consumer.run(partial(handle, group)))
            await cluster.wait_until_consumed("orders", group, timeout=PATIENCE_S)
        for _ in range(2):  # the second letter is that of a copy
            await eventually(has_letter, "the job has a dead letter")
            assert (await admin.redrive_dead_letters("mailer")).retry_topics == ("__retry.mailer.orders",)
            await cluster.wait_until_consumed("orders", "mailer", timeout=PATIENCE_S)
    small, large = ("orders", 0, 5), ("orders", 1, len(document))
    assert seen == {"mailer": [small, large, large, large], "cashier": [small, large]}
    assert len(await cluster.records("orders")) == 2


async def test_a_group_that_might_skip_the_records_stops_the_run(cluster, admin):
    await make_queue(admin, {})
    await admin.create_topic(RETRIES.topic, configs={"retention.ms": "-1"})
    async with Producer(cluster.bootstrap) as producer:
        await fail(producer, b"key")
    with pytest.raises(ApiError, match="might begin behind the records"):
        await admin.redrive_dead_letters("g")
    assert len(await admin.list_dead_letters("g")) == 1


@pytest.mark.parametrize("dry_run", [False, True])
async def test_members_that_would_not_get_the_records_stop_the_run(cluster, admin, dry_run):
    async with busy_queue(cluster.bootstrap) as ann:
        await ann.beat(subscribed_topic_names=("jobs",))
        with pytest.raises(ApiError, match=f"let them subscribe to {RETRIES.topic}"):
            await admin.redrive_dead_letters("g", dry_run=dry_run)
        assert (len(await admin.list_dead_letters("g")), await admin.known_topics([RETRIES.topic])) == (2, [])


@pytest.mark.parametrize("dry_run", [False, pytest.param(True, marks=pytest.mark.release)])
async def test_a_wrong_name_is_refused_and_changes_nothing(cluster, admin, dry_run):
    async with busy_queue(cluster.bootstrap):
        await admin.create_topic("dlq.other")
        await admin.alter_share_group_offsets("bare", {JOBS: 0})
        before = await admin.list_groups(), await admin.list_topics()
        for group, topic, error in (
            ("typo", None, "INVALID_CONFIG.*no such share group"),
            ("bare", None, "INVALID_CONFIG.*is not set"),
            ("typo", "dlq.jobs", "GROUP_ID_NOT_FOUND: dlq.jobs has no dead letter of group 'typo'"),
            ("bare", "dlq.jobs", "INVALID_CONFIG.*which has no dead-letter topic"),
            ("g", "dlq.job", "UNKNOWN_TOPIC_OR_PARTITION"),
            ("g", "dlq.other", "INVALID_CONFIG.*whose dead-letter topic is dlq.jobs"),
            ("g", "jobs", "INVALID_CONFIG.*whose dead-letter topic is dlq.jobs"),
        ):
            with pytest.raises(ApiError, match=error):
                await admin.redrive_dead_letters(group, topic=topic, dry_run=dry_run)
        assert (await admin.list_groups(), await admin.list_topics()) == before
        assert await admin.list_share_group_offsets("g.redrive") == {}
        await configure(admin, {"errors.deadletterqueue.topic.name": "dlq.other"})
        assert (await admin.redrive_dead_letters("g", topic="dlq.other")).sent == {}
        for sent in ({JOBS: 2}, {}):
            assert (await admin.redrive_dead_letters("g", topic="dlq.jobs")).sent == sent


@pytest.mark.release
async def test_the_least_rights_suffice_and_a_missing_one_passes_no_letter(tmp_path):
    cluster = clusters.Cluster(tmp_path / "cluster", 1, {}, security=SECURE)
    try:
        cluster.start()
        await cluster.ready()
        await cluster.security.prepare()
        async with (
            cluster.security.admin() as root,
            Producer(cluster.bootstrap, **cluster.security.options()) as producer,
        ):

            async def allow(*rights: str) -> None:
                for operation, kind, name in map(str.split, rights):
                    right = {"operation": AclOperation[operation], "resource_type": AclResourceType[kind]}
                    await root.create_acls([AclBinding(principal="User:ann", resource_name=name, **right)])

            await make_queue(root, {})
            await root.set_password("ann", PASSWORD)
            await allow("READ GROUP g.redrive", "READ TOPIC dlq.jobs", "WRITE TOPIC jobs")
            async with Admin(cluster.bootstrap, **cluster.security.options("ann")) as ann:
                await producer.send(LETTERS.topic, b"", headers=kafkas_headers(0, group="h"))
                assert (await ann.redrive_dead_letters("g", topic=LETTERS.topic)).is_complete
                assert await root.list_groups() == []
                await fail(producer, b"first")
                with pytest.raises(ApiError, match=f"TOPIC_AUTHORIZATION_FAILED.*rk topic create {RETRIES.topic}"):
                    await ann.redrive_dead_letters("g", topic=LETTERS.topic)
                await allow(f"CREATE TOPIC {RETRIES.topic}", f"WRITE TOPIC {RETRIES.topic}")
                assert (await ann.redrive_dead_letters("g", topic=LETTERS.topic)).sent == {JOBS: 1}
                assert (await root.list_offsets({JOBS: LATEST}))[JOBS].offset == 1
    finally:
        cluster.close()
