"""A scheduler for tests, under which work pauses after every few marks."""

from __future__ import annotations

import asyncio
import itertools

from raftkafka.broker.turns import FIRST_SLICE_S, OF_LOOPS, Turns

STEP_MAX = 60
"""A turn has about 24 marks, and one loop iteration may use the rest of one turn and all of the next."""


def pause_often() -> None:
    """From now on, the first slice of any work ends at its third mark."""
    OF_LOOPS[asyncio.get_running_loop()] = Turns(now=itertools.count(step=FIRST_SLICE_S / 3).__next__)


async def largest_step(count, until: int) -> int:
    """The most that `count()` grows in one loop iteration on its way to `until`."""
    loop = asyncio.get_running_loop()
    counts, reached, iterate = [count()], asyncio.Event(), loop._run_once

    def observed() -> None:
        counts.append(count())
        if counts[-1] >= until:
            reached.set()
        iterate()

    loop._run_once = observed
    try:
        async with asyncio.timeout(1_000):
            await reached.wait()
    finally:
        del loop._run_once
    return max(after - before for before, after in itertools.pairwise(counts))
