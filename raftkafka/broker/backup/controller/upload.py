"""Has the leaders extend trails up to the ends that are wanted, in steps of some seconds. Layer 3, on the controller."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections import Counter
from collections.abc import Sequence
from typing import Final

from raftkafka.broker.backup.controller.leader_requests import ask, by_leader, named
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup_steps import SavedLog, SaveJob, SaveLogs, SaveLogsResponse
from raftkafka.model.errors import ApiError
from raftkafka.model.fields import INT64_MAX
from raftkafka.model.ids import NO_EPOCH, LeaderEpoch, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.storage.backup.trail import Trail

ATTEMPTS: Final = 3
RETRY_S: Final = 0.2


class Uploads:
    """`wanted` has the last epoch of each trail that is still to reach its `end`. A trail that does becomes whole.

    With `are_rewrites`, an extent must be exactly what it replaces, or else belong to a new copy of the whole log.
    """

    def __init__(
        self, site: ControllerContext, clock: Clock, *, generation: int, purpose: str, are_rewrites: bool = False
    ) -> None:
        self._site, self._clock, self._purpose, self._are_rewrites = site, clock, purpose, are_rewrites
        self.generation = generation
        self._failures: Counter[TopicIdPartition] = Counter()
        self._overtaken: set[TopicIdPartition] = set()
        self.trails: dict[TopicIdPartition, Trail] = {}
        self.wanted: dict[TopicIdPartition, LeaderEpoch] = {}
        self.continued: set[TopicIdPartition] = set()
        """The trails without extents that are a part of a longer one."""
        self.problem: str | None = None

    def set(self, key: TopicIdPartition, trail: Trail) -> None:
        """The key is among the `wanted`."""
        trail = trail.trimmed()
        last = trail.extent(-1) if trail.rows else None
        if last is not None and last.end == trail.end and last.epoch != self.wanted[key]:
            trail, last = trail.until(last.end - 1), None  # an unclean election has replaced records
        is_saved = trail.needed_from >= trail.end or (last is not None and last.end == trail.end)
        self.trails[key] = trail._replace(is_whole=is_saved and key not in self._overtaken)
        if is_saved:
            del self.wanted[key]

    async def step(self) -> None:
        failures, led = self._failures.total(), await in_slices(by_leader, self._site.store.image, list(self.wanted))
        await asyncio.gather(*[self._ask(*each) for each in led.items()])
        if self._failures.total() > failures and self.wanted:
            await sleep(RETRY_S)

    async def _ask(self, node_id: NodeId, keys: Sequence[TopicIdPartition]) -> None:
        jobs = await in_slices(lambda: tuple([self._job(each) for each in sliced(keys)]))
        request = SaveLogs(broker_id=self._site.live.file.node_id, generation=self.generation, jobs=jobs)
        try:
            response = await ask(self._site, node_id, request, SaveLogsResponse, self._purpose)
        except ApiError as error:
            response = SaveLogsResponse(problem=error.message)
        logs = response.logs or [SavedLog(problem=response.problem)] * len(keys)
        await in_slices(self._take_all, keys, logs)
        runner.progressed()

    def _take_all(self, keys: Sequence[TopicIdPartition], logs: Sequence[SavedLog]) -> None:
        for key, saved in sliced(zip(keys, logs, strict=False)):
            self._take(key, saved)

    def _job(self, key: TopicIdPartition) -> SaveJob:
        trail, now_ms = self.trails[key], self._clock.now_ms()
        if not trail.rows:
            trail = self.trails[key] = trail._replace(since_ms=now_ms)
        last = trail.extent(-1) if trail.rows else None
        return SaveJob(
            topic_id=key.topic_id,
            partition=key.partition,
            offset=trail.needed_from if last is None else last.end,
            end=trail.end,
            epoch=NO_EPOCH if last is None else last.epoch,
            last_epoch=self.wanted[key],
            age_ms=INT64_MAX if key in self.continued or now_ms < trail.since_ms else now_ms - trail.since_ms,
            is_first=last is None and key not in self.continued,
        )

    def _take(self, key: TopicIdPartition, saved: SavedLog) -> None:
        trail, image = self.trails[key], self._site.store.image
        if saved.reach > trail.end and not self._are_rewrites:
            self._overtaken.add(key)
            self.problem = f"{named(image, key)} was compacted while it was being saved"
        if saved.extents:
            self.set(key, trail._replace(rows=trail.rows + saved.extents))
        elif saved.valid_until >= 0 and not self._are_rewrites:
            self.set(key, trail.until(saved.valid_until))
        else:
            self._failures[key] += 1
            state = image.partition(key)
            if state is not None and state.head.start <= trail.start and state.head.end > trail.head.end:
                # The tier has grown, and its segments may have left the disk.
                self.set(key, trail if self._are_rewrites else trail._replace(head=state.head))
            if self._failures[key] >= ATTEMPTS and self.wanted.pop(key, None) is not None:
                self.problem = f"{named(image, key)} cannot be saved: {saved.problem}"
