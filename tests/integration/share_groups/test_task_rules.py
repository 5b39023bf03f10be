"""The options `serial`, `unique` and `rate`, with real workers."""

from __future__ import annotations

import json
import re
import sys
from importlib import import_module

import pytest

from raftkafka.client import Admin, Producer, ShareConsumer
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode
from raftkafka.model.queues import KEYS_CONFIG, RATE_CONFIG
from raftkafka.model.retry_topics import retry_topic
from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType
from raftkafka.tasks import Cancellation, JobState, RetryLater
from raftkafka.tasks.queues import Queue
from raftkafka.tasks.registry import REGISTRY
from raftkafka.testing import BlockingCluster
from tests.integration.share_groups.task_programs import TOPIC, worker
from tests.support.nodes.security import SECURE
from tests.support.rk_in_process import rk_in_process
from tests.support.waiting import wait_until

SHOP = """
import asyncio, os, sys
from raftkafka.tasks import RejectRecord, RetryLater, current_job, task

def say(*words):
    os.write(1, " ".join(map(str, words)).encode() + b"\\n")

@task(serial="customer")
async def book(customer, step):
    say("begins", customer, step)
    while step == "hold" and not os.path.exists("go"):
        await asyncio.sleep(0.01)
    if step == "flaky" and current_job().attempt == 1:
        raise RetryLater(3600)
    if step == "bad" and not os.path.exists("mended"):
        raise RejectRecord

@task(serial="customer")
def plain(customer):
    say("plain in", os.path.basename(sys.argv[0]))

@task
def sync(text):
    say("sync", text)

@task(queue="partner", rate="50/s", retries=1, backoff=0)
def call(number):
    say("call", number, current_job().attempt)
    assert current_job().attempt == 2

@task(queue="partner")
def ping():
    pass
"""


@pytest.fixture
def cluster(monkeypatch):
    with BlockingCluster(properties={"num.partitions": "3"}) as cluster:
        monkeypatch.setenv("RK_BOOTSTRAP_SERVER", cluster.bootstrap)
        monkeypatch.setenv("RK_APPLICATION", "shop")
        yield cluster


@pytest.fixture
def shop(cluster, tmp_path, monkeypatch):
    (tmp_path / "rule_shop.py").write_text(SHOP)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(REGISTRY, "_entries", {})
    yield import_module("rule_shop")
    del sys.modules["rule_shop"]


def reaches(job, state):
    wait_until(lambda: job.state() is state, f"{job} is {state}")


def test_the_jobs_of_a_key_take_turns_also_after_a_redrive(cluster, shop, tmp_path):
    shop.sync.enqueue("creates the queue without the config")
    bad, _, _, last = shop.book.enqueue_many([(1, "bad"), (1, "flaky"), (1, "hold"), (1, "last")])
    with worker(tmp_path, "rule_shop", "--concurrency=4") as says:
        try:
            says("begins 1 hold")
            reaches(bad, JobState.DEAD)
            (tmp_path / "mended").touch()
            rk_in_process("jobs", "retry", bad.id, "--bootstrap-server", cluster.bootstrap)
            wait_until(lambda: len(cluster.records(TOPIC)) == 6, "the copy is in the queue")
            shop.plain.enqueue(2)
            says("plain in child.py")
            assert last.state() is JobState.WAITING
            assert bad.state() in (JobState.WAITING, JobState.RETRYING)
        finally:
            (tmp_path / "go").touch()
        reaches(bad, JobState.DONE)
        said = says("with the group's back-off")
    assert re.findall(r"^begins 1 (\w+)", said, re.MULTILINE) == ["bad", "flaky", "flaky", "hold", "last", "bad"]


def test_another_key_passes_a_backlog_beyond_the_locks(cluster, shop, tmp_path):
    shop.book.enqueue_many([(1, "hold")] + [(1, "waits")] * 5_000 + [(2, "passes")])
    with worker(tmp_path, "rule_shop", "--concurrency=2") as says:
        try:
            assert "waits" not in says("begins 2 passes")
        finally:
            (tmp_path / "go").touch()


def test_unique_jobs_that_wait_together_run_once(cluster, shop, tmp_path):
    once = shop.sync.using(unique="k")
    delayed, unwanted = once.using(delay=60).enqueue("delayed"), once.using(delay=60).enqueue("unwanted")
    first, second = once.enqueue("first"), once.enqueue("second")
    assert (unwanted.cancel(), first.cancel()) == (Cancellation.CANCELLED, Cancellation.UNKNOWN)
    with worker(tmp_path, "rule_shop") as says:
        says("sync first")
        cluster.advance(61)
        reaches(delayed, JobState.DONE)
        once.enqueue("third")
        said = says("sync third")
    assert second.state() is JobState.DONE
    assert re.findall(r"^sync (\w+)", said, re.MULTILINE) == ["first", "third"]


def test_a_retry_passes_the_rate_of_its_queue(cluster, shop, tmp_path):
    jobs = shop.call.enqueue_many([(each,) for each in range(12)])
    with worker(tmp_path, "rule_shop") as says:
        for each in range(12):
            says(f"call {each} 2")
        reaches(jobs[0], JobState.DONE)
    records = cluster.records("tasks.partner")
    assert (len(records), {each.partition for each in records}) == (24, {0})


def test_a_task_without_the_rate_creates_its_queue_with_one_partition(cluster, shop):
    shop.ping.enqueue()
    described = rk_in_process("topic", "describe", "tasks.partner", "--json", "--bootstrap-server", cluster.bootstrap)
    assert len(json.loads(described.out)["topics"][0]["partitions"]) == 1
    assert "--partitions 1" in Queue(None, "tasks.partner", "g", "shop", {}).creation


async def test_a_serial_number_in_a_header_makes_no_job_serial(cluster):
    headers, seen = (("serial", b"SN-17"), ("unique", b"yes")), []

    def handle(record):
        seen.append(record.headers[:2])
        if record.attempt == 1:
            raise RetryLater(0)
        consumer.drain()

    async with Admin(cluster.bootstrap) as admin, Producer(cluster.bootstrap) as producer:
        await admin.create_topic("devices")
        await producer.send_and_wait("devices", b"on", headers=headers)
        async with ShareConsumer(cluster.bootstrap, group_id="g") as consumer:
            consumer.subscribe(["devices"])
            await consumer.run(handle)
        assert await admin.known_topics([retry_topic("g", "devices")])
    assert seen == [headers, headers]
    assert len(cluster.records("devices")) == 1


async def test_only_a_worker_replaces_a_rate_and_too_many_partitions_are_refused(cluster):
    async with Admin(cluster.bootstrap) as admin:
        await admin.create_topic(TOPIC, configs={RATE_CONFIG: "5/s"})
        for replaces, expected in ((False, "5/s"), (True, "9/s")):
            await Queue(admin, TOPIC, "g", "shop", {RATE_CONFIG: "9/s"}).require(replaces_rate=replaces)
            assert await admin.describe_topic_config(RATE_CONFIG, [TOPIC]) == {TOPIC: expected}
        with pytest.raises(ConfigurationError, match="among the 3 partitions"):
            await Queue(admin, TOPIC, "g", "shop", {RATE_CONFIG: "2/s"}).require(replaces_rate=True)


async def test_a_cluster_below_the_feature_level_is_refused(cluster):
    class BelowTheLevel(Admin):
        async def alter_configs(self, changes):
            raise ApiError(ErrorCode.INVALID_CONFIG)

    async with BelowTheLevel(cluster.bootstrap) as admin:
        await admin.create_topic(TOPIC)
        with pytest.raises(ConfigurationError, match="feature level 18"):
            await Queue(admin, TOPIC, "g", "shop", {KEYS_CONFIG: "true"}).require(replaces_rate=False)


async def test_a_user_that_cannot_read_or_set_the_config_is_refused(new_cluster):
    cluster = new_cluster(1, {}, security=SECURE)
    cluster.start()
    await cluster.ready()
    await cluster.security.prepare()
    async with cluster.security.admin() as root:
        await root.create_topic(TOPIC)
        await root.set_password("ann", "secret")
        async with Admin(cluster.bootstrap, **cluster.security.options("ann", "secret")) as ann:
            for operation in (AclOperation.WRITE, AclOperation.DESCRIBE_CONFIGS):
                right = AclBinding(
                    principal="User:ann", resource_type=AclResourceType.TOPIC, resource_name=TOPIC, operation=operation
                )
                await root.create_acls([right])
                with pytest.raises(ConfigurationError, match=f"rk config set {KEYS_CONFIG}=true"):
                    await Queue(ann, TOPIC, "g", "shop", {KEYS_CONFIG: "true"}).require(replaces_rate=False)


async def test_a_queue_that_a_send_has_created_again_gets_its_configs_at_once(shop, cluster):
    await shop.book.aenqueue("ann", "first")
    async with Admin(cluster.bootstrap) as admin:
        await admin.delete_topics([TOPIC])
        await shop.book.aenqueue("ann", "second")
        assert await admin.describe_topic_config(KEYS_CONFIG, [TOPIC]) == {TOPIC: "true"}
