"""A repair keeps whole batches at their offsets, names all that it gives up, and lets no marker decide earlier records."""

from __future__ import annotations

import pytest

from raftkafka.operations.offline.repair_plan import RepairPlan
from raftkafka.record.header import HEADER_BYTES
from raftkafka.storage.batches import walk
from raftkafka.storage.read.runs import rules_of, run_in
from tests.unit.operations.offline.damaged_logs import EPOCHS, flipped, log_of


def given_up(batches, damaged, *, knows_epochs=True):
    """Repair a log in which `damaged` replaces some batches. Check the result, and return the offsets that the plan names."""
    content, end = bytearray().join((batches | damaged).values()), max(batches) + 1
    is_sparse = len(batches) < end
    plan = RepairPlan(EPOCHS, known_below=end * knows_epochs, is_sparse=is_sparse, epoch_max=9)
    plan.add(content, 0, end, is_last=True)
    for edit in sorted(plan.edits[0], reverse=True):
        content[edit.start : edit.end] = edit.content
    size, _, reached, *_ = run_in(content, rules_of(0, end, end * is_sparse, EPOCHS))
    assert (size, reached) == (len(content), end)
    named = {offset for each in (*plan.lost, *plan.undecided) for offset in each}
    kept = [content[each.position :][: each.size] for each in walk(content) if each.size > HEADER_BYTES]
    assert kept == [batch for offset, batch in batches.items() if offset not in named]
    return named


@pytest.mark.parametrize("offset", range(4))
def test_one_bit_costs_at_most_its_batch(offset):
    batches = log_of("pppp")
    for position in range(len(batches[offset])):
        is_unchecked = position < 8 or 12 <= position < 16
        assert given_up(batches, {offset: flipped(batches[offset], position)}) == (set() if is_unchecked else {offset})
        assert given_up(batches, {offset: flipped(batches[offset], position, 128)}) <= {offset}


def test_a_lost_end_keeps_its_offsets_and_epochs():
    batches = log_of("pppp")
    assert given_up(batches, {1: batches[1][:30], 2: b"", 3: b""}) == {1, 2, 3}


def test_a_transaction_goes_with_its_marker():
    batches = log_of("tctpatc")
    for position in range(16, len(batches[4])):
        assert given_up(batches, {4: flipped(batches[4], position)}) == {2, 4}
    assert given_up(batches, {3: flipped(batches[3], 65), 4: b""}) == {2, 3, 4}


@pytest.mark.parametrize(
    ("rest", "may_lack_end", "undecided"), [(b"", False, []), (b"", True, [2]), (b"bad", False, [2])]
)
def test_a_transaction_goes_with_an_end_that_may_have_held_its_marker(rest, may_lack_end, undecided):
    plan = RepairPlan(EPOCHS, known_below=3, is_sparse=False, epoch_max=9)
    plan.add(bytearray().join(log_of("tct").values()) + rest, 0, 3, is_last=True)
    plan.finish(may_lack_end=may_lack_end)
    assert [each.start for each in plan.undecided] == undecided


def test_a_transaction_outlives_a_damaged_batch_that_is_no_marker():
    batches = log_of("tpc")
    assert given_up(batches, {1: flipped(batches[1], 65)}) == {1}


def test_a_batch_in_the_value_of_a_record_is_not_taken():
    batches = log_of("ppp", value=bytes(log_of("pp")[1]))
    assert given_up(batches, {1: flipped(batches[1], 30)}) == {1}


def test_the_gaps_of_a_compacted_log_are_no_loss():
    batches = log_of("p p p")
    assert given_up(batches, {}) == set()
    assert given_up(batches, {2: flipped(batches[2], 7, 16)}) == {1, 2, 3}
    assert given_up(batches, {4: flipped(batches[4], 7, 16)}) == {3, 4}


@pytest.mark.parametrize(("offset", "mask"), [(2, 1), (3, 4), (3, 64)])
def test_an_impossible_epoch_is_corrected_by_its_neighbors(offset, mask):
    batches = log_of("pppp")
    assert given_up(batches, {offset: flipped(batches[offset], 15, mask)}, knows_epochs=False) == set()
