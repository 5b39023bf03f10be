import json
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from importlib import import_module
from pathlib import Path

import django
import pytest
from django.core.exceptions import ImproperlyConfigured
from django.http import QueryDict
from django.test import override_settings

from raftkafka.django import Backend
from raftkafka.tasks import shared_producer

TOPIC, GROUP = "tasks.default", "tasks"
DAY = timedelta(days=1)


@pytest.fixture
def cluster(rk_cluster, monkeypatch, tmp_path_factory):
    cluster = rk_cluster(topics=[TOPIC])
    cluster.configure_group(GROUP, {"share.retry.backoff.ms": "0"})  # the test need not wait
    monkeypatch.setenv("RK_BOOTSTRAP_SERVER", cluster.bootstrap)
    monkeypatch.setenv("DJANGO_SETTINGS_MODULE", "settings")
    monkeypatch.setenv("SHOP_DATABASE", str(tmp_path_factory.getbasetemp() / "shop.sqlite3"))
    yield cluster
    shared_producer().stop()


@pytest.fixture
def tasks(cluster):
    django.setup()
    return import_module("shop.tasks")


@pytest.fixture
def work(cluster):
    command = [sys.executable, "-m", "raftkafka.cli.main", "worker", "raftkafka.django.worker"]

    def until_done(jobs, topic=TOPIC):
        cluster.records(topic, at_least=jobs, timeout=60)
        cluster.wait_until_consumed(topic, GROUP, timeout=60)

    with subprocess.Popen(command, cwd=Path(__file__).parent) as rk:
        yield until_done
        rk.terminate()
    assert rk.returncode == 0


def test_plain_and_async_tasks_run_in_the_worker(tasks, work, tmp_path):
    (tmp_path / "old").touch()
    tasks.write_receipt.enqueue(str(tmp_path / "new"), cents=1250)
    tasks.discard_receipt.using(queue_name="urgent").enqueue(str(tmp_path / "old"))
    work(1)
    work(1, "tasks.urgent")
    assert {each.name: each.read_text() for each in tmp_path.iterdir()} == {"new": "12.50"}


def test_a_task_runs_after_its_time(tasks, cluster, work, tmp_path):
    tasks.write_receipt.using(run_after=datetime.now(UTC) + DAY).enqueue(str(tmp_path / "later"), cents=1)
    tasks.write_receipt.enqueue(str(tmp_path / "now"), cents=1)
    work(1)
    assert [each.name for each in tmp_path.iterdir()] == ["now"]
    cluster.advance(DAY.total_seconds())
    work(2)
    assert (tmp_path / "later").exists()


def test_a_time_without_a_zone_is_in_the_projects_zone(tasks, cluster):
    with override_settings(USE_TZ=False, TIME_ZONE="Asia/Seoul"):
        tasks.write_receipt.using(run_after=datetime(2100, 1, 1, 9)).enqueue("never", cents=1)
    [waiting] = cluster.records(f"__schedule.{TOPIC}")
    assert int(dict(waiting.headers)["deliver-at-ms"]) == datetime(2100, 1, 1, tzinfo=UTC).timestamp() * 1000


def test_a_task_asks_for_a_later_attempt(tasks, cluster, work, tmp_path):
    result = tasks.print_receipt.enqueue(str(tmp_path / "printer"))
    work(1)
    (tmp_path / "printer").mkdir()
    cluster.advance(3600)
    work(1, f"__retry.{GROUP}.{TOPIC}")
    assert (tmp_path / "printer" / result.id).read_text() == "attempt 2"


def test_a_task_that_keeps_failing_gets_a_dead_letter(tasks, cluster, work, tmp_path):
    result = tasks.discard_receipt.enqueue(str(tmp_path / "missing"))
    work(1)
    assert [json.loads(each.value)["id"] for each in cluster.records("dlq.tasks")] == [result.id]


def test_get_result_has_the_value_or_the_error(tasks, work, tmp_path):
    added = tasks.total.using(queue_name="urgent").enqueue([1, 2])
    written = tasks.write_receipt.enqueue(str(tmp_path / "new"), cents=1)
    failed = tasks.discard_receipt.enqueue(str(tmp_path / "missing"))
    later = tasks.total.using(run_after=datetime.now(UTC) + DAY).enqueue([])
    work(1, "tasks.urgent")
    work(2)
    for each in (written, failed, later):
        each.refresh()
    assert (tasks.total.get_result(added.id).return_value, written.return_value) == (3, None)
    assert (failed.status, failed.errors[0].exception_class) == ("FAILED", FileNotFoundError)
    assert later.status == "READY"
    with pytest.raises(Exception, match="missing") as raised:
        tasks.total.get_result("missing")
    assert raised.typename == "TaskResultDoesNotExist"


def test_a_result_is_converted_to_json_as_by_djangos_own_backends(tasks, work):
    summary, distinct = tasks.summarize.enqueue(["pen", "pen"]), tasks.distinct.enqueue(["pen"])
    work(2)
    summary.refresh()
    distinct.refresh()
    assert summary.return_value == {"title": "<h1>2 items</h1>", "counts": {"pen": 2}}
    assert (distinct.status, distinct.errors[0].exception_class) == ("FAILED", TypeError)


def test_each_job_of_raftkafkas_own_tasks_gets_a_working_connection(tasks, work):
    stock = import_module("stock.tasks")
    jobs = stock.count.enqueue_many([()] * 10) + stock.acount.enqueue_many([()] * 10)
    assert [each.result(60) for each in jobs] == [7] * 20


def test_a_function_that_is_no_task_is_not_called(work, tmp_path):
    job = {"id": "1", "task": "os.mkdir", "args": [str(tmp_path / "made")], "kwargs": {}}
    shared_producer().send_and_wait(TOPIC, json.dumps(job).encode())
    work(1)
    assert not (tmp_path / "made").exists()


def test_a_receiver_that_fails_does_not_repeat_the_job(tasks, cluster, work, tmp_path):
    result = tasks.note_time.enqueue(str(tmp_path / "times"))
    work(1)
    assert (tmp_path / "times").read_text() == f"{result.enqueued_at}\n"
    assert cluster.records("dlq.tasks") == []


def test_arguments_that_do_not_fit_are_refused(tasks, cluster):
    with pytest.raises(TypeError, match=r"do not fit task shop\.tasks\.write_receipt: .* 'cents'"):
        tasks.write_receipt.enqueue("path")
    with pytest.raises(TypeError, match="too many positional arguments"):
        tasks.print_receipt.enqueue("context", "printer")
    assert cluster.records(TOPIC) == []


def test_form_data_is_refused_because_it_would_lose_values(tasks):
    with pytest.raises(TypeError, match="a value of type QueryDict"):
        tasks.discard_receipt.enqueue(QueryDict("item=book&item=pen"))


@pytest.mark.parametrize(
    ("settings", "text"),
    [
        ({"OPTIONS": {"bootstrap_servers": "a:1"}}, "RK_BOOTSTRAP_SERVER"),
        ({"QUEUES": ["a b"]}, "cannot name a queue"),
        ({"QUEUES": []}, "must list its QUEUES"),
    ],
)
def test_wrong_settings_are_refused(settings, text):
    with pytest.raises(ImproperlyConfigured, match=text):
        Backend("default", settings)
