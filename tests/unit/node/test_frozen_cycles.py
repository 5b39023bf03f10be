"""Cycles among frozen objects are collected in small steps, while the program goes on.

Each test runs in a fresh interpreter: the collector is global, and the heap of the test runner is large.
"""

from __future__ import annotations

import subprocess
import sys

import pytest

pytestmark = pytest.mark.skipif(sys.version_info >= (3, 14), reason="these interpreters unfreeze all objects at once")

PRELUDE = """
import asyncio, gc, itertools, sys, weakref
from raftkafka.broker.turns import OF_LOOPS, Turns, in_slices
from raftkafka.model.slices import pause
from raftkafka.node.frozen_cycles import GROUP_OBJECTS, collect_frozen

class Ring:
    def __init__(self, other=None):
        self.me = ([self], other)

gc.disable()
"""


def run(program):
    ended = subprocess.run([sys.executable, "-c", PRELUDE + program], capture_output=True, text=True, check=False)
    assert (ended.returncode, ended.stderr) == (0, "")


@pytest.mark.long
def test_dead_cycles_go_and_no_collection_sees_many_objects():
    run("""
live = [Ring() for _ in range(10_000)]
older = [Ring() for _ in range(10_000)]
dead = [weakref.ref(each) for each in (*older, *map(Ring, older))]
del older
gc.freeze()
seen = []

def note(phase, about):
    if phase == "start":
        seen.append(sum(len(gc.get_objects(age)) for age in range(about["generation"] + 1)))
    elif about["generation"] == 2:
        gc.freeze()

gc.callbacks.append(note)
thresholds = gc.get_threshold()
collect_frozen([sys.modules])
assert not any(each() for each in dead)
assert all(each.me[0] == [each] for each in live)
assert max(seen) < 2 * GROUP_OBJECTS, max(seen)
assert gc.get_threshold() == thresholds
""")


@pytest.mark.long
def test_what_only_paused_work_holds_stays_usable():
    run("""
async def main():
    OF_LOOPS[asyncio.get_running_loop()] = Turns(now=itertools.count(step=0.0002).__next__)
    thresholds = gc.get_threshold()

    def rings():
        yield Ring()
        while gc.get_threshold() == thresholds:
            pause()
        while gc.get_threshold() != thresholds:
            pause()
        # The unreached objects have just been listed. The tuple must now grow.
        yield from (Ring() for _ in range(100))

    building = in_slices(tuple, rings())
    gc.freeze()
    await in_slices(collect_frozen, [sys.modules])
    assert [each.me[0] == [each] for each in await building] == [True] * 101

asyncio.run(main())
""")
