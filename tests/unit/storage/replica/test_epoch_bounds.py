"""The edges of the leader epoch history, and what a follower concludes from an unknown epoch."""

import pytest

from raftkafka.model.api.fetch import EpochEndOffset
from raftkafka.model.errors import CorruptionError
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.replica.follower import truncation_offset

ENTRIES = ((2, 10), (4, 20))


def test_an_assignment_says_whether_the_history_must_be_saved():
    for entry, after in [
        ((5, -1), ENTRIES),
        ((-1, 30), ENTRIES),
        ((4, 20), ENTRIES),
        ((4, 21), ENTRIES),
        ((4, 19), ((2, 10), (4, 19))),
        ((5, 21), (*ENTRIES, (5, 21))),
    ]:
        history = EpochHistory(ENTRIES)
        assert (history.assign(*entry), history.entries()) == (after != ENTRIES, after), entry


def test_a_new_log_start_says_whether_the_history_must_be_saved():
    for start, after in [(9, ENTRIES), (10, ENTRIES), (11, ((2, 11), (4, 20))), (20, ((4, 20),)), (25, ((4, 25),))]:
        history = EpochHistory(ENTRIES)
        assert (history.truncate_from_start(start), history.entries()) == (after != ENTRIES, after), start


def test_an_epoch_older_than_the_history_ends_at_its_start_and_no_epoch_has_no_end():
    history = EpochHistory(ENTRIES)
    assert [history.end_offset_for(each, 30) for each in (-1, 0, 1, 3)] == [(-1, -1), (0, 10), (1, 10), (2, 20)]


def test_a_history_equals_only_a_history():
    assert EpochHistory(ENTRIES) != ENTRIES


@pytest.mark.parametrize("content", [b"0\n1\n2147483648 0\n", b"0\n1\n5 9\n3 4\n"], ids=["epoch", "count"])
def test_a_checkpoint_with_an_impossible_number_is_damaged(content):
    assert EpochHistory.decode(b"0\n1\n2147483647 0\n").latest == 2**31 - 1
    with pytest.raises(CorruptionError):
        EpochHistory.decode(content)


def test_a_follower_keeps_nothing_unless_both_logs_know_the_end_of_an_epoch():
    for entries, epoch, end, cut in [((), 2, 15, 0), (ENTRIES, 2, -1, 0), (ENTRIES, 3, -1, 0), (ENTRIES, -1, 15, 0)]:
        diverging = EpochEndOffset(epoch=epoch, end_offset=end)
        assert truncation_offset(epochs=EpochHistory(entries), log_end_offset=30, diverging=diverging) == cut, diverging


def test_a_follower_that_lacks_the_leaders_epoch_first_goes_back_to_its_own_earlier_one():
    diverging = EpochEndOffset(epoch=3, end_offset=0)
    assert truncation_offset(epochs=EpochHistory(ENTRIES), log_end_offset=30, diverging=diverging) == 20
