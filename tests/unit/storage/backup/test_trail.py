"""A trail keeps exactly the extents that a restore needs, without a gap."""

import pytest

from raftkafka.model.tiers import Head
from raftkafka.storage.backup.trail import Trail, overlap
from tests.unit.storage.backup.trails import row, trail


def starts(found):
    return [each.start for each in found.extents()]


@pytest.mark.parametrize(
    ("fields", "kept"),
    [
        ({}, [10, 20, 30]),
        ({"start": 19}, [10, 20, 30]),
        ({"start": 20}, [20, 30]),
        ({"start": 40}, []),
        ({"head": Head(end=30)}, [30]),
        ({"end": 39}, [10, 20]),
        ({"start": 9}, []),  # the first record is missing
    ],
)
def test_trimming_keeps_the_extents_between_the_tier_and_the_end(fields, kept):
    assert starts(trail(10, 40)._replace(**fields).trimmed()) == kept


def test_a_shortened_trail_no_longer_vouches_for_tombstones():
    assert trail(0, 30).until(30) == trail(0, 30)
    assert trail(0, 30).until(29) == trail(0, 20, since_ms=0)._replace(end=30)


def test_a_restore_gets_the_records_up_to_the_last_extent_or_the_tier():
    assert trail(0, 20)._replace(end=50).saved_end == 20
    assert Trail(start=5, end=50).saved_end == 5
    assert Trail(start=5, end=50, head=Head(end=30)).saved_end == 30
    assert Trail(start=5, end=20, head=Head(end=30)).saved_end == 20


def test_the_size_counts_the_rest_of_the_tier_and_the_later_extents():
    tiered = trail(100, 130, head=Head(end=100, size_bytes=1_000))
    assert [tiered.size_from(each) for each in (0, 75, 100, 110, 130)] == [1_300, 550, 300, 200, 0]


def test_shared_extents_are_found_among_own_ones():
    mixed = Trail(rows=b"".join([row(10 * at, is_shared=at in (1, 3)) for at in range(5)]))
    assert [mixed.first_shared(at) for at in range(6)] == [1, 1, 3, 3, 5, 5]
    assert mixed.extent(-1).start == 40


@pytest.mark.parametrize(
    ("rows", "shared"),
    [
        (trail(10, 40).rows, (0, 3)),
        (trail(20, 60).rows, (1, 3)),
        (trail(10, 20).rows + row(20, generation=2) + row(30), (0, 1)),
        (trail(0, 40).rows, (0, 0)),
        (trail(10, 40).rows[1:54], (0, 0)),
        (b"", (0, 0)),
    ],
    ids=["equal", "moved on", "rewritten", "earlier", "unaligned", "empty"],
)
def test_the_overlap_is_the_run_of_old_rows_that_begins_the_new_ones(rows, shared):
    assert overlap(trail(10, 40).rows, rows) == shared
