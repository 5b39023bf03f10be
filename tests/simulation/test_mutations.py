"""The simulator finds deliberate bugs. These need few seeds. `make sim-bugs` searches for all of them."""

from __future__ import annotations

import contextlib
from functools import partial
from types import SimpleNamespace
from unittest.mock import patch

import pytest

from raftkafka.model.compiled.loader import obstacle
from tests.simulation import detection, mutation_table, scenarios
from tests.simulation.detection import Hunt, Hunts, apply_all_bugs
from tests.simulation.mutations import HUNTS
from tests.simulation.uncompiled import needs_sources, on_sources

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
def test_every_bug_still_fits_the_code() -> None:
    """A bug replaces code by its name, and the search for all bugs runs only in `make nightly`."""
    on_sources(apply_all_bugs)


@pytest.mark.parametrize(
    ("name", "is_compiled"),
    [
        ("raftkafka.record.outline.Outline", True),
        ("raftkafka.record.outline.Outline.advance", True),
        ("raftkafka.record.outline._TIME_MAX", True),
        ("raftkafka.model.compiled.checksum.crc32c", True),
        ("raftkafka.metadata.apply.apply", False),
    ],
)
def test_only_a_bug_in_compiled_code_needs_the_sources(name: str, is_compiled: bool) -> None:
    assert needs_sources(partial(patch, name, None)) == (is_compiled and obstacle() is None)


@pytest.mark.timeout(1_200)
def test_a_bug_in_compiled_code_is_searched_on_the_sources(monkeypatch) -> None:
    monkeypatch.setattr(detection, "needs_sources", lambda _: True)
    monkeypatch.setattr(Hunts, "_search", None)
    assert HUNTS.detect("lead_for_ever", seeds_max=SEEDS_MAX, faults_s=12.0).seeds is not None
    assert "RAFTKAFKA_COMPILED is 0" in on_sources(obstacle)


@pytest.mark.parametrize(
    ("invariant", "status", "row"), [("", 0, "2 | I1"), ("I2", 0, "3 | I2"), ("I3", 1, "not found")]
)
def test_the_table_counts_the_seeds_until_the_bugs_own_invariant_fails(monkeypatch, capfd, invariant, status, row):
    found = {1: ["I17: node1 logs the exception KeyError()"], 2: ["I1: lost"], 3: ["I2: two leaders"]}
    scenario = SimpleNamespace(simulate=lambda seed, **_: SimpleNamespace(violations=found[seed]))
    monkeypatch.setitem(scenarios.HUNTS, "links", Hunts(scenario, Hunt(contextlib.nullcontext, invariant), seeds_max=3))
    assert mutation_table.main(["--scenario", "links"]) == status
    assert f"| links | nullcontext | {row} |" in capfd.readouterr().out
