"""Lets CI leave out a part whose inputs are those with which it last passed.

The digests are committed, so a fresh checkout needs no base to compare with. One that is out of date only costs a run.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable
from pathlib import Path

from tools.checks.part import Part
from tools.checks.record import DIGESTS, files_in


def digest_of(part: Part, root: Path) -> str:
    """Of the part's definition, and of the names and contents of its tests and inputs."""
    digest = hashlib.sha256(repr(part).encode())
    for path in files_in(root, "--cached", "--others", "--", *map(str, part.paths(root)), *part.inputs.split()):
        digest.update(bytes(path.relative_to(root)) + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()[:16]


class Inputs:
    """The digests of the parts that have inputs, as they are when a run begins."""

    def __init__(self, parts: Iterable[Part], root: Path) -> None:
        self._root = root
        self._path = root / DIGESTS
        self._parts = {part.name: part for part in parts if part.inputs}
        self._now = {name: digest_of(part, root) for name, part in self._parts.items()}
        self._passed: dict[str, str] = json.loads(self._path.read_text()) if self._path.exists() else {}

    def are_unchanged(self, name: str) -> bool:
        return name in self._now and self._passed.get(name) == self._now[name]

    def save(self, verdicts: dict[str, bool]) -> bool:
        """Record which of the parts that ran have passed. Return whether the file has changed."""
        passed = {name: each for name, each in self._passed.items() if name in self._now and name not in verdicts}
        passed |= {name: each for name, each in self._now.items() if verdicts.get(name) and not self._are_edited(name)}
        if passed == self._passed:
            return False
        self._path.parent.mkdir(parents=True, exist_ok=True)
        self._path.write_text(json.dumps(passed, indent=2, sort_keys=True) + "\n")
        return True

    def _are_edited(self, name: str) -> bool:
        """After an edit during the run, the part may have passed with either version."""
        return digest_of(self._parts[name], self._root) != self._now[name]
