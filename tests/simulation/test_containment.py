"""A few seeds of the containment scenario, and disks that break its rules."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from random import Random

import pytest

from raftkafka.model.errors import DiskFullError
from tests.simulation.containment.cluster import TightCluster
from tests.simulation.containment.copies import Copies
from tests.simulation.containment.mutations import HUNTS
from tests.simulation.containment.scenario import SCENARIO
from tests.simulation.containment.space import Space
from tests.simulation.history import Acknowledged
from tests.support.simulated.disk import ProcessDisk
from tests.support.simulated.loop import Incarnation

OWN, MOVED = "/data/own-0/0.log", "/data/moved-0/0.log"
VALUE = b"i0-000001..."


@pytest.fixture
def cluster() -> Iterator[TightCluster]:
    made = TightCluster(1, Random(1 ^ SCENARIO.salt))
    yield made
    made.loop.close()


def write(cluster: TightCluster, node_id: int, path: str, content: bytes, *, synced: bool = True) -> ProcessDisk:
    disk = ProcessDisk(cluster.nodes[node_id].disk, Incarnation("test"))
    disk.make_dir(path.rpartition("/")[0])
    file = disk.open(path, create=True)
    file.append([content])
    if synced:
        file.inode.sync()
    return disk


@pytest.mark.parametrize(
    ("percents", "is_violation"),
    [
        pytest.param([(OWN, 80), (MOVED, 19), (OWN, 2)], True, id="a copy took the margin"),
        pytest.param([(OWN, 80), (MOVED, 21)], True, id="a copy met the end of the disk"),
        pytest.param([(OWN, 80), (MOVED, 10), (OWN, 9), (OWN, 2)], False, id="clients used the margin"),
        pytest.param([(OWN, 98), (MOVED, 1), (OWN, 3)], False, id="no space without the copy either"),
        pytest.param([(OWN, 99), (OWN, 2)], False, id="no copy"),
    ],
)
def test_a_refused_write_counts_if_a_copy_is_to_blame(
    cluster: TightCluster, percents: list[tuple[str, int]], is_violation: bool
) -> None:
    cluster.nodes[1].disk.capacity_bytes = 1_000_000
    space = Space(cluster, cluster.nodes[1])
    space.move_begun(("moved", 0))
    *fitting, refused = [(path, bytes(10_000 * percent)) for path, percent in percents]
    for each in fitting:
        write(cluster, 1, *each)
    with pytest.raises(DiskFullError):
        write(cluster, 1, *refused)
    assert [each[:2] for each in space.violations] == ["C1"] * is_violation


def rename_over(disk: ProcessDisk) -> None:
    disk.write_atomic(f"{OWN}.new", b"")
    disk.rename(f"{OWN}.new", OWN)


@pytest.mark.parametrize(
    "delete",
    [
        lambda disk: disk.remove_tree("/data/own-0"),
        lambda disk: disk.open(OWN).truncate(0),
        lambda disk: disk.write_atomic(OWN, b""),
        rename_over,
    ],
)
def test_only_the_last_synced_copy_must_stay(cluster: TightCluster, delete: Callable[[ProcessDisk], None]) -> None:
    copies = Copies(cluster)
    cluster.history.acknowledged.append(Acknowledged(0.0, ("own", 0), 0, VALUE))
    first, second = write(cluster, 1, OWN, VALUE), write(cluster, 2, OWN, VALUE)
    write(cluster, 3, OWN, VALUE, synced=False)
    delete(first)
    assert not copies.violations
    assert first.host.used_bytes == 0
    delete(second)
    assert [each[:9] for each in copies.violations] == ["C2: node2"]


@pytest.mark.parametrize(
    ("first", "fault", "action"),
    [(2, "disk_fills", "move withdrawn"), (2, "wiped_majority", "other history refused")],
)
def test_a_fault_takes_nothing_with_it(first: int, fault: str, action: str) -> None:
    """Histories change with each commit, so the seeds from `first` on are run until one has the action."""
    for seed in range(first, first + 30):
        outcome = SCENARIO.simulate(seed, faults=(fault,))
        assert not outcome.violations, f"make sim SCENARIO=containment SEED={seed} FAULTS={fault}"
        if action in outcome.actions:
            return
    pytest.fail(f"no seed has led to {action}")


@pytest.mark.nightly
def test_a_seed_replays_exactly() -> None:
    faults = ("gone", "disk_fills", "task_failure", "wiped_majority")
    assert SCENARIO.simulate(3, faults=faults).hash == SCENARIO.simulate(3, faults=faults, readable=True).hash


@pytest.mark.nightly
@pytest.mark.parametrize(("bug", "invariant"), [("copy_into_the_margin", "C1"), ("trust_the_cluster_id", "C2")])
def test_a_deliberate_bug_is_found(bug: str, invariant: str) -> None:
    assert invariant in HUNTS.detect(bug).invariants
