"""Looks after the copies of one link that receive nothing, which a fetch session does not even mention. Layer 3.

For a compacted partition that is idle, it confirms that the copy is still complete. For one that stands still before the
source's end, it finds out whether only a gap is left.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.links.leader.copy import Copy
from raftkafka.broker.links.leader.end_gap import EndGap, NoProofError
from raftkafka.broker.links.remote import Remote
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import TimestampMs
from raftkafka.model.slices import sliced
from raftkafka.ports.source import TopicPartitionTuple

_log = logging.getLogger("raftkafka.links")

INTERVAL_S: Final = 1.0
RETRIES: Final = Backoff(first_s=2 * INTERVAL_S, max_s=30.0)
PROOFS: Final = 2
"""A gap is filled after this many examinations in a row, at least INTERVAL_S apart."""
EXAMINATIONS_MAX: Final = 16
"""At once. Each may have a connection of its own."""
PROOF_MS: Final = 10_000
"""The examinations take no longer as a rule. A copy does not count as behind for that time."""

_Position = tuple[int, int, int]


@dataclass(slots=True)
class _Standstill:
    position: _Position
    since_ms: int
    due_at: float
    failures: int = 0
    proofs: int = 0
    problem: str | None = None


def _position(copy: Copy) -> _Position | None:
    """What the copy waits for, or None if it does not wait for the source's batches."""
    if copy.next_offset >= copy.source_end or copy.partition.log.log_end_offset > copy.source_end:
        return None
    is_active = copy.is_fetching and copy.is_ready and not copy.is_over and copy.divergence is None
    return (copy.next_offset, copy.source_end, copy.source_epoch) if is_active and not copy.markers.search else None


class QuietCopies:
    """It runs from its creation until `stop`."""

    def __init__(
        self, remote: Remote, copies: Mapping[TopicPartitionTuple, Copy], now_ms: Callable[[], TimestampMs]
    ) -> None:
        self._remote = remote
        self._copies = copies
        self._now_ms = now_ms
        self._standing: dict[Copy, _Standstill] = {}
        self._now = asyncio.get_running_loop().time
        self._tasks = Tasks()
        self._tasks.start(TaskKind.LINK_COPIER, self._look_forever, of=remote.link.name)
        self._tasks.start(TaskKind.LINK_COPIER, self._examine_forever, of=remote.link.name)

    def stop(self) -> None:
        self._tasks.cancel()

    def problem(self, copy: Copy) -> str | None:
        """Why a gap at the source's end is not filled."""
        known = self._standing.get(copy)
        return known.problem if known is not None and known.position == _position(copy) else None

    async def _look_forever(self) -> None:
        while True:
            await runner.pause(INTERVAL_S)
            if idle := await in_slices(self._look):
                with suppress(ApiError):  # the fetchers report a source that is away
                    await self._confirm(idle)

    def _look(self) -> dict[TopicPartitionTuple, Copy]:
        """Note the copies that stand still, and return the idle ones that need the source's end."""
        standing, idle, now_ms = {}, {}, self._now_ms()
        for copy in sliced(list(self._copies.values())):
            copy.completeness.review(now_ms)
            if (position := _position(copy)) is not None:
                known = self._standing.get(copy)
                if known is None or known.position != position:
                    known = _Standstill(position, now_ms, self._now() + INTERVAL_S)
                standing[copy] = known
            elif copy.is_verified and copy.next_offset >= copy.source_end and copy.completeness.is_stale(now_ms):
                idle[copy.place] = copy
        self._standing = standing
        return idle

    async def _confirm(self, idle: Mapping[TopicPartitionTuple, Copy]) -> None:
        asked_ms = self._now_ms()
        cluster = await self._remote.metadata(list(dict.fromkeys([name for name, _ in idle])))
        ends = await self._remote.source.offsets(cluster, idle, LATEST)

        def note() -> None:
            for place, copy in sliced(idle.items()):
                if not isinstance(end := ends[place], ApiError) and copy.is_verified and not copy.is_over:
                    copy.completeness.note(copy.source_start, end, asked_ms)

        await in_slices(note)

    async def _examine_forever(self) -> None:
        while True:
            await runner.pause(INTERVAL_S)
            due = await in_slices(self._due)
            await asyncio.gather(*[self._examine_all(due) for _ in due[:EXAMINATIONS_MAX]])

    def _due(self) -> list[tuple[Copy, _Standstill]]:
        now = self._now()
        return [each for each in sliced(self._standing.items()) if each[1].due_at <= now]

    async def _examine_all(self, due: list[tuple[Copy, _Standstill]]) -> None:
        while due:
            copy, standstill = due.pop()
            proofs, standstill.proofs = standstill.proofs, 0
            with background.contained(TaskKind.LINK_COPY, of=copy.partition, on_failure=partial(_tell, standstill)):
                if _position(copy) == standstill.position and await self._is_gap(copy, standstill):
                    standstill.proofs = proofs + 1
                if standstill.proofs >= PROOFS:
                    await self._skip(copy, standstill)
            standstill.due_at = self._now()
            if standstill.proofs:
                standstill.failures = 0
            else:
                standstill.failures += 1
                standstill.due_at += RETRIES.delay_s(standstill.failures)
            runner.progressed()

    async def _is_gap(self, copy: Copy, standstill: _Standstill) -> bool:
        position = standstill.position
        try:
            cluster = await self._remote.metadata([copy.place[0]])
            is_gap = _position(copy) == position and await EndGap(self._remote.source, cluster, copy).is_empty()
        except NoProofError as error:
            standstill.problem = (
                f"the source returns no records from offset {position[0]} to its end at {position[1]}. The link does not "
                f"skip them, because {error}. If a consumer gets none either, write a record to that partition"
            )
        except ApiError as error:
            _log.debug("link %s: %s: its end cannot be examined: %s", self._remote.link.name, copy.partition, error)
        else:
            standstill.problem = None
            return is_gap
        return False

    async def _skip(self, copy: Copy, standstill: _Standstill) -> None:
        try:
            if copy.partition.log.producers.open_producers():
                await copy.find_tombstones()
            if _position(copy) == standstill.position:
                copy.skip_to_end(max(standstill.since_ms, self._now_ms() - PROOF_MS))
        except ApiError as error:
            standstill.problem = error.message


def _tell(standstill: _Standstill, problem: str) -> None:
    standstill.problem = problem
