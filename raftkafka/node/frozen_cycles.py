"""Collects the garbage among frozen objects in slices (ADR 39). CPython can examine a generation only as a whole.

Layer 5. An object that is untracked and tracked again joins the youngest generation, so objects can be moved one by one:

1. Everything that the roots reach is moved out of the frozen objects.
2. The rest is probably garbage. It is split into groups, and no group refers to a later one.
3. The groups are moved to the youngest generation and collected, the last one first.

Invariant: only CPython's collector decides what is garbage. The program runs between the slices, so step 1 may miss a
live object or keep a dead one. The first costs some time, and the second waits for the next run.
"""

from __future__ import annotations

import ctypes
import gc
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from functools import cache, partial
from itertools import chain, filterfalse, tee
from typing import Final

from raftkafka.model.interpreter import suits_compiled
from raftkafka.model.slices import pause, sliced

STEP_OBJECTS: Final = 256
"""Objects that are followed or moved between two marks."""
GROUP_OBJECTS: Final = 4_000
"""A group is closed once it has so many objects. It is larger if one object keeps more than that alive."""

_NEVER: Final = (1 << 31) - 1


class _Visited:
    """A byte for each 16 bytes of the heap. A set of millions of addresses would stall the loop whenever it grows."""

    def __init__(self) -> None:
        self._pages: defaultdict[int, bytearray] = defaultdict(partial(bytearray, 1 << 12))

    def is_new(self, candidate: object) -> bool:
        """True for the first call with this object."""
        address = id(candidate)
        page, at = self._pages[address >> 16], (address >> 4) & 0xFFF
        if page[at]:
            return False
        page[at] = 1
        return True


def collect_frozen(roots: Iterable[object]) -> None:
    """Collect the cycles that `roots` do not reach. The survivors are frozen. Has marks."""
    if not suits_compiled() or sys.version_info >= (3, 14):  # 3.14 has changed the generations
        gc.unfreeze()  # the next full collection examines them in one piece
        return
    groups = _grouped(roots)
    while groups:
        _make_young(groups.pop())
        gc.collect()
        pause()


def _grouped(roots: Iterable[object]) -> list[list[object]]:
    visited = _Visited()
    groups: list[list[object]] = [[]]
    for candidate in sliced(_unreached(roots, visited)):
        if len(groups[-1]) >= GROUP_OBJECTS:
            groups.append([])
        for some in _reach([candidate], visited):
            groups[-1] += some
    return groups


def _unreached(roots: Iterable[object], visited: _Visited) -> list[object]:
    thresholds = gc.get_threshold()
    # Reached objects gather in generation 1, which must not be collected meanwhile.
    gc.set_threshold(thresholds[0], _NEVER, _NEVER)
    try:
        for some in _reach(roots, visited):
            _make_young(some)
            gc.collect(0)
        gc.unfreeze()
        # Dead tuples are still found, because every cycle has a member of another type.
        return list(filterfalse(tuple.__instancecheck__, chain.from_iterable(_objects_of(2))))
    finally:
        gc.freeze()
        gc.set_threshold(*thresholds)


def count_unfrozen() -> int:
    return next(map(len, _objects_of(None)))


def _objects_of(generation: int | None) -> Iterator[list[object]]:
    """One list of tracked objects, to be used up within one call that runs no bytecode.

    Paused work or another thread may be building a tuple, which fails if it resumes while the list refers to the tuple.
    """
    return map(gc.get_objects, [generation])


def _reach(roots: Iterable[object], visited: _Visited) -> Iterator[list[object]]:
    """The objects that `roots` reach without passing a visited one, a few at a time."""
    pending = list(filter(visited.is_new, roots))
    while pending:
        some = pending[-STEP_OBJECTS:]
        del pending[-STEP_OBJECTS:]
        yield some
        pending += filter(visited.is_new, sliced(filter(gc.is_tracked, gc.get_referents(*some))))


@cache
def _of_interpreter(name: str) -> Callable[[int], None]:
    """A function of CPython's stable ABI that takes the address of an object. It runs with the GIL."""
    return ctypes.PYFUNCTYPE(None, ctypes.c_void_p)((name, ctypes.pythonapi))


def _make_young(objects: list[object]) -> None:
    untrack, track = _of_interpreter("PyObject_GC_UnTrack"), _of_interpreter("PyObject_GC_Track")
    for start in sliced(range(0, len(objects), STEP_OBJECTS)):
        first, second = tee(map(id, filter(gc.is_tracked, objects[start : start + STEP_OBJECTS])))
        was_enabled = gc.isenabled()
        gc.disable()
        try:
            # Tracking an object that has changed since `is_tracked` would crash the process. This one call runs no
            # bytecode, so no other thread, signal handler or finalizer can come in between.
            list(zip(map(untrack, first), map(track, second), strict=True))
        finally:
            if was_enabled:
                gc.enable()
