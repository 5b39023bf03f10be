"""Yield points: where long work may pause, so that the event loop serves others in between.

A yield point has an effect only in work that `broker.turns` runs. Everywhere else, such as in clients and in other
threads, the code runs straight through. A function with yield points says "May pause." in its docstring.
See docs/design/event-loop.md.

Invariant: code between two yield points is atomic. Anything may change during a pause, so iterate over values, such as
a request or an image, or over a copy.

`sliced` has a yield point after every item, even the only one, because the loop around it may have none. That costs
about 0.2 µs for each item. Loops over cheap rows use `sliced_rows` or `sliced_sparsely`, which do not pause for up to
16 rows.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from heapq import merge
from itertools import chain
from typing import Any, Final

FEW_ROWS: Final = 16
SORTED_AT_ONCE: Final = 4_096

PAUSE: Final[ContextVar[Callable[[], None] | None]] = ContextVar("pause", default=None)
"""Set by the scheduler. The function returns at once while the slice has time left."""


def pause() -> None:
    """A yield point: let others run if this slice is used up."""
    if (if_due := PAUSE.get()) is not None:
        if_due()


@contextmanager
def unpaused() -> Iterator[None]:
    """Yield points have no effect in this block."""
    token = PAUSE.set(None)
    try:
        yield
    finally:
        PAUSE.reset(token)


def sliced[T](items: Iterable[T]) -> Iterable[T]:
    """The same items. The loop over them has a yield point after each."""
    if_due = PAUSE.get()
    return items if if_due is None else _with_pauses(items, if_due)


def sliced_rows[T](rows: Sequence[T]) -> Iterable[T]:
    """As `sliced`, for rows that take microseconds each. A few get no yield points, so small requests stay fast."""
    return rows if len(rows) <= FEW_ROWS else sliced(rows)


def sliced_sparsely[T](rows: Sequence[T]) -> Iterable[T]:
    """As `sliced_rows`, with one yield point after every few rows, for loops in which one costs as much as a row."""
    if len(rows) <= FEW_ROWS or (if_due := PAUSE.get()) is None:
        return rows
    step = FEW_ROWS or 1
    return chain.from_iterable(_with_pauses((rows[at : at + step] for at in range(0, len(rows), step)), if_due))


def sliced_sort[Row: tuple[Any, ...] | str](rows: Sequence[Row]) -> list[Row]:
    """As `sorted`, with yield points. May pause."""
    if len(rows) <= SORTED_AT_ONCE:
        return sorted(rows)
    runs = [sorted(rows[at : at + SORTED_AT_ONCE]) for at in sliced(range(0, len(rows), SORTED_AT_ONCE))]
    return list(sliced(merge(*runs)))


def with_own_time[T](work: Callable[[], T], now: Callable[[], float]) -> tuple[T, float]:
    """The result of `work`, and the seconds that it took without its pauses."""
    if_due, began = PAUSE.get(), now()

    def uncounted() -> None:
        nonlocal began
        if if_due is not None:
            paused_at = now()
            if_due()
            began += now() - paused_at

    token = PAUSE.set(uncounted)
    try:
        return work(), now() - began
    finally:
        PAUSE.reset(token)


def _with_pauses[T](items: Iterable[T], if_due: Callable[[], None]) -> Iterator[T]:
    for item in items:
        yield item
        if_due()
