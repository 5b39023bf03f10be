"""The programs that run with the code of a release import only what that release has."""

import subprocess

import pytest

from tests.compatibility.freeze import FILLS
from tests.support.release import PREVIOUS_RELEASE, RELEASE_0_5_0, release

pytestmark = [pytest.mark.release, pytest.mark.timeout(900)]

LACKING = {RELEASE_0_5_0: {"schedules"}}.get(PREVIOUS_RELEASE, set())
"""The features that are newer than the previous release. Their programs first run with the next one."""
FILLING = [f"fill_{name}" for name in FILLS if name not in LACKING]


@pytest.mark.parametrize("module", ["fill", *FILLING, "fill_unreadable", "traffic"])
def test_a_program_is_importable_with_the_previous_release(module):
    old = release(PREVIOUS_RELEASE)
    command = old.program(module, run_name="imported")
    done = subprocess.run(command, cwd=old.directory, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
