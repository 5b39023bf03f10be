"""Runs the previous release's pages, examples and runbooks on today's code."""

from __future__ import annotations

import argparse
import json
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import pytest

import raftkafka
from tests.compatibility.previous.excuses import EXCUSES, complaints
from tests.compatibility.previous.tree import (
    CANDIDATES,
    PLUGIN,
    PYTEST_SETTINGS,
    environment_of,
    make_tree,
    other_versions,
)

_FOR_CONTRIBUTORS: Final = "::test_its_blocks_run[docs/internals/"
"""The commands of these pages run the old release's own test tools."""
_WITHOUT_SECURITY: Final = "[plain"
"""These tests repeat the commands that a runbook's other tests give to a secured cluster."""
_TIMEOUT_S: Final = 400
"""An old test cannot get a marker when its default limit proves too short for a busy machine."""


def main(arguments: Sequence[str]) -> int:
    given = _parse(arguments)
    with tempfile.TemporaryDirectory(prefix="previous-") as directory:
        tree = Path(directory) / "tree"
        selected = make_tree(tree)
        files = [file for file in selected[given.area] if not given.files or any(map(Path(file).match, given.files))]
        if given.list:
            print(*files, sep="\n")
            return 0
        elsewhere = {file for each in selected.values() for file in each} - set(files)
        found = list(other_versions(tree)) or _run(tree, files, elsewhere)
    print(*found or ["Every test has passed or is excused."], sep="\n")
    if found:
        print("Mend a broken promise in the package. Other failures go into tests/compatibility/previous/excuses.py.")
    return 1 if found else 0


def _run(tree: Path, files: Sequence[str], elsewhere: set[str]) -> list[str]:
    if not files:
        return ["no file is selected"]
    saved = tree.parent / "outcomes.json"
    command = [sys.executable, "-m", "pytest", "-c", PYTEST_SETTINGS, "-p", PLUGIN, f"--outcomes={saved}"]
    command += ["--continue-on-collection-errors", "--tb=native", f"--timeout={_TIMEOUT_S}"]
    # The old tests sign their tokens in a way that PyJWT has deprecated since.
    command += ["-W", "ignore:Passing a key that is not a jwt.Key"]
    command += ["-k", f"not {_WITHOUT_SECURITY}"]
    command += [*(f"--deselect={file}{_FOR_CONTRIBUTORS}" for file in files), *files]
    code = subprocess.run(command, cwd=tree, env=environment_of(tree), check=False).returncode
    if code not in (pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED) or not saved.exists():
        return [f"pytest has ended with exit code {code}"]
    outcomes = json.loads(saved.read_text(encoding="utf-8"))
    if outcomes["version"] != raftkafka.__version__:
        return [f"the tests have run on {outcomes['version']}, not on {raftkafka.__version__}"]
    return list(complaints(outcomes["has_failed"], EXCUSES, elsewhere=elsewhere))


def _parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m tests.compatibility.previous", description=__doc__)
    parser.add_argument("area", choices=CANDIDATES)
    parser.add_argument("files", nargs="*", help="run only the files that match, such as 'test_backup*.py'")
    parser.add_argument("--list", action="store_true", help="print the files and run nothing")
    return parser.parse_intermixed_args(arguments)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
