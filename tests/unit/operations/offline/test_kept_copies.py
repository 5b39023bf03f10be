"""A repair takes a batch from another copy of the log only if the damaged log is known to have had it."""

from __future__ import annotations

from contextlib import closing

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.operations.offline.kept_copies import KeptCopies
from raftkafka.operations.offline.repair_plan import RepairPlan
from raftkafka.record.header import stamp
from raftkafka.storage.segment.segment import file_name
from tests.unit.operations.offline.damaged_logs import EPOCHS, flipped, log_of

LOG = log_of("pttcpp")


def broken(*offsets, position=-2, log=LOG):
    return log | {offset: flipped(log[offset], position) for offset in offsets}


def restamped(offset, *, at=None, epoch=None):
    batch = bytearray(LOG[offset])
    stamp(batch, 0, offset if at is None else at, EPOCHS.epoch_at(offset) if epoch is None else epoch)
    return LOG | {offset: batch}


def joined(batches):
    return bytearray().join(batches.values())


@pytest.fixture
def given_up(tmp_path):
    """The offsets that a repair of `damaged` gives up, if it has these copies."""

    def repair(damaged, *copies, knows_epochs=True, is_sparse=False, end=6):
        paths = [tmp_path / str(number) for number in range(len(copies))]
        for path, copy in zip(paths, copies, strict=True):
            path.mkdir(exist_ok=True)
            (path / file_name(0)).write_bytes(joined(copy))
        content = joined(damaged)
        trial, plan = (
            RepairPlan(EPOCHS, known_below=end * knows_epochs, is_sparse=is_sparse, epoch_max=9) for _ in range(2)
        )
        trial.add(content, 0, end, is_last=True)
        with closing(OsDisk(threads=1)) as disk:
            epoch_at = EPOCHS.epoch_at if knows_epochs else lambda _: None
            KeptCopies(disk, list(map(str, paths)), epoch_at=epoch_at, is_sparse=is_sparse).fill(content, trial.gaps)
        plan.add(content, 0, end, is_last=True)
        offsets = {offset for each in (*plan.lost, *plan.undecided) for offset in each}
        assert offsets or plan.cut_bytes or content == joined(LOG)
        return offsets | ({"bytes at the end"} if plan.cut_bytes else set())

    return repair


@pytest.mark.parametrize("knows_epochs", [True, False])
@pytest.mark.parametrize("offsets", [(0,), (1,), (3,), (5,), (2, 3, 4), (0, 5)])
def test_a_copy_that_is_damaged_elsewhere_leaves_no_loss(given_up, offsets, knows_epochs):
    others = set(LOG) - set(offsets) - {4, 5}
    assert given_up(broken(*offsets), broken(*others), knows_epochs=knows_epochs) == set()


def test_copies_complete_each_other_and_a_marker_that_all_lack_still_costs_its_transaction(given_up):
    assert given_up(broken(2, 3), broken(2), broken(3)) == set()
    assert given_up(broken(2, 3), broken(3)) == {1, 2, 3}


@pytest.mark.parametrize("knows_epochs", [True, False])
@pytest.mark.parametrize("offset", [4, 5])
def test_a_batch_of_another_leader_epoch_is_not_taken(given_up, offset, knows_epochs):
    assert given_up(broken(offset), restamped(offset, epoch=1), knows_epochs=knows_epochs) == {offset}


def test_a_batch_whose_offset_is_damaged_is_not_taken(given_up):
    assert given_up(broken(4), broken(4, log=restamped(5, at=4)) | {4: LOG[4][:0], 3: LOG[3][:0]}) == {4}
    assert given_up(broken(5), {offset: batch for offset, batch in restamped(4, at=5).items() if offset < 5}) == {5}


def test_a_compacted_log_gets_no_batch_back_that_compaction_had_removed(given_up):
    compacted = {offset: batch for offset, batch in broken(5).items() if offset != 4}
    assert given_up(compacted, LOG, is_sparse=True) == {4, 5}
    assert given_up(broken(4), LOG, is_sparse=True) == set()


def test_bad_bytes_beyond_the_known_end_are_still_reported(given_up):
    assert given_up(broken(4, 5), LOG, end=5) == {"bytes at the end"}
