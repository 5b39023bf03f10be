"""A seed gives the same history in every process, so that a failure can be replayed."""

import os
import subprocess
import sys
from ast import literal_eval

import pytest

from tests.simulation.scenarios import SCENARIOS

_ELSEWHERE = """
import itertools, sys, time
for name in ("time", "monotonic", "perf_counter", "process_time", "thread_time"):
    setattr(time, name, itertools.count(1e9, 7.0).__next__)
    setattr(time, name + "_ns", itertools.count(10**18, 7 * 10**9).__next__)
from tests.simulation.scenarios import SCENARIOS
print({name: each.simulate(int(sys.argv[1]), faults_s=3.0, readable=True).hash for name, each in SCENARIOS.items()})
"""


@pytest.mark.timeout(1_200)  # every scenario twice, on a machine that may be busy
@pytest.mark.parametrize("seed", [3, *[pytest.param(each, marks=pytest.mark.nightly) for each in (1, 2, 4, 5)]])
def test_one_seed_is_one_history(seed: int) -> None:
    """The other process tells the story, has another hash seed, and loses seconds between two looks at a real clock."""
    hash_seed = "2" if os.environ.get("PYTHONHASHSEED") == "1" else "1"
    elsewhere = subprocess.check_output(
        [sys.executable, "-c", _ELSEWHERE, str(seed)],
        env={**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": os.pathsep.join([os.getcwd(), *sys.path])},
        text=True,
    )
    assert literal_eval(elsewhere) == {name: each.simulate(seed, faults_s=3.0).hash for name, each in SCENARIOS.items()}
