"""Tasks, from their definition to their run in an `InMemoryQueue`."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
import threading
from collections import OrderedDict
from datetime import datetime, timedelta
from decimal import Decimal
from http import HTTPMethod, HTTPStatus

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.client import ApiError, ShareRecord
from raftkafka.client.jobs.calls import Call, call_in
from raftkafka.tasks import InMemoryQueue, RejectRecord, RetryLater, WaitingJob, current_job, in_memory, task
from raftkafka.tasks.registry import REGISTRY
from raftkafka.tasks.running import run_job
from tests.support.example_counts import examples

HOUR = timedelta(hours=1)
calls = []


@task
def note(*args, **kwargs):
    calls.append((args, kwargs))


@task(name="notes.async", queue="other")
async def note_async(text):
    await asyncio.sleep(0)
    calls.append((text, current_job()))


@task
def flaky(failures):
    calls.append(current_job())
    if current_job().attempt <= failures:
        raise RetryLater(HOUR, attempts=3) from OSError("down")


@task
def chain(left):
    calls.append(left)
    if left:
        chain.using(delay=HOUR).enqueue(left - 1)


@pytest.fixture
def queue():
    calls.clear()
    with InMemoryQueue() as queue:
        yield queue


def test_a_job_runs_only_when_asked_and_gets_its_arguments(queue):
    enqueued = note.enqueue((1, 2.5), None, self={"ü": [True]})
    assert (enqueued.topic, calls) == ("tasks.default", [])
    assert queue.jobs == [WaitingJob(note.name, [(1, 2.5), None], {"self": {"ü": [True]}}, timedelta(0))]
    queue.run()
    assert (calls, queue.jobs) == ([(((1, 2.5), None), {"self": {"ü": [True]}})], [])


def test_a_direct_call_is_no_job(queue):
    note(1)
    assert (calls, queue.jobs, note.__name__) == ([((1,), {})], [], "note")
    with pytest.raises(LookupError, match="no job is running"):
        flaky(0)


def test_plain_code_enqueues_and_runs_an_async_task(queue):
    enqueued = note_async.enqueue("a")
    queue.run()
    assert (enqueued.topic, calls) == ("tasks.other", [("a", (enqueued.id, "notes.async", 1))])


async def test_async_code_enqueues_and_runs_both_kinds(queue):
    await note.aenqueue(1)
    enqueued = await note_async.using(delay=1).aenqueue("a")
    await queue.arun(advance=1)
    assert calls == [((1,), {}), ("a", (enqueued.id, "notes.async", 1))]


def test_another_thread_enqueues_in_the_same_queue(queue):
    (thread := threading.Thread(target=note.enqueue)).start()
    thread.join()
    assert len(queue.jobs) == 1


def test_jobs_run_by_their_due_times_and_not_before(queue):
    note.using(at=queue.now + 2 * HOUR).enqueue("at")
    note.using(delay=3600).enqueue("delay")
    note.enqueue("now")
    queue.run(advance=3599.999)
    assert [args for args, _ in calls] == [("now",)]
    queue.run(advance=2 * HOUR)
    assert [args for args, _ in calls] == [("now",), ("delay",), ("at",)]
    with pytest.raises(ValueError, match="cannot go back"):
        queue.run(advance=-1)


def test_the_delay_of_a_job_counts_from_the_job_that_enqueues_it(queue):
    chain.enqueue(5)
    queue.run(advance=2.5 * HOUR)
    assert (calls, [each.delay for each in queue.jobs]) == ([5, 4, 3], [HOUR / 2])


def test_endless_jobs_fail_the_test(queue, monkeypatch):
    monkeypatch.setattr(in_memory, "JOBS_MAX", 3)
    chain.enqueue(-1)
    with pytest.raises(RuntimeError, match="still has due jobs"):
        queue.run(advance=10 * HOUR)


def test_a_retry_keeps_the_id_and_counts_the_attempt(queue):
    enqueued = flaky.enqueue(2)
    queue.run(advance=2 * HOUR)
    assert (calls, queue.jobs) == ([(enqueued.id, flaky.name, attempt) for attempt in (1, 2, 3)], [])


def test_the_failure_of_a_job_reaches_the_test(queue):
    flaky.enqueue(3)
    with pytest.raises(RejectRecord, match="after 3 attempts: OSError: down"):
        queue.run(advance=9 * HOUR)
    flaky.enqueue("no number")
    with pytest.raises(TypeError, match="not supported"):
        queue.run()


def circle():
    (items := []).append(items)
    return items


@pytest.mark.parametrize(
    ("value", "found"),
    [
        (datetime(2030, 1, 1), "a value of type datetime"),
        ([{"price": Decimal(1)}], "a value of type Decimal"),
        (b"", "a value of type bytes"),
        ({1}, "a value of type set"),
        ({1: 2}, "a key of type int"),
        (float("nan"), "the float nan"),
        (OrderedDict(), "a value of type OrderedDict"),
        ([HTTPMethod.GET], "a value of type HTTPMethod"),
        ({HTTPMethod.GET: 1}, "a key of type HTTPMethod"),
        (HTTPStatus.OK, "a value of type HTTPStatus"),
        (WaitingJob("", [], {}, 0), "a value of type WaitingJob"),
        (circle(), "more than 100 levels"),
        ([10**4300], "an int of more than 4300 digits"),
    ],
)
def test_an_argument_that_is_not_json_is_refused(queue, value, found):
    with pytest.raises(TypeError, match=f"argument 2 of task .*note is not JSON: found {found}"):
        note.enqueue(0, value)
    with pytest.raises(TypeError, match="argument 'named' of task"):
        note.enqueue(named=value)
    assert not queue.jobs


TEXTS = st.text(st.characters() | st.sampled_from("\ud83d\ude00"), max_size=4)
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | TEXTS,
    lambda inner: st.lists(inner) | st.lists(inner).map(tuple) | st.dictionaries(TEXTS, inner),
    max_leaves=8,
)


@settings(max_examples=examples(300))
@given(st.lists(VALUES, max_size=3), st.dictionaries(TEXTS, VALUES, max_size=3))
def test_arguments_arrive_equal_in_value_and_type(args, kwargs):
    arrived = call_in(Call("1", "t", args, kwargs).encoded())
    assert repr((arrived.args, arrived.kwargs)) == repr((args, kwargs))


def test_text_takes_its_bytes_in_utf_8_and_a_larger_job_is_refused(queue):
    note.enqueue("가" * 300_000)
    doubled = ["x" * 1_000]
    for _ in range(60):
        doubled = [doubled, doubled]
    for value in ("가" * 400_000, doubled):
        with pytest.raises(ApiError, match="MESSAGE_TOO_LARGE: a job of task"):
            note.enqueue(value)
    assert len(queue.jobs) == 1


@task(serial="key")
def by_key(key):
    pass


def test_a_key_that_makes_one_job_too_large_keeps_all_of_them_out(queue):
    with pytest.raises(ApiError, match="MESSAGE_TOO_LARGE: a job of task"):
        by_key.enqueue_many([("a",), ("k" * 600_000,)])
    assert not queue.jobs


@task
def first_of_none():
    next(iter([]))


@task
async def in_a_group():
    async def step():
        flaky(1)

    async with asyncio.TaskGroup() as group:
        group.create_task(step())


async def test_an_async_test_gets_a_stop_iteration_and_a_retry_from_a_task_group(queue):
    first_of_none.enqueue()
    with pytest.raises(RuntimeError, match="StopIteration"):
        await queue.arun()
    in_a_group.enqueue()
    await queue.arun(advance=HOUR)
    assert [each.attempt for each in calls] == [1, 2]


def test_wrong_calls_are_refused(queue):
    with pytest.raises(TypeError, match=r"do not fit task .*flaky: missing a required argument: 'failures'"):
        flaky.enqueue()
    with pytest.raises(ValueError, match="no time zone"):
        note.using(at=datetime(2030, 1, 1))
    assert not queue.jobs


def generator():
    yield


def plain():
    pass


@pytest.mark.parametrize(
    ("function", "options", "text"),
    [
        ("mails", {}, "Pass options by keyword"),
        (lambda: None, {}, "must be a function"),
        (generator, {}, "must not yield"),
        (plain, {"name": ""}, "non-empty str"),
        (plain, {"name": "notes.async"}, "cannot both be the task 'notes.async'"),
        (plain, {"queue": "a b"}, "cannot name a queue"),
        (plain, {"queue": ""}, "cannot name a queue"),
        (plain, {"queue": None}, "must be a str"),
    ],
)
def test_a_wrong_definition_is_refused(function, options, text):
    with pytest.raises((TypeError, ValueError), match=text):
        task(function, **options)


def record_of(value, attempt=1):
    return ShareRecord("tasks.default", 0, 0, 0, None, value, (), attempt)


@pytest.mark.parametrize(
    "value",
    [
        None,
        b"\xff",
        b"[]",
        b"[" * 100_000,
        b'{"id": "1", "task": [], "args": [], "kwargs": {}}',
        b'{"id": "1", "task": "t", "args": [], "kwargs": {}, "tuples": 1}',
    ],
    ids=range(6),
)
def test_a_record_that_is_no_job_is_rejected(value):
    with pytest.raises(RejectRecord, match="no job of a task"):
        run_job(record_of(value))


@pytest.mark.parametrize("wrap", [lambda inner: [inner], lambda inner: {"[": inner}], ids=["list", "dict"])
def test_a_worker_takes_the_same_depth_as_enqueue(wrap):
    value = 0.5
    for _ in range(100):
        value = wrap(value)
    encoded = Call("1", "t", [value], {"also": value}).encoded()
    assert call_in(encoded)[2:4] == ([value], {"also": value})
    with pytest.raises(RejectRecord, match="more than 100 levels"):
        call_in(encoded.replace(b"0.5", b"[]", 1))


def test_an_unknown_task_is_not_imported_and_waits_for_a_day(tmp_path):
    job = {"id": "1", "task": "os.mkdir", "args": [str(tmp_path / "made")], "kwargs": {}, "newer": "field"}
    waits = []
    while True:
        with pytest.raises(RetryLater) as raised:
            run_job(record_of(json.dumps(job).encode(), len(waits) + 1))
        if len(waits) + 1 == raised.value.attempts:
            break
        waits.append(raised.value.delay)
    assert (waits[:2], max(waits), sum(waits) // 3600) == ([5, 10], 3600, 24)
    assert not (tmp_path / "made").exists()


@pytest.mark.long
@pytest.mark.parametrize("arguments", [["shop.py"], ["-m", "shop"]])
def test_a_script_names_its_tasks_as_a_worker_does(tmp_path, arguments):
    (tmp_path / "shop.py").write_text("from raftkafka.tasks import task\n@task\ndef ship(): pass\nprint(ship.name)")
    assert subprocess.check_output([sys.executable, *arguments], cwd=tmp_path, text=True) == "shop.ship\n"


TYPED = """
from raftkafka.tasks import task

@task
def ship(order: int) -> None: ...

@task(queue="mails")
async def mail(to: str) -> None: ...

async def main() -> None:
    ship.using(delay=5).enqueue(7)
    await mail.aenqueue(to="ada")
    ship.using(delay=5).enqueue("7")  # type: ignore[arg-type]
    await mail.aenqueue()  # type: ignore[call-arg]
"""


@pytest.mark.long
def test_a_type_checker_sees_the_parameters_of_a_task(tmp_path):
    command = [sys.executable, "-m", "mypy", "--strict", "--follow-imports=silent", "--config-file=", "-c", TYPED]
    checked = subprocess.run([*command, f"--cache-dir={tmp_path}"], capture_output=True, text=True, check=False)
    assert checked.returncode == 0, checked.stdout + checked.stderr


@pytest.mark.parametrize("options", [{}, {"serial": "customer"}, {"cron": "0 0 1 1 *"}])
def test_a_task_may_name_a_type_that_only_type_checkers_import(options, monkeypatch):
    monkeypatch.setattr(REGISTRY, "add", lambda entry: None)
    module = {"__name__": __name__}
    exec(compile("def bill(customer: Absent = 1) -> Later: ...", "bills.py", "exec", dont_inherit=True), module)
    bill = task(name="bill", **options)(module["bill"])
    with InMemoryQueue(), pytest.raises(TypeError, match="do not fit task bill"):
        bill.enqueue(1, 2)
