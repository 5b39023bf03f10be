"""Runs a few seeds of the whole cluster and checks that a seed is deterministic. `make sim` runs any number."""

from __future__ import annotations

import os
import subprocess
import sys
from ast import literal_eval

import pytest

from tests.simulation.ordinary import SCENARIO
from tests.simulation.run import Outcome
from tests.simulation.scenarios import SCENARIOS

SMOKE_FAULTS_S = 12.0


def _explain(outcome: Outcome) -> str:
    lines = "\n  ".join(outcome.violations)
    return f"seed {outcome.seed}:\n  {lines}\nreplay: make sim SEED={outcome.seed} SECONDS_OF_FAULTS={SMOKE_FAULTS_S:g}"


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(1, marks=pytest.mark.core),
        2,
        *[pytest.param(each, marks=pytest.mark.release) for each in (3, 4, 5)],
    ],
)
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed, faults_s=SMOKE_FAULTS_S)
    assert not outcome.violations, _explain(outcome)
    assert outcome.acknowledged


def test_without_faults_everything_is_acknowledged_and_read() -> None:
    outcome = SCENARIO.simulate(1_000, faults_s=5.0, faults=("clock_jump",))
    assert not outcome.violations, _explain(outcome)
    assert outcome.unacknowledged == 0
    assert outcome.acknowledged > 50


_ELSEWHERE = """
import itertools, sys, time
for name in ("time", "monotonic", "perf_counter", "process_time", "thread_time"):
    setattr(time, name, itertools.count(1e9, 7.0).__next__)
    setattr(time, name + "_ns", itertools.count(10**18, 7 * 10**9).__next__)
from tests.simulation.scenarios import SCENARIOS
print({name: each.simulate(int(sys.argv[1]), faults_s=3.0, readable=True).hash for name, each in SCENARIOS.items()})
"""


@pytest.mark.timeout(1_200)  # every scenario twice, on a machine that may be busy
@pytest.mark.parametrize("seed", [3, *[pytest.param(each, marks=pytest.mark.release) for each in (1, 2, 4, 5)]])
def test_one_seed_is_one_history(seed: int) -> None:
    """The other process tells the story, has another hash seed, and loses seconds between two looks at a real clock."""
    hash_seed = "2" if os.environ.get("PYTHONHASHSEED") == "1" else "1"
    elsewhere = subprocess.check_output(
        [sys.executable, "-c", _ELSEWHERE, str(seed)],
        env={**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": os.pathsep.join([os.getcwd(), *sys.path])},
        text=True,
    )
    assert literal_eval(elsewhere) == {name: each.simulate(seed, faults_s=3.0).hash for name, each in SCENARIOS.items()}
