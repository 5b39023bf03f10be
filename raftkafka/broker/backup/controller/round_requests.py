"""Lets callers ask for a round of the backup ahead of its time, and wait for the result.

Layer 3, for one term of a controller. Invariant: a caller is answered by a round that began after its call, because an
earlier cut may lack its records. The callers that wait together share one round.
"""

from __future__ import annotations

import asyncio

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.kafka_types import fitted


class RoundRequests:
    """The callers that wait for a round. Each result is None, or the reason why there is no complete restore point."""

    def __init__(self) -> None:
        self.wake = asyncio.Event()
        """Ends the pause between two rounds."""
        self._for_next: list[asyncio.Future[str | None]] = []
        self._for_current: list[asyncio.Future[str | None]] = []

    async def wait_for_round(self) -> None:
        """Raises ApiError unless the next round writes a complete restore point."""
        result: asyncio.Future[str | None] = asyncio.get_running_loop().create_future()
        self._for_next.append(result)
        self.wake.set()
        problem = await result
        if problem is not None:
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, fitted(problem))

    def begin_round(self) -> None:
        self._for_current += self._for_next
        self._for_next = []

    def end_round(self, problem: str | None) -> None:
        for result in self._for_current:
            if not result.done():
                result.set_result(problem)
        self._for_current = []

    def abandon(self) -> None:
        """The rounds have ended. The callers may ask the next controller."""
        for result in [*self._for_current, *self._for_next]:
            if not result.done():
                result.set_exception(ApiError(ErrorCode.NOT_CONTROLLER, "the rounds of the backup were interrupted"))
        self._for_current = []
        self._for_next = []
