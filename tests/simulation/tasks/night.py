"""A night in which Berlin's clocks change, and its ticks. They are worked out by hand, and not by the product."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Final, NamedTuple

from raftkafka.client.jobs.ids import tick_id

ZONE: Final = "Europe/Berlin"
MINUTE_S: Final = 60
CRONS: Final = {"often": "*/20 * * * *", "nightly": "30 2 * * *"}


class Night(NamedTuple):
    """Seconds since the epoch. `nightly` is the one tick of 02:30, a time that is skipped or repeated."""

    change: int
    nightly: int

    @property
    def start(self) -> int:
        return self.change - 55 * MINUTE_S

    @property
    def end(self) -> int:
        return self.change + 65 * MINUTE_S

    def ticks(self, until: float) -> set[str]:
        often = range(self.change - 40 * MINUTE_S, int(until) + 1, 20 * MINUTE_S)
        return {tick_id("often", each) for each in often} | {tick_id("nightly", self.nightly)}


def _utc(month: int, day: int, hour: int, minute: int = 0) -> int:
    return int(datetime(2024, month, day, hour, minute, tzinfo=UTC).timestamp())


SPRING: Final = Night(change=_utc(3, 31, 1), nightly=_utc(3, 31, 1))
AUTUMN: Final = Night(change=_utc(10, 27, 1), nightly=_utc(10, 27, 0, 30))
