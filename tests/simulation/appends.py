"""Runs a seed with the compiled write path and with its Python twins, and compares the two runs event by event."""

from __future__ import annotations

import sys
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from fnmatch import fnmatch
from itertools import zip_longest
from typing import Any
from unittest.mock import patch

from raftkafka.broker.responses import timeouts
from raftkafka.compiled import COMPILED
from tests.simulation import network
from tests.simulation.world import World
from tests.support.simulated import loop
from tests.support.simulated.disk import SimFile

FEW_APPENDS = 10
"""Python writes the first batches of a segment, an epoch and a transaction, so a run with so few may have no others."""


@contextmanager
def in_python() -> Iterator[None]:
    """Worlds that are made and run in this block use the Python twins of the compiled write path."""
    token = COMPILED.set(False)
    try:
        yield
    finally:
        COMPILED.reset(token)


def both_ways[Outcome: Any](simulate: Callable[[], Outcome], *, has_bursts: bool = False) -> Outcome:
    """Call `simulate` twice. Return the outcome of the compiled run, with a violation for each difference.

    Four things would interleave differently, and happen in neither run. Work does not pause, because the Python code has
    more places to pause. A paused node does not find all its connections readable at once, because the compiled code
    serves those of producers in a callback of their own. For the same reason, a heartbeat that reports a failed write may
    leave before that write's response, so each connection has its own delays. Timeouts are not gathered into steps, because
    the writes that compiled code takes have a timer of their own. No read misses the page cache, because the dispatch
    repeats a plain fetch that has missed it, and the simulated disk would draw its luck twice.

    With `has_bursts`, only the violations are compared. If compiled code declines a frame in the middle of a burst, as at
    the end of a segment, the sync of the earlier frames begins before the dispatch appends the others.
    """
    with (
        patch.multiple(loop, LOOK_S=0.0, RESUMES_AT_ONCE=False),
        patch.object(network, "SHARES_RANDOM", False),
        patch.object(timeouts, "TIMEOUT_STEP_S", 0.0),
        patch.object(SimFile, "read_cached", SimFile.read),
    ):
        with _recording() as compiled:
            outcome = simulate()
        with _recording() as python, in_python():
            twin = simulate()
    found = [f"only in Python: {each}" for each in twin.violations if each not in outcome.violations]
    if not compiled.writes and compiled.most_appends() > FEW_APPENDS:
        found.append("compiled code has written nothing; are the C modules built?")
    if python.writes:
        found.append(f"the run in Python has {dict(python.writes)}")
    if outcome.hash != twin.hash and not has_bursts:
        pairs = zip_longest(compiled.events, python.events)
        one, other = next((pair for pair in pairs if pair[0] != pair[1]), (outcome.hash, twin.hash))
        found.append(f"the hashes differ, first with {one} in C and {other} in Python")
    return replace(
        outcome,
        violations=[*outcome.violations, *[f"appends: {each}" for each in found]],
        actions={**outcome.actions, **compiled.writes},
    )


def compiled_writer() -> str | None:
    """During a write, the product's function that has called C, if C makes the write."""
    frame: Any = sys._getframe()
    while frame is not None and not frame.f_globals["__name__"].startswith("raftkafka."):
        frame = frame.f_back
    name = "" if frame is None else frame.f_code.co_qualname
    return name if name.startswith(("CompiledAppender.", "ProduceTaker.")) else None


@dataclass
class _Recording:
    """What a run has added to its hash, and how often each Python function has let compiled code write."""

    events: list[tuple[object, ...]] = field(default_factory=list)
    writes: Counter[str] = field(default_factory=Counter)

    def most_appends(self) -> int:
        """The largest number of writes to one segment of a partition."""
        files = Counter(each[2:4] for each in self.events if each[1] == "write")
        return max([count for (_, path), count in files.items() if fnmatch(str(path), "/data/*.log")], default=0)


@contextmanager
def _recording() -> Iterator[_Recording]:
    recording, append = _Recording(), SimFile.append

    def recorded(add: Callable[..., None]) -> Callable[..., None]:
        def adding(world: World, *event: object) -> None:
            recording.events.append((world.loop.now - 1_000, *event))
            add(world, *event)

        return adding

    def counted(*arguments: Any) -> None:
        if writer := compiled_writer():
            recording.writes[f"compiled writes from {writer}"] += 1
        append(*arguments)

    with (
        patch.multiple(World, trace=recorded(World.trace), count=recorded(World.count)),
        patch.object(SimFile, "append", counted),
    ):
        yield recording
