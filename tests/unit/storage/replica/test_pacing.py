"""What sets the pace of replication: the backlog, the size of reads, the rounds, the throttle and the session."""

from raftkafka.model.api.fetch import FetchResponse
from raftkafka.model.fetch_session import NO_SESSION, AskingSession
from raftkafka.model.ids import TopicIdPartition
from raftkafka.storage.replica.pauses import Pauses
from raftkafka.storage.replica.read_size import ReadSize
from raftkafka.storage.replica.rounds import ITEMS_PER_S, Rounds
from raftkafka.storage.replica.throttle import UNLIMITED, Throttle
from raftkafka.storage.replica.uncommitted import Backlog, Uncommitted

KEY = TopicIdPartition(b"t" * 16, 0)


def test_the_backlog_counts_the_appends_above_the_watermark_and_merges_those_beyond_the_limit(monkeypatch):
    monkeypatch.setattr(Uncommitted, "APPENDS_MAX", 3)
    backlog = Backlog()
    uncommitted = Uncommitted(backlog, 1_000)
    for end, total in (2, 1_010), (4, 1_030), (6, 1_070), (8, 1_150):
        uncommitted.add(end, total)
    for watermark, left in (1, (3, 150)), (2, (2, 140)), (7, (1, 120)), (8, (0, 0)):
        uncommitted.commit(watermark)
        assert (backlog.appends, backlog.size_bytes) == left, watermark


def test_the_alarm_of_the_backlog_rings_once_at_its_append():
    backlog, rung = Backlog(), []
    backlog.alarm_at, backlog.alarm = 2, lambda: rung.append(backlog.appends)
    uncommitted = Uncommitted(backlog, 0)
    for end in (1, 2, 3):
        uncommitted.add(end, end)
    assert rung == [2]


def holds_until(size, now):
    """The first whole second at which a good read raises the size."""
    before = size.bytes
    while size.grow(now) or size.bytes == before:
        now += 1
    return now


def test_a_read_size_holds_twice_as_long_after_each_failure_until_it_has_recovered():
    size, now, holds = ReadSize(100, most=100, least=10), 0, []
    for _ in range(7):
        size.lower(1, now)
        size.lower(1, now)  # another read that was under way
        holds.append(holds_until(size, now) - now)
        now += 100
    assert holds == [1, 2, 4, 8, 16, 30, 30]
    assert [size.grow(now) or size.bytes for _ in range(4)] == [40, 80, 100, 100]
    size.lower(1, now)
    assert holds_until(size, now) == now + 1


def test_a_failure_right_at_the_end_of_a_hold_doubles_it():
    size = ReadSize(100, most=100, least=10)
    size.lower(50, 0)
    size.lower(25, 1)
    assert holds_until(size, 1) == 3


def test_a_round_starts_over_after_it_was_cleared_or_had_time_for_everything():
    items, rounds = range(2 * ITEMS_PER_S), Rounds(now=0, longest_s=60)
    assert rounds.due(items, 1)[0] == 0
    assert rounds.due(items, 3) == list(items)
    assert rounds.due(items, 4)[0] == 0
    rounds.clear()
    assert rounds.due(items, 5)[0] == 0


def test_an_idle_throttle_saves_up_one_second_and_is_exceeded_once_that_is_spent():
    throttle = Throttle(rate=1_000, now=0)
    throttle.record(999, 60)
    assert not throttle.is_exceeded(60)
    assert not throttle.is_exceeded(59)
    throttle.record(1, 60)
    assert (throttle.is_exceeded(60), throttle.pause_s(60)) == (True, 0)
    throttle.record(1, 60)
    assert throttle.pause_s(60) == 0.001


def test_no_throttle_is_kafkas_largest_rate():
    assert UNLIMITED == 9_223_372_036_854_775_807


def test_without_a_pause_there_is_no_end_to_wake_up_for():
    pauses = Pauses()
    pauses.begin(KEY, until=5)
    pauses.end(KEY)
    assert pauses.next_end() == float("inf")


def test_a_full_fetch_forgets_nothing():
    session = AskingSession()
    session.ask(KEY, object())
    session.forget(KEY)
    assert (session.refused, session.take_forgotten()) == (False, ())


def test_a_session_that_the_leader_has_ended_is_not_named_again():
    session = AskingSession()
    for session_id in (9, NO_SESSION):
        assert session.answered(FetchResponse(partitions=(), session_id=session_id))
    assert (session.session_id, session.is_whole) == (NO_SESSION, True)
