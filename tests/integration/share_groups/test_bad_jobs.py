"""A job that is malformed, nested too deep or too large gets a clear error or a dead letter, and stops no other."""

from __future__ import annotations

import json
import sys
from importlib import import_module

import pytest

from raftkafka.client import BlockingProducer
from raftkafka.model.errors import ApiError
from raftkafka.tasks import JobState
from raftkafka.tasks.registry import REGISTRY
from raftkafka.testing import BlockingCluster
from tests.integration.share_groups.task_programs import worker
from tests.support.rk_in_process import rk_in_process
from tests.support.waiting import PATIENCE_S

SHOP = """
from raftkafka.tasks import task

@task(queue="plain")
def plain(key, value):
    print("ran", key, len(value), flush=True)

@task(queue="serial", serial="key")
def serial(key, value):
    plain(key, value)

@task(queue="plain", retries=1, backoff=0)
def quote(key, value):
    raise ValueError(value)
"""
LARGE = 3 << 20
"""It fits a topic only compressed."""
TOO_DEEP = "found more than 100 levels of nesting"


@pytest.fixture
def cluster(monkeypatch):
    with BlockingCluster() as cluster:
        monkeypatch.setenv("RK_BOOTSTRAP_SERVER", cluster.bootstrap)
        monkeypatch.setenv("RK_APPLICATION", "shop")
        yield cluster


@pytest.fixture
def shop(cluster, tmp_path, monkeypatch):
    (tmp_path / "bad_shop.py").write_text(SHOP)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr(REGISTRY, "_entries", {})
    yield import_module("bad_shop")
    del sys.modules["bad_shop"]


def job(task, value, job_id="bad", more=""):
    """`value` is the text of the second argument."""
    return f'{{"id": "{job_id}", "task": "{task}", "args": ["k", {value}], "kwargs": {{}}{more}}}'.encode()


def nested(levels):
    return "[" * levels + "]" * levels


def no_jobs(task):
    """Each record's value, and the reason in its dead letter."""
    return [
        (None, "not JSON"),
        (b"\xff\xfe\xfd", "not JSON"),
        (job(task, "1")[:-1], "not JSON"),
        (b"x" * 1_048_000, "not JSON"),
        (b"x" * LARGE, "not JSON"),
        (b"[]", "it needs the strings id and task"),
        (b'{"id": "bad", "task": "%s"}' % task.encode(), "it needs the strings id and task"),
        (job(task, "1", more=', "tuples": [[]]'), "because of its tuples"),
        (job(task, "NaN"), "found the float nan"),
        (job(task, "-1e999"), "found the float -inf"),
        (job(task, "9" * 5_000), "4300 digits"),
        *[(job(task, nested(levels)), TOO_DEEP) for levels in (101, 30_000, 400_000)],
        (job(task, '{"a":' * 30_000 + "1" + "}" * 30_000), TOO_DEEP),
        (job(task, "1", more=f', "application": {nested(30_000)}'), TOO_DEEP),
    ]


def write(cluster, task, values):
    """As another producer, with the key of the jobs that follow. Returns the offsets."""
    headers = [("retry-for", b"\xff"), ("unique-since", b"x"), *([("serial", None)] if task.queue == "serial" else [])]
    with BlockingProducer(cluster.bootstrap, compression_type="gzip", max_request_size=2 * LARGE) as producer:
        topic = f"tasks.{task.queue}"
        return [producer.send_and_wait(topic, each, key=b"k", partition=0, headers=headers).offset for each in values]


def rk(line):
    done = rk_in_process(*line.split())
    assert (done.code, done.err) == (0, "")
    return done.out


def listed():
    """The table has the same jobs as the JSON, in short lines."""
    jobs = {each["id"]: each for each in json.loads(rk("jobs list --json"))["jobs"]}
    rows = rk("jobs list").splitlines()[1:]
    assert [each.split()[0] for each in rows] == list(jobs)
    assert max(map(len, rows)) < 400
    return jobs


@pytest.mark.parametrize("queue", ["plain", "serial"])
def test_enqueue_refuses_such_a_job_and_stores_the_next(cluster, shop, queue):
    task, endless = getattr(shop, queue), []
    endless.append(endless)
    for value, error, text in [
        ({1}, TypeError, f"argument 2 of task {task.name} is not JSON: found a value of type set"),
        (float("nan"), TypeError, "found the float nan"),
        (json.loads(nested(101)), TypeError, TOO_DEEP),
        (endless, TypeError, TOO_DEEP),
        ("x" * (1 << 20), ApiError, f"MESSAGE_TOO_LARGE: a job of task {task.name} exceeds"),
    ]:
        with pytest.raises(error, match=text):
            task.enqueue("k", value)
        with pytest.raises(error, match=text):
            task.using(delay=60).enqueue_many([("k", "good"), ("k", value)])
    good = task.enqueue("k", "x" * 1_048_000)
    assert (list(listed()), good.state()) == ([good.id], JobState.WAITING)


@pytest.mark.parametrize("options", [(), ("--processes=2",)], ids=["threads", "processes"])
@pytest.mark.parametrize("queue", ["plain", "serial"])
def test_the_bad_records_of_another_producer_get_dead_letters(cluster, shop, tmp_path, queue, options):
    task = getattr(shop, queue)
    first = task.enqueue("k", "1")
    values, reasons = zip(*no_jobs(task.name), strict=True)
    offsets = write(cluster, task, values)
    write(cluster, task, [job(task.name, f'"{"x" * LARGE}"', "large"), job(task.name, nested(100), "deep")])
    last = task.enqueue("k", "22")
    assert list(listed()) == [first.id, "large", "deep", last.id]

    with worker(tmp_path, "bad_shop", *options) as says:
        cluster.wait_until_consumed(f"tasks.{queue}", "tasks", timeout=PATIENCE_S)
        said = says("ran k 2\n")
    assert said.count("ran k") == 4
    assert max(map(len, said.splitlines())) < 1_000

    letters = {int(each.split()[2]): each for each in rk("group dead-letters tasks").splitlines()[1:]}
    assert sorted(letters) == offsets
    for offset, reason in zip(offsets, reasons, strict=True):
        assert reason in letters[offset]
    assert json.loads(rk("jobs list --json")) == {"jobs": []}
    for each in ("large", "deep", last.id):
        assert json.loads(rk(f"jobs show {each} --json"))["state"] == "done"
        assert len(rk(f"jobs show {each}")) < 3_000
    missing = rk_in_process("jobs", "show", "bad")
    assert (missing.code, "no queue has a job 'bad'" in missing.err) == (1, True)


@pytest.mark.parametrize("options", [(), ("--processes=2",)], ids=["threads", "processes"])
def test_jobs_that_fail_with_odd_texts_show_their_errors_and_attempts(cluster, shop, tmp_path, options):
    first = shop.plain.enqueue("k", "1")
    shop.serial.enqueue("k", "1")
    quoted = {"large": f'"{"x" * LARGE}"', "odd": r'"\ud800\u001b[2J"'}
    write(cluster, shop.plain, [job(shop.quote.name, value, name) for name, value in quoted.items()])
    write(cluster, shop.plain, [job("t" * 900_000, "1", "waits")])
    write(cluster, shop.serial, [job(r"\ud800", "1", "unknown")])
    shop.serial.enqueue("k", "22")
    with worker(tmp_path, "bad_shop", "--attempts=2", "--backoff-ms=0", *options) as says:
        cluster.records("dlq.tasks", at_least=3, timeout=PATIENCE_S)
        cluster.wait_until_consumed("tasks.plain", "tasks", timeout=PATIENCE_S)
        says("ran k 2\n")
    jobs = listed()
    waits = jobs.pop("waits")
    assert (first.state(), waits["state"], waits["attempts"] > 0) == (JobState.DONE, "retrying", True)
    assert {name: (each["state"], each["attempts"]) for name, each in jobs.items()} == dict.fromkeys(
        ("large", "odd", "unknown"), ("dead", 2)
    )
    assert "ValueError: xxx" in jobs["large"]["error"]
    assert jobs["unknown"]["error"].startswith("LookupError: this worker has not imported a task named")
    assert r"'\ud800\x1b[2J'" in rk("jobs show odd")
    assert "attempts   2" in rk("jobs show unknown")
