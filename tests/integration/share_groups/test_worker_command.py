"""`rk worker` as a process: what it sets up, how it ends, and its exit codes."""

from __future__ import annotations

import asyncio
import shlex
import signal
import sys

import pytest

from raftkafka.cli.commands.worker.preparation import prepare
from raftkafka.cli.main import main
from raftkafka.client import Admin, Producer, ShareConsumer
from raftkafka.model.api.acls import AclBinding
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.testing import Cluster
from tests.integration.share_groups.worker_process import own_configs, starter
from tests.support import clusters
from tests.support.groups.worker_queue import Queue, polled
from tests.support.nodes.security import SECURE
from tests.support.rk import rk_async
from tests.support.waiting import PATIENCE_S

TASKS = """
import asyncio, os, sys, threading, time
from raftkafka.client import RejectRecord

def plain(record):
    os.write(1, f"{record.topic} {record.value.decode()}\\n".encode())  # `print` would mix the lines of two threads
    if record.value == b"2":
        raise RejectRecord

async def coroutine(record):
    plain(record)

def slow(record):
    plain(record)
    while not os.path.exists("finish"):
        time.sleep(0.01)

async def stubborn(record):
    plain(record)
    while True:
        try:
            await asyncio.to_thread(time.sleep, 600)
        except asyncio.CancelledError:
            pass

def leaves_thread(record):
    threading.Thread(target=lambda: (threading.main_thread().join(), time.sleep(0.2), plain(record))).start()

def exits(record):
    sys.exit(int(record.value))
"""
DEFAULTS = {
    "share.auto.offset.reset": "earliest",
    "share.isolation.level": "read_committed",
    "errors.deadletterqueue.topic.name": "dlq.g",
    "errors.deadletterqueue.copy.record.enable": "true",
}


@pytest.fixture
def start(tmp_path):
    (tmp_path / "tasks.py").write_text(TASKS)
    with starter(tmp_path) as started:
        yield started


@pytest.fixture
async def queue():
    async with Cluster(topics=["jobs"]) as cluster:
        yield Queue(cluster)


async def test_workers_that_start_at_once_set_up_their_group_and_do_the_backlog(queue, start):
    await queue.put(3)
    workers = [
        start(queue.cluster, each, "--topic=later", "--concurrency=2") for each in ("plain", "coroutine", "plain")
    ]
    for each in workers:
        await each.says("takes the jobs of jobs, later in group g")
    await queue.consumed()
    async with Producer(queue.cluster.bootstrap) as producer:
        await producer.send_and_wait("later", b"late")
    await queue.cluster.wait_until_consumed("later", "g", timeout=PATIENCE_S)
    assert [await each.ends(signal.SIGTERM) for each in workers] == [0, 0, 0]
    done = [line for each in workers for line in each.said.splitlines() if line.startswith(("jobs", "later"))]
    assert sorted(done) == ["jobs 0", "jobs 1", "jobs 2", "later late"]
    assert "operator" not in "".join(each.said for each in workers)
    assert [each.value for each in await queue.cluster.records("dlq.g")] == [b"2"]
    assert await own_configs(Admin(queue.cluster.bootstrap)) == DEFAULTS


async def test_a_drained_worker_waits_for_the_thread_that_a_job_has_started(queue, start):
    await queue.put(1)
    await (worker := start(queue.cluster, "leaves_thread")).says("takes the jobs")
    await queue.consumed()
    assert await worker.ends(signal.SIGTERM) == 0
    assert "jobs 0" in worker.said


async def test_the_retry_options_set_a_new_and_an_old_group_and_stay(queue, start):
    async def configs_after(*options):
        await (worker := start(queue.cluster, "plain", *options)).says("takes the jobs")
        assert await worker.ends(signal.SIGTERM) == 0
        return await own_configs(Admin(queue.cluster.bootstrap)), "now has" in worker.said

    first = DEFAULTS | {"share.delivery.count.limit": "3", "share.retry.backoff.ms": "0"}
    assert await configs_after("--attempts=3", "--backoff-ms=0") == (first, True)
    assert await configs_after("--attempts=3") == (first, False)
    assert await configs_after("--attempts=7") == (first | {"share.delivery.count.limit": "7"}, True)


async def test_attempts_that_the_brokers_refuse_get_one_line_and_change_nothing(queue, start):
    worker = start(queue.cluster, "plain", "--attempts=11", "--backoff-ms=5")
    assert await worker.ends() == 1
    (line,) = worker.said.splitlines()
    assert "cannot set share.delivery.count.limit=11" in line
    assert await own_configs(Admin(queue.cluster.bootstrap)) == {}


async def test_an_operators_configs_stay(queue, start):
    own = {
        "share.auto.offset.reset": "latest",
        "errors.deadletterqueue.topic.name": "dlq.all",
        "share.retry.backoff.ms": "0",
    }
    await queue.configure(own)
    await queue.put(1)
    await start(queue.cluster, "plain").says("created the dead-letter topic dlq.all")
    await queue.consumed()
    assert await queue.states() == [("skipped", 0)]
    assert await own_configs(Admin(queue.cluster.bootstrap)) == DEFAULTS | own


async def test_an_existing_group_gets_the_missing_configs_and_keeps_its_offsets(queue, start):
    await queue.configure({})
    await queue.put(1)
    async with queue.member() as consumer:
        consumer.acknowledge(*await polled(consumer, 1))
    await start(queue.cluster, "plain").says("takes the jobs")
    without_copies = {name: value for name, value in DEFAULTS.items() if "copy" not in name}
    assert await own_configs(Admin(queue.cluster.bootstrap)) == without_copies
    assert await queue.states() == [("accepted", 1)]


@pytest.mark.release
@pytest.mark.parametrize("takes_letters", [True, False])
async def test_a_topic_that_exists_gets_letters_only_if_it_takes_them(queue, start, takes_letters):
    """With the config, it is what a worker leaves that has died half-way."""
    await queue.cluster.create_topic(
        "dlq.g", configs={"errors.deadletterqueue.group.enable": str(takes_letters).lower()}
    )
    await (worker := start(queue.cluster, "plain")).says("takes the jobs")
    assert ("errors.deadletterqueue.topic.name" in await own_configs(Admin(queue.cluster.bootstrap))) == takes_letters
    assert ("rk config set errors.deadletterqueue.group.enable=true --topic dlq.g" in worker.said) != takes_letters


@pytest.mark.release
async def test_the_dead_letter_topic_has_a_legal_name_with_the_brokers_prefix():
    properties = {"errors.deadletterqueue.topic.name.prefix": "failed-"}
    async with Cluster(properties=properties) as cluster, Admin(cluster.bootstrap) as admin:
        await prepare(admin, "shop/mail 1", ["jobs"], {}, {})
        assert await admin.list_topics() == ["failed-shop-mail-1"]


@pytest.mark.release
async def test_without_rights_it_does_the_backlog_and_prints_commands_that_work(start, tmp_path):
    cluster = clusters.Cluster(tmp_path / "cluster", 1, {}, security=SECURE)
    try:
        cluster.start()
        await cluster.ready()
        await cluster.security.prepare()
        async with cluster.security.admin() as admin:
            await admin.create_topic("jobs")
            await admin.set_password("ann", "secret")
            await admin.set_password("admin", "secret")
            right = {"principal": "User:ann", "operation": AclOperation.READ}
            places = {AclResourceType.TOPIC: "jobs", AclResourceType.GROUP: "g"}
            await admin.create_acls([AclBinding(resource_type=at, resource_name=places[at], **right) for at in places])
        async with Producer(cluster.bootstrap, **cluster.security.options("admin", "secret")) as producer:
            await producer.send_and_wait("jobs", b"old")
        for user in ("ann", "admin"):
            (tmp_path / user).write_text(
                f"security.protocol=SASL_SSL\nssl.ca.location={cluster.security.authority}\nsasl.mechanism=SCRAM-SHA-512\n"
                f"sasl.username={user}\nsasl.password=secret\n"
            )
        assert await (worker := start(cluster, "plain", "--command-config=ann", "--attempts=3")).ends() == 1
        assert "cannot set share.delivery.count.limit=3 for the group g" in worker.said
        worker = start(cluster, "plain", "--command-config=ann")
        await worker.says("jobs old")
        assert await worker.ends(signal.SIGTERM) == 0
        for line in worker.said.splitlines():
            if line.startswith("rk:   rk "):
                login = ["--bootstrap-server", cluster.bootstrap, "--command-config", tmp_path / "admin"]
                await rk_async(*shlex.split(line)[2:], *login)
        assert await own_configs(cluster.security.admin()) == DEFAULTS | {"share.retry.backoff.ms": "3000"}

        # The library cannot read the configs either, and waits as if the group had no back-off.
        async with Producer(cluster.bootstrap, **cluster.security.options("admin", "secret")) as producer:
            await producer.send_and_wait("jobs", b"fails once")
        async with ShareConsumer(
            cluster.bootstrap, group_id="g", **cluster.security.options("ann", "secret")
        ) as consumer:
            consumer.subscribe(["jobs"])
            await asyncio.wait_for(
                consumer.run(lambda it: 1 / (it.delivery_count - 1) and consumer.drain()), PATIENCE_S
            )
    finally:
        cluster.close()


@pytest.mark.parametrize("first", [signal.SIGTERM, pytest.param(signal.SIGINT, marks=pytest.mark.release)])
async def test_a_signal_lets_the_running_job_finish(queue, start, tmp_path, first):
    await queue.put(2)
    await (worker := start(queue.cluster, "slow")).says("jobs 0")
    worker.process.send_signal(first)
    await worker.says("finishing the running jobs")
    (tmp_path / "finish").touch()
    assert (await worker.ends(), await queue.states()) == (0, [("accepted", 1), ("available", 0)])


@pytest.mark.parametrize("function", ["slow", pytest.param("stubborn", marks=pytest.mark.release)])
async def test_a_second_signal_ends_the_process(queue, start, function):
    await queue.put(1)
    await (worker := start(queue.cluster, function)).says("jobs 0")
    worker.process.send_signal(signal.SIGTERM)
    await worker.says("finishing the running jobs")
    assert await worker.ends(signal.SIGINT) == 130
    assert "accepts" not in queue.cluster.story()


@pytest.mark.release
async def test_a_drained_process_ends_although_a_job_cannot_be_stopped(queue, start):
    await queue.configure({"share.record.lock.duration.ms": "1000"})
    await queue.put(1)
    await (worker := start(queue.cluster, "stubborn", "--max-hold-ms=1")).says("jobs 0")
    assert (await worker.ends(signal.SIGTERM), await queue.states()) == (0, [("available", 1)])


@pytest.mark.release
@pytest.mark.parametrize(("given", "code"), [(0, 1), (7, 7)])
async def test_a_job_that_exits_is_a_failure(queue, start, given, code):
    async with Producer(queue.cluster.bootstrap) as producer:
        await producer.send_and_wait("jobs", b"%d" % given)
    assert (await start(queue.cluster, "exits").ends(), await queue.states()) == (code, [("available", 1)])


@pytest.mark.release
async def test_a_refusal_and_a_cluster_that_is_down_are_failures(queue, start):
    await queue.cluster.fail("ShareGroupHeartbeat", "GROUP_AUTHORIZATION_FAILED", times=None)
    assert await (worker := start(queue.cluster, "plain")).ends() == 1
    assert "GROUP_AUTHORIZATION_FAILED" in worker.said.splitlines()[-1]
    await queue.cluster.kill(1)
    assert await start(queue.cluster, "plain", "--timeout-ms=300").ends() == 1
    await (worker := start(queue.cluster, "plain", "--timeout-ms=600000")).says("no answer from")
    assert await worker.ends(signal.SIGTERM) == 0


@pytest.mark.parametrize(
    ("name", "text", "code", "reason"),
    [
        ("no_such_module:run", "", 1, "cannot import no_such_module: ModuleNotFoundError"),
        ("jobs_a:run", "x = (", 1, "SyntaxError"),
        ("jobs_b:run", "\nraise ValueError('two\\nlines')", 1, "jobs_b.py, line 2"),
        ("jobs_c:run", "raise SystemExit(0)", 1, "SystemExit"),
        ("jobs_d:run", "", 1, "has no attribute 'run'"),
        ("jobs_e:run", "run = 1", 1, "must be a function"),
        ("jobs_f:run", "def run(): pass", 1, "one argument"),
        ("jobs_g.py:run", "", 1, "leave out .py"),
        ("jobs_h", "", 2, "MODULE:FUNCTION"),
        (".jobs_i:run", "", 2, "MODULE:FUNCTION"),
    ],
)
def test_a_function_that_cannot_be_imported_gets_one_line(tmp_path, monkeypatch, capsys, name, text, code, reason):
    (tmp_path / f"{name[:6]}.py").write_text(text)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    assert main(["worker", name, "--topic=jobs", "--group=g"]) == code
    (line,) = capsys.readouterr().err.splitlines()
    assert reason in line
