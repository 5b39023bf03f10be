"""The packed rows of aborted transactions, against a plain list."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.storage.producers import abort_index
from raftkafka.storage.replica.aborted import Aborted, AbortedTransactions

OFFSETS = st.integers(0, 60)


@pytest.fixture(autouse=True, scope="module")
def few_rows():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("raftkafka.storage.replica.aborted.LONG_ROWS", 2)
        yield


@given(st.dictionaries(st.integers(1, 60), OFFSETS), st.sets(OFFSETS), OFFSETS, OFFSETS, st.tuples(OFFSETS, OFFSETS))
def test_the_rows_equal_a_list(lengths, gone, start, end, cuts):
    spans = [(max(0, last - 1 - length), last) for last, length in sorted(lengths.items())]
    rows = [
        Aborted(at, first, last, min([last + 1, *[later for later, _ in spans[at + 1 :]]]))
        for at, (first, last) in enumerate(spans)
    ]
    aborted = AbortedTransactions()
    for row in rows * 2:
        aborted.add(row)
    aborted.discard(sorted(gone))
    aborted.drop_below(cuts[0] // 4)
    aborted.truncate(30 + cuts[1])
    rows = [row for row in rows if row.last_offset not in gone and cuts[0] // 4 <= row.last_offset < 30 + cuts[1]]
    assert list(aborted) == rows
    for each in range(62):
        assert aborted.between(start, each) == [r for r in rows if r.last_offset >= start and r.first_offset < each]
    assert aborted.rows_from(start, 3) == [row for row in rows if row.last_offset >= start][:3]
    decoded = abort_index.decode("rows", bytes(aborted.encode(start, end)))
    assert list(decoded) == [row for row in rows if start <= row.last_offset < end]
    for stop in range(start + 1, 62):
        overlapping = abort_index.decode("rows", aborted.overlapping(start, stop))
        assert list(overlapping) == [row for row in rows if row.last_offset >= start and row.first_offset < stop]
