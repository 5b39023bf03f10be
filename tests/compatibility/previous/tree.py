"""A checkout of the previous release in which today's product replaces its own.

The old package is deleted, so neither a test nor a child process can import it.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Final

import raftkafka
from tests.support.paths import ROOT
from tests.support.plugins.home import without_profiles
from tests.support.release import PREVIOUS_RELEASE, check_out

PRODUCT: Final = ("raftkafka", "deploy", "pyproject.toml", "setup.py", "MANIFEST.in", "requirements.lock")
FETCHED: Final = (".tools", ".conformance")
"""Where the Makefile puts the programs of others that tests run."""
CANDIDATES: Final = {
    "pages": ("pages/test_pages.py", "pages/test_tutorial.py"),
    "examples": ("examples/test_projects.py",),
    "runbooks": ("runbooks/test_*.py",),
}
"""The areas of the manual, with the patterns of the tests that run them, below tests/manual/."""
MOVED: Final = {
    "raftkafka.cli.cluster_choice import VARIABLES": "raftkafka.operations.cluster_variables import VARIABLES"
}
"""The undocumented names that the old tests/support imports, at their old and their present place."""
UNUSED: Final = ("partitions/leading_node.py", "partitions/plain_frames.py", "protocol/plain_fetches.py")
"""The files of the old tests/support that import what is gone, and that no test of the manual needs."""
PYTEST_SETTINGS: Final = "previous.toml"
PLUGIN: Final = "previous_outcomes"


def make_tree(tree: Path) -> dict[str, list[str]]:
    """Create the directory, and return the test files of each area."""
    check_out(PREVIOUS_RELEASE, tree)
    old_version = _version_in(tree)
    assert old_version != raftkafka.__version__, (
        f"only the version tells the packages apart, and both are {old_version}"
    )

    shutil.copy(tree / "pyproject.toml", tree / PYTEST_SETTINGS)
    # A pytest that an old test starts takes the nearest settings, and needs the old markers too.
    shutil.copy(tree / "pyproject.toml", tree / "tests")
    shutil.copy(Path(__file__).with_name("outcomes.py"), tree / f"{PLUGIN}.py")
    _replace_product(tree)
    follow_moves(tree)
    # The tests of the pages copy the files that git tracks.
    for arguments in (["init", "--quiet"], ["add", "."]):
        subprocess.run(["git", *arguments], cwd=tree, check=True)
    for name in FETCHED:
        (tree / name).symlink_to(ROOT / name)
    return {area: [str(file.relative_to(tree)) for file in each] for area, each in candidates(tree).items()}


def follow_moves(tree: Path) -> None:
    """Only the scaffolding is edited. The pages and the examples must run as they were released."""
    for name in UNUSED:
        (tree / "tests" / "support" / name).unlink()
    for file in (tree / "tests" / "support").rglob("*.py"):
        text = file.read_text(encoding="utf-8")
        for old, new in MOVED.items():
            text = text.replace(old, new)
        file.write_text(text, encoding="utf-8")


def environment_of(tree: Path) -> dict[str, str]:
    """An installation by an old test would point the developer's environment at the tree, and `rk deploy` writes a profile."""
    path = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    return {**os.environ, **without_profiles(tree / ".config"), "PATH": path, "RAFTKAFKA_INSTALL": "no"}


def other_versions(tree: Path) -> Iterator[str]:
    """A complaint for each way in which an old test could start a package other than today's."""
    program = [sys.executable, "-c", "import raftkafka; print(raftkafka.__version__)"]
    for command in (program, ["rk", "--version"]):
        for directory in (tree, tree.parent):
            printed = subprocess.check_output(command, cwd=directory, env=environment_of(tree), text=True)
            if raftkafka.__version__ not in printed.split():
                yield f"{command[0]} in {directory} runs {printed.strip()}, not {raftkafka.__version__}"


def candidates(tree: Path) -> dict[str, list[Path]]:
    """The test files of each area in a checkout. A pattern that matches nothing is an error."""
    return {area: sorted(_matching(tree, patterns)) for area, patterns in CANDIDATES.items()}


def _matching(tree: Path, patterns: tuple[str, ...]) -> Iterator[Path]:
    for pattern in patterns:
        found = list((tree / "tests" / "manual").glob(pattern))
        assert found, f"the previous release has no tests/manual/{pattern}"
        yield from found


def _replace_product(tree: Path) -> None:
    for name in PRODUCT:
        if (ROOT / name).is_dir():
            shutil.rmtree(tree / name)
            shutil.copytree(ROOT / name, tree / name)
        else:
            shutil.copy2(ROOT / name, tree / name)


def _version_in(tree: Path) -> str:
    text = (tree / "raftkafka" / "__init__.py").read_text(encoding="utf-8")
    return re.search(r'^__version__.* = "(.+)"', text, re.MULTILINE)[1]
