"""`delay` and `at` of both producers, and the schedules that they prepare."""

from __future__ import annotations

import asyncio
import re
import shlex
from datetime import UTC, datetime, timedelta

import pytest

from raftkafka.client import (
    AclBinding,
    AclOperation,
    AclResourceType,
    Admin,
    ApiError,
    BlockingProducer,
    Producer,
    TransactionAbortedError,
)
from raftkafka.testing import BlockingCluster, Cluster
from tests.support.nodes.security import SECURE
from tests.support.rk import rk_async
from tests.support.schedules import HOUR_S, due_in
from tests.support.waiting import PATIENCE_S

NO_CREATION = {"auto.create.topics.enable": "false"}


async def topics_of(cluster):
    async with Admin(cluster.bootstrap) as admin:
        return {
            each.name: len(each.partitions)
            for each in await admin.describe_topics(await admin.list_topics(include_internal=True))
        }


async def values_of(cluster, count):
    return [each.value for each in await cluster.records("mails", at_least=count, timeout=PATIENCE_S)]


@pytest.mark.core
async def test_advance_delivers_the_records_that_are_due():
    async with Cluster() as cluster, Producer(cluster.bootstrap) as producer:
        late = producer.send("mails", b"late", at=datetime.now(UTC) + timedelta(hours=3))
        soon = await producer.send_and_wait("mails", b"soon", key=b"k", headers=[("h", b"v")], delay=HOUR_S)
        assert [(await late)[:3], soon[:3]] == [("__schedule.mails", 0, 0), ("__schedule.mails", 0, 1)]
        assert await cluster.records("mails") == []
        await cluster.advance(2 * HOUR_S)
        [record] = await cluster.records("mails")
        assert (record.key, record.value, record.headers[0]) == (b"k", b"soon", ("h", b"v"))
        await cluster.advance(2 * HOUR_S)
        assert await values_of(cluster, 0) == [b"soon", b"late"]


async def test_advance_does_not_fail_for_a_record_that_cannot_be_delivered():
    async with Cluster() as cluster, Producer(cluster.bootstrap) as producer:
        await producer.send_and_wait("__schedule.mails", b"waits", headers=due_in(HOUR_S))
        await cluster.advance(2 * HOUR_S)
        await cluster.create_topic("mails")
        assert await values_of(cluster, 1) == [b"waits"]


def test_a_blocking_producer_delays_a_record_within_its_keys_partition():
    with BlockingCluster(nodes=3, topics={"mails": 7}) as cluster, BlockingProducer(cluster.bootstrap) as producer:
        keys = [b"%d" % each for each in range(20)]
        for key in keys:
            producer.send("mails", b"later", key=key, delay=timedelta(hours=1))
        assert producer.send_and_wait("mails", b"past", partition=6, delay=-1)[:2] == ("__schedule.mails", 6)
        places = {key: producer.send_and_wait("mails", b"now", key=key).partition for key in keys}
        with pytest.raises(ValueError, match="no time zone"):
            producer.send("mails", b"", at=datetime(2030, 1, 1))
        producer.flush()
        cluster.advance(HOUR_S)
        assert {each.key: each.partition for each in cluster.records("mails") if each.value == b"later"} == places


async def test_only_a_committed_transaction_schedules_its_records():
    async with Cluster() as cluster, Producer(cluster.bootstrap, transactional_id="t") as producer:
        async with producer.transaction():
            producer.send("mails", b"first", delay=HOUR_S)
        async with producer.transaction() as transaction:
            await producer.send_and_wait("mails", b"aborted", delay=HOUR_S)
            await transaction.abort()
        async with producer.transaction():
            producer.send("mails", b"last", delay=HOUR_S + 1)
        await cluster.advance(2 * HOUR_S)
        assert await values_of(cluster, 2) == [b"first", b"last"]


@pytest.mark.parametrize(("properties", "allows"), [(NO_CREATION, True), ({}, False)])
async def test_without_automatic_creation_only_the_schedule_is_created(properties, allows):
    async with Cluster(topics={"mails": 3}, properties=properties) as cluster:
        async with Producer(cluster.bootstrap, allow_auto_create_topics=allows) as producer:
            await producer.send_and_wait("mails", b"", delay=HOUR_S)
            with pytest.raises(ApiError, match="INVALID_TOPIC_EXCEPTION: topic 'a b' cannot be used"):
                await producer.send_and_wait("a b", b"", delay=HOUR_S)
        async with Producer(cluster.bootstrap, allow_auto_create_topics=allows, max_block_ms=1_000) as producer:
            sent = [producer.send("typo", b""), producer.send("typo", b"", delay=HOUR_S)]
            ordinary, delayed = await asyncio.gather(*sent, return_exceptions=True)
        assert isinstance(delayed, ApiError)
        assert str(delayed) == str(ordinary)
        assert await topics_of(cluster) == {"mails": 3, "__schedule.mails": 3}


async def test_passing_errors_delay_the_schedule_and_lasting_ones_end_the_wait():
    async with Cluster(topics=["mails"]) as cluster:
        with await cluster.fail("CreateTopics", "NOT_CONTROLLER", times=None):
            async with Producer(cluster.bootstrap, max_block_ms=1_000) as producer:
                with pytest.raises(ApiError, match=r"'__schedule\.mails' is not ready: .*; not sent"):
                    await producer.send_and_wait("mails", b"", delay=0)
        await cluster.fail("CreateTopics", "NOT_CONTROLLER", times=2)
        async with Producer(cluster.bootstrap) as producer:
            await producer.send_and_wait("mails", b"sent", delay=0)
        assert await values_of(cluster, 1) == [b"sent"]


async def test_an_ordinary_topic_with_the_schedules_name_gets_no_record():
    async with Cluster(topics=["mails"]) as cluster, Producer(cluster.bootstrap, transactional_id="t") as producer:
        await cluster.fail(10_038, "INVALID_TOPIC_EXCEPTION")
        with pytest.raises(TransactionAbortedError, match="is an ordinary topic, which delivers nothing"):
            async with producer.transaction():
                producer.send("mails", b"", delay=HOUR_S)
        assert await cluster.records("__schedule.mails") == []


async def test_a_user_without_rights_learns_what_an_operator_must_run(new_cluster, tmp_path):
    cluster = new_cluster(1, {}, security=SECURE)
    cluster.start()
    await cluster.ready()
    await cluster.security.prepare()
    async with cluster.security.admin() as admin:
        await admin.create_topic("mails")
        for user in ("ann", "admin"):
            await admin.set_password(user, "secret")
        place = {"resource_type": AclResourceType.TOPIC, "resource_name": "mails"}
        await admin.create_acls([AclBinding(principal="User:ann", operation=AclOperation.WRITE, **place)])
    (tmp_path / "admin").write_text(
        f"security.protocol=SASL_SSL\nssl.ca.location={cluster.security.authority}\nsasl.mechanism=SCRAM-SHA-512\n"
        "sasl.username=admin\nsasl.password=secret\n"
    )
    async with Producer(cluster.bootstrap, **cluster.security.options("ann", "secret")) as producer:
        with pytest.raises(ApiError, match=r"TOPIC_AUTHORIZATION_FAILED.*An operator must run") as raised:
            await producer.send_and_wait("mails", b"", delay=HOUR_S)
        for command in re.findall("`rk (.*?)`", raised.value.message.replace("USER", "ann")):
            await rk_async(*shlex.split(command), "--command-config", tmp_path / "admin", servers=cluster.bootstrap)
        assert (await producer.send_and_wait("mails", b"", delay=HOUR_S)).topic == "__schedule.mails"
