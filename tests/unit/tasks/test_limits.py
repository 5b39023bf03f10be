"""Retries, timeouts, cron and many jobs at once, in an `InMemoryQueue`."""

from __future__ import annotations

import asyncio
import threading
from datetime import UTC, datetime, timedelta
from itertools import islice
from random import Random

import pytest

from raftkafka.tasks import InMemoryQueue, RejectRecord, RetryLater, current_job, definition, in_memory, running, task
from raftkafka.tasks.cron import Cron
from raftkafka.tasks.limits import limits_of
from raftkafka.tasks.registry import Registry


@pytest.fixture(autouse=True)
def own_registry(monkeypatch):
    registry = Registry()
    for module in (definition, in_memory, running):
        monkeypatch.setattr(module, "REGISTRY", registry)


@pytest.fixture
def queue():
    with InMemoryQueue() as queue:
        yield queue


def test_a_job_that_keeps_failing_has_its_retries_and_then_a_dead_letter(queue, caplog):
    attempts = []

    @task(retries=2, backoff=timedelta(minutes=1))
    def mail():
        attempts.append(current_job().attempt)
        raise OSError("no server")

    job = mail.enqueue()
    queue.run(advance=29.9)
    assert attempts == [1]
    with pytest.raises(RejectRecord, match="after 3 attempts: OSError: no server"):
        queue.run(advance=150.2)
    assert (attempts, caplog.text.count(job.id)) == ([1, 2, 3], 2)


@pytest.mark.parametrize("verdict", [RejectRecord("own"), RetryLater(1, attempts=1)])
def test_the_verdict_of_a_task_goes_before_its_retries(queue, verdict):
    @task(retries=9)
    def mail():
        raise verdict

    mail.enqueue()
    with pytest.raises(RejectRecord):
        queue.run()


def test_the_waits_double_up_to_an_hour_and_differ():
    limits, random = limits_of(None, 1_000, None), Random(1)
    for attempt, longest in ((1, 1_000), (2, 2_000), (3, 3_600), (99_999, 3_600)):
        waits = {limits.retry(attempt, random).delay for _ in range(20)}
        assert (len(waits), longest / 2 <= min(waits), max(waits) <= longest) == (20, True, True)
    assert limits.retry(1, random).attempts == 5
    assert limits_of(1, 86_400, None).retry(1, random).delay >= 43_200


@pytest.mark.parametrize("is_async", [False, True])
def test_a_hung_job_fails_at_its_timeout(queue, is_async):
    async def waits():
        await asyncio.Future()

    def blocks():
        may_end.wait()

    may_end = threading.Event()
    task(waits if is_async else blocks, timeout=0.01, retries=0).enqueue()
    with pytest.raises(RejectRecord, match=r"TimeoutError: the job has run for longer than its timeout of 0\.01 s"):
        queue.run()
    may_end.set()


async def test_many_jobs_are_enqueued_in_order_or_not_at_all(queue):
    @task
    def ship(order, express=False):
        pass

    with pytest.raises(TypeError, match="is not JSON"):
        ship.enqueue_many([(1,), (b"2",)])
    with pytest.raises(TypeError, match="must be a tuple or a dict, not str"):
        ship.enqueue_many(["ab"])
    assert (queue.jobs, ship.enqueue_many([])) == ([], [])
    jobs = await ship.using(delay=5).aenqueue_many(iter([(1, True), {"order": 2}]))
    assert [each[1:3] for each in queue.jobs] == [([1, True], {}), ([], {"order": 2})]
    assert len({each.id for each in jobs}) == 2


def test_each_tick_runs_once_across_daylight_saving():
    runs = []

    @task(name="report", cron="30 2 * * *", zone="Europe/Berlin")
    def report():
        runs.append(current_job().id.removeprefix("report@2030-"))

    for start, expected in (
        (datetime(2030, 3, 30, tzinfo=UTC), ["03-30T01:30:00Z", "03-31T01:00:00Z", "04-01T00:30:00Z"]),
        (datetime(2030, 10, 26, tzinfo=UTC), ["10-26T00:30:00Z", "10-27T00:30:00Z", "10-28T01:30:00Z"]),
    ):
        runs.clear()
        with InMemoryQueue(now=start) as queue:
            for _ in range(3 * 24 * 4):
                queue.run(advance=900)
        assert runs == expected


@pytest.mark.parametrize("day", [(3, 31), (10, 27)])
def test_a_time_with_seconds_is_due_once_on_the_day_of_a_change(day):
    midnight = int(datetime(2030, *day, tzinfo=UTC).timestamp())
    first, second = islice(Cron("20 30 2 * * *", "Europe/Berlin").ticks(after=midnight), 2)
    assert (first % 60, first - midnight < 7_200, second - midnight > 80_000) == (20, True, True)
    assert list(islice(Cron("*/25 * * * * *", None).ticks(after=midnight + 25), 2)) == [midnight + 50, midnight + 60]


@pytest.mark.parametrize("zone", ["Europe/Berlin", "Australia/Lord_Howe", "America/Santiago"])
@pytest.mark.parametrize("expression", ["30 2 * * *", "0,45 0-3 * * *", "*/40 * * * *", "15 * * * *"])
def test_the_ticks_do_not_depend_on_where_a_worker_resumes(expression, zone):
    cron = Cron(expression, zone)
    for month, day in ((3, 30), (4, 6), (9, 7), (10, 5), (10, 26)):
        ticks = list(islice(cron.ticks(after=int(datetime(2030, month, day, 12, tzinfo=UTC).timestamp())), 30))
        assert [next(cron.ticks(after=each)) for each in ticks[:-1]] == ticks[1:]


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"retries": -1}, "retries must be an int from 0"),
        ({"retries": True}, "retries must be an int"),
        ({"backoff": "5s"}, "backoff must be a timedelta"),
        ({"timeout": 0}, "timeout must be from"),
        ({"timeout": float("inf")}, "timeout must be a timedelta or a finite"),
        ({"cron": "61 * * * *"}, "is no cron expression: Bad minute"),
        ({"cron": 5}, "cron must be a str"),
        ({"cron": "* * * * *", "zone": "Mars/Olympus"}, "zone must name a time zone"),
        ({"zone": "UTC"}, "only to a task with cron"),
        ({"retry": 3}, "has no option 'retry'"),
    ],
)
def test_a_wrong_option_is_refused(options, text):
    def report():
        pass

    with pytest.raises((TypeError, ValueError), match=text):
        task(report, **options)


def test_a_periodic_task_takes_no_arguments():
    def report(day):
        pass

    with pytest.raises(TypeError, match="cron is called without arguments"):
        task(report, cron="* * * * *")
