"""Reads a container's mounts, and tells whether its data outlasts it."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

_ANONYMOUS: Final = re.compile(r"(?:^|/)[0-9a-f]{64}/_data$|/volumes/[0-9a-f]{64}$|/kubernetes\.io~empty-dir/")
"""The directories that Docker, Podman, containerd and the kubelet create for one container or pod."""
_ESCAPE: Final = re.compile(r"\\([0-7]{3})")


class Mount(NamedTuple):
    """A line of /proc/self/mountinfo."""

    point: str
    source: str
    """The mounted directory, within its file system."""
    file_system: str


def read_mounts(path: str = "/proc/self/mountinfo") -> list[Mount]:
    """The mounts in their order, or none if the system does not list them."""
    with suppress(OSError), open(path, encoding="utf-8", errors="replace") as table:
        rows = [[_ESCAPE.sub(lambda found: chr(int(found[1], 8)), each) for each in line.split(" ")] for line in table]
        return [Mount(point=row[4], source=row[3], file_system=row[row.index("-", 6) + 1]) for row in rows]
    return []


def is_disposable(directory: Path, mounts: Sequence[Mount]) -> bool:
    """Whether a recreated container would find the directory empty."""
    above = [each for each in reversed(mounts) if directory.resolve().is_relative_to(each.point)]
    mount = max(above, key=lambda each: len(each.point), default=None)
    return mount is None or mount.point == "/" or mount.file_system == "tmpfs" or bool(_ANONYMOUS.search(mount.source))
