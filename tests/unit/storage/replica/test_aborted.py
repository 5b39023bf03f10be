"""The index of aborted transactions names exactly those that overlap a read, also the long ones, after any change."""

from itertools import combinations

import pytest

from raftkafka.storage.replica.aborted import ROW, Aborted, AbortedTransactions

SPANS = [(2, 3), (4, 5), (6, 7), (8, 9), (10, 11), (1, 12), (13, 14), (0, 15), (16, 17)]
"""The first offsets and the markers. Two transactions stay open while the others come and go."""


def rows_of(spans):
    return [
        Aborted(100 + first, first, last, min([last + 1, *[begin for begin, end in spans if begin < last < end]]))
        for first, last in spans
    ]


@pytest.fixture
def index(monkeypatch):
    monkeypatch.setattr("raftkafka.storage.replica.aborted.LONG_ROWS", 2)
    index = AbortedTransactions()
    for row in rows_of(SPANS):
        index.add(row)
    return index


def check_reads(index, rows):
    assert list(index) == rows
    for start, end in combinations(range(19), 2):
        overlapping = [each for each in rows if each.first_offset < end and each.last_offset >= start]
        assert index.between(start, end) == overlapping, (start, end)
        assert index.overlapping(start, end) == b"".join(ROW.pack(*each) for each in overlapping), (start, end)


def test_a_read_gets_the_transactions_that_overlap_it(index):
    check_reads(index, rows_of(SPANS))


@pytest.mark.parametrize("markers", [[12], [3, 5, 12], [5, 6, 14]])
def test_discarding_removes_the_rows_of_these_markers_and_no_others(index, markers):
    index.discard(markers)
    check_reads(index, [each for each in rows_of(SPANS) if each.last_offset not in markers])


def test_a_long_transaction_whose_marker_is_truncated_may_end_otherwise(index):
    index.truncate(12)
    rows = rows_of([*SPANS[:5], (12, 13), (14, 15), (0, 16)])
    for row in rows[5:]:
        index.add(row)
    check_reads(index, rows)


def test_the_earliest_row_that_can_be_long_is_found(index):
    index.truncate(0)
    rows = rows_of([(1, 2), (3, 4), (0, 5)])
    for row in rows:
        index.add(row)
    check_reads(index, rows)
