"""How many records a worker holds beyond those that its free handlers can start. Pure.

Slow handlers get a record only when one of them is free, so that other members can take the rest. Quick handlers get
what they can finish within `PREFETCH_S`.
"""

from __future__ import annotations

from math import inf
from typing import Final

from raftkafka.client.share.demand import WAIT_MAX_S, Buffer

PREFETCH_S: Final = 0.1
"""A handler that takes longer than this is slow."""
_WEIGHT: Final = 0.1
"""Of the last record in the mean duration of a handler."""


class Prefetch:
    """`records` is how many to fetch ahead."""

    def __init__(self, buffer: Buffer, *, records_max: int) -> None:
        self.records = 0
        self._buffer = buffer
        self._records_max = records_max
        self._handled = 0
        self._mean_s = 0.0
        self._allowance = 0

    def note(self, duration_s: float) -> None:
        self._mean_s += (duration_s - self._mean_s) * (_WEIGHT if self._handled else 1.0)
        self._handled += 1

    def estimate(self, handlers: int) -> None:
        """`handlers` does not count those that are on a slow record, which is not in the mean yet."""
        quick = int(handlers * PREFETCH_S / max(self._mean_s, 1e-9)) if self._mean_s < PREFETCH_S else 0
        # A few quick records prove little, so the prefetch grows with the number of records that were handled.
        self.records = max(0, min(quick, self._handled // 2, self._records_max))

    def trim(self, now: float, free: int, asked: int) -> float:
        """Give back the records that cannot start soon. Returns when the next one has waited too long."""
        # The estimate wavers. What an earlier one has fetched may stay, unless the handlers are slow.
        earlier = min(self._allowance, self._buffer.waiting + asked)
        self._allowance = max(self.records, earlier) if self.records else 0
        room, due = free + self._allowance, inf
        for lot in self._buffer.lots:
            if not (waiting := lot.waiting):
                continue
            until = lot.received_at + WAIT_MAX_S
            if until <= now:
                keep = min(waiting, free, room)
            else:
                keep, due = min(waiting, room), min(due, until)
            if keep < waiting:
                lot.trim(keep)
            free, room = max(0, free - keep), max(0, room - keep)
        return due
