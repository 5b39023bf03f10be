"""Sets of times, as sorted lists of periods that do not overlap."""

from __future__ import annotations

from collections.abc import Iterable

Period = tuple[float, float]


def united(periods: Iterable[Period]) -> list[Period]:
    found: list[Period] = []
    for begin, end in sorted(periods):
        if found and begin <= found[-1][1]:
            found[-1] = found[-1][0], max(end, found[-1][1])
        else:
            found.append((begin, end))
    return found


def without(whole: Period, holes: Iterable[Period]) -> list[Period]:
    """A hole without length still splits a period."""
    found, (begin, end) = [], whole
    for first, last in united(holes):
        if begin < min(first, end):
            found.append((begin, min(first, end)))
        begin = max(begin, last)
    return [*found, (begin, end)] if begin < end else found


def overlaps(ones: Iterable[Period], others: list[Period]) -> list[Period]:
    both = [(max(one[0], other[0]), min(one[1], other[1])) for one in ones for other in others]
    return [(begin, end) for begin, end in both if begin < end]
