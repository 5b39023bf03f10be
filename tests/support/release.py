"""An earlier release, taken from the history of this repository and installed in an environment of its own."""

from __future__ import annotations

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from deploy.dist import LOCKED
from tests.support.paths import ROOT

CACHE: Final = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "raftkafka" / "releases"
"""Outside of the working tree, so that a fresh clone does not install the release again."""
FIRST_RELEASE: Final = "9ab90b8e154069eab949b377b805d0eb5cb93d68"
RELEASE_0_2_0: Final = "461d662e9b0d2110f086fdaa66a4c3fd951a8a25"
RELEASE_0_3_0: Final = "aa6e1b9203e7a8138e7c56471686008cc158bb68"
RELEASE_0_4_0: Final = "74cd462cbe571431e6510ef4ed497d5f2d42f923"
RELEASE_0_5_0: Final = "381ae1d45734c6afe89af9d7507f54bb78a76ce1"
RELEASE_0_6_0: Final = "21cb8300c60f276b20012096c15fc3e501a1656f"
PREVIOUS_RELEASE: Final = RELEASE_0_6_0


class HistoryMissingError(Exception):
    """The commit is not in this repository; the message names the command that fetches it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Release:
    """`directory` is a checkout; `python` runs its code, and has its requirements installed."""

    directory: Path

    @property
    def python(self) -> Path:
        return self.directory / ".venv" / "bin" / "python"

    def program(self, module: str, *arguments: str, run_name: str = "__main__") -> list[str]:
        """The command that runs a module of tests/compatibility with the code of the release, started in `directory`.

        With another `run_name`, the module is only imported.
        """
        # Releases up to 0.4.0 have the shared modules of their tests directly in tests/. Today's stand in for those
        # that a release lacks, such as `waiting`.
        folders = [self.directory / "tests" / "support", self.directory / "tests", ROOT / "tests" / "support"]
        start = (
            f"import runpy, sys, types; sys.path.insert(0, {str(_modules_alone())!r}); "
            "support = sys.modules['tests.support'] = types.ModuleType('tests.support'); "
            f"support.__path__ = {[str(each) for each in folders]!r}; "
            f"runpy.run_module('tests.compatibility.{module}', run_name={run_name!r}, alter_sys=True)"
        )
        return [str(self.python), "-c", start, *arguments]


def release(commit: str) -> Release:
    """Check out and install the commit, unless an earlier run has done so. `commit` has 40 digits.

    Raises:
        HistoryMissingError: this is a shallow clone, or not a clone.
    """
    found = Release(directory=CACHE / f"{commit}-{sys.implementation.cache_tag}")
    CACHE.mkdir(parents=True, exist_ok=True)
    with found.directory.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        installed = found.directory / ".installed"
        # The interpreter is a symlink, and its target may have been removed.
        if not installed.exists() or not found.python.exists():
            shutil.rmtree(found.directory, ignore_errors=True)
            check_out(commit, found.directory)
            _install(found)
            installed.touch()
    return found


def check_out(commit: str, directory: Path) -> None:
    archive = subprocess.run(["git", "archive", commit], cwd=ROOT, capture_output=True, check=False)
    if archive.returncode != 0:
        raise HistoryMissingError(
            f"commit {commit} cannot be read from the history of {ROOT}, and this test runs its code. "
            f"In a shallow clone, run: git fetch --unshallow. git says: {archive.stderr.decode().strip()}"
        )
    directory.mkdir()
    subprocess.run(["tar", "--extract"], cwd=directory, input=archive.stdout, check=True)


def _install(found: Release) -> None:
    subprocess.run([sys.executable, "-m", "venv", found.directory / ".venv"], check=True)
    pip = [found.python, "-m", "pip", "--disable-pip-version-check", "--quiet", "install"]
    # Editable: the nodes start in the checkout and import its sources, so the compiled modules have to be there.
    subprocess.run([*pip, "--editable", ".[zookeeper]"], cwd=found.directory, env={**os.environ, **LOCKED}, check=True)


def _modules_alone() -> Path:
    """A directory from which only `tests.compatibility` can be imported: everything else comes from the release."""
    alone = CACHE / "modules" / hashlib.sha256(str(ROOT).encode()).hexdigest()[:16]
    (alone / "tests").mkdir(parents=True, exist_ok=True)
    link = alone / "tests" / "compatibility"
    if not link.is_symlink():
        link.symlink_to(ROOT / "tests" / "compatibility")
    return alone
