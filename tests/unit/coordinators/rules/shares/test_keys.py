"""Serial and unique records, and the rate, of one share-partition."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.coordinators.rules.shares import keys, snapshot, uniques
from raftkafka.coordinators.rules.shares.spans import State
from raftkafka.model.errors import ErrorCode
from raftkafka.model.job_keys import keys_of
from raftkafka.model.rates import Rate, rate_in
from tests.unit.coordinators.rules.shares.delivery_queue import ACCEPT, REJECT, RELEASE, RENEW, RETURN, START, Queue

LOCK_S = 30


class KeyedQueue(Queue):
    """In `records`, a capital is a serial key, a small letter a unique key, and a dot a plain record."""

    def __init__(self, records: str = "", **configs) -> None:
        super().__init__(0, **configs)
        self.found = {}
        self.write(records)
        self.deliveries.obey_keys(self.settings, self.now, is_enabled=True)

    def write(self, records: str, *more) -> None:
        for each in records:
            header = ("serial", None) if each.isupper() else ("unique", each.encode())
            if each != ".":
                self.found[self.end] = keys_of(self.end, each.encode(), [header, *more])
            self.end += 1

    def take(self, member: str = "m", count: int = 100, **more) -> list[int]:
        deliveries, taken = self.deliveries, []
        while len(taken) < count and (wanted := deliveries.wanted(0, self.end, self.settings)):
            if deliveries.is_unread(wanted.start):
                deliveries.read_keys(range(wanted.start, min(self.end, wanted.start + 500)), self.found, self.settings)
                continue
            rows = self.fetch(member, count - len(taken), finishes_batches=False, **more)
            deliveries.note_acquired(self.last, self.end)
            taken += [offset for first, last, _ in rows for offset in range(first, last + 1)]
        return taken

    def end_with(self, kind: int, offset: int, member: str = "m") -> ErrorCode:
        return self.ack(member, (offset, offset, kind))

    def fail_over(self) -> None:
        super().fail_over()
        self.deliveries.held_below = self.deliveries.next_offset
        self.deliveries.obey_keys(self.settings, self.now, is_enabled=True)


@pytest.mark.parametrize("kind", [ACCEPT, REJECT])
def test_a_key_has_one_record_at_a_time_and_others_pass(kind):
    queue = KeyedQueue("AAB.AB", dead_letter_topic="letters")
    assert queue.take() == [0, 2, 3]
    queue.end_with(kind, 0)
    assert queue.take() == [1]


def test_a_failed_record_keeps_its_place_until_it_is_given_up():
    queue = KeyedQueue("AA", retry_backoff_ms=1_000, delivery_count_limit=2)
    queue.take()
    queue.end_with(RELEASE, 0)
    assert queue.take() == []
    queue.wait(1)
    assert queue.take() == [0]
    queue.end_with(RELEASE, 0)
    assert queue.take() == [1]


@pytest.mark.parametrize("is_crash", [True, False])
@pytest.mark.parametrize("reserves", [True, False])
def test_a_serial_record_keeps_its_lock_after_its_session(is_crash, reserves):
    queue = KeyedQueue("A.A")
    queue.take(reserves=reserves)
    queue.deliveries.release_all("m", queue.settings, queue.now, is_crash=is_crash)
    queue.wait(LOCK_S - 1)
    assert queue.take("other") == [1]
    queue.wait(1)
    assert queue.take("other") == [0]


def test_a_new_leader_holds_back_only_the_keys_that_may_be_running():
    queue = KeyedQueue("A.A")
    queue.take()
    queue.fail_over()
    queue.write("AB")
    queue.wait(LOCK_S - 1)
    assert queue.take("other") == [1, 4]
    queue.wait(1)
    assert queue.take("other") == [0]
    queue.end_with(ACCEPT, 0, "other")
    assert queue.take("other") == [2]


def test_a_delivery_and_a_renewal_must_be_stored():
    queue = KeyedQueue("A")
    queue.take()
    assert (version := queue.deliveries.version) > 0
    queue.end_with(RENEW, 0)
    assert queue.deliveries.version > version


@pytest.mark.parametrize("kind", [START, RENEW])
def test_no_work_is_confirmed_on_a_finished_record(kind):
    queue = KeyedQueue("AA")
    queue.take()
    queue.end_with(ACCEPT, 0)
    assert queue.end_with(kind, 0) is ErrorCode.INVALID_RECORD_STATE


def test_others_pass_a_backlog_that_takes_no_locks_and_two_ranges():
    queue = KeyedQueue("A" * 30_000 + "B")
    assert queue.take() == [0, 30_000]
    for _ in range(20):
        queue.write("A")
        assert queue.take() == []
    assert len(queue.deliveries.spans) == 4
    assert len(queue.stored()) < 100


def test_the_blocked_records_are_bounded(monkeypatch):
    monkeypatch.setattr(keys, "BLOCKED_MAX", 400)
    queue = KeyedQueue("A" * 1_000 + "B")
    assert queue.take() == [0]
    assert queue.deliveries.spans.count(State.BLOCKED) == 499


def test_the_gaps_are_bounded_and_the_keys_go_on_afterwards(monkeypatch):
    monkeypatch.setattr(keys, "SPANS_MAX", 20)
    queue, done = KeyedQueue("AB" * 100), []
    assert queue.take("stuck", 1) == [0]
    for _ in range(2):
        while taken := queue.take():
            assert len(queue.deliveries.spans) <= 22
            done += [each for each in taken if queue.end_with(ACCEPT, each) is ErrorCode.NONE]
        queue.end_with(ACCEPT, 0, "stuck")
    assert sorted(done) == list(range(1, 200))


def test_deleted_records_pass_their_key_on():
    queue = KeyedQueue("AAA.")
    queue.take()
    queue.deliveries.skip(range(2))
    assert queue.take() == []
    queue.end_with(ACCEPT, 0)
    assert queue.take() == [2]


def test_a_deleted_record_that_waits_for_its_letter_is_not_read():
    queue = KeyedQueue("A", dead_letter_topic="letters")
    queue.take()
    queue.end_with(REJECT, 0)
    queue.fail_over()
    queue.deliveries.skip(range(1))
    assert queue.deliveries.wanted(0, 1, queue.settings) is None


def test_without_the_config_all_records_are_delivered():
    queue = KeyedQueue("AAA")
    queue.take()
    queue.deliveries.obey_keys(queue.settings, queue.now, is_enabled=False)
    assert queue.take() == [1, 2]


@given(st.text("ABC.", max_size=30), st.randoms(use_true_random=False))
def test_each_key_finishes_in_order_whatever_happens(records, random):
    queue, held, done = KeyedQueue(partition_max_record_locks=3, delivery_count_limit=1_000), [], []
    for step in range(300):
        queue.write(records[step : step + 1])
        held += queue.take(count=random.randint(1, 3) if step < 60 else 9)
        serial = [records[each] for each in held if records[each] != "."]
        assert len(serial) == len(set(serial))
        kind = random.choice([ACCEPT, ACCEPT, RELEASE, RETURN, None]) if step < 60 else ACCEPT
        if kind is None:
            queue.fail_over()
            held = []
        elif held:
            offset = held.pop(step % len(held))
            assert queue.end_with(kind, offset) is ErrorCode.NONE
            done += [offset] * (kind == ACCEPT)
        else:
            queue.wait(LOCK_S)
    assert sorted(done) == list(range(len(records)))
    assert all((own := [each for each in done if records[each] == key]) == sorted(own) for key in "ABC")
    assert snapshot.summary(queue.stored()).unfinished == 0


# Unique records


def test_a_unique_record_waits_once_and_runs_again_after_its_start():
    queue = KeyedQueue("aaba")
    assert queue.take() == [0, 2]
    queue.write("aa")
    assert queue.take() == [4]
    assert queue.deliveries.spans.records == 3


def test_a_record_written_before_the_start_is_needless_even_if_it_is_read_later():
    queue = KeyedQueue("a")
    queue.deliveries.read_keys(range(1), queue.found, queue.settings)
    queue.write("a")
    assert queue.take() == [0]


@pytest.mark.parametrize(("since", "expected"), [(b"0", []), (b"1", [1]), (b"x", [1]), (b"9" * 5_000, [1])])
def test_a_late_record_counts_from_its_enqueue(since, expected):
    queue = KeyedQueue("a")
    queue.take()
    queue.write("a", ("unique-since", since))
    assert queue.take() == expected


def test_a_further_delivery_replaces_no_record():
    queue = KeyedQueue("a")
    queue.take()
    queue.end_with(RELEASE, 0)
    queue.write("a")
    assert queue.take() == [0, 1]


def test_an_inherited_record_replaces_no_other():
    queue = KeyedQueue("a")
    queue.take()
    queue.write("a")
    queue.fail_over()
    assert queue.take() == [0, 1]


def test_a_deleted_record_replaces_no_other():
    queue = KeyedQueue("a")
    queue.deliveries.read_keys(range(1), queue.found, queue.settings)
    queue.deliveries.skip(range(1))
    queue.write("a")
    assert queue.take() == [1]


def test_a_forgotten_key_runs_again(monkeypatch):
    monkeypatch.setattr(uniques, "REMEMBERED_MAX", 1)
    queue = KeyedQueue("ab")
    queue.take()
    queue.write("ab", ("unique-since", b"0"))
    assert queue.take() == [2]


# The rate


def rated(rate=Rate(2, 1.0)) -> Queue:  # noqa: B008 - a value
    queue = Queue(batch=10)
    queue.deliveries.obey_rate(rate, queue.now)
    return queue


def test_a_window_begins_when_the_records_leave():
    queue = rated()
    assert queue.fetch("m", 5) == [(0, 1, 1)]
    delivery = queue.last
    queue.now += 0.5
    queue.deliveries.note_left(delivery, queue.now)
    queue.wait(0.75)
    assert (queue.deliveries.wanted(0, 100, queue.settings), queue.fetch("m", 5)) == (None, [])
    queue.wait(0.25)
    assert queue.fetch("m", 5) == [(2, 3, 1)]


def test_a_retry_counts_and_a_delivery_that_is_taken_back_does_not():
    queue = rated()
    queue.fetch("m", 5)
    queue.deliveries.take_back(queue.last)
    assert queue.fetch("m", 5) == [(0, 1, 1)]
    queue.ack("m", (0, 1, RELEASE))
    assert queue.fetch("m", 5) == []


def test_a_new_leader_waits_for_one_window():
    queue = Queue()
    queue.deliveries.held_below = 1
    queue.deliveries.obey_rate(Rate(2, 1.0), queue.now)
    assert queue.fetch("m", 5) == []
    queue.wait(1)
    assert queue.fetch("m", 5) == [(0, 1, 1)]


@given(st.integers(1, 100_000), st.sampled_from("smhd"), st.integers(1, 8))
def test_the_parts_of_a_rate_stay_within_it(records, unit, partitions):
    rate = rate_in(f"{records}/{unit}")
    parts = [rate.part(each, partitions).spread() for each in range(partitions)]
    total = sum([each.records * round(rate.seconds / each.seconds) for each in parts])
    assert 0.9 * records <= total <= max(records, partitions)


@pytest.mark.parametrize("text", ["", "10", "0/s", "-1/s", "1.5/s", "10/x", "10/s\n", "9" * 10 + "/s"])
def test_other_texts_are_no_rate(text):
    assert rate_in(text) is None
