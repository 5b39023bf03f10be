"""Shrinks a history while it keeps showing the same kind of difference."""

from __future__ import annotations

import dataclasses
import time
from collections.abc import Awaitable, Callable, Iterator
from typing import Final

from tests.histories.difference import Difference
from tests.histories.step import Step

_BUDGET_S: Final = 90
"""Each trial of a history that makes a broker hang takes a long time."""

Trial = Callable[[list[Step]], Awaitable[Difference | None]]


async def shrunk(difference: Difference, trial: Trial) -> Difference:
    """`trial` plays a history against both brokers."""
    best, deadline_s = difference, time.monotonic() + _BUDGET_S

    async def improves(history: list[Step]) -> bool:
        nonlocal best
        found = await trial(history) if time.monotonic() < deadline_s else None
        if found is None or found.kind != difference.kind:
            return False
        best = found
        return True

    async def drop_steps(size: int) -> None:
        end = len(best.history) - 1
        while end > 0:
            start = max(end - size, 0)
            await improves(best.history[:start] + best.history[end:])
            end = min(start, len(best.history) - 1)

    for area in sorted({step.area for step in best.history}):
        await improves([step for step in best.history[:-1] if step.area != area] + best.history[-1:])
    size = len(best.history)
    while size > 1:
        size = (size + 2) // 3
        await drop_steps(size)
    at = 0
    while at < len(best.history):
        for simpler in _simpler(best.history[at]):
            if at < len(best.history):
                step = dataclasses.replace(best.history[at], **simpler)
                await improves([*best.history[:at], step, *best.history[at + 1 :]])
        at += 1
    await drop_steps(1)
    return best


def _simpler(step: Step) -> Iterator[dict[str, object]]:
    for field in dataclasses.fields(step):
        value = getattr(step, field.name)
        if field.default not in (dataclasses.MISSING, value):
            yield {field.name: field.default}
        elif isinstance(value, list) and len(value) > 1:
            yield from ({field.name: [each]} for each in value)
