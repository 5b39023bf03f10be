"""Each way in which a delivery ends: whether it must be stored, how it is counted, and whether a record is lost."""

from collections import Counter

from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.losses import Loss, Losses, Lost
from raftkafka.coordinators.rules.shares.spans import State
from raftkafka.record.copying import SPAN_MAX
from tests.unit.coordinators.rules.shares.delivery_queue import (
    ACCEPT,
    GAP,
    REJECT,
    RELEASE,
    RENEW,
    RETURN,
    START,
    Queue,
)

LAST, LETTERS = {"delivery_count_limit": 1}, {"dead_letter_topic": "dlq.g"}


def acknowledged(kind):
    return lambda queue: queue.ack("m", (0, 1, kind))


def holding(*, reserves=False, **configs):
    """The member holds offsets 0 and 1."""
    queue = Queue(**configs)
    queue.fetch("m", 2, reserves=reserves)
    return queue


def watched(queue):
    seen = []
    queue.deliveries.watch = lambda outcome, span: seen.append(outcome)
    return seen


def test_an_ending_is_stored_and_counted_and_a_loss_is_noted():
    for end, configs, outcomes, loss in [
        (acknowledged(ACCEPT), {}, ["accepted"], None),
        (acknowledged(GAP), {}, [], Loss.COMPACTED),
        (acknowledged(RELEASE), {}, ["released"], None),
        (acknowledged(RELEASE), LAST, ["released", "exhausted"], Loss.EXHAUSTED),
        (acknowledged(RELEASE), LAST | LETTERS, ["released", "exhausted"], None),
        (acknowledged(REJECT), {}, ["rejected"], Loss.REJECTED),
        (acknowledged(REJECT), LETTERS, ["rejected"], None),
        (lambda queue: queue.wait(30), {}, ["timed_out"], None),
        (lambda queue: queue.crash("m"), {}, ["abandoned"], None),
        (lambda queue: queue.crash("m"), {"reserves": True}, [], None),
    ]:
        queue = holding(**configs)
        seen, deliveries = watched(queue), queue.deliveries
        end(queue)
        assert deliveries.version > 0, (outcomes, configs)
        assert deliveries.outcomes == dict.fromkeys(outcomes, 2), (outcomes, configs)
        assert deliveries.lost == ({loss: Lost(2, 0, 1)} if loss else {}), (outcomes, configs)
        assert seen == outcomes + ([loss.outcome] if loss else []), (outcomes, configs)


def test_a_renewal_a_start_and_a_return_need_no_write():
    for kind in (RENEW, START, RETURN):
        queue = holding()
        acknowledged(kind)(queue)
        assert (queue.deliveries.version, queue.deliveries.outcomes) == (0, {}), kind


def test_outcomes_go_to_the_given_counter():
    queue, outcomes = Queue(), Counter()
    queue.deliveries = Deliveries(0, (), outcomes)
    queue.fetch("m", 1)
    queue.ack("m", (0, 0, ACCEPT))
    assert outcomes == {"accepted": 1}


def test_skipping_loses_the_unfinished_records_of_its_range_that_no_member_holds():
    for skipped, lost, left in (range(1), Lost(1, 0, 0), [1, 2, 3]), (range(4, 6), Lost(2, 4, 5), [0, 1, 2, 3]):
        queue = Queue()
        queue.fetch("m", 4)
        queue.ack("m", (0, 1, RELEASE))
        version = queue.deliveries.version
        queue.deliveries.skip(skipped, Loss.DELETED)
        assert (queue.deliveries.lost, list(queue.states())) == ({Loss.DELETED: lost}, left)
        assert queue.deliveries.version > version
    queue.deliveries.skip(range(6), Loss.DELETED)
    assert (queue.deliveries.lost, list(queue.states())) == ({Loss.DELETED: Lost(4, 0, 5)}, [2, 3])


def test_a_failed_record_stays_until_it_is_archived_and_is_lost_without_its_letter():
    for has_letters, outcome, lost in (True, "archived", {}), (False, "given_up", {Loss.LETTER_CANCELED: (1, 0, 0)}):
        queue = Queue(**LAST | LETTERS)
        queue.fetch("m", 4)
        queue.ack("m", (0, 2, REJECT, RELEASE, RELEASE))
        deliveries, seen, version = queue.deliveries, watched(queue), queue.deliveries.version
        assert ([each.first for each in deliveries.failed()], deliveries.letters_due) == ([0, 1], 3)
        deliveries.archive(0, 0, has_letters=has_letters)
        assert (deliveries.start_offset, deliveries.lost, seen) == (1, lost, [outcome])
        assert deliveries.version > version


def test_losses_are_booked_once_and_compaction_is_none():
    deliveries = Deliveries(0)
    for loss in Loss:
        deliveries.skip(range(deliveries.next_offset + 2), loss)
    assert len(deliveries.book_losses(7)) == len(Loss)
    deliveries.skip(range(20), Loss.COMPACTED)
    assert deliveries.book_losses(9) == {Loss.COMPACTED: Lost(10, 10, 19)}
    assert deliveries.losses == Losses(given_up=6, expired=2, last_ms=7)


def test_the_offsets_that_a_restore_has_left_unused_are_no_compacted_jobs():
    deliveries = Deliveries(10)
    deliveries.skip(range(10, 10 + SPAN_MAX // 2), Loss.COMPACTED)
    assert (deliveries.next_offset, deliveries.book_losses(7)) == (10 + SPAN_MAX // 2, {})


def test_the_next_search_is_due_with_the_earliest_lock():
    queue = holding()
    for member in ("n", "o"):
        queue.wait(10)
        queue.fetch(member, 1)
    queue.wait(10)
    assert queue.deliveries.due_s == queue.now + 10
    version = queue.deliveries.version
    queue.deliveries.expire(queue.settings, queue.now)
    assert queue.deliveries.version == version


def test_a_renewal_under_a_shorter_lock_duration_ends_earlier():
    queue = holding()
    queue.settings = Queue(record_lock_duration_ms=15_000).settings
    acknowledged(RENEW)(queue)
    queue.wait(15)
    assert queue.states()[0] == (State.AVAILABLE, 1)


def test_a_release_clears_a_record_that_has_crashed():
    queue = holding(delivery_count_limit=4)
    queue.crash("m")
    queue.fetch("m", 2)
    acknowledged(RELEASE)(queue)
    assert not queue.deliveries.is_suspect(0, queue.settings)


def test_a_first_crash_pauses_only_a_suspect():
    for limit, state in (2, State.WAITING), (3, State.AVAILABLE):
        queue = holding(delivery_count_limit=limit)
        queue.crash("m", pause_s=1)
        assert queue.states()[0] == (state, 1), limit


def test_markers_and_aborted_records_are_no_loss():
    deliveries = Deliveries(0)
    deliveries.skip(range(2))
    assert (deliveries.start_offset, deliveries.lost) == (2, {})


def test_the_metrics_know_three_kinds_of_loss():
    assert {each.outcome for each in Loss} == {"given_up", "expired", "compacted"}
