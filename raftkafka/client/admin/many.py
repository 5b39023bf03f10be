"""Asks about many groups or transactions, a few at a time.

A task for each would hold the event loop, because all of them begin in the same iteration.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from typing import Final

AT_ONCE: Final = 32


async def ask_each[T](ask: Callable[[str], Awaitable[T]], names: Iterable[str]) -> list[T]:
    """The answers in the order of `names`. The first error is raised, and no further question is asked."""
    left = deque(enumerate(names))
    answers: dict[int, T] = {}

    async def work() -> None:
        try:
            while left:
                at, name = left.popleft()
                answers[at] = await ask(name)
        finally:
            left.clear()

    await asyncio.gather(*[work() for _ in range(min(AT_ONCE, len(left)))])
    return [answers[at] for at in range(len(answers))]
