"""What a snapshot and a change say of a share-partition, and the lag that follows from it (S9)."""

from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.losses import Losses
from raftkafka.coordinators.rules.shares.spans import Span, State
from raftkafka.model.share_snapshots import FINISHED, RANGE, ranges_in

CRASHED, LOSSES = 5, Losses(1, 2, 3)


def spans():
    return [
        Span(2, 3, State.AVAILABLE, 1, 2),
        Span(4, 4, State.ACQUIRED, 2, 2),
        Span(5, 5, State.WAITING, 2, 2),
        Span(6, 6, State.AVAILABLE, 2, 2, has_crashed=True),
        Span(7, 8, State.REJECTED, 2, 2),
        Span(10, 10, State.REJECTED, 2, 2),
        Span(11, 11, State.EXHAUSTED, 2, 2),
    ]


def ranges(content):
    return list(RANGE.iter_unpack(ranges_in(content)))


def test_a_snapshot_joins_equal_neighbours_and_has_no_lock_or_back_off():
    content = snapshot.encode(14, spans(), 7, LOSSES)
    assert snapshot.summary(content) == (2, 14, 9, 4, 7, LOSSES)
    assert [
        (each.first, each.last, each.state, each.deliveries, each.has_crashed) for each in snapshot.spans_of(content)
    ] == [
        (2, 4, State.AVAILABLE, 1, False),
        (5, 5, State.AVAILABLE, 2, False),
        (6, 6, State.AVAILABLE, 2, True),
        (7, 8, State.REJECTED, 2, False),
        (10, 10, State.REJECTED, 2, False),
        (11, 11, State.EXHAUSTED, 2, False),
    ]


def test_a_snapshot_without_losses_keeps_the_first_format():
    assert [snapshot.encode(0)[0], snapshot.encode(0, losses=LOSSES)[0]] == [0, 1]


def test_a_change_covers_each_changed_offset_once_and_says_which_are_finished():
    for changed, expected in [
        ([(6, 6)], [(6, 1, CRASHED, 2)]),
        ([(9, 9)], [(9, 1, FINISHED, 0)]),
        ([(9, 10)], [(9, 1, FINISHED, 0), (10, 1, State.REJECTED, 2)]),
        ([(8, 8), (7, 9), (7, 7)], [(7, 2, State.REJECTED, 2), (9, 1, FINISHED, 0)]),
        ([(0, 1), (1, 1), (12, 13)], [(0, 2, FINISHED, 0), (12, 2, FINISHED, 0)]),
    ]:
        content = snapshot.encode_change(14, Deliveries(14, spans()).spans, changed, 7, LOSSES)
        assert ranges(content) == expected, changed
        assert snapshot.summary(content) == (2, 14, 9, 4, 7, LOSSES)


def test_a_small_state_is_always_sent_whole():
    assert [snapshot.changes_max(each) for each in (16, 17, 80)] == [0, 2, 10]


def test_the_lag_counts_only_unfinished_records_that_the_log_has():
    content = snapshot.encode(14, spans())
    for start, end, lag in (0, 14, 9), (0, 20, 15), (3, 14, 8), (9, 14, 2), (0, 8, 6), (16, 20, 4):
        assert snapshot.lag(content, start, end) == lag, (start, end)
