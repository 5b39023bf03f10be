"""A part is the unit that a run schedules, logs, reports and resumes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path

ROOT = Path(__file__).parents[2]


@dataclass(frozen=True)
class Part:
    name: str
    tests: str = ""
    """Patterns below tests/, separated by spaces. A file belongs to the part that names it most closely."""
    commands: tuple[str, ...] = ()
    """For the shell. $RAFTKAFKA_SEED is the run's first seed."""
    needs: str = ""
    """Targets of the Makefile, separated by spaces."""
    inputs: str = ""
    """Paths besides its tests, separated by spaces. If it has some, CI runs it only after one of them has changed."""
    is_patient: bool = False
    """Nothing in it depends on the real clock, so it runs on the processor time that the other parts leave."""

    def paths(self, root: Path = ROOT) -> list[Path]:
        paths = []
        for pattern in self.tests.split():
            found = sorted(root.glob(str(Path("tests", pattern))))
            if not found:
                raise ValueError(f"the part {self.name} names tests/{pattern}, which does not exist")
            paths += [each.relative_to(root) for each in found]
        return paths


def below(folder: str, paths: str) -> str:
    return " ".join(f"{folder}/{each}" for each in paths.split())


def with_pytest(parts: Sequence[Part], options: str, root: Path = ROOT) -> list[Part]:
    """Give each part a first command that runs its own tests."""
    named = [path for part in parts for path in part.paths(root)]

    def completed(part: Part) -> Part:
        own = part.paths(root)
        if not own:
            return part
        ignored = [f"--ignore={path}" for path in named if not set(own).isdisjoint(path.parents)]
        plugin = "-p tools.checks.patience" if part.is_patient else ""
        words = ["python -m pytest", options, plugin, *map(str, own), *ignored]
        return replace(part, commands=(" ".join(filter(None, words)), *part.commands))

    return [completed(part) for part in parts]
