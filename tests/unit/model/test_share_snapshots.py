"""Changes apply to the bytes of a snapshot as they would to a table of its records."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.model.share_snapshots import FINISHED, HEADS, RANGE, applied
from tests.support.example_counts import examples

RANGES = st.lists(
    st.tuples(st.integers(0, 30), st.integers(1, 8), st.sampled_from([FINISHED, 0, 3]), st.integers(0, 1)), max_size=8
)


def packed(unfinished: int, *ranges: tuple[int, ...]) -> bytes:
    return HEADS[0].pack(0, 0, 40, unfinished, 0, 1) + b"".join(RANGE.pack(*each) for each in ranges)


def records(*ranges: tuple[int, ...]) -> dict[int, tuple[int, ...]]:
    found = {at: tuple(rest) for first, size, *rest in ranges for at in range(first, first + size)}
    return {at: found[at] for at in sorted(found) if found[at][0] != FINISHED}


def whole(table: dict[int, tuple[int, ...]]) -> bytes:
    ranges: list[list[int]] = []
    for at, rest in table.items():
        if table.get(at - 1) != rest:
            ranges.append([at, 0, *rest])
        ranges[-1][1] += 1
    return packed(len(table), *ranges)


@settings(max_examples=examples(200))
@given(RANGES, RANGES)
def test_a_change_leads_to_the_bytes_of_the_whole_snapshot(old, new):
    after = records(*old, *new)
    assert applied(whole(records(*old)), packed(len(after), *new)) == whole(after)


@pytest.mark.parametrize(
    "change",
    [
        pytest.param(b"", id="empty"),
        pytest.param(packed(2)[:-1], id="cut short"),
        pytest.param(b"\2" + packed(2)[1:], id="unknown version"),
        pytest.param(packed(3), id="other count"),
        pytest.param(packed(2, (9, 0, 0, 0)), id="empty range"),
        pytest.param(packed(2, (7, (1 << 31) - 1, 0, 1)), id="too many records"),
    ],
)
def test_a_malformed_change_is_refused(change):
    snapshot = packed(2, (5, 2, 0, 1))
    assert applied(snapshot, packed(2)) == snapshot
    assert applied(snapshot, change) is None


def test_a_change_needs_a_snapshot():
    assert applied(b"", packed(0)) is None
