"""Gives the source's answers to copies, and keeps what the fetches have shown about each.

Invariant: the failure of one copy stops no other.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.source import Received, TopicPartitionTuple
from raftkafka.services.links.leader.partition_copy import Copy
from raftkafka.storage.replica.read_size import ReadSize
from raftkafka.storage.replica.throttle import Throttle

RESPONSE_BYTES_MAX: Final = 8 << 20
"""The largest response that a fetch asks for.

The session with a broker of the source holds up to two responses. Its stragglers have a fetch of their own.
"""
WAIT_S: Final = 0.5
"""How long the source may delay a response. It is a consumer's default: Kafka before 3.8 ends a remote read then."""
HUNG_S: Final = 10.0
"""A fetch that fails after this long may have waited for the read of one partition."""

DISK_FULL: Final = (
    "the disk of its leader here is full; add space, or delete records at the source, which frees whole segments only"
)


@dataclass(slots=True)
class Pace:
    """How one copy can be read. It outlasts the fetcher."""

    size: ReadSize = field(default_factory=lambda: ReadSize(RESPONSE_BYTES_MAX, most=RESPONSE_BYTES_MAX))
    """The most that a fetch asks for."""
    is_straggler: bool = False
    """Whether the broker has passed the copy over, so that it is read outside the session."""
    failures: int = 0
    """The reads in a row that were meant for this straggler, and have returned nothing."""
    why: str | None = None
    """What the last of them has shown."""


def is_behind(copy: Copy) -> bool:
    """Whether the source owes the copy records, or has yet to tell its end."""
    return copy.source_end < 0 or copy.wanted(1).offset < copy.source_end


def within_throttle(max_bytes: int, throttle: Throttle | None) -> int:
    """Limit a response to a quarter of a second at the throttled rate, so that the traffic stays even."""
    if throttle is None:
        return max_bytes
    return min(max_bytes, throttle.rate // 4 + 1)


class BrokerCopies:
    """The copies that come from one broker of the source.

    `give_back` receives a copy that has failed here, with the reason. `start_moved` is called for a log start that has
    moved or needs `Copy.raise_head`, and `removed` for each copy that leaves.
    """

    def __init__(
        self,
        *,
        give_back: Callable[[Copy, str], None],
        start_moved: Callable[[Copy], object],
        removed: Callable[[Copy], None],
    ) -> None:
        self.copies: dict[TopicPartitionTuple, Copy] = {}
        self.paces: dict[Copy, Pace] = {}
        self._give_back = give_back
        self._start_moved = start_moved
        self._removed = removed
        self._now = asyncio.get_running_loop().time
        self._needing_tombstones: list[Copy] = []

    def add(self, copy: Copy, pace: Pace) -> None:
        self.copies[copy.source_partition] = copy
        self.paces[copy] = pace

    def remove(self, copy: Copy) -> bool:
        """False if the copy is not here."""
        if self.paces.pop(copy, None) is None:
            return False
        if self.copies.get(copy.source_partition) is copy:
            del self.copies[copy.source_partition]
        self._removed(copy)
        return True

    def fail(self, copy: Copy, problem: str) -> None:
        """Give the copy back, unless it has left already."""
        if self.remove(copy):
            self._give_back(copy, problem)

    def take(self, copy: Copy, received: Received) -> bool:
        """True if the copy is still here, and has advanced or wants something else. May pause."""
        log = copy.partition.log
        pace = self.paces[copy]
        end_before = log.log_end_offset
        wanted_before = copy.wanted(RESPONSE_BYTES_MAX)
        try:
            copy.take(received)
        except Exception as error:  # noqa: BLE001 - the other copies continue
            self.follow_start(copy)  # That may free the space which the append has lacked.
            self.fail(copy, _problem(copy, error))
        if copy.divergence is not None:
            self.remove(copy)
        if copy not in self.paces:
            return False
        if log.log_end_offset > end_before:
            pace.size.grow(self._now())
        if copy.needs_tombstones:
            self._needing_tombstones.append(copy)
            return True
        return log.log_end_offset != end_before or copy.wanted(RESPONSE_BYTES_MAX) != wanted_before

    async def find_tombstones(self) -> None:
        """Read the logs of the copies that have asked for it. Call this after the takes of a response."""
        copies = self._needing_tombstones
        self._needing_tombstones = []
        for copy in copies:
            try:
                await copy.find_tombstones()
            except Exception as error:  # noqa: BLE001 - the other copies continue
                self.fail(copy, _problem(copy, error))

    def follow_start(self, copy: Copy) -> None:
        """Delete what the source has deleted. May pause."""
        log = copy.partition.log
        before = log.log_start_offset
        try:
            copy.follow_start()
        except Exception as error:  # noqa: BLE001 - the other copies continue
            self.fail(copy, _problem(copy, error))
        if log.log_start_offset > before or (log.config.is_tiered and copy.is_behind_start):
            self._start_moved(copy)


def _problem(copy: Copy, error: Exception) -> str:
    if not isinstance(error, ApiError):
        return background.report(TaskKind.LINK_COPY, error, of=copy.partition)
    if error.code is ErrorCode.KAFKA_STORAGE_ERROR and copy.partition.lacks_space:
        return DISK_FULL
    return error.message
