"""The records of one share-partition: locks, acknowledgements, limits and back-off."""

from __future__ import annotations

from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.acknowledgements import check_form
from raftkafka.coordinators.rules.shares.delivery import DELIVERY_SPANS_MAX
from raftkafka.coordinators.rules.shares.portions import Pace
from raftkafka.coordinators.rules.shares.spans import State
from raftkafka.model.api.share_fetch import TYPES_MAX, AcknowledgementBatch, Caution
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from tests.support.example_counts import examples
from tests.unit.coordinators.rules.shares.delivery_queue import ACCEPT, REJECT, RELEASE, RENEW, RETURN, START, Queue


def test_a_fetch_finishes_its_batch_unless_it_has_a_record_limit():
    queue = Queue(batch=10)
    assert queue.fetch("a", 3) == [(0, 9, 1)]
    assert queue.fetch("b", 3, finishes_batches=False) == [(10, 12, 1)]


@pytest.mark.parametrize(
    ("batch", "asked", "given_"), [(2, 1, 1), (1_000, 10, 10), (2_000, 500, 2_000), (9_000, 500, 500)]
)
def test_a_fetch_does_not_finish_a_batch_that_is_far_larger_than_it_has_asked_for(batch, asked, given_):
    assert Queue(10**6, batch=batch).fetch("a", asked) == [(0, given_ - 1, 1)]


@pytest.mark.parametrize(("seconds", "asked", "given_"), [(0.01, 500, 2_496), (1, 500, 500), (0.01, 100, 100)])
def test_a_default_fetch_of_instant_jobs_gets_more_of_a_large_batch(seconds, asked, given_):
    (pace := Pace()).note(500, 0, seconds)
    assert Queue(10**6, batch=9_000).fetch("a", asked, is_bulk=pace.is_bulk(asked)) == [(0, given_ - 1, 1)]


@pytest.mark.parametrize(
    ("member", "batches", "code"),
    [
        ("b", [(0, 1, ACCEPT)], ErrorCode.INVALID_RECORD_STATE),
        ("a", [(0, 1, ACCEPT), (4, 5, ACCEPT)], ErrorCode.INVALID_RECORD_STATE),
        ("a", [(0, 2, ACCEPT), (2, 3, REJECT)], ErrorCode.INVALID_RECORD_STATE),
        ("a", [(0, 2, ACCEPT), (1, 3, ACCEPT)], ErrorCode.INVALID_REQUEST),
        ("a", [(0, 0, ACCEPT), (9, 10, ACCEPT)], ErrorCode.INVALID_REQUEST),
        ("a", [(2, 1, ACCEPT)], ErrorCode.INVALID_REQUEST),
        ("a", [(0, 2, ACCEPT, ACCEPT)], ErrorCode.INVALID_REQUEST),
        ("a", [(0, 2)], ErrorCode.INVALID_REQUEST),
        ("a", [(0, 2, 7)], ErrorCode.INVALID_REQUEST),
    ],
)
def test_refused_acknowledgements_change_nothing(member, batches, code):
    queue = Queue()
    queue.fetch("a", 5)
    queue.fetch("b", 5)
    before = queue.states()
    assert queue.ack(member, *batches) is code
    assert (queue.states(), queue.deliveries.version) == (before, 0)


def test_one_request_acknowledges_parts_of_several_deliveries():
    queue = Queue()
    for member in "aaba":
        queue.fetch(member, 3)
    batches = (1, 1, ACCEPT), (2, 4, RELEASE, ACCEPT, ACCEPT), (10, 10, REJECT)
    assert queue.ack("a", *batches[:2], (5, 6, ACCEPT)) is ErrorCode.INVALID_RECORD_STATE
    assert queue.ack("a", *batches) is ErrorCode.NONE
    held = dict.fromkeys((0, 5, 6, 7, 8, 9, 11), (State.ACQUIRED, 1))
    assert queue.states() == held | {2: (State.AVAILABLE, 1)}
    assert queue.ack("a", (0, 0, ACCEPT), (3, 3, ACCEPT)) is ErrorCode.INVALID_RECORD_STATE


def test_a_range_with_too_many_types_is_refused():
    row = AcknowledgementBatch(first_offset=0, last_offset=TYPES_MAX, acknowledge_types=bytes(TYPES_MAX + 1))
    with pytest.raises(ApiError, match="at most"):
        check_form([row], may_renew=True)


def test_scattered_records_come_in_several_deliveries():
    count = DELIVERY_SPANS_MAX + 1
    queue = Queue(2 * count)
    queue.fetch("a", 2 * count)
    queue.ack("a", (0, 2 * count - 1, *(RELEASE, ACCEPT) * count))
    assert [len(queue.fetch("b", count)) for _ in range(2)] == [DELIVERY_SPANS_MAX, 1]


def test_a_renewed_lock_lasts_longer_and_stores_nothing():
    queue = Queue(2)
    queue.fetch("a", 2)
    queue.wait(20)
    assert (queue.ack("a", (1, 1, RENEW)), queue.deliveries.version) == (ErrorCode.NONE, 0)
    queue.wait(20)
    assert queue.fetch("b", 2) == [(0, 0, 2)]
    queue.settings = replace(queue.settings, renew_acknowledge_enable=False)
    assert queue.ack("a", (1, 1, RENEW)) is ErrorCode.INVALID_RECORD_STATE


def test_one_held_record_does_not_stop_the_partition():
    queue = Queue(10_000, partition_max_record_locks=100)
    queue.fetch("slow", 1)
    while taken := queue.fetch("fast", 500):
        assert queue.ack("fast", (*taken[0][:2], ACCEPT)) is ErrorCode.NONE
    assert (queue.deliveries.next_offset, queue.deliveries.start_offset, len(queue.deliveries.spans)) == (10_000, 0, 1)
    assert snapshot.lag(queue.stored(), 0, 10_005) == 6
    assert snapshot.lag(queue.stored(), 1, 10_005) == 5


def test_the_back_off_doubles_up_to_its_limit():
    queue = Queue(1, retry_backoff_ms=1_000, retry_backoff_max_ms=3_000)
    queue.fetch("a", 1)
    for count, wait_s in enumerate((1, 2, 3, 3), start=2):
        queue.ack("a", (0, 0, RELEASE))
        queue.wait(wait_s - 0.125)
        assert not queue.fetch("a", 1)
        queue.wait(0.125)
        assert queue.fetch("a", 1) == [(0, 0, count)]


@pytest.mark.parametrize(
    ("limit", "expected"),
    [(2, [8, *[1] * 8]), (3, [8, 8, *[1] * 8]), (5, [8, 8, 8, *[1] * 9]), (6, [8, 8, 8, *[1] * 10])],
)
def test_a_record_that_crashes_its_workers_takes_no_neighbour_with_it(limit, expected):
    queue, sizes = Queue(8, dead_letter_topic="dlq.t", delivery_count_limit=limit), []
    while taken := queue.fetch("a", 100):
        ((first, last, _),) = taken
        sizes.append(last - first + 1)
        if first <= 1 <= last:
            queue.crash("a")
            queue.fail_over()
        else:
            queue.ack("a", (first, last, ACCEPT))
    assert (sizes, queue.states()) == (expected, {1: (State.EXHAUSTED, limit)})


def test_released_records_come_in_halves_and_are_no_suspects():
    queue, sizes = Queue(8), []
    while taken := queue.fetch("a", 100):
        ((first, last, _),) = taken
        sizes.append(last - first + 1)
        assert queue.last.acquired[0].caution is Caution.NONE
        queue.ack("a", (first, last, RELEASE if first <= 1 <= last else ACCEPT))
    assert sizes == [8, 8, 8, 4, 1, 1, 1, 1, 4]


def test_a_suspect_does_not_join_the_records_of_another_partition():
    queue = Queue(1, delivery_count_limit=2)
    queue.fetch("a", 1)
    queue.crash("a")
    assert (queue.fetch("b", 5, has_company=True), queue.last.left) == ([], 0)
    assert (queue.fetch("b", 5), queue.last.acquired[0].caution) == ([(0, 0, 2)], Caution.ALONE)


@pytest.mark.parametrize("end", ["crash", "timeout"])
def test_a_reserved_record_uses_an_attempt_and_a_back_off_only_after_its_start(end):
    queue = Queue(3, retry_backoff_ms=60_000)
    queue.fetch("a", 3, reserves=True)
    queue.ack("a", (0, 2, START, RETURN, RENEW))
    queue.crash("a") if end == "crash" else queue.wait(30)
    queue.fetch("b", 3)
    assert queue.last.acquired == [(1, 1, 1, Caution.NONE), (2, 2, 1, Caution.ANNOUNCE)]
    assert queue.states()[0] == (State.WAITING, 1)


@pytest.mark.parametrize("kind", [START, RETURN])
def test_kafkas_protocol_has_no_start_and_no_return(kind):
    row = AcknowledgementBatch(first_offset=0, last_offset=0, acknowledge_types=bytes([kind]))
    with pytest.raises(ApiError, match="no acknowledge type"):
        check_form([row], may_renew=True)


def test_a_session_that_is_closed_in_order_causes_no_back_off_and_only_late_suspicion():
    queue = Queue(2, retry_backoff_ms=60_000, delivery_count_limit=4)
    queue.fetch("a", 1)
    queue.fetch("a", 1, reserves=True)
    queue.deliveries.release_all("a", queue.settings, queue.now, is_crash=False)
    queue.fetch("b", 2)
    assert queue.last.acquired == [(0, 0, 2, Caution.NONE), (1, 1, 1, Caution.NONE)]
    queue.deliveries.release_all("b", queue.settings, queue.now, is_crash=False, pause_s=2)
    assert queue.fetch("c", 2) == [(1, 1, 2)]
    queue.wait(2)
    assert (queue.fetch("d", 2), queue.last.acquired[0].caution) == ([(0, 0, 3)], Caution.ALONE)


def test_a_record_pauses_from_its_second_crash_on():
    queue = Queue(1)
    queue.fetch("a", 1)
    queue.crash("a", pause_s=2)
    assert queue.fetch("a", 1) == [(0, 0, 2)]
    queue.crash("a", pause_s=2)
    assert not queue.fetch("a", 1)
    queue.wait(2)
    assert queue.fetch("a", 1) == [(0, 0, 3)]


def test_a_delivery_sets_the_end_of_only_those_locks_that_it_still_has():
    queue = Queue(3)
    queue.fetch("a", 3)
    first = queue.last
    queue.ack("a", (0, 1, RELEASE))
    assert (queue.fetch("a", 1), queue.fetch("b", 1)) == ([(0, 0, 2)], [(1, 1, 2)])
    queue.deliveries.lock_until(first, queue.now + 5)
    queue.wait(4)
    assert queue.fetch("c", 3) == []
    queue.wait(1)
    assert queue.fetch("c", 3) == [(2, 2, 2)]


def test_a_delivery_that_is_taken_back_or_lost_in_a_failover_does_not_count():
    queue = Queue(2)
    queue.fetch("a", 2)
    queue.deliveries.take_back(queue.last)
    assert queue.fetch("a", 2) == [(0, 1, 1)]
    queue.ack("a", (0, 0, RELEASE))
    queue.fail_over()
    assert queue.fetch("a", 2) == [(0, 0, 2), (1, 1, 1)]


@pytest.mark.parametrize("raw", [b"", b"\1" + snapshot.encode(5)[1:], snapshot.encode(5) + b"\0"])
def test_an_unknown_snapshot_is_refused(raw):
    with pytest.raises(CorruptionError):
        snapshot.summary(raw)


OFFSETS = st.integers(0, 29)
STEPS = st.one_of(
    st.tuples(st.just("fetch"), st.sampled_from("ab"), st.integers(1, 9), st.booleans()),
    st.tuples(st.just("ack"), st.sampled_from("ab"), OFFSETS, st.lists(st.integers(0, 6), min_size=1, max_size=4)),
    st.tuples(st.just("skip"), OFFSETS, OFFSETS),
    st.tuples(st.sampled_from(["expire", "fail over", "archive"])),
)


@settings(max_examples=examples(500))
@given(st.lists(STEPS, max_size=60))
def test_the_spans_agree_with_a_state_for_each_record(steps):
    queue = Queue(30, batch=4, delivery_count_limit=3, partition_max_record_locks=12, dead_letter_topic="dlq.t")
    owners, counts = dict.fromkeys(range(30), "free"), dict.fromkeys(range(30), 0)

    def release(at: int) -> None:
        owners[at] = "failed" if counts[at] >= 3 else "free"

    for step, *given_ in steps:
        held = [at for at, owner in owners.items() if owner in ("a", "b")]
        if step == "fetch":
            for first, last, count in queue.fetch(given_[0], given_[1], finishes_batches=given_[2]):
                for at in range(first, last + 1):
                    assert (owners[at], counts[at]) == ("free", count - 1)
                    owners[at], counts[at] = given_[0], count
        elif step == "ack":
            member, first, types = given_
            live = {at: each for at, each in enumerate(types, first) if at >= queue.deliveries.start_offset}
            is_right = all(owners.get(at) == member for at in live)
            assert (queue.ack(member, (first, first + len(types) - 1, *types)) is ErrorCode.NONE) == is_right
            for at, kind in live.items() if is_right else ():
                if kind == RELEASE:
                    release(at)
                elif kind == RETURN:
                    owners[at], counts[at] = "free", counts[at] - 1
                elif kind not in (RENEW, START):
                    owners[at] = "failed" if kind == REJECT else "done"
        elif step == "skip" and given_[0] <= queue.deliveries.next_offset and given_[0] < given_[1]:
            queue.deliveries.skip(range(*given_))
            owners |= {at: "done" for at in range(*given_) if owners[at] == "free"}
        elif step == "expire":
            queue.wait(30)
            for at in held:
                release(at)
        elif step == "fail over":
            queue.fail_over()
            for at in held:
                owners[at], counts[at] = "free", counts[at] - 1
        elif step == "archive":
            for span in queue.deliveries.failed():
                queue.deliveries.archive(span.first, span.last)
            owners |= {at: "done" for at, owner in owners.items() if owner == "failed"}
        free = [at for at, owner in owners.items() if owner == "free" and at < queue.deliveries.next_offset]
        assert not free or queue.deliveries.wanted(0, 30, queue.settings).start == free[0]
        unfinished = [at for at, owner in owners.items() if owner != "done"]
        assert [*queue.states(), *range(queue.deliveries.next_offset, 30)] == unfinished
        assert snapshot.lag(queue.stored(), 0, 30) == len(unfinished)
        assert queue.deliveries.letters_due == list(owners.values()).count("failed")
