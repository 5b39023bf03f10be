"""The limits that Linux control groups, version 1 or 2, put on this process. All layers with I/O share it.

A limit on an ancestor also applies, so the lowest one on the way up to the mount point counts. Files that are missing
or malformed mean that there is no limit, as on other systems. A process reads them once.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path, PurePosixPath
from typing import Final

ROOT: Final = Path("/")
_UNLIMITED_BYTES: Final = 1 << 60
"""Version 1 reports a number close to 2**63 where version 2 has the word `max`."""
_MEMORY_FILES: Final = ("memory.max", "memory.high", "memory.limit_in_bytes")
"""Above `memory.high` the kernel stalls the process, which its peers cannot tell from a crash."""


@cache
def memory_limit_bytes(root: Path = ROOT) -> int | None:
    """None if there is no limit. `root` stands for the root of the file system."""
    limits = [each for group in _groups("memory", root) for name in _MEMORY_FILES for each in _numbers(group / name)]
    for group in _groups("memory", root):
        # In version 1 this includes the ancestors that a container cannot see.
        limits += map(int, re.findall(r"^hierarchical_memory_limit (\d+)$", _text(group / "memory.stat"), re.MULTILINE))
    return min([each for each in limits if 0 < each < _UNLIMITED_BYTES], default=None)


@cache
def cpu_quota(root: Path = ROOT) -> float | None:
    """The processor time that this process may use, in cores; None if there is no limit."""
    quotas: list[float] = []
    for group in _groups("cpu", root):
        version_1 = [*_numbers(group / "cpu.cfs_quota_us"), *_numbers(group / "cpu.cfs_period_us")]
        match _numbers(group / "cpu.max") or version_1:
            case [quota_us, period_us] if quota_us and period_us:
                quotas.append(quota_us / period_us)
    return min(quotas, default=None)


def _groups(controller: str, root: Path) -> Iterator[Path]:
    """The directories of this process's group and its visible ancestors."""
    paths: dict[str, PurePosixPath] = {}
    for names, path in re.findall(r"^\d+:([^:\n]*):(.*)$", _text(root / "proc/self/cgroup"), re.MULTILINE):
        if not names or controller in names.split(","):
            paths["cgroup" if names else "cgroup2"] = PurePosixPath(path)
    for line in _text(root / "proc/self/mountinfo").splitlines():
        match [part.split() for part in line.split(" - ", 1)]:
            case [[_, _, _, top, mounted_at, *_], [kind, *_, options]] if kind in paths:
                if kind == "cgroup2" or controller in options.split(","):
                    below = _below(paths[kind], PurePosixPath(_unescaped(top)))
                    start = root / _unescaped(mounted_at).lstrip("/")
                    yield from (start / each for each in (below, *below.parents))


def _below(group: PurePosixPath, top: PurePosixPath) -> PurePosixPath:
    """The group's path within a mount of `top`. A container often sees its own group as the top, under another name."""
    is_inside = group.is_relative_to(top) and ".." not in group.parts
    return group.relative_to(top) if is_inside else PurePosixPath()


def _unescaped(field: str) -> str:
    """`mountinfo` writes spaces and backslashes as octal escapes."""
    return re.sub(r"\\([0-7]{3})", lambda found: chr(int(found[1], 8)), field)


def _numbers(path: Path) -> list[int]:
    """Leaves out `max` and -1, which mean no limit."""
    return [int(each) for each in _text(path).split() if each.isascii() and each.isdigit()]


def _text(path: Path) -> str:
    try:
        return path.read_text(encoding="utf-8", errors="surrogateescape")
    except OSError:
        return ""
