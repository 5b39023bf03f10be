"""Has the leaders fill the topics of a restore, in steps of some seconds. Layer 3, on the controller."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Iterable, Mapping, Sequence
from contextlib import aclosing
from typing import Final

from raftkafka.broker.backup.controller.leader_requests import ask, by_leader, named
from raftkafka.broker.backup.reader import Reader
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup_steps import FilledLog, FillJob, FillLogs, FillLogsResponse, Piece
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NodeId, Offset, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.ports.peer import FILLS
from raftkafka.storage.backup.points import Point

STEP_BYTES: Final = 512 << 20
STEP_PIECES: Final = 2_000
PAUSE_MIN_S, PAUSE_MAX_S = 0.02, 1.0


class Fills:
    """`sources` has the partition in the point for each one here. `logs` has what their leaders have last reported."""

    def __init__(
        self,
        site: ControllerContext,
        reader: Reader,
        prefix: str,
        point: Point,
        sources: Mapping[TopicIdPartition, TopicIdPartition],
    ) -> None:
        self._site, self._reader, self._prefix, self._point, self._sources = site, reader, prefix, point, sources
        self._ends: dict[TopicIdPartition, int] = {}
        self._copied: dict[TopicIdPartition, int] = {}
        self._pause_s = 0.0
        self.logs: dict[TopicIdPartition, FilledLog] = {}

    async def step(self, restore_id: str) -> bool:
        """True if all logs were done."""
        image, ends = self._site.store.image, self._ends.copy()

        def is_done(key: TopicIdPartition) -> bool:
            log, state = self.logs.get(key), image.partition(key)
            return log is not None and log.is_done and state is not None and state.leader_epoch == log.leader_epoch

        # Partitions that fail come last, so that they do not take the places of the others.
        left = await in_slices(lambda: [each for each in sliced(self._sources) if not is_done(each)])
        left.sort(key=lambda each: each in self.logs and self.logs[each].problem is not None)
        led = await in_slices(by_leader, image, left)
        await asyncio.gather(*[self._ask(restore_id, *each) for each in led.items()])
        self._pause_s = min(2 * self._pause_s or PAUSE_MIN_S, PAUSE_MAX_S) if left and ends == self._ends else 0
        await sleep(self._pause_s)
        return not left

    def copied_bytes(self) -> int:
        return sum(self._copied.values())

    def problem(self) -> tuple[str | None, bool]:
        """The worst problem, and whether it is a damaged object."""
        failed = [(log.is_damaged, key, log.problem) for key, log in self.logs.items() if log.problem]
        if not failed:
            return None, False
        is_damaged, key, text = max(failed)
        name = named(self._site.store.image, key)
        return text if text.startswith(f"{name} ") else f"{name}: {text}", is_damaged

    async def _ask(self, restore_id: str, node_id: NodeId, keys: Sequence[TopicIdPartition]) -> None:
        jobs, size, count = dict[TopicIdPartition, FillJob](), 0, 0
        for key in keys:
            try:
                job = jobs[key] = await self._job(key, STEP_BYTES // len(keys))
                size, count = size + sum([each.size for each in job.pieces]), count + len(job.pieces)
            except StoreError as error:
                self.logs[key] = FilledLog(problem=str(error), is_damaged=isinstance(error, BadObjectError))
            if size >= STEP_BYTES or count >= STEP_PIECES:
                break
            await sleep(0)
        own_id, committing = self._site.live.file.node_id, tuple(self._point.committing)
        request = FillLogs(broker_id=own_id, restore_id=restore_id, jobs=tuple(jobs.values()), committing=committing)
        try:
            logs: Sequence[FilledLog] = (await ask(self._site, node_id, request, FillLogsResponse, FILLS)).logs
        except ApiError as error:
            logs = [FilledLog(problem=error.message)] * len(jobs)
        await in_slices(self._note, zip(jobs, logs, strict=True))

    def _note(self, logs: Iterable[tuple[TopicIdPartition, FilledLog]]) -> None:
        for key, log in sliced(logs):
            self.logs[key], trail = log, self._point.trails[self._sources[key]]
            if log.end >= 0:
                self._ends[key], self._copied[key] = log.end, trail.size_from(0) - trail.size_from(log.end)

    async def _job(self, key: TopicIdPartition, size_max: int) -> FillJob:
        source = self._sources[key]
        trail, pieces, is_last = self._point.trails[source], list[Piece](), True
        offset = Offset(max(trail.start, min(self._ends.get(key, 0), trail.saved_end)))
        async with aclosing(self._reader.pieces(self._prefix, source, trail, offset)) as found:
            async for piece in found:
                if not (is_last := size_max > 0 and len(pieces) < STEP_PIECES):
                    break
                pieces.append(piece)
                size_max -= piece.size
        return FillJob(
            topic_id=key.topic_id,
            partition=key.partition,
            start=trail.start,
            end=trail.saved_end,
            is_whole=trail.is_whole,
            offset=offset,
            pieces=tuple(pieces),
            is_last=is_last,
        )
