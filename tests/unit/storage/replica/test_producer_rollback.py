"""After a truncation of any depth, the producer table describes the log that remains (I8, T12)."""

import pytest

from raftkafka.storage.replica import producers
from raftkafka.storage.replica.producers import UNDO_MAX, ProducerTable
from tests.unit.storage.replica.transactional_writes import mark, write


@pytest.fixture(autouse=True)
def _frequent_checkpoints(monkeypatch):
    monkeypatch.setattr(producers, "CHECKPOINT_BATCHES_MIN", 4)


def grown(table, end, producer_of=lambda offset: 1):
    for offset in range(table.end, end):
        write(table, offset, producer=producer_of(offset), transactional=False)
    return table


def checkpoints(table, below=40):
    return [offset for offset in range(below) if table.checkpoint(offset, offset) is not None]


@pytest.mark.parametrize("producer_of", [lambda offset: offset % 2, lambda offset: offset], ids=["known", "new"])
def test_a_checkpoint_is_the_table_as_of_its_offset(producer_of):
    found = grown(ProducerTable(0), 7, producer_of).checkpoint(0, 7)
    assert (found.end, found.entries) == (4, grown(ProducerTable(0), 4, producer_of).entries)


def test_a_table_is_copied_after_some_batches_or_two_for_each_producer():
    assert checkpoints(grown(ProducerTable(0), 13)) == [4, 8, 12]
    assert checkpoints(grown(ProducerTable(0), 13, lambda offset: offset % 3)) == [4, 10]


def test_checkpoints_thin_out_but_a_replay_stays_proportional_to_the_truncation():
    table = grown(ProducerTable(0), 401)
    assert len(checkpoints(table, 401)) <= 10
    for cut in range(4, 397):
        assert cut - table.checkpoint(0, cut).end <= 3 * (401 - cut), cut


@pytest.mark.parametrize(("entries_max", "kept"), [(0, [12]), (2, [8, 12])])
def test_the_oldest_checkpoints_make_room_but_the_newest_stays(monkeypatch, entries_max, kept):
    monkeypatch.setattr(producers, "CHECKPOINT_ENTRIES_MAX", entries_max)
    assert checkpoints(grown(ProducerTable(0), 13)) == kept


def test_no_checkpoint_outlives_its_batches():
    table = grown(ProducerTable(0), 13)
    assert table.truncate(8)
    assert checkpoints(table) == [4, 8]
    table.clear(20)
    assert checkpoints(table) == []


def test_the_checkpoints_of_a_replay_replace_those_from_its_first_one_on():
    table = grown(ProducerTable(0), 13)
    table.restore(table.checkpoint(0, 12))
    assert checkpoints(table) == [4, 8, 12]
    table.restore(grown(table.checkpoint(0, 4), 15, lambda offset: offset % 3))
    assert checkpoints(table) == [4, 8, 14]
    assert len(table.checkpoint(8, 8).entries) == 3


def test_a_truncation_does_not_bring_forgotten_changes_back_within_reach():
    table = grown(ProducerTable(0), UNDO_MAX + 10)
    assert table.truncate(20)
    assert [table.can_undo(each) for each in (9, 10)] == [False, True]


def replayed(end):
    table = ProducerTable(0)
    for step in (write, mark)[:end]:
        step(table)
    return table


@pytest.mark.parametrize(
    "go_back", [ProducerTable.truncate, lambda table, end: table.restore(replayed(end))], ids=["undone", "replayed"]
)
def test_a_transaction_holds_back_the_stable_offset_only_while_the_log_has_it(go_back):
    table = replayed(2)
    go_back(table, 2)
    assert table.stable_below(1) == 0
    go_back(table, 0)
    assert grown(table, 2).stable_below(1) == 1


def test_an_emptied_log_has_no_transaction():
    table = replayed(2)
    table.clear(0)
    assert grown(table, 2).stable_below(1) == 1


def test_a_producer_that_writes_after_a_deep_truncation_survives_the_next_expiry():
    table = grown(ProducerTable(0), 10)
    table.expire(now_ms=100, expiration_ms=1)
    table.restore(ProducerTable(0))
    assert grown(table, 1).expire(now_ms=100, expiration_ms=1) == 0
