"""How the work between two reads gets its time on the event loop.

A node opens dozens of logs at once, and their reads may all complete in one iteration of the loop. Small steps are
therefore not enough: they must share the budget of the broker's scheduler (docs/design/event-loop.md).
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Protocol


class RunsSteps(Protocol):
    """Runs a step, which may have marks."""

    def __call__[T](self, step: Callable[[], T], /) -> Awaitable[T]: ...


async def at_once[T](step: Callable[[], T], /) -> T:
    return step()
