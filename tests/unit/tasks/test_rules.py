"""The options `serial`, `unique` and `rate`, in an `InMemoryQueue`."""

from __future__ import annotations

from threading import get_ident

import pytest

from raftkafka.client.retry_later import headers_of_copy
from raftkafka.client.types import ShareRecord
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.job_keys import UNIQUE_HEADER
from raftkafka.tasks import Cancellation, InMemoryQueue, JobState, RetryLater, definition, in_memory, running, task
from raftkafka.tasks.registry import Registry
from raftkafka.tasks.rules import Rules


@pytest.fixture
def queue(monkeypatch):
    registry = Registry()
    for module in (definition, in_memory, running):
        monkeypatch.setattr(module, "REGISTRY", registry)
    with InMemoryQueue() as queue:
        yield queue


def noting(name="note", **options):
    notes = []

    def note(customer=1, *more):
        notes.append(customer)

    return task(note, name=name, **options), notes


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ({"serial": "other"}, "name a parameter"),
        ({"serial": "more"}, "name a parameter"),
        ({"serial": True}, "name a parameter"),
        ({"serial": "customer", "retries": 1}, "keeps its place"),
        ({"serial": "customer", "backoff": 1}, "keeps its place"),
        ({"serial": "customer", "cron": "* * * * *"}, "cannot be serial"),
        ({"rate": "10/s"}, "queue of its own"),
        ({"rate": 10, "queue": "q"}, "such as 10/s"),
        ({"rate": "0/s", "queue": "q"}, "such as 10/s"),
    ],
)
def test_wrong_options_are_refused(queue, options, text):
    with pytest.raises(ValueError, match=text):
        noting(**options)


def test_a_serial_key_is_a_str_or_an_int(queue):
    note, notes = noting(serial="customer")
    with pytest.raises(TypeError, match="str or an int, not list"):
        note.enqueue_many([(1,), ([1],)])
    note.enqueue_many([("a",), (), {"customer": 2}])
    queue.run()
    assert notes == ["a", 1, 2]


def test_a_serial_job_runs_in_the_tests_thread_and_cannot_leave_its_place(queue):
    @task(name="later", serial="own")
    def later(own):
        assert get_ident() == own
        raise RetryLater(1)

    later.enqueue(get_ident())
    with pytest.raises(ConfigurationError, match="keeps its place"):
        queue.run()


def test_unique_jobs_that_wait_together_run_once(queue):
    (note, notes), (other, others) = noting(), noting("other")
    once = note.using(unique="k")
    delayed, first, second = once.using(delay=60).enqueue(0), once.enqueue(1), once.enqueue(2)
    other.using(unique="k").enqueue(3)
    assert [each.args for each in queue.jobs] == [[1], [3]]
    assert (first.state(), first.cancel()) == (JobState.WAITING, Cancellation.UNKNOWN)
    queue.run()
    once.enqueue(4)
    queue.run(advance=60)
    assert (notes, others) == ([1, 4], [3])
    assert delayed.state() is second.state() is JobState.DONE


@pytest.mark.parametrize(
    ("source", "target", "serial", "is_kept"),
    [("tasks.q", "tasks.q", None, False), ("t", "u", None, False), ("t", "t", "key", False), ("t", "t", None, True)],
)
def test_a_copy_keeps_the_header_unique_only_where_no_keys_count(source, target, serial, is_kept):
    record = ShareRecord(source, 0, 0, 0, None, b"", Rules(serial, unique=b"k").headers(), 1)
    assert ((UNIQUE_HEADER, b"k") in headers_of_copy(record, target, "g")) == is_kept


def test_replaced_jobs_take_no_part_of_the_rate(queue):
    note, notes = noting(queue="q", rate="1/s")
    note.enqueue(0)
    first, *_ = note.using(unique="k").enqueue_many([(1,), (2,), (3,)])
    note.enqueue(4)
    queue.run()
    assert first.cancel() is Cancellation.UNKNOWN
    queue.run(advance=2)
    assert notes == [0, 1, 4]


def test_a_unique_job_has_no_result_and_needs_a_key(queue):
    with pytest.raises(ValueError, match="no result"):
        noting(result=True)[0].using(unique="k")
    with pytest.raises(ValueError, match="non-empty str"):
        noting("other")[0].using(unique=7)


def test_the_tasks_of_a_queue_share_its_rate(queue):
    (note, notes), (other, others) = noting(queue="q", rate="2/s"), noting("other", queue="q")
    note.enqueue_many([(1,), (2,), (3,)])
    other.enqueue(4)
    queue.run(advance=0.999)
    assert (notes, others) == ([1, 2], [])
    queue.run(advance=0.501)
    assert (notes, others) == ([1, 2, 3], [4])
    noting("third", queue="q", rate="3/s")
    with pytest.raises(ConfigurationError, match="note has 2/s and third has 3/s"):
        note.enqueue(5)
