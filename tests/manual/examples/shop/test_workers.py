"""The shop as in production: a cluster, and workers that run jobs in processes."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from django.db import connection
from shop import orders, tasks

from raftkafka.tasks import JobFailedError

ADA = "ada@example.com"
RK = [sys.executable, "-m", "raftkafka.cli.main"]
PATIENCE_S = 60


@pytest.fixture
def cluster(rk_cluster, transactional_db, partner, settings, monkeypatch):
    cluster = rk_cluster()
    monkeypatch.setenv("RK_BOOTSTRAP_SERVER", cluster.bootstrap)
    monkeypatch.setenv("SHOP_DATABASE", connection.settings_dict["NAME"])
    monkeypatch.setenv("SHOP_PARTNER_URL", settings.PARTNER_URL)
    return cluster


@pytest.fixture
def start_worker(cluster):
    workers = []

    def start():
        command = [*RK, "worker", "raftkafka.django.worker", "--processes=2"]
        workers.append(subprocess.Popen(command, cwd=Path(__file__).parent))
        return workers[-1]

    yield start
    assert [drain(each) for each in workers] == [0] * len(workers)


def drain(worker):
    if worker.poll() is None:
        worker.terminate()
    return worker.wait(PATIENCE_S)


def recipients(capfd):
    """A worker prints its mails."""
    return re.findall(r"^To: (\S+)", capfd.readouterr().out, re.MULTILINE)


def listed_jobs():
    listed = subprocess.check_output([*RK, "jobs", "list", "--json"])
    return [(each["state"], each["task"].removeprefix("shop.tasks.")) for each in json.loads(listed)["jobs"]]


def test_a_paid_order_is_synced_in_order_and_shipped_without_a_reminder(cluster, start_worker, partner):
    order = orders.place(ADA, 1250)
    orders.pay(order)
    start_worker()
    calls = [partner.calls.get(timeout=PATIENCE_S) for _ in range(3)]
    calls.remove(("/parcels", order.pk))
    assert calls == [("/customers", [ADA, "ordered"]), ("/customers", [ADA, "paid"])]
    assert tasks.send_mail.job(order.reminder_id).state() == "cancelled"


def test_a_view_gets_the_result_or_the_error(start_worker):
    start_worker()
    assert orders.suggest_basket([700, 400, 350, 200], voucher=1000) == (400, 350, 200)
    with pytest.raises(JobFailedError, match="ValueError"):
        orders.suggest_basket([700], voucher=-1)
    assert listed_jobs() == [("dead", "fullest_basket")]


def test_a_login_code_passes_a_newsletter(cluster, start_worker, capfd):
    orders.announce([f"{number}@example.com" for number in range(5_000)], "Sale")
    tasks.send_login_code.enqueue(ADA, 1234)
    worker = start_worker()
    cluster.wait_until_consumed("tasks.urgent", "tasks", timeout=PATIENCE_S)
    drain(worker)
    assert recipients(capfd).index(ADA) < 1_000


def test_a_deploy_lets_a_long_job_finish_and_runs_each_job_once(cluster, start_worker, partner, capfd):
    partner.may_respond.clear()
    export = tasks.export_orders.enqueue()
    old = start_worker()
    assert partner.calls.get(timeout=PATIENCE_S) == ("/exports", [])
    assert listed_jobs() == [("running", "export_orders")]

    customers = [f"{number}@example.com" for number in range(300)]
    orders.announce(customers, "Sale")
    old.terminate()
    start_worker()
    partner.may_respond.set()
    assert old.wait(PATIENCE_S) == 0
    cluster.wait_until_consumed("tasks.default", "tasks", timeout=PATIENCE_S)
    assert sorted(recipients(capfd)) == sorted(customers)
    assert (export.state(), partner.calls.qsize()) == ("done", 0)
