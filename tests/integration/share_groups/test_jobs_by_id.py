"""A job by its id, with real workers: its state, its result, cancellations, and `rk jobs`."""

from __future__ import annotations

import asyncio
import json
import sys
from importlib import import_module
from uuid import uuid4

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.client.jobs import logs
from raftkafka.client.jobs.cancelling import cancel
from raftkafka.client.jobs.finding import find
from raftkafka.client.jobs.ids import key_of, new_id
from raftkafka.client.jobs.queue_view import QueueView
from raftkafka.client.jobs.sweeping import sweep
from raftkafka.model.queues import marks_topic
from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType
from raftkafka.model.schedules import DUE_MAX_MS
from raftkafka.tasks import Cancellation, Job, JobFailedError, JobState, shared_producer
from raftkafka.tasks.registry import REGISTRY
from raftkafka.testing import BlockingCluster
from tests.integration.share_groups.task_programs import TOPIC, worker
from tests.support.nodes.security import SECURE
from tests.support.rk_in_process import rk_in_process
from tests.support.waiting import PATIENCE_S, wait_until

SHOP = """
import os, time
from raftkafka.tasks import RetryLater, task

@task(result=True)
def add(a, b):
    return (a + b, "sum")

@task(result=True)
async def odd():
    return {1}

@task
def note(text):
    print("note", text, flush=True)

@task
def hold(until):
    print("holding", flush=True)
    while not os.path.exists(until):
        time.sleep(0.01)

@task
def later():
    print("asks again", flush=True)
    raise RetryLater(3600)

@task(retries=0)
def charge(order):
    if not os.path.exists("bank"):
        raise ValueError(f"no bank for {order}")
    print("charged", order, flush=True)
"""


@pytest.fixture
def cluster(monkeypatch):
    with BlockingCluster() as cluster:
        monkeypatch.setenv("RK_BOOTSTRAP_SERVER", cluster.bootstrap)
        monkeypatch.setenv("RK_APPLICATION", "shop")
        yield cluster


@pytest.fixture
def shop(cluster, tmp_path, monkeypatch):
    (tmp_path / "id_shop.py").write_text(SHOP)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(REGISTRY, "_entries", {})
    yield import_module("id_shop")
    del sys.modules["id_shop"]


def reaches(job, state):
    wait_until(lambda: job.state() is state, f"{job} is {state}")


def rk(cluster, line):
    return rk_in_process(*line.split(), "--bootstrap-server", cluster.bootstrap)


def foreign(job_id, text="x"):
    return json.dumps({"id": job_id, "task": "id_shop.note", "args": [text], "kwargs": {}}).encode()


@pytest.mark.parametrize("options", [(), ("--processes=1",)])
def test_results_arrive_and_cancelled_jobs_never_start(cluster, shop, tmp_path, options):
    added, unwanted, plain = shop.add.enqueue(1, 2), shop.note.enqueue("unwanted"), shop.note.enqueue("plain")
    delayed, kept = [shop.note.using(delay=3600).enqueue(each) for each in ("delayed", "kept")]
    assert (added.state(), delayed.state()) == (JobState.WAITING, JobState.DELAYED)
    with pytest.raises(TimeoutError, match="it is waiting"):
        added.result(0)
    assert unwanted.cancel() is delayed.cancel() is delayed.cancel() is Cancellation.CANCELLED
    with worker(tmp_path, "id_shop", *options) as says:
        assert added.result(PATIENCE_S) == asyncio.run(shop.add.job(added.id).aresult(PATIENCE_S)) == (3, "sum")
        with pytest.raises(JobFailedError, match="TypeError: the result is not JSON: found a value of type set"):
            shop.odd.enqueue().result(PATIENCE_S)
        with pytest.raises(LookupError, match="result=True"):
            plain.result(PATIENCE_S)
        with pytest.raises(JobFailedError, match="is cancelled"):
            unwanted.result(0)
        assert plain.cancel() is Cancellation.ENDED
        retried = shop.later.enqueue()
        reaches(retried, JobState.RETRYING)
        assert retried.cancel()
        cluster.advance(3_700)
        reaches(kept, JobState.DONE)
        said = says("note kept")
    assert (said.count("note "), said.count("asks again\n")) == (2, 1)
    assert {each.state() for each in (unwanted, delayed, retried)} == {JobState.CANCELLED}
    assert len(cluster.records("tasks-results.default")) == 1
    assert (Job("missing").state(), Job("missing").cancel()) == (JobState.UNKNOWN, Cancellation.UNKNOWN)


def test_a_running_job_is_not_cancelled_but_one_that_was_fetched_behind_it_is(cluster, shop, tmp_path):
    shop.note.enqueue_many([("quick",)] * 200)
    held, behind = shop.hold.enqueue("go"), shop.note.enqueue("behind")
    with worker(tmp_path, "id_shop") as says:
        try:
            says("holding")
            wait_until(behind.cancel, "the job is given back")
            assert held.cancel() is Cancellation.RUNNING
        finally:
            (tmp_path / "go").touch()
        shop.note.enqueue("last")
        assert "note behind" not in says("note last")
        reaches(held, JobState.DONE)


def test_a_worker_that_reads_no_marks_makes_a_cancellation_uncertain(cluster, shop, tmp_path):
    (tmp_path / "raw.py").write_text("import id_shop\ndef handle(record):\n    id_shop.hold('go')")
    shop.note.enqueue("first")
    waiting = shop.note.enqueue("second")
    with worker(tmp_path, "raw:handle", f"--topic={TOPIC}", "--group=tasks") as says:
        try:
            says("holding")
            assert waiting.cancel() is Cancellation.UNKNOWN
            assert waiting.state() is JobState.WAITING
        finally:
            (tmp_path / "go").touch()


def test_a_redrive_sends_no_dead_job_that_was_retried_or_discarded(cluster, shop, tmp_path):
    left, retried, discarded = jobs = shop.charge.enqueue_many([("left",), ("retried",), ("discarded",)])
    with worker(tmp_path, "id_shop") as says:
        for each in jobs:
            reaches(each, JobState.DEAD)
        listed = rk(cluster, "jobs list --state dead").out
        assert all(each in listed for each in (left.id, "id_shop.charge", "'left'", "no bank for left"))
        (tmp_path / "bank").touch()
        assert "id_shop.charge('retried')" in rk(cluster, f"jobs retry {retried.id}").out
        assert "only a dead job" in rk(cluster, f"jobs retry {retried.id}").err
        assert json.loads(rk(cluster, f"jobs cancel {discarded.id} --json").out)["outcome"] == "cancelled"
        assert [each["id"] for each in json.loads(rk(cluster, "jobs list --state dead --json").out)["jobs"]] == [
            left.id
        ]
        assert discarded.id not in rk(cluster, "group dead-letters tasks").out
        rk(cluster, "group redrive tasks")
        for each in (left, retried):
            reaches(each, JobState.DONE)
        assert says("charged left").count("charged ") == 2
        assert "cancelled" in rk(cluster, f"jobs show {discarded.id}").out
        assert "the job has ended" in rk(cluster, f"jobs cancel {left.id}").err


def test_a_cancellation_discards_every_letter_of_a_job_that_died_twice(cluster, shop, tmp_path):
    job = shop.charge.enqueue("repeated")
    [record] = cluster.records(TOPIC, at_least=1)
    shared_producer().send_and_wait(TOPIC, record.value)
    with worker(tmp_path, "id_shop"):
        cluster.records("dlq.tasks", at_least=2)
        reaches(job, JobState.DEAD)
    assert job.cancel() is Cancellation.CANCELLED
    assert job.state() is JobState.CANCELLED
    assert job.id not in rk(cluster, "group dead-letters tasks").out


def test_a_copy_of_a_cancelled_dead_job_does_not_run(cluster, shop, tmp_path):
    job = shop.charge.enqueue("repeated")
    [record] = cluster.records(TOPIC, at_least=1)
    with worker(tmp_path, "id_shop"):
        reaches(job, JobState.DEAD)
    shared_producer().send_and_wait(TOPIC, record.value)
    assert job.cancel() is Cancellation.CANCELLED
    (tmp_path / "bank").touch()
    with worker(tmp_path, "id_shop") as says:
        wait_until(lambda: b"skipped" in (cluster.records(marks_topic(TOPIC))[-1].value or b""), "the worker skips it")
        assert "charged repeated" not in says("")
    assert job.state() is JobState.CANCELLED


def test_a_copy_of_a_cancelled_unique_job_still_runs_for_those_that_wait_with_it(cluster, shop, tmp_path):
    charge = shop.charge.using(unique="order")
    job = charge.enqueue("shared")
    [record] = cluster.records(TOPIC, at_least=1)
    with worker(tmp_path, "id_shop"):
        reaches(job, JobState.DEAD)
    shared_producer().send_and_wait(TOPIC, record.value, key=record.key, headers=record.headers, partition=0)
    charge.enqueue("shared")
    assert job.cancel() is Cancellation.CANCELLED
    (tmp_path / "bank").touch()
    with worker(tmp_path, "id_shop") as says:
        assert "charged shared" in says("charged shared")


def test_a_retry_settles_every_letter_of_a_job_that_died_twice(cluster, shop, tmp_path):
    job = shop.charge.enqueue("repeated")
    [record] = cluster.records(TOPIC, at_least=1)
    shared_producer().send_and_wait(TOPIC, record.value)
    with worker(tmp_path, "id_shop"):
        cluster.records("dlq.tasks", at_least=2)
        reaches(job, JobState.DEAD)
        (tmp_path / "bank").touch()
        assert rk(cluster, f"jobs retry {job.id}").code == 0
        reaches(job, JobState.DONE)
    assert job.id not in rk(cluster, "group dead-letters tasks").out


def test_jobs_of_other_clients_are_listed_found_and_cancelled(cluster, shop):
    shop.note.enqueue("own")
    ids = ["7", "77", 'é/"<x>', "日本", str(uuid4()), new_id(DUE_MAX_MS, bytes(10))]
    for each in [b"no job", *map(foreign, ids)]:
        shared_producer().send_and_wait(TOPIC, each)
    assert {Job(each).state() for each in ids} == {JobState.WAITING}
    assert Job("7").cancel()
    assert [each["id"] for each in json.loads(rk(cluster, "jobs list --json").out)["jobs"]][1:] == ids[1:]


async def test_a_search_reads_few_bytes_and_sees_only_committed_jobs(cluster, monkeypatch):
    fetched, fetch_once = [], logs.fetch_once

    async def counted(*arguments, **options):
        fetched.append(len((row := await fetch_once(*arguments, **options)).records))
        return row

    monkeypatch.setattr(logs, "fetch_once", counted)
    ids = [new_id(1_700_000_000_000 + number, bytes(10)) for number in range(300)]
    async with (
        Admin(cluster.bootstrap) as admin,
        Producer(cluster.bootstrap) as producer,
        Producer(cluster.bootstrap, transactional_id="t") as other,
    ):
        await admin.create_topic(TOPIC, num_partitions=1, configs={"retention.ms": "-1"})
        for number, each in enumerate(ids):
            await producer.send_and_wait(TOPIC, foreign(each, "x" * 10_000), timestamp_ms=1_700_000_000_000 + number)
        assert (await find(admin, ids[200], [TOPIC])).job.offset == 200
        assert sum(fetched) <= logs.FIRST_BYTES
        with pytest.raises(ZeroDivisionError):  # noqa: PT012
            async with other.transaction():
                await other.send_and_wait(TOPIC, foreign("aborted"))
                await producer.send_and_wait(TOPIC, foreign("behind"))
                assert await find(admin, "aborted", [TOPIC]) is None
                assert await find(admin, "behind", [TOPIC]) is not None
                raise ZeroDivisionError
        assert await find(admin, "aborted", [TOPIC]) is None


async def test_a_mark_lasts_as_long_as_a_record_of_its_job(cluster, shop):
    gone, moved, waiting = jobs = await shop.note.aenqueue_many([("gone",), ("moved",), ("waiting",)])
    assert all(await asyncio.gather(*[each.acancel() for each in jobs]))
    keys = [key_of(each.id) for each in jobs]
    async with Admin(cluster.bootstrap) as admin, Producer(cluster.bootstrap) as producer:
        await producer.send_and_wait("__retry.tasks.tasks.default", foreign(moved.id))
        await admin.delete_records({TopicPartition(TOPIC, waiting.partition): waiting.offset})
        queue = QueueView(admin, TOPIC, "tasks")
        await sweep(queue, producer, 0)
        assert list(await queue.marks.of(*keys)) != []
        await sweep(queue, producer, DUE_MAX_MS)
        assert set(await queue.marks.of(*keys)) == set(keys) - {key_of(gone.id)}


async def test_a_worker_without_rights_on_the_marks_works_and_no_cancellation_is_promised(new_cluster, tmp_path):
    cluster = new_cluster(1, {}, security=SECURE)
    cluster.start()
    await cluster.ready()
    await cluster.security.prepare()
    (tmp_path / "id_shop.py").write_text(SHOP)
    (tmp_path / "login").write_text(
        f"security.protocol=SASL_SSL\nssl.ca.location={cluster.security.authority}\nsasl.mechanism=SCRAM-SHA-512\n"
        f"sasl.username=ann\nsasl.password=secret\nbootstrap.servers={cluster.bootstrap}\n"
    )
    hold = json.dumps({"id": "hold", "task": "id_shop.hold", "args": ["go"], "kwargs": {}}).encode()
    async with cluster.security.admin() as root, Producer(cluster.bootstrap, **cluster.security.options()) as producer:

        async def outcome():
            return (await cancel(await find(root, "second", [TOPIC]))).cancellation

        await root.set_password("ann", "secret")
        await root.create_topic(TOPIC, num_partitions=1)
        for kind, name in ((AclResourceType.TOPIC, TOPIC), (AclResourceType.GROUP, "tasks")):
            right = AclBinding(
                principal="User:ann", resource_type=kind, resource_name=name, operation=AclOperation.READ
            )
            await root.create_acls([right])
        for each in (hold, foreign("second")):
            await producer.send_and_wait(TOPIC, each)
        assert await outcome() is Cancellation.UNKNOWN
        with worker(tmp_path, "id_shop", "--command-config=login") as says:
            try:
                assert "cannot be cancelled" in await asyncio.to_thread(says, "holding")
                assert await outcome() is Cancellation.UNKNOWN
            finally:
                (tmp_path / "go").touch()
            await asyncio.to_thread(says, "note x")


def test_a_group_that_does_not_work_on_a_queue_is_refused(cluster, shop, tmp_path):
    """It has no state there, so a finished job would be shown as waiting."""
    job = shop.note.enqueue("first")
    assert "waiting" in rk(cluster, "jobs list --group tasks").out
    with worker(tmp_path, "id_shop", "--group=night") as says:
        says("note first")
        reaches(job, JobState.DONE)
    assert "done" in rk(cluster, f"jobs show {job.id} --group night").out
    for command in ("list", f"show {job.id}", f"cancel {job.id} --yes", f"retry {job.id}"):
        refused = rk(cluster, f"jobs {command} --group nihgt")
        assert refused.code == 1
        assert "group 'nihgt' does not take the jobs of tasks.default" in refused.err
