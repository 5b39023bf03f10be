"""The buffer of acquired records, and what its reader wants. Pure.

A buffered record is locked, so no other member can work on it. The reader therefore asks only for what it can use soon,
and gives back the rest.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from math import inf
from typing import Final, NamedTuple, Protocol

from raftkafka.client.share.lots import Lot
from raftkafka.client.types import ShareRecord

WAIT_MAX_S: Final = 0.3
"""How long a record that was fetched ahead may wait in the buffer."""
AFTER_EMPTY_S: Final = 1.0
"""How long the demand of an empty poll lasts, so that polls without a timeout get records too."""


class Buffer:
    """The lots that have waiting records, oldest first."""

    def __init__(self) -> None:
        self.lots: deque[Lot] = deque()

    @property
    def waiting(self) -> int:
        return sum([len(lot.records) - lot.taken for lot in self.lots])

    def next_lot(self, now: float) -> Lot | None:
        lots = self.lots
        while lots:
            lot = lots[0]
            # The loop may have been blocked for longer than the lock.
            if lot.taken < len(lot.records) and (now < lot.locked_until or lot.renewals):
                return lot
            lots.popleft()
        return None

    def give_back(self) -> None:
        while self.lots:
            self.lots.pop().trim()


class Supply(NamedTuple):
    """`asked`: the records that the fetches in flight may bring. `is_retreating`: the reader must give back all that it
    has not begun. `is_settled` tells whether the outcome of every acknowledgement so far is known.
    """

    asked: int
    is_retreating: bool
    is_settled: Callable[[], bool]


class Wish(NamedTuple):
    """The reader wants `records` more, but a fetch for fewer than `least` is not worth its cost. With `lingers`,
    verdicts may wait a moment for a fetch that carries them. With `withdraws`, waiting fetches end, and verdicts and
    their responses wait for nothing. `due` is when the reader needs the next step.
    """

    records: int = 0
    least: int = 1
    lingers: bool = False
    withdraws: bool = False
    due: float = inf


class Demand(Protocol):
    """The reader of the buffer: `Polling`, or the `Jobs` of a run."""

    @property
    def reserves(self) -> bool:
        """Whether it announces the start of its work on each record."""
        ...

    def receive(self, lot: Lot, now: float) -> None: ...

    def step(self, now: float, supply: Supply) -> Wish: ...


class Polling:
    """The demand of an application that polls. Nothing is fetched ahead: the application may take long over its records."""

    reserves = False

    def __init__(self, buffer: Buffer, max_hold_s: float) -> None:
        self._buffer = buffer
        self._max_hold_s = max_hold_s
        self._limit = 0
        """That of the last poll, until a poll gets records."""
        self._until = 0.0

    def begin(self, limit: int, deadline: float) -> None:
        self._limit, self._until = limit, deadline + AFTER_EMPTY_S

    def end(self, now: float) -> None:
        self._until = now + AFTER_EMPTY_S

    def take(self, now: float) -> list[tuple[Lot, list[ShareRecord]]]:
        taken, left = [], self._limit
        while left and (lot := self._buffer.next_lot(now)) is not None:
            taken.append((lot, records := lot.take(left)))
            lot.renew_until = now + self._max_hold_s
            left -= len(records)
            self._limit = 0
        return taken

    def receive(self, lot: Lot, now: float) -> None:
        self._buffer.lots.append(lot)

    def step(self, now: float, supply: Supply) -> Wish:
        if supply.is_retreating:
            self._buffer.give_back()
            return Wish(withdraws=True)
        due = inf
        for lot in self._buffer.lots:
            # What an empty poll has asked for waits for the next poll, which may come much later.
            until = lot.received_at + (lot.lock_s if self._limit else WAIT_MAX_S)
            if until <= now:
                lot.trim()
            else:
                due = min(due, until)
        is_wanted = self._buffer.next_lot(now) is None and now <= self._until
        return Wish(records=self._limit if is_wanted else 0, lingers=True, due=due)
