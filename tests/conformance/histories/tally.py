"""Counts, for each API, how many of the generated steps were compared with Kafka.

A step is *excused* if it needed a listed difference, as most steps of share groups do, because Kafka's start offsets
stay behind. It has *diverged* if that difference left the brokers in different states. Diverged and retried steps do
not count as *compared*.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Final

from tests.conformance.histories.comparing import Comparison
from tests.conformance.histories.verdicts import refusals

COMPARED_MIN_PERCENT: Final = 90
SAMPLE_MIN: Final = 50
"""An API with fewer steps may miss as many as one with this number, because one step of five is no rate."""
_DEPTHS: Final = {
    "open transaction": ("transaction", "Ongoing"),
    "stable group": ("group state", "Stable"),
    "fetch session": ("has_session", True),
}


class Tally:
    """Each generated step counts once, however often it is played."""

    def __init__(self) -> None:
        self.generated: Counter[str] = Counter()
        self.compared: Counter[str] = Counter()
        """The steps in which every field was equal, or was accepted by the matcher of a known difference."""
        self.excused: Counter[str] = Counter()
        """The compared steps that needed a matcher."""
        self.diverged: Counter[str] = Counter()
        """The steps that have left the brokers in different states. They do not count as compared, as their effects are not."""
        self.known: Counter[str] = Counter()
        """The steps with each known difference, by its area."""
        self.verdicts: Counter[tuple[str, bool]] = Counter()
        """The user's compared steps, by API and by whether Kafka refused or hid something."""
        self.depths: Counter[str] = Counter()
        """The user's allowed steps after which a transaction is open, a group is stable or a fetch session exists."""

    def add(self, result: Comparison) -> None:
        api, answer = result.step.api, result.kafkas
        self.known.update(set(result.excuses))
        self.diverged[api] += result.diverges
        if result.diverges or result.unlisted:
            return
        self.compared[api] += 1
        self.excused[api] += bool(result.excuses)
        if not result.step.by_operator:
            self.verdicts[api, bool(refusals(answer))] += 1
            if not refusals(answer):
                self.depths.update([name for name, (key, value) in _DEPTHS.items() if answer.get(key) == value])

    @property
    def neglected(self) -> list[str]:
        """The APIs of which too few steps were compared."""
        return [
            api
            for api, count in sorted(self.generated.items())
            if 100 * (count - self.compared[api]) > (100 - COMPARED_MIN_PERCENT) * max(count, SAMPLE_MIN)
        ]

    def lines(self, *, with_rights: bool) -> Iterator[str]:
        def line(name: str, cells: list[object], verdicts: list[object]) -> str:
            return f"{name:30}" + "".join([f"{each:>10}" for each in cells + (verdicts if with_rights else [])])

        yield line("steps", ["generated", "compared", "percent", "excused", "diverged"], ["allowed", "refused"])
        for api, count in sorted(self.generated.items()):
            cells = [
                count,
                self.compared[api],
                100 * self.compared[api] // count,
                self.excused[api],
                self.diverged[api],
            ]
            yield line(api, cells, [self.verdicts[api, False], self.verdicts[api, True]])
        if with_rights:
            yield f"allowed requests in deep states: {dict(self.depths)}"
        yield "steps with a known difference:"
        yield from (f"{count:7}  {area}" for area, count in self.known.most_common())
        yield f"APIs with too few compared steps: {', '.join(self.neglected) or 'none'}"
