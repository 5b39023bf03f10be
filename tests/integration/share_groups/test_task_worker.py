"""`rk worker MODULE` as a process, with the program of docs/guides/tasks.md."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys

import pytest

from raftkafka.client import Producer
from raftkafka.testing import BlockingCluster
from tests.integration.share_groups.task_programs import TOPIC, python, worker
from tests.support.nodes.security import SECURE
from tests.support.page_blocks import blocks
from tests.support.paths import ROOT
from tests.support.rk import script
from tests.support.waiting import PATIENCE_S

[SIGNUP] = [each.text for each in blocks(ROOT / "docs/guides/tasks.md") if each.language == "python"]
[ITS_TEST] = [each.text for each in blocks(ROOT / "docs/guides/testing.md") if "from signup " in each.text]
MAIL_SERVER = """
import contextlib, os, types

@contextlib.contextmanager
def SMTP(host, timeout):
    if not os.path.exists("server-is-up"):
        raise ConnectionRefusedError
    yield types.SimpleNamespace(sendmail=lambda sender, to, text: print("mail:", to, text, flush=True))
"""
"""It takes the place of smtplib."""
SHOP = """
from raftkafka.client import Producer
from raftkafka.tasks import RetryLater, client_settings, current_job, shared_producer, task

producer = shared_producer()

@task
def order(number):
    ship.enqueue(number)

@task(queue="shipping")
async def ship(number):
    async with Producer(**client_settings()) as own:
        await own.send_and_wait("shipped", b"%d" % number)
    print("shipped", number, "in attempt", current_job().attempt, flush=True)

def plain(record):
    if record.attempt == 1:
        raise RetryLater(0)
    producer.send_and_wait("shipped", record.value)
    print("passed on", record.value.decode(), flush=True)
"""


def test_the_guides_sign_up_sends_a_mail_with_retries_and_a_reminder(tmp_path):
    assert len(SIGNUP.splitlines()) <= 18
    (tmp_path / "signup.py").write_text(SIGNUP)
    (tmp_path / "smtplib.py").write_text(MAIL_SERVER)
    with BlockingCluster() as cluster:
        python(tmp_path, "-c", "import signup; signup.sign_up('ada')", RK_BOOTSTRAP_SERVER=cluster.bootstrap)
        with worker(tmp_path, "signup", "--bootstrap-server", cluster.bootstrap) as says:
            cluster.wait_until_consumed(TOPIC, "tasks", timeout=PATIENCE_S)
            (tmp_path / "server-is-up").touch()
            cluster.advance(600)
            says("mail: ada Welcome!")
            assert len(cluster.records(TOPIC)) == 1
            cluster.advance(86_400)
            assert says("mail: ada How do you like it?").count("mail:") == 2


def test_the_guides_test_passes_without_a_cluster(tmp_path):
    (tmp_path / "signup.py").write_text(SIGNUP)
    (tmp_path / "test_signup.py").write_text(ITS_TEST)
    python(tmp_path, "-m", "pytest", "-q", "test_signup.py")


def test_a_job_of_a_newer_release_waits_for_its_worker(tmp_path):
    (tmp_path / "shop.py").write_text(SHOP)
    (tmp_path / "old.py").write_text("from raftkafka.tasks import task\n@task\ndef nothing(): pass")
    with BlockingCluster(properties={"auto.create.topics.enable": "false"}) as cluster:
        cluster.create_topic("shipped")
        with worker(tmp_path, "old", "--bootstrap-server", cluster.bootstrap) as says:
            says("old takes the jobs of tasks.default in group tasks")
            python(tmp_path, "-c", "import shop; shop.order.enqueue(7)", RK_BOOTSTRAP_SERVER=cluster.bootstrap)
            says("has not imported a task named 'shop.order'")
        with worker(tmp_path, "shop", "--bootstrap-server", cluster.bootstrap) as says:
            cluster.advance(3_600)
            says("shipped 7 in attempt 1")
        assert cluster.records("dlq.tasks") == []


async def test_the_producers_of_a_job_log_in_as_its_worker(new_cluster, tmp_path):
    cluster = new_cluster(1, {}, security=SECURE)
    cluster.start()
    await cluster.ready()
    await cluster.security.prepare()
    async with cluster.security.admin() as admin:
        await admin.set_password("admin", "secret")
    async with Producer(cluster.bootstrap, **cluster.security.options("admin", "secret")) as producer:
        await producer.send_and_wait("orders", b"8")
    (tmp_path / "shop.py").write_text(SHOP)
    (tmp_path / "login").write_text(
        f"security.protocol=SASL_SSL\nssl.ca.location={cluster.security.authority}\nsasl.mechanism=SCRAM-SHA-512\n"
        f"sasl.username=admin\nsasl.password=secret\nbootstrap.servers={cluster.bootstrap}\n"
    )

    def work():
        python(tmp_path, "-c", "import shop; shop.order.using(delay=0).enqueue(7)", RK_COMMAND_CONFIG="login")
        with worker(tmp_path, "shop", "--command-config=login") as says:
            says("shipped 7")
        with worker(tmp_path, "shop:plain", "--topic=orders", "--group=g", "--command-config=login") as says:
            assert "RetryLater" not in says("passed on 8")

    await asyncio.to_thread(work)


RENDER = """
import multiprocessing
from concurrent.futures import ProcessPoolExecutor
from raftkafka.tasks import task

@task
def render(page):
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        pool.submit(publish.enqueue, (page, "done")).result()

@task
def publish(page):
    print("published", page, flush=True)
    raise LookupError("no site")
"""


def test_an_application_and_the_children_of_its_tasks_follow_the_profile(tmp_path, monkeypatch):
    (tmp_path / "site_.py").write_text(RENDER)
    with BlockingCluster() as cluster:
        subprocess.run([*script("rk"), "profile", "create", "p", "--bootstrap-server", cluster.bootstrap], check=True)
        python(tmp_path, "-c", "import site_; site_.render.enqueue(7)", RK_PROFILE="p")
        monkeypatch.setenv("RK_BOOTSTRAP_SERVER", "the-option-overrides.invalid:1")
        with worker(tmp_path, "site_", "--profile=p", "--attempts=2") as says:
            says("published (7, 'done')")
            [letter] = cluster.records("dlq.tasks", at_least=1, timeout=PATIENCE_S)
            job = f"{json.loads(letter.value)['id']} of site_.publish"
            says(f"(job {job}). This was its last attempt")
        listing = [*script("rk"), "group", "dead-letters", "tasks", "--profile=p"]
        assert job in subprocess.check_output(listing, text=True)


def test_a_second_application_gets_neither_the_queue_nor_its_jobs(tmp_path):
    for name in ("shop", "forum"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "site_.py").write_text(RENDER)
    with BlockingCluster() as cluster:
        python(tmp_path / "shop", "-c", "import site_; site_.publish.enqueue(7)", RK_BOOTSTRAP_SERVER=cluster.bootstrap)
        for command in (
            [sys.executable, "-c", "import site_; site_.publish.enqueue(8)"],
            [*script("rk"), "worker", "site_"],
        ):
            environment = os.environ | {"RK_BOOTSTRAP_SERVER": cluster.bootstrap}
            options = {"capture_output": True, "text": True, "timeout": PATIENCE_S}
            done = subprocess.run(command, cwd=tmp_path / "forum", env=environment, check=False, **options)
            assert f"tasks.default belongs to the application {str(tmp_path / 'shop')!r}" in done.stderr
            assert (done.returncode, done.stdout) == (1, "")
        assert len(cluster.records(TOPIC)) == 1


@pytest.mark.parametrize(
    ("arguments", "code", "text"),
    [
        (["json"], 2, "json defines no task"),
        (["shop.py"], 1, "leave out .py"),
        (["shop:order", "--topic=t", "--group=g"], 1, "shop:order is a task: run `rk worker shop`"),
        (["shop:plain", "--group=g"], 2, "Missing option '--topic'"),
        (["shop:plain", "--topic=t"], 2, "Missing option '--group'"),
    ],
)
def test_a_wrong_command_gets_one_message(tmp_path, arguments, code, text):
    (tmp_path / "shop.py").write_text(SHOP)
    with BlockingCluster() as cluster:
        command = [*script("rk"), "worker", *arguments, "--bootstrap-server", cluster.bootstrap]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False, timeout=PATIENCE_S)
    assert (done.returncode, text in done.stderr, "Traceback" in done.stderr) == (code, True, False), done.stderr
