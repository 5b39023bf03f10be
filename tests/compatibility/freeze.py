"""Writes frozen data with a release: `python -m tests.compatibility.freeze COMMIT [DIRECTORY]`.

For each state in which a cluster can end, it writes an archive of the nodes' directories, with their object store, and a manifest of their
contents. Archives preserve what git, editors and ignore files may change: empty files, modification times, names like
`*.log`. Space reserved beyond the end of a segment is not part of the file, so it is not archived.
"""

from __future__ import annotations

import hashlib
import subprocess
import sys
import tarfile
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from tests.support.archives import CHECKSUMS, FROZEN
from tests.support.paths import ROOT
from tests.support.release import Release, release

NAMES: Final = ("stopped", "killed")
FILLS: Final = (
    "transactions",
    "overdue",
    "upkeep",
    "consumer_groups",
    "share_groups",
    "links",
    "write_journal",
    "tiers",
    "backup",
    "schedules",
    "queues",
)


def main(commit: str, target: Path | None = None) -> None:
    short = subprocess.check_output(["git", "rev-parse", "--short=7", commit], cwd=ROOT, text=True).strip()
    target = target or FROZEN / short
    target.mkdir(parents=True)  # fails if it exists: frozen data never changes
    found = release(subprocess.check_output(["git", "rev-parse", commit], cwd=ROOT, text=True).strip())
    for name in NAMES:
        _freeze(found, name, target)
    for name in FILLS:
        with TemporaryDirectory() as directory:
            subprocess.run(found.program(f"fill_{name}", directory), cwd=found.directory, check=True)
            _archive(Path(directory), target / f"{name}.tar.xz")
    if target.parent == FROZEN:
        with CHECKSUMS.open("a", encoding="ascii") as sums:
            for path in sorted(target.iterdir()):
                sums.write(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.relative_to(FROZEN)}\n")


def _freeze(found: Release, name: str, target: Path) -> None:
    with TemporaryDirectory() as directory:
        made = Path(directory) / "cluster"
        subprocess.run(found.program("fill", name, str(made)), cwd=found.directory, check=True)
        (target / f"{name}.json").write_bytes((made / "manifest.json").read_bytes())
        _archive(made, target / f"{name}.tar.xz")


def _archive(cluster: Path, target: Path) -> None:
    with tarfile.open(target, "w:xz", preset=9) as archive:
        for path in sorted([*cluster.glob("node-*/"), *cluster.glob("objects/"), *cluster.glob("times.json")]):
            archive.add(path, path.name, filter=_anonymous)


def _anonymous(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = 0
    member.uname = member.gname = ""
    return member


if __name__ == "__main__":
    main(sys.argv[1], *map(Path, sys.argv[2:]))
