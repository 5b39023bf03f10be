"""The simulator finds deliberate bugs. These need few seeds. `make sim-bugs` searches for all of them."""

from __future__ import annotations

from importlib import import_module

import pytest

from tests.simulation.mutation_table import detect
from tests.simulation.mutations import MUTATIONS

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


@pytest.mark.parametrize(
    ("name", "first"),
    [
        pytest.param(
            name, first, id=name, marks=() if name in {"skip_the_fsync", "accept_duplicates"} else pytest.mark.release
        )
        for name, first in QUICK.items()
    ],
)
def test_a_deliberate_bug_is_found(name: str, first: int) -> None:
    assert detect(name, seeds_max=SEEDS_MAX, first=first, faults_s=12.0).seeds is not None


def test_there_are_at_least_twenty() -> None:
    assert len(MUTATIONS) >= 20


@pytest.mark.parametrize(
    "module", ["", "transactions.", "upkeep.", "containment.", "consumer_groups.", "shares.", "links.", "zookeeper_"]
)
def test_every_bug_still_fits_the_code(module: str) -> None:
    """A bug replaces code by its name, and the search for all bugs runs only in some CI runs."""
    for mutation in import_module(f"tests.simulation.{module}mutations").MUTATIONS.values():
        with mutation():
            pass
