"""What a run has shown so far. It is saved after each part, so that a long run can be resumed."""

from __future__ import annotations

import hashlib
import json
import os
import subprocess
from collections.abc import Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path

from tools.checks.runner import Outcome

DIGESTS = Path("tools/checks/passed.json")


def _git(root: Path, *arguments: str) -> bytes:
    return subprocess.run(["git", *arguments], cwd=root, check=True, stdout=subprocess.PIPE).stdout


def files_in(root: Path, *arguments: str) -> list[Path]:
    """The existing files that `git ls-files` lists with these arguments, without the ignored ones."""
    names = _git(root, "ls-files", "-z", "--exclude-standard", *arguments).split(b"\0")[:-1]
    return sorted({path for name in names if (path := root / os.fsdecode(name)).is_file()})


def source_of(root: Path) -> str:
    """The commit, and a digest of the uncommitted changes if there are any. A run itself changes `DIGESTS`."""
    paths = ("--", f":(exclude){DIGESTS}")
    commit = _git(root, "rev-parse", "HEAD").decode()[:8]
    changes = _git(root, "diff", "HEAD", "--binary", *paths)
    for path in files_in(root, "--others", *paths):
        changes += bytes(path) + path.read_bytes()
    return f"{commit}+{hashlib.sha256(changes).hexdigest()[:6]}" if changes else commit


@dataclass(frozen=True)
class Attempt:
    has_passed: bool
    seconds: float
    source: str
    processor_s: float = 0.0


@dataclass
class Record:
    seed: int
    attempts: dict[str, list[Attempt]] = field(default_factory=dict)

    @classmethod
    def load(cls, path: Path) -> Record:
        saved = json.loads(path.read_text())
        attempts = {name: [Attempt(**each) for each in rows] for name, rows in saved["attempts"].items()}
        return cls(saved["seed"], attempts)

    def save(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        draft = path.with_suffix(".tmp")
        draft.write_text(json.dumps(asdict(self), indent=1))
        draft.replace(path)

    def add(self, outcome: Outcome, source: str) -> None:
        attempt = Attempt(outcome.has_passed, outcome.seconds, source, outcome.processor_s)
        self.attempts.setdefault(outcome.name, []).append(attempt)

    def verdict(self, name: str, source: str | None) -> str:
        """A pass counts only for the source that it ran on, unless `source` is None."""
        if name not in self.attempts:
            return "not run"
        last = self.attempts[name][-1]
        if not last.has_passed:
            return "FAILED"
        return "passed" if source in (None, last.source) else "outdated"

    def table(self, names: Sequence[str], source: str | None) -> str:
        rows = [("part", "result", "time", "processor", "commit", "earlier failures")]
        for name in names:
            attempts = self.attempts.get(name, [])
            earlier, last = attempts[:-1], attempts[-1] if attempts else None
            ran = (_minutes(last.seconds), _minutes(last.processor_s), last.source) if last else ("", "", "")
            failures = sum(not each.has_passed for each in earlier)
            rows.append((name, self.verdict(name, source), *ran, str(failures or "")))
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        return "\n".join("  ".join(map(str.ljust, row, widths, strict=False)).rstrip() for row in rows)


def _minutes(seconds: float) -> str:
    return "{}:{:02}".format(*divmod(round(seconds), 60))
