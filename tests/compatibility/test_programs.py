"""The programs that run with the code of a release import only what that release has."""

import subprocess

import pytest

from tests.compatibility.freeze import FILLS
from tests.support.release import PREVIOUS_RELEASE, release

pytestmark = [pytest.mark.release, pytest.mark.timeout(900)]

NEWER = {"queues"}
"""These write formats that `PREVIOUS_RELEASE` lacks. Empty the set when that changes."""
FILLING = [f"fill_{name}" for name in FILLS if name not in NEWER]


@pytest.mark.parametrize("module", ["fill", *FILLING, "fill_unreadable", "traffic"])
def test_a_program_is_importable_with_the_previous_release(module):
    old = release(PREVIOUS_RELEASE)
    command = old.program(module, run_name="imported")
    done = subprocess.run(command, cwd=old.directory, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
