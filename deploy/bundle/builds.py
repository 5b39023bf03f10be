"""The builds of the program on a machine, each a virtual environment in /opt/raftkafka/versions.

Invariants: a build is complete only once a node has started from it here. The files of a complete build never change,
because a node may run from them: a damaged build is installed again under another name.
"""

from __future__ import annotations

import hashlib
import os
import re
import secrets
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from .contents import BundleError
from .machine import Machine, replace_file

COMPLETE: Final = ".complete"
"""It has the digest and the name of each file of its build."""
TRIAL_MAX_S: Final = 300
RUN: Final = Machine().run
_TRIAL: Final = Path(__file__).with_name("trial.py")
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
    _run(place, [place / "bin/rk", "--version"])


def prove(place: Path) -> None:
    """Start a node of its own from a build, as restricted as the service. Raises BundleError with its output.

    It writes a unit file, because `systemd-run --wait` needs D-Bus and refuses the limits that its systemd does not know.
    """
    if not _has_systemd():  # an image is being built
        _run(place, [place / "bin/python", "-I", "-"], given=_TRIAL.read_bytes())
        return
    unit = RUN / f"systemd/system/raftkafka-trial-{secrets.token_hex(4)}.service"
    with TemporaryDirectory(prefix="raftkafka-trial-", dir=RUN) as directory:
        script, errors = Path(directory, _TRIAL.name), Path(directory, "errors")
        script.write_bytes(_TRIAL.read_bytes())
        errors.touch()
        try:
            unit.write_text(_trial_unit(place, script, errors))
            unit.chmod(0o644)
            _run(place, ["systemctl", "start", unit.name], errors=errors)
        finally:
            unit.unlink(missing_ok=True)


def _has_systemd() -> bool:
    return bool(subprocess.run(["systemctl", "show", "--property=Version"], capture_output=True, check=False).stdout)


def _trial_unit(place: Path, script: Path, errors: Path) -> str:
    service = (Path(__file__).parents[1] / "raftkafka@.service").read_text()
    settings = re.findall(r"^\w+=.*", service.partition("[Service]")[2].partition("[Install]")[0], re.MULTILINE)
    lines = [
        "[Unit]",
        f"Description=trial of raftkafka {place.name}",
        "CollectMode=inactive-or-failed",
        "[Service]",
        "Type=oneshot",
        f"ExecStart={place}/bin/python -I -",
        f"StandardInput=file:{script}",
        "StandardOutput=null",
        f"StandardError=file:{errors}",
        f"TimeoutStartSec={TRIAL_MAX_S}",
        "DynamicUser=yes",
        *(each for each in settings if not _NOT_OF_THE_SANDBOX.match(each)),
    ]
    return "\n".join(lines) + "\n"


def _run(place: Path, command: list[str | Path], *, given: bytes = b"", errors: Path | None = None) -> None:
    """If the file `errors` has any, they explain a failure better than the command's own."""
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    try:
        done = subprocess.run(
            command, input=given, capture_output=True, env=environment, timeout=TRIAL_MAX_S, check=False
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise BundleError(f"the build in {place} or its Python does not start: {error}") from error
    if done.returncode:
        said = (errors and errors.read_bytes()) or done.stderr
        *before, last = said.decode(errors="replace").strip().splitlines() or [f"exit code {done.returncode}"]
        raise BundleError(f"the build in {place} does not start: {last}", details=before)


def _digest(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
