"""The jobs of a run, what became of each, and the verdict. It uses no clock."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from random import Random
from typing import Final, NamedTuple

SHORTEST_MS: Final = 10
POISON_MS: Final = -1
"""A worker kills its own process when it gets a job of this duration."""
_LISTED_MAX: Final = 10


class Job(NamedTuple):
    number: int
    duration_ms: int

    def encode(self) -> bytes:
        return b"%d %d" % self


def number_in(value: bytes) -> int:
    return int(value.split()[0])


def draw_jobs(count: int, longest_ms: int, seed: int, *, poison: int | None = None) -> list[Job]:
    """The logarithms of the durations are uniform. `poison` replaces one job, and leaves the others as they are."""
    random = Random(seed)
    durations = [round(SHORTEST_MS * (longest_ms / SHORTEST_MS) ** random.random()) for _ in range(count)]
    return [Job(at, POISON_MS if at == poison else each) for at, each in enumerate(durations)]


class Ledger:
    """A job is settled when a worker has finished it or it has a dead letter. A slot is a worker and its successors."""

    def __init__(self, jobs: Sequence[Job], slots: int) -> None:
        self.jobs = jobs
        self.poison = {each.number for each in jobs if each.duration_ms == POISON_MS}
        self.starts: Counter[int] = Counter()
        self.finished_by_slot = [0] * slots
        self.letters: set[int] = set()
        self.settled_at_s: dict[int, float] = {}
        self.faults: list[str] = []
        """What went wrong outside the jobs, such as a worker that crashed."""

    def start(self, number: int) -> None:
        self.starts[number] += 1

    def finish(self, number: int, slot: int, now_s: float) -> None:
        self.finished_by_slot[slot] += 1
        self.settled_at_s.setdefault(number, now_s)

    def add_letter(self, number: int, now_s: float) -> None:
        self.letters.add(number)
        self.settled_at_s.setdefault(number, now_s)

    @property
    def is_complete(self) -> bool:
        return len(self.settled_at_s) == len(self.jobs)

    @property
    def repeated(self) -> int:
        """The runs of healthy jobs after their first."""
        return sum(count - 1 for number, count in self.starts.items() if number not in self.poison)

    @property
    def poison_runs(self) -> int:
        return sum(self.starts[each] for each in self.poison)

    def latest(self, count: int) -> list[tuple[int, float]]:
        """The jobs that were settled last, each with the seconds from its end to that of the run."""
        ordered = sorted(self.settled_at_s.items(), key=lambda each: -each[1])[:count]
        return [(number, ordered[0][1] - at_s) for number, at_s in ordered]

    def failures(self) -> list[str]:
        found = list(self.faults)
        if missing := {each.number for each in self.jobs} - self.settled_at_s.keys():
            found.append(f"missing jobs: {listed(missing)}")
        if innocent := self.letters - self.poison:
            found.append(f"healthy jobs with a dead letter: {listed(innocent)}")
        return found


def listed(numbers: Iterable[int]) -> str:
    ordered = sorted(numbers)
    rest = f" and {len(ordered) - _LISTED_MAX} more" if len(ordered) > _LISTED_MAX else ""
    return ", ".join(map(str, ordered[:_LISTED_MAX])) + rest or "none"
