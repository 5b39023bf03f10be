"""Open, decided and aborted transactions of one log."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.storage.replica.aborted import Aborted, AbortedTransactions
from raftkafka.storage.replica.producers import ProducerTable


def write(table: ProducerTable, producer_id: int, sequence: int, *, epoch: int = 0, transactional: bool = True) -> int:
    offset = table.end
    table.note(producer_id, epoch, sequence, offset, offset, 1_000, transactional)
    return offset


def mark(table: ProducerTable, producer_id: int, *, commits: bool, epoch: int = 0, by: int = 1) -> Aborted | None:
    return table.note_marker(producer_id, epoch, table.end, 1_000, commits=commits, coordinator_epoch=by)


def test_consumers_wait_for_the_earliest_open_transaction() -> None:
    table = ProducerTable(0)
    write(table, 1, 0, transactional=False)
    assert table.stable_below(1) == 1
    write(table, 2, 0)  # 1
    write(table, 3, 0)  # 2
    write(table, 2, 1)  # 3
    assert table.stable_below(4) == 1
    assert table.stable_below(1) == 1
    assert mark(table, 2, commits=True) is None  # 4
    assert table.stable_below(4) == 1, "the marker itself is not committed yet"
    assert table.stable_below(5) == 2
    assert mark(table, 3, commits=False) == Aborted(3, 2, 5, 6)
    assert table.stable_below(6) == 6


def test_a_cut_log_opens_its_transactions_again() -> None:
    table = ProducerTable(0)
    write(table, 2, 0)
    mark(table, 2, commits=True)
    write(table, 2, 1)
    assert table.stable_below(3) == 2
    assert table.truncate(1)
    assert table.stable_below(1) == 0


def test_who_may_mark() -> None:
    table = ProducerTable(0)
    write(table, 2, 0, epoch=3)
    mark(table, 2, commits=True, epoch=3, by=5)
    for epoch, by, code in (
        (3, 4, ErrorCode.TRANSACTION_COORDINATOR_FENCED),
        (2, 5, ErrorCode.INVALID_PRODUCER_EPOCH),
    ):
        with pytest.raises(ApiError) as refused:
            table.check_marker(2, epoch, by)
        assert refused.value.code is code
    table.check_marker(2, 3, 5)
    table.check_marker(9, 0, 0)


def test_a_marker_with_a_later_epoch_begins_the_sequences_anew() -> None:
    table = ProducerTable(0)
    write(table, 2, 0)
    mark(table, 2, commits=False, epoch=1)
    entry = table.entries[2]
    assert (entry.epoch, entry.batches, entry.last_sequence, entry.open_from) == (1, (), -1, -1)


def test_open_transactions_do_not_expire() -> None:
    table = ProducerTable(0)
    write(table, 2, 0)
    write(table, 3, 0, transactional=False)
    table.expire(now_ms=1 << 40, expiration_ms=1)
    assert table.expire(now_ms=1 << 40, expiration_ms=1) == 1
    assert list(table.entries) == [2]


@given(st.lists(st.tuples(st.integers(0, 5), st.booleans(), st.booleans()), max_size=60), st.data())
def test_aborted_transactions_between_two_offsets(steps: list[tuple[int, bool, bool]], data: st.DataObject) -> None:
    """A consumer gets exactly the aborted transactions that overlap the range it reads."""
    table, index, every = ProducerTable(0), AbortedTransactions(), []
    for producer_id, ends, commits in steps:
        if ends:
            if (aborted := mark(table, producer_id, commits=commits)) is not None:
                index.add(aborted)
                every.append(aborted)
        else:
            write(table, producer_id, 0)
    stable = table.stable_below(table.end)
    end = data.draw(st.integers(0, stable))
    start = data.draw(st.integers(0, end))
    assert index.between(start, end) == [
        each for each in every if each.last_offset >= start and each.first_offset < end
    ]
    assert list(index) == every
    for again in every:
        index.add(again)
    assert len(index) == len(every), "files may overlap"
