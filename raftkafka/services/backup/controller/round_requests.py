"""Lets callers ask for a round of the backup ahead of its time, and learn the result.

Runs for one term of a controller. Invariant: a caller is answered by a round that began after its call, because an
earlier cut may lack its records. Only one round runs at a time, and all callers that arrive meanwhile share the next one.
"""

from __future__ import annotations

import asyncio
from typing import Final, NamedTuple

from raftkafka.model.encoding.kafka_types import fitted
from raftkafka.model.errors import ApiError, ErrorCode

REPEAT_S: Final = 1.0
"""The least pause before a failed round is repeated for a caller that polls."""


class Outcome(NamedTuple):
    """How a round has ended."""

    time_ms: int = -1
    """The time of its complete restore point, or -1."""
    problem: str | None = None
    """Why there is none."""
    is_lasting: bool = False
    """Whether no election can explain the problem, so that another round is unlikely to help."""


class RoundRequests:
    """Counts the rounds, from 1. A caller either waits for the next one, or notes its number and polls."""

    def __init__(self) -> None:
        self.wake = asyncio.Event()
        """Ends the pause between two rounds."""
        self.is_uploading = False
        """Whether a round is uploading for a complete restore point, and has met no failure. Each step has a timeout."""
        self._now = asyncio.get_running_loop().time
        self._for_next: list[asyncio.Future[str | None]] = []
        self._for_current: list[asyncio.Future[str | None]] = []
        self._is_ordered = False
        """Whether a caller that polls has asked for the next round."""
        self._begun = 0
        self._ended = 0
        self._ended_at = 0.0
        self._last = Outcome()
        self._last_complete = (0, Outcome())
        """The number and the outcome of the last round that wrote a complete restore point."""

    # For callers

    async def wait_for_round(self) -> None:
        """Raises ApiError unless the next round writes a complete restore point."""
        result: asyncio.Future[str | None] = asyncio.get_running_loop().create_future()
        self._for_next.append(result)
        self.wake.set()
        problem = await result
        if problem is not None:
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, fitted(problem))

    @property
    def next_round(self) -> int:
        return self._begun + 1

    def poll(self, first_round: int) -> Outcome:
        """The best outcome of the rounds from `first_round` on. It has a round begin if that one has not, or has failed."""
        number, complete = self._last_complete
        if number >= first_round:
            return complete
        if self._ended < first_round:
            if self._begun < first_round:
                self._order()
            return Outcome()
        is_idle = self._begun == self._ended
        if is_idle and not self._last.is_lasting and self._now() >= self._ended_at + REPEAT_S:
            self._order()
        return self._last

    def _order(self) -> None:
        self._is_ordered = True
        self.wake.set()

    # For the rounds

    def begin_round(self) -> bool:
        """True if a caller that polls has asked for this round."""
        self._begun += 1
        self._for_current += self._for_next
        self._for_next = []
        is_ordered, self._is_ordered = self._is_ordered, False
        return is_ordered

    def end_round(self, outcome: Outcome) -> None:
        self._ended = self._begun
        self._ended_at = self._now()
        self._last = outcome
        if outcome.time_ms >= 0:
            self._last_complete = (self._ended, outcome)
        for result in self._for_current:
            if not result.done():
                result.set_result(outcome.problem)
        self._for_current = []

    def abandon(self) -> None:
        """The rounds have ended. The callers may ask the next controller."""
        for result in [*self._for_current, *self._for_next]:
            if not result.done():
                result.set_exception(ApiError(ErrorCode.NOT_CONTROLLER, "the rounds of the backup were interrupted"))
        self._for_current = []
        self._for_next = []
