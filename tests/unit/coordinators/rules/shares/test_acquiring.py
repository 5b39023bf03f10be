"""Which records wait, and which of them one fetch gets."""

from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.delivery import Delivery, allowed_together, caution_of, has_turn
from raftkafka.coordinators.rules.shares.spans import Span, State
from raftkafka.model.api.share_fetch import Caution
from tests.unit.coordinators.rules.shares.delivery_queue import RELEASE, Queue

AVAILABLE, ACQUIRED, WAITING = State.AVAILABLE, State.ACQUIRED, State.WAITING


def span(first, last, state=AVAILABLE, *, deliveries=1, together=8, **more):
    return Span(first, last, state, deliveries, together, **more)


def queue_with(*spans, next_offset=10, **configs):
    queue = Queue(**configs)
    queue.deliveries = Deliveries(next_offset, spans)
    return queue


def test_the_wanted_offsets_are_retries_first_and_then_new_records_within_the_lock_limit():
    for first, end, locks, wanted in [
        (0, 20, 9, range(3, 6)),
        (4, 5, 9, range(4, 5)),
        (0, 3, 9, None),
        (6, 10, 9, None),
        (6, 12, 9, range(10, 12)),
        (10, 20, 9, range(10, 16)),
        (11, 20, 9, None),
        (6, 20, 4, range(10, 11)),
        (6, 20, 3, None),
    ]:
        queue = queue_with(span(3, 5), partition_max_record_locks=locks)
        assert queue.deliveries.wanted(first, end, queue.settings) == wanted, (first, end, locks)


def test_available_and_new_records_wait_and_so_does_one_in_its_back_off():
    for state, end, first, count in [
        (AVAILABLE, 12, 3, 5),
        (AVAILABLE, 8, 3, 3),
        (WAITING, 12, 3, 2),
        (ACQUIRED, 11, 10, 1),
        (ACQUIRED, 10, None, 0),
    ]:
        deliveries = queue_with(span(0, 0, ACQUIRED), span(3, 5, state)).deliveries
        assert (deliveries.first_waiting(end), deliveries.waiting(end)) == (first, count), (state, end)


def test_a_record_has_one_holder():
    deliveries = queue_with(span(1, 1, ACQUIRED, holder="m"), span(2, 2, ACQUIRED, holder="other")).deliveries
    assert [deliveries.is_held_by("m", offset) for offset in range(3)] == [False, True, False]


def test_a_suspect_has_crashed_and_used_half_of_its_deliveries():
    spans = [span(0, 0, deliveries=3), span(1, 1, has_crashed=True), span(2, 2, deliveries=2, has_crashed=True)]
    assert [caution_of(each, 4) for each in spans] == [Caution.NONE, Caution.ANNOUNCE, Caution.ALONE]
    queue = queue_with(*spans, delivery_count_limit=4)
    assert [queue.deliveries.is_suspect(offset, queue.settings) for offset in range(4)] == [False, False, True, False]


def test_deliveries_halve_from_half_the_limit_on_and_the_last_attempt_is_made_alone():
    for limit, together, allowed in [
        (2, 8, [None]),
        (3, 8, [None, 1]),
        (5, 8, [None, None, 4, 1]),
        (8, 8, [None, None, None, 4, 2, 1, 1]),
        (8, 1, [None, None, None, 1, 1, 1, 1]),
    ]:
        spans = [span(0, 7, deliveries=each, together=together) for each in range(1, limit)]
        assert [allowed_together(each, limit) for each in spans] == allowed, (limit, together)


def test_a_limited_retry_comes_without_other_records_of_its_partition():
    assert queue_with(span(0, 0), span(1, 8, deliveries=3)).fetch("m", 20) == [(0, 0, 2)]
    assert queue_with(span(0, 3, deliveries=3)).fetch("m", 20) == [(0, 3, 4)]


def test_only_a_lone_attempt_avoids_the_records_of_other_partitions():
    for deliveries, acquired in (3, [(0, 3, 4)]), (4, []):
        assert queue_with(span(0, 7, deliveries=deliveries)).fetch("m", 20, has_company=True) == acquired


def test_a_fetch_gets_only_offsets_that_it_has_read():
    for end, acquired in (2, []), (4, [(2, 3, 2)]):
        assert queue_with(span(2, 5), end=end).fetch("m", 20) == acquired


def test_a_full_fetch_or_share_partition_takes_no_new_record():
    assert queue_with(span(9, 9), batch=4).fetch("m", 1) == [(9, 9, 2)]
    assert queue_with(span(0, 0, ACQUIRED), batch=4, partition_max_record_locks=1).fetch("m", 2) == []


def test_a_batch_is_finished_if_the_spare_records_suffice():
    for batch, is_bulk, last in (6, False, 5), (7, False, 1), (7, True, 5):
        assert Queue(batch=batch).fetch("m", 2, is_bulk=is_bulk) == [(0, last, 1)], (batch, is_bulk)


def test_neighbours_with_the_same_count_share_a_row_and_a_delivery_has_a_bounded_number_of_spans(monkeypatch):
    monkeypatch.setattr("raftkafka.coordinators.rules.shares.delivery.DELIVERY_SPANS_MAX", 4)
    spans = span(0, 0), span(1, 1), span(2, 2, deliveries=2), span(4, 4, deliveries=2), span(5, 5)
    assert queue_with(*spans).fetch("m", 20) == [(0, 1, 2), (2, 2, 3), (4, 4, 3)]


def test_a_plain_fetch_neither_reserves_nor_overshoots():
    delivery = Delivery(member_id="m", left=1, acquired=[])
    queue = Queue(batch=10)
    queue.deliveries.acquire(delivery, range(10), queue.batch_end, queue.settings, queue.now)
    queue.crash("m")
    assert queue.states() == {0: (AVAILABLE, 1)}


def test_taking_back_a_delivery_leaves_what_has_happened_to_its_records_since():
    queue = Queue(end=3)
    queue.fetch("m", 3)
    unsent = queue.last
    queue.ack("m", (0, 1, RELEASE))
    queue.fetch("m", 1)
    queue.deliveries.take_back(unsent)
    assert queue.states() == {0: (ACQUIRED, 2), 1: (AVAILABLE, 1), 2: (AVAILABLE, 0)}


def test_brokers_take_turns_with_a_gap_unless_there_is_only_one():
    for brokers, now_ms, ranks in (1, 999, [0]), (2, 0, [0]), (2, 749, [0]), (2, 750, []), (2, 1_000, [1]):
        assert [rank for rank in range(brokers) if has_turn(rank, brokers, now_ms)] == ranks, (brokers, now_ms)
