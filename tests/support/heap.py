"""Finds out what keeps objects alive: paths from a root, and cycles that only the collector would free."""

from __future__ import annotations

import asyncio
import gc
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FunctionType, ModuleType


def _name(each: object) -> str:
    return str(each.__qualname__ if isinstance(each, FunctionType) else type(each).__qualname__)


def _referents(each: object) -> list[object]:
    if isinstance(each, FunctionType):
        return list(each.__closure__ or ())
    # The collector is not told about the keys of a dictionary that has only strings as keys.
    return [*gc.get_referents(each), *(each if isinstance(each, dict) else ())]


def paths_to(root: object, is_wanted: Callable[[object], bool], *, not_through: tuple[str, ...] = ()) -> set[str]:
    """The types on the way to each holder of a wanted object. The search stays out of the loop and the test kit."""
    found, seen, pending = set(), {id(root): root}, deque([(root, _name(root))])
    while pending:
        holder, path = pending.popleft()
        for each in _referents(holder):
            if is_wanted(each):
                found.add(path)
            elif id(each) not in seen and not _is_outside(each) and _name(each) not in not_through:
                seen[id(each)] = each
                pending.append((each, f"{path} > {_name(each)}"))
    return found


def _is_outside(each: object) -> bool:
    is_shared = isinstance(each, type | ModuleType | asyncio.AbstractEventLoop)
    return is_shared or str(type(each).__module__).startswith(("raftkafka.testing", "logging"))


@contextmanager
def without_collector() -> Iterator[None]:
    gc.collect()
    gc.set_debug(gc.DEBUG_SAVEALL)
    try:
        yield
    finally:
        gc.set_debug(0)
        gc.garbage.clear()


def dead_cycles(*packages: str) -> set[str]:
    """The shortest cycle through each dead instance of these packages' classes. Call it inside `without_collector`."""
    gc.collect()
    dead = set(map(id, gc.garbage))
    ours = [each for each in gc.garbage if str(type(each).__module__).startswith(packages)]
    return {cycle for each in ours if (cycle := _cycle(each, dead))}


def _cycle(start: object, dead: set[int]) -> str | None:
    seen, pending = set(), deque([(start, _name(start))])
    while pending:
        holder, path = pending.popleft()
        for each in gc.get_referents(holder):
            if each is start:
                return path
            if id(each) in dead and id(each) not in seen:
                seen.add(id(each))
                pending.append((each, f"{path} > {_name(each)}"))
    return None
