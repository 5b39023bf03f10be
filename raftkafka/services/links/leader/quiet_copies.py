"""Looks after the copies of one link that receive nothing, which a fetch session does not even mention.

For a compacted partition that is idle, it confirms that the copy is still complete. For one that stands still before the
source's end, it finds out whether only a gap is left.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Final, NamedTuple

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import TimestampMs
from raftkafka.model.slices import sliced
from raftkafka.ports.source import TopicPartitionTuple
from raftkafka.services.links.leader.end_gap import EndGap, NoProofError
from raftkafka.services.links.leader.partition_copy import Copy
from raftkafka.services.links.source_cluster import Remote

_log = logging.getLogger("raftkafka.links")

INTERVAL_S: Final = 1.0
RETRIES: Final = Backoff(first_s=2 * INTERVAL_S, max_s=30.0)
PROOFS: Final = 2
"""A gap is filled after this many examinations in a row, at least INTERVAL_S apart."""
EXAMINATIONS_MAX: Final = 16
"""The examinations that run at once. Each may have a connection of its own."""
PROOF_MS: Final = 10_000
"""The examinations take no longer as a rule. A copy does not count as behind for that time."""


class _Position(NamedTuple):
    """The offsets that a copy lacks, and the leader that should deliver them. A proof holds for one position."""

    next_offset: int
    source_end: int
    source_epoch: int


@dataclass(slots=True, kw_only=True)
class _PossibleGap:
    """A copy has been at `position` since `since_ms`, perhaps because the source has no batch there."""

    position: _Position
    since_ms: int
    due_at: float
    """The loop's time of the next examination."""
    proofs: int = 0
    """The examinations in a row that have found a gap."""
    failures: int = 0
    """The examinations in a row that have not."""
    problem: str | None = None

    def set_problem(self, problem: str) -> None:
        self.problem = problem


def _position(copy: Copy) -> _Position | None:
    """What the copy waits for, or None if it does not wait for the source's batches."""
    if copy.next_offset >= copy.source_end or copy.partition.log.log_end_offset > copy.source_end:
        return None
    is_active = copy.is_fetching and copy.is_ready and not copy.is_over and copy.divergence is None
    if not is_active or copy.markers.search is not None:
        return None
    return _Position(next_offset=copy.next_offset, source_end=copy.source_end, source_epoch=copy.source_epoch)


class QuietCopies:
    """Two background jobs over the `copies` of one link: one looks, and one examines. They run until `stop`."""

    def __init__(
        self, remote: Remote, copies: Mapping[TopicPartitionTuple, Copy], now_ms: Callable[[], TimestampMs]
    ) -> None:
        self._remote = remote
        self._copies = copies
        self._now_ms = now_ms
        self._gaps: dict[Copy, _PossibleGap] = {}
        self._now = asyncio.get_running_loop().time
        self._tasks = Tasks()
        self._tasks.start(TaskKind.LINK_COPIER, self._look_forever, of=remote.link.name)
        self._tasks.start(TaskKind.LINK_COPIER, self._examine_forever, of=remote.link.name)

    def stop(self) -> None:
        self._tasks.cancel()

    def problem(self, copy: Copy) -> str | None:
        """Why a gap at the source's end is not filled."""
        gap = self._gaps.get(copy)
        if gap is None or gap.position != _position(copy):
            return None
        return gap.problem

    async def _look_forever(self) -> None:
        await runner.pause(INTERVAL_S)  # The fetchers come first.
        await runner.repeat(self._look, every_s=INTERVAL_S)

    async def _examine_forever(self) -> None:
        await runner.pause(INTERVAL_S)
        await runner.repeat(self._examine_due_gaps, every_s=INTERVAL_S)

    # Looking

    async def _look(self) -> None:
        idle = await in_slices(self._sort_copies)
        if idle:
            with suppress(ApiError):  # The fetchers report a source that is away.
                await self._confirm_completeness(idle)

    def _sort_copies(self) -> dict[TopicPartitionTuple, Copy]:
        """Note the copies that stand still, and return the idle ones that need the source's end."""
        gaps = {}
        idle = {}
        now_ms = self._now_ms()
        for copy in sliced(list(self._copies.values())):
            copy.completeness.review(now_ms)
            position = _position(copy)
            if position is not None:
                gap = self._gaps.get(copy)
                if gap is None or gap.position != position:
                    gap = _PossibleGap(position=position, since_ms=now_ms, due_at=self._now() + INTERVAL_S)
                gaps[copy] = gap
            elif copy.is_verified and copy.next_offset >= copy.source_end and copy.completeness.is_stale(now_ms):
                idle[copy.source_partition] = copy
        self._gaps = gaps
        return idle

    async def _confirm_completeness(self, idle: Mapping[TopicPartitionTuple, Copy]) -> None:
        asked_ms = self._now_ms()
        cluster = await self._remote.metadata(list(dict.fromkeys([topic for topic, _ in idle])))
        ends = await self._remote.source.offsets(cluster, idle, LATEST)

        def note_ends() -> None:
            for name, copy in sliced(idle.items()):
                end = ends[name]
                if not isinstance(end, ApiError) and copy.is_verified and not copy.is_over:
                    copy.completeness.note(copy.source_start, end, asked_ms)

        await in_slices(note_ends)

    # Examining

    async def _examine_due_gaps(self) -> None:
        due = await in_slices(self._due_gaps)

        async def examine_next_ones() -> None:
            while due:
                await self._examine(*due.pop())
                runner.progressed()

        await asyncio.gather(*[examine_next_ones() for _ in range(min(len(due), EXAMINATIONS_MAX))])

    def _due_gaps(self) -> list[tuple[Copy, _PossibleGap]]:
        now = self._now()
        return [(copy, gap) for copy, gap in sliced(self._gaps.items()) if gap.due_at <= now]

    async def _examine(self, copy: Copy, gap: _PossibleGap) -> None:
        """Examine the gap once, fill it if that completes the proof, and set the time of the next examination."""
        earlier_proofs = gap.proofs
        gap.proofs = 0  # Anything but a further proof, even an exception, ends the series.
        with background.contained(TaskKind.LINK_COPY, of=copy.partition, on_failure=gap.set_problem):
            if _position(copy) == gap.position and await self._is_proved(copy, gap):
                gap.proofs = earlier_proofs + 1
            if gap.proofs >= PROOFS:
                await self._fill(copy, gap)

        if gap.proofs:
            gap.failures = 0
            gap.due_at = self._now()
        else:
            gap.failures += 1
            gap.due_at = self._now() + RETRIES.delay_s(gap.failures)

    async def _is_proved(self, copy: Copy, gap: _PossibleGap) -> bool:
        position = gap.position
        try:
            cluster = await self._remote.metadata([copy.topic])
            is_empty = _position(copy) == position and await EndGap(self._remote.source, cluster, copy).is_empty()
        except NoProofError as error:
            gap.problem = (
                f"the source returns no records from offset {position.next_offset} to its end at {position.source_end}. "
                f"The link does not skip them, because {error}. If a consumer gets none either, write a record to that "
                "partition"
            )
            return False
        except ApiError as error:
            _log.debug("link %s: %s: its end cannot be examined: %s", self._remote.link.name, copy.partition, error)
            return False
        gap.problem = None
        return is_empty

    async def _fill(self, copy: Copy, gap: _PossibleGap) -> None:
        try:
            if copy.partition.log.producers.open_producers():
                await copy.find_tombstones()
            if _position(copy) == gap.position:
                copy.skip_to_end(max(gap.since_ms, self._now_ms() - PROOF_MS))
        except ApiError as error:
            gap.problem = error.message
