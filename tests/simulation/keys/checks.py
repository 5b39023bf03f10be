"""What the handlers and the producer have seen, and the rules about it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import combinations
from math import inf


@dataclass(kw_only=True)
class Job:
    """`offset` is None unless the cluster has confirmed the job."""

    number: int
    key: bytes
    is_serial: bool
    sent_at: float
    offset: int | None = None


@dataclass(kw_only=True)
class Attempt:
    """One call of a handler. It also ends with its process."""

    job: Job
    worker: str
    offset: int
    began_at: float
    ended_at: float = inf

    def __str__(self) -> str:
        times = f"{self.began_at - 1_000:.4f} to {self.ended_at - 1_000:.4f}"
        return f"{self.worker} runs offset {self.offset} of key {self.job.key.decode()} from {times}"


def one_at_a_time(attempts: list[Attempt]) -> Iterator[str]:
    """The attempts are in the order of their starts."""
    for one, two in combinations([each for each in attempts if each.job.is_serial], 2):
        if one.job.key == two.job.key and two.began_at < one.ended_at:
            yield f"S11: {one}, and {two}"
        elif one.job.key == two.job.key and two.offset < one.offset:
            yield f"S11: out of order: {one}, and then {two}"


def not_run(jobs: list[Job], attempts: list[Attempt]) -> list[str]:
    """A unique job may be done by any run of its key that begins after it was sent."""
    numbers = {each.job.number for each in attempts}
    last_starts = {each.job.key: each.began_at for each in attempts}
    return [
        f"S13: job {each.number} of key {each.key.decode()} has not run"
        for each in jobs
        if each.offset is not None
        and each.number not in numbers
        and (each.is_serial or last_starts.get(each.key, -inf) < each.sent_at)
    ]


def within_rate(departures: list[float], per_s: int) -> Iterator[str]:
    """`departures` has the time at which each record has left any leader."""
    for first, last in zip(departures, departures[per_s:], strict=False):
        if last - first < 1 - 1e-6:
            yield f"S12: {per_s + 1} records leave from {first - 1_000:.4f} to {last - 1_000:.4f}"
