"""Repeats a workload until a JVM has compiled the code that the workload uses.

The rate alone does not show this. While the compilers are short of processor time, it can stay for many runs at a third
of its final value. The processor time of the compiler threads shows it directly.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, NamedTuple

COMPILER_CORES_MAX: Final = 0.1
TIME_MAX_S: Final = 45.0


class WarmUp(NamedTuple):
    runs: int
    settled: bool


def warm(run: Callable[[], float], *, now: Callable[[], float], time_max_s: float = TIME_MAX_S) -> WarmUp:
    """Call `run`, which returns the cores that the compilers used meanwhile, until they are nearly idle.

    A broker without compilers gets one run.
    """
    until, runs = now() + time_max_s, 1
    while run() > COMPILER_CORES_MAX:
        if now() >= until:
            return WarmUp(runs, settled=False)
        runs += 1
    return WarmUp(runs, settled=True)
