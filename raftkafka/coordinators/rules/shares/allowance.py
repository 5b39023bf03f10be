"""Keeps the deliveries of one share-partition within a rate. Pure.

Invariant (S12): a record counts from its acquisition until one window after it has left, so a slow write cannot bring two
deliveries closer together.
"""

from __future__ import annotations

from dataclasses import dataclass
from math import inf

from raftkafka.model.rates import Rate


@dataclass(slots=True, eq=False)
class Charge:
    """So many records leave at `at_s`, or have left by then."""

    records: int
    at_s: float


class Allowance:
    """The `rate` may be replaced at any time."""

    def __init__(self, rate: Rate) -> None:
        self.rate = rate
        self._charges: list[Charge] = []

    @property
    def left(self) -> int:
        return self.rate.records - sum([each.records for each in self._charges])

    @property
    def due_s(self) -> float:
        """The time at which `expire` has work."""
        return min([each.at_s for each in self._charges], default=inf) + self.rate.seconds

    def charge(self, records: int, at_s: float) -> Charge:
        self._charges.append(charge := Charge(records, at_s))
        return charge

    def expire(self, now_s: float) -> None:
        self._charges = [each for each in self._charges if each.records and each.at_s + self.rate.seconds > now_s]
