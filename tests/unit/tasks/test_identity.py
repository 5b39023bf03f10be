"""A job runs only the function that it was enqueued for, in that application."""

from __future__ import annotations

import importlib
import json
import pickle
import sys
from functools import wraps

import pytest

from raftkafka.client import ShareRecord
from raftkafka.client.connection.address import parse_bootstrap
from raftkafka.model.errors import ConfigurationError
from raftkafka.tasks import InMemoryQueue, RetryLater, application, definition, running, task
from raftkafka.tasks.queues import check_known
from raftkafka.tasks.registry import Registry

TASKS = "from raftkafka.tasks import task\n@task\ndef ship(order): return order"


@pytest.fixture(autouse=True)
def registry(monkeypatch):
    monkeypatch.delenv(application.VARIABLE, raising=False)
    registry = Registry()
    for module in (definition, running):
        monkeypatch.setattr(module, "REGISTRY", registry)
    return registry


@pytest.fixture
def load(tmp_path, monkeypatch):
    """Writes the files, and imports the package `store` from the directory `root`."""

    def loaded(root, files):
        for name, text in (files | {f"{root}/store/__init__.py": "", f"{root}/store/jobs.py": TASKS}).items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)
        monkeypatch.syspath_prepend(tmp_path / root)
        return importlib.import_module("store.jobs")

    yield loaded
    application._project_of.cache_clear()
    for name in ("store", "store.jobs"):
        sys.modules.pop(name, None)


def run(name, *args, **fields):
    job = {"id": "1", "task": name, "args": args, "kwargs": {}, **fields}
    return running.run_job(ShareRecord("tasks.default", 0, 0, 0, None, json.dumps(job).encode(), (), 1))


def test_a_wrapper_without_a_name_of_its_own_is_refused():
    def send_invoice():
        pass

    with pytest.raises(ValueError, match="would name every task that this decorator or factory makes"):
        task(timed(send_invoice)).enqueue()
    assert task(timed(send_invoice), name="invoice")._entry.is_named
    assert task(wraps(send_invoice)(timed(send_invoice)))._entry.is_named


def test_the_only_task_that_a_factory_has_made_here_runs_but_is_not_sent_to_a_cluster():
    def make(table):
        def purge(table=table):
            return table

        return task(purge)

    with pytest.raises(ValueError, match="give the wrapper"):
        (purge := make("carts")).enqueue()
    assert run(purge.name) == "carts"


def timed(function):
    def wrapper(*args):
        return function(*args)

    return wrapper


@pytest.mark.parametrize("options", [{}, {"name": "export"}])
def test_of_two_tasks_from_one_factory_the_first_enqueues_nothing_and_no_worker_starts(registry, options):
    def make(kind):
        @task(**options)
        def export():
            return kind

        return export

    first = make("csv")
    registry.check()
    second = make("pdf")
    with pytest.raises(RetryLater):
        run(second.name)
    with InMemoryQueue() as queue:
        with pytest.raises(ValueError, match="several functions are defined as the task"):
            first.using(delay=1).enqueue()
        second.enqueue()
        assert len(queue.jobs) == 1
    with pytest.raises(ConfigurationError, match="give each its own"):
        registry.check()


def test_a_module_that_is_loaded_again_keeps_its_tasks(load, registry):
    old = (module := load("app", {})).ship
    importlib.reload(module)
    registry.check()
    with InMemoryQueue() as queue:
        old.enqueue(1)
        assert len(queue.jobs) == 1


@pytest.mark.parametrize(
    ("root", "files", "name"),
    [
        ("app/src", {"app/pyproject.toml": '[project]\nname = "My_Shop"'}, "my-shop"),
        ("app", {"app/pyproject.toml": '\ufeff[tool.poetry]\r\nname = "shop"'}, "shop"),
        ("app", {"app/pyproject.toml": "[tool.ruff]", "pyproject.toml": '[project]\nname = "all"'}, "all"),
        (
            "lib",
            {
                "lib/my_shop-1.dist-info/METADATA": "Name: My.Shop",
                "lib/my_shop-1.dist-info/RECORD": "store/jobs.py,,",
                "pyproject.toml": '[project]\nname = "around"',
            },
            "my-shop",
        ),
        ("app", {}, None),
    ],
)
def test_an_application_has_the_name_of_its_project(load, tmp_path, monkeypatch, root, files, name):
    load(root, files)
    assert application.application_of("store.jobs") == (name or str(tmp_path / root))
    monkeypatch.setenv(application.VARIABLE, "Given_Name")
    assert application.application_of("store.jobs") == "given-name"


def test_a_damaged_project_file_is_named(load):
    with pytest.raises(ConfigurationError, match=r"pyproject.toml.*set RK_APPLICATION"), InMemoryQueue():
        load("app", {"app/pyproject.toml": "[project"}).ship.enqueue(1)


def test_an_application_without_a_name_stays_on_its_machine():
    check_known("/app", parse_bootstrap("localhost:1,127.0.0.1:2"))
    check_known("shop", parse_bootstrap("kafka:1"))
    with pytest.raises(ConfigurationError, match="needs a name"):
        check_known("/app", parse_bootstrap("localhost:1,kafka:1"))


def test_the_job_of_another_application_waits_and_one_without_any_runs(load):
    load("app", {"app/pyproject.toml": '[project]\nname = "shop"'})
    assert run("store.jobs.ship", 7) == run("store.jobs.ship", 7, application="shop") == 7
    with pytest.raises(RetryLater) as raised:
        run("store.jobs.ship", 7, application="forum")
    assert "'shop', and not to 'forum'" in str(raised.value.__cause__)


@pytest.mark.parametrize("decorated", [False, True])
def test_a_job_with_a_newer_argument_waits_and_a_bug_does_not(decorated):
    def halve(number):
        return number / 2

    name = task(wraps(halve)(timed(halve)) if decorated else halve).name
    with pytest.raises(RetryLater):
        run(name, 1, "newer")
    with pytest.raises(TypeError, match="unsupported operand"):
        run(name, "text")


def test_a_misfit_counts_the_arguments_that_a_decorator_adds():
    def mail(context, to):
        pass

    name = task(wraps(mail)(lambda *args: mail("context", *args))).name
    with pytest.raises(RetryLater):
        run(name, "ada", "newer")


def test_a_long_name_makes_no_long_line(caplog):
    with pytest.raises(RetryLater):
        run("x" * 100_000, id="y" * 100_000)
    assert len(caplog.text) < 1_000


def test_a_task_is_pickled_with_its_options(load):
    ship = load("app", {}).ship
    assert pickle.loads(pickle.dumps(ship)) is ship
    with InMemoryQueue() as queue:
        pickle.loads(pickle.dumps(ship.using(delay=5).enqueue))(1)
        assert queue.jobs[0].delay.total_seconds() == 5
