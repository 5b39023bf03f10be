"""The builds of the program on a machine, each a virtual environment in /opt/raftkafka/versions.

Invariants: a build is complete only once a node has started from it here. The files of a complete build never change,
because a node may run from them: a damaged build is installed again under another name.
"""

from __future__ import annotations

import hashlib
import os
import re
import subprocess
from pathlib import Path
from typing import Final

from .contents import BundleError
from .machine import Machine, replace_file

COMPLETE: Final = ".complete"
"""It has the digest and the name of each file of its build."""
TRIAL_MAX_S: Final = 300
_NOT_OF_THE_SANDBOX: Final = re.compile(r"Type|Exec|Timeout|Watchdog|Restart|Kill|User|Group|State|Working|Syslog")


def installed(machine: Machine) -> str:
    """The build with which a node starts, or an empty string."""
    link = machine.opt / "bin"
    return named_in(str(link.readlink())) if link.is_symlink() else ""


def named_in(text: str) -> str:
    found = re.search(r"versions/([^/]+)/bin", text)
    return found[1] if found else ""


def complete(machine: Machine) -> list[str]:
    return [each.parent.name for each in machine.opt.glob(f"versions/*/{COMPLETE}")]


def choose(machine: Machine, wanted: str, *, starts_node: bool) -> tuple[str, str]:
    """The name under which a build is here or is to be installed, and what is wrong with its present copy.

    The trial takes seconds, so the installed build is spared it unless the caller `starts_node`.
    """
    versions, again = machine.opt / "versions", f"{wanted}-again-"
    numbers = [each.name.removeprefix(again) for each in versions.glob(f"{again}*")]
    number = max(map(int, filter(str.isdecimal, numbers)), default=0)
    name = f"{again}{number}" if number else wanted
    if not (versions / name / COMPLETE).exists() and name != installed(machine):
        return name, ""
    try:
        check(versions / name)
        if starts_node or name != installed(machine):
            prove(versions / name)
    except BundleError as error:
        return f"{again}{number + 1}", str(error)
    return name, ""


def seal(place: Path) -> None:
    """Make a new build complete. Raises BundleError."""
    prove(place)
    # Python writes byte code again if it is missing or stale.
    files = [each for each in place.rglob("*") if each.is_file() and not each.is_symlink() and each.suffix != ".pyc"]
    listing = "".join([f"{_digest(each)}  {each.relative_to(place)}\n" for each in sorted(files)])
    subprocess.run(["sync", "--file-system", place], check=True)
    replace_file(place / COMPLETE, listing.encode(), (-1, -1), 0o644)


def check(place: Path) -> None:
    """Raise BundleError if a build has lost a file or its Python."""
    if not (place / COMPLETE).exists():
        raise BundleError(f"{place / COMPLETE} is missing")
    for line in (place / COMPLETE).read_text(errors="replace").splitlines():
        digest, _, name = line.partition("  ")
        try:
            if _digest(place / name) != digest:
                raise BundleError(f"{place / name} has changed")
        except OSError as error:
            raise BundleError(f"{place / name}: {error.strerror}") from error
    _run(place, [str(place / "bin/rk"), "--version"], "")


def prove(place: Path) -> None:
    """Start a node of its own from a build, as restricted as the service. Raises BundleError with its output."""
    _run(place, [*_sandbox(), str(place / "bin/python"), "-I", "-"], Path(__file__).with_name("trial.py").read_text())


def _sandbox() -> list[str]:
    manager = subprocess.run(["systemctl", "show", "--property=Version"], capture_output=True, check=False)
    if not manager.stdout:  # an image is being built
        return []
    unit = (Path(__file__).parents[1] / "raftkafka@.service").read_text()
    lines = re.findall(r"^\w+=.*", unit.partition("[Service]")[2].partition("[Install]")[0], re.MULTILINE)
    limits = [each for each in lines if not _NOT_OF_THE_SANDBOX.match(each)]
    properties = [f"--property={each}" for each in ("DynamicUser=yes", f"RuntimeMaxSec={TRIAL_MAX_S}", *limits)]
    return ["systemd-run", "--quiet", "--wait", "--pipe", "--collect", *properties]


def _run(place: Path, command: list[str], given: str) -> None:
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    try:
        done = subprocess.run(
            command, input=given.encode(), capture_output=True, env=environment, timeout=TRIAL_MAX_S, check=False
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise BundleError(f"the build in {place} or its Python does not start: {error}") from error
    if done.returncode:
        *before, last = done.stderr.decode(errors="replace").strip().splitlines() or [f"exit code {done.returncode}"]
        raise BundleError(f"the build in {place} does not start: {last}", details=before)


def _digest(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
