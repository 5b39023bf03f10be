"""Repeats a workload until a broker no longer gets better at it. A JVM needs several runs to compile its hot code."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

GAIN_MAX: Final = 0.05
LOOK_BACK: Final = 2
"""A figure has settled when the last two runs beat the best earlier run by at most 5%."""
RUNS_MAX: Final = 15
TIME_MAX_S: Final = 20.0


class WarmUp(NamedTuple):
    runs: int
    settled: bool


def warm(costs: Callable[[], Sequence[float]], *, now: Callable[[], float]) -> WarmUp:
    """Call `costs`, which does one run and returns figures for which lower is better, until all of them have settled.

    It gives up after `RUNS_MAX` runs, or after `TIME_MAX_S` once there are enough runs to judge.
    """
    until = now() + TIME_MAX_S
    runs = [costs() for _ in range(LOOK_BACK + 1)]
    while not all(map(_has_settled, zip(*runs, strict=True))):
        if len(runs) >= RUNS_MAX or now() >= until:
            return WarmUp(len(runs), settled=False)
        runs.append(costs())
    return WarmUp(len(runs), settled=True)


def _has_settled(costs: Sequence[float]) -> bool:
    return min(costs[-LOOK_BACK:]) >= (1 - GAIN_MAX) * min(costs[:-LOOK_BACK])
