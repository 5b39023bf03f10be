"""The simulator finds deliberate bugs. These need few seeds. `make sim-bugs` searches for all of them."""

from __future__ import annotations

import contextlib
from types import SimpleNamespace

import pytest

from tests.simulation import mutation_table, scenarios
from tests.simulation.detection import Hunt, Hunts
from tests.simulation.mutations import HUNTS

QUICK = {
    "skip_the_fsync": 9,
    "truncate_to_the_watermark": 3,
    "lead_for_ever": 1,
    "acknowledge_before_the_isr": 1,
    "accept_duplicates": 4,
}
"""Each bug with the first seed to try, which is one that has detected it."""
SEEDS_MAX = 60
"""Histories change with each commit: enough seeds not to miss a bug that one in three shows. A hit ends the search."""


@pytest.mark.timeout(1_200)  # many seeds, on a machine that may be busy
@pytest.mark.parametrize(("name", "first"), QUICK.items())
def test_a_deliberate_bug_is_found(name: str, first: int) -> None:
    assert HUNTS.detect(name, seeds_max=SEEDS_MAX, first=first, faults_s=12.0).seeds is not None


def test_there_are_at_least_twenty() -> None:
    assert len(HUNTS.by_name) >= 20


@pytest.mark.core
@pytest.mark.parametrize("scenario", scenarios.HUNTS)
def test_every_bug_still_fits_the_code(scenario: str) -> None:
    """A bug replaces code by its name, and the search for all bugs runs only in `make nightly`."""
    for hunt in scenarios.HUNTS[scenario].by_name.values():
        with hunt.bug():
            pass


@pytest.mark.parametrize(
    ("invariant", "status", "row"), [("", 0, "2 | I1"), ("I2", 0, "3 | I2"), ("I3", 1, "not found")]
)
def test_the_table_counts_the_seeds_until_the_bugs_own_invariant_fails(monkeypatch, capfd, invariant, status, row):
    found = {1: ["I17: node1 logs the exception KeyError()"], 2: ["I1: lost"], 3: ["I2: two leaders"]}
    scenario = SimpleNamespace(simulate=lambda seed, **_: SimpleNamespace(violations=found[seed]))
    monkeypatch.setitem(scenarios.HUNTS, "links", Hunts(scenario, Hunt(contextlib.nullcontext, invariant), seeds_max=3))
    assert mutation_table.main(["--scenario", "links"]) == status
    assert f"| links | nullcontext | {row} |" in capfd.readouterr().out
