"""A few seeds of the upkeep scenario, and for each of its checkers a history that breaks the rule."""

from __future__ import annotations

import pytest

from tests.simulation.upkeep import checks
from tests.simulation.upkeep.history import (
    Effective,
    Elected,
    Moved,
    Orphaned,
    Placement,
    Proposed,
    UpkeepHistory,
    VotersChanged,
)
from tests.simulation.upkeep.mutations import HUNTS
from tests.simulation.upkeep.scenario import SCENARIO

VOTERS = {1: b"a", 2: b"b", 3: b"c"}
TWO = {1: b"a", 2: b"b"}
NEW_DISK = VOTERS | {3: b"new"}
REPAIR = Moved(
    at=9.0,
    partition=("t", 0),
    before=Placement((1, 2)),
    after=Placement((1, 3, 2), adding=(3,), removing=(2,)),
    by_operator=False,
    complete=frozenset({1}),
    absent_s={2: 4.0},
    leaving=frozenset(),
)
FINISHED = REPAIR._replace(before=REPAIR.after, after=Placement((1, 3)))
COMMITTED = Effective(1.0, 7, frozenset({1, 2}), (frozenset(VOTERS),))
REPLACED = VotersChanged(2.0, VOTERS, TWO, NEW_DISK, frozenset())


def broken(**events: list[object]) -> list[str]:
    history = UpkeepHistory(absence_s=4.0, first_voters=frozenset(VOTERS), **events)
    return [each.split(":")[0] for each in checks.violations(history)]


def test_a_sound_history_passes() -> None:
    assert not broken(
        elected=[Elected(1.0, 1, 1), Elected(2.0, 2, 2)],
        proposed=[Proposed(1.0, 1, "a move", cut_off_s=0.5)],
        effective=[COMMITTED],
        moved=[
            REPAIR,
            FINISHED,
            REPAIR._replace(absent_s={2: 0.1}, leaving=frozenset({2})),
            REPAIR._replace(after=Placement((1,)), absent_s={2: 0.1}, by_operator=True),
        ],
        voters_changed=[
            REPLACED,
            REPLACED._replace(before=TWO, after=NEW_DISK),
            REPLACED._replace(disks=VOTERS, dismissed=frozenset({3})),
        ],
    )


@pytest.mark.parametrize(
    ("invariant", "kind", "events"),
    [
        ("U1", "effective", [COMMITTED._replace(holders=frozenset({1, 4}))]),
        ("U1", "proposed", [Proposed(9.0, 1, "a move", cut_off_s=4.0)]),
        ("U2", "elected", [Elected(1.0, 1, 1), Elected(2.0, 2, 1)]),
        ("U3", "moved", [FINISHED._replace(complete=frozenset({2}))]),
        ("U4", "moved", [REPAIR._replace(after=Placement((1, 2), removing=(2,)))]),
        ("U5", "moved", [REPAIR._replace(absent_s={2: 3.9})]),
        ("U6", "orphaned", [Orphaned(1.0, ("t", 0), 4)]),
        ("U7", "voters_changed", [REPLACED._replace(disks=VOTERS)]),
        ("U7", "voters_changed", [REPLACED._replace(after=NEW_DISK)]),
        ("U7", "voters_changed", [REPLACED._replace(after=VOTERS | {4: b"d"})]),
        ("U8", "unfinished", ["goals are left"]),
    ],
)
def test_a_checker_reports_its_violation(invariant: str, kind: str, events: list[object]) -> None:
    assert broken(**{kind: events}) == [invariant]


@pytest.mark.core
@pytest.mark.parametrize(
    ("first", "fault", "actions"),
    [(1, "gone", {"move to balance", "move to repair"}), (4, "empty_disk", {"vote returned"})],
)
def test_the_controller_looks_after_the_cluster(first: int, fault: str, actions: set[str]) -> None:
    """Histories change with each commit, so the seeds after `first` are run until one has these actions."""
    for seed in range(first, first + 20):
        outcome = SCENARIO.simulate(seed, faults_s=4.0, faults=(fault,))
        assert not outcome.violations, f"make sim SCENARIO=upkeep SEED={seed} SECONDS_OF_FAULTS=4 FAULTS={fault}"
        if actions <= outcome.actions.keys():
            return
    pytest.fail(f"no seed has led to {actions}")


def test_a_deliberate_bug_is_found() -> None:
    assert len(HUNTS.by_name) >= 4
    assert "U5" in HUNTS.detect("repair_at_once").invariants
