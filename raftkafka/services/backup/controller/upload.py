"""Has the leaders upload the batches that a backup lacks, in steps of some seconds. Runs on the controller.

A partition's *trail* lists its *extents*, which are the runs of its batches in the store. Each step asks the leaders for the
batches after the last extents, and appends the new extents to the trails.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections import Counter
from collections.abc import Sequence
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import runner
from raftkafka.broker.partitions.follower_copies import FollowerCopy
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup_steps import SavedLog, SaveJob, SaveLogs, SaveLogsResponse
from raftkafka.model.encoding.fields import INT64_MAX
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, LeaderEpoch, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.services.backup.controller.consistent_cut import Cut
from raftkafka.services.backup.controller.leader_requests import ask, by_leader, partition_name
from raftkafka.services.backup.repair_requests import repair_job
from raftkafka.storage.backup.points import NO_TRAIL, Trails
from raftkafka.storage.backup.trail import Trail

ATTEMPTS: Final = 3
"""A partition is given up after so many failures, so that it does not hold up the others."""
RETRY_S: Final = 0.2
QUEUED_BYTES: Final = 128 << 20
"""About the most that must pass a leader's rate limit before its step ends, including the uploads of tiered storage."""


class Uploads:
    """The uploads of one round or one merge. The caller adds trails, and calls `step` while any is `pending`.

    With `are_rewrites`, the new extents replace extents that the backup has. Each must then be exactly what it replaces, or
    else belong to a new copy of the whole log. So such an upload fails where a round would adapt its trail.
    """

    def __init__(
        self, context: ControllerContext, clock: Clock, *, generation: int, purpose: str, are_rewrites: bool = False
    ) -> None:
        self._context = context
        self._clock = clock
        self._purpose = purpose
        self._are_rewrites = are_rewrites
        self.generation = generation
        """A part of the new objects' names, which keeps the garbage collection from deleting them."""
        self.trails: dict[TopicIdPartition, Trail] = {}
        """The trails so far. One becomes whole when its extents reach its end."""
        self.pending: dict[TopicIdPartition, LeaderEpoch] = {}
        """The partitions that need more uploads, each with the leader epoch that its last record must have."""
        self.problem: str | None = None
        """Why a trail will not be whole, if so."""
        self._failures: Counter[TopicIdPartition] = Counter()
        self._overtaken: set[TopicIdPartition] = set()
        """The partitions whose compaction has passed the trail's end, and may have removed values that belong in it."""
        self._fragments: set[TopicIdPartition] = set()

    def add(self, key: TopicIdPartition, trail: Trail, *, last_epoch: LeaderEpoch, is_fragment: bool = False) -> None:
        """Extend `trail` up to its `end`. A fragment is a trail that will become a part of a longer one."""
        self.pending[key] = last_epoch
        if is_fragment:
            self._fragments.add(key)
        self._update(key, trail)

    def add_cut(self, cut: Cut, earlier: Trails) -> None:
        """Give each partition's trail the range that its log had in the cut. May pause."""
        for key, log in sliced(cut.logs.items()):
            trail = earlier.get(key, NO_TRAIL)
            state = cut.image.partition(key)
            if log is None or state is None:
                self.trails[key] = trail._replace(is_whole=False)  # It keeps what earlier rounds have saved.
                continue
            # Retention may have raised the start of a remote log after its leader reported.
            start = min(max(log.start, state.head.start), log.end)
            self.add(key, trail._replace(start=start, end=log.end, head=state.head), last_epoch=log.last_epoch)

    @property
    def has_failed(self) -> bool:
        """Whether any upload has failed, even if a later attempt has succeeded."""
        return self.problem is not None or bool(self._failures)

    async def step(self) -> None:
        """Send one request to each leader of a pending partition, and take the results."""
        failures_before = self._failures.total()
        leaders = await in_slices(by_leader, self._context.store.image, list(self.pending))
        await asyncio.gather(*[self._ask(node_id, keys) for node_id, keys in leaders.items()])
        if self.pending and self._failures.total() > failures_before:
            await sleep(RETRY_S)

    def _update(self, key: TopicIdPartition, trail: Trail) -> None:
        """Store a pending partition's trail, and end its uploads if it has all extents."""
        trail = trail.trimmed()
        last = trail.last_extent
        reaches_end = last is not None and last.end == trail.end
        if last is not None and reaches_end and last.epoch != self.pending[key]:
            trail = trail.until(last.end - 1)  # An unclean election has replaced the last records.
            reaches_end = False
        is_saved = reaches_end or trail.needed_from >= trail.end
        self.trails[key] = trail._replace(is_whole=is_saved and key not in self._overtaken)
        if is_saved:
            del self.pending[key]

    async def _ask(self, node_id: NodeId, keys: Sequence[TopicIdPartition]) -> None:
        jobs = await in_slices(lambda: tuple([self._job(key) for key in sliced(keys)]))
        request = SaveLogs(broker_id=self._context.live.file.node_id, generation=self.generation, jobs=jobs)
        # The leader probably has the same rate limit as this node.
        throttled_s = QUEUED_BYTES / self._context.live.log.remote_copy_bytes_per_s
        try:
            response = await ask(self._context, node_id, request, purpose=self._purpose, throttled_s=throttled_s)
        except ApiError as error:
            response = SaveLogsResponse(problem=error.message)
        # A response without rows means that the node or the store has failed all jobs.
        results = response.logs or [SavedLog(problem=response.problem)] * len(keys)
        await in_slices(self._take_results, keys, results)
        runner.progressed()  # Failures count too, because ATTEMPTS bounds them.

    def _job(self, key: TopicIdPartition) -> SaveJob:
        """What the leader is to upload next for this partition."""
        now_ms = self._clock.now_ms()
        trail = self.trails[key]
        last = trail.last_extent
        if last is None:
            # A copy that begins now has no older value whose tombstone it could miss.
            trail = trail._replace(since_ms=now_ms)
            self.trails[key] = trail

        # The leader judges by this age whether a compacted log may have lost a tombstone that the trail needs.
        is_fragment = key in self._fragments
        age_ms = now_ms - trail.since_ms
        if is_fragment or age_ms < 0:
            age_ms = INT64_MAX  # The age is unknown.

        return SaveJob(
            topic_id=key.topic_id,
            partition=key.partition,
            offset=trail.needed_from if last is None else last.end,
            end=trail.end,
            epoch=NO_EPOCH if last is None else last.epoch,
            last_epoch=self.pending[key],
            age_ms=age_ms,
            is_first=last is None and not is_fragment,
        )

    def _take_results(self, keys: Sequence[TopicIdPartition], results: Sequence[SavedLog]) -> None:
        """A leader that runs out of time answers only the first jobs. The others stay pending. May pause."""
        for key, saved in sliced(zip(keys, results, strict=False)):
            self._take_result(key, saved)

    def _take_result(self, key: TopicIdPartition, saved: SavedLog) -> None:
        trail = self.trails[key]
        if saved.reach > trail.end and not self._are_rewrites:
            self._overtaken.add(key)
            self.problem = f"{self._name_of(key)} was compacted while it was being saved"

        if saved.extents:
            self._update(key, trail._replace(rows=trail.rows + saved.extents))
        elif saved.valid_until >= 0 and not self._are_rewrites:
            # The log does not continue the later extents, so they are dropped and uploaded again.
            self._update(key, trail.until(saved.valid_until))
        else:
            self._take_failure(key, saved.problem)

    def _take_failure(self, key: TopicIdPartition, cause: str | None) -> None:
        self._failures[key] += 1
        if not self._are_rewrites:
            self._follow_remote_log(key)
        if self._failures[key] >= ATTEMPTS and key in self.pending:
            del self.pending[key]
            self.problem = f"{self._name_of(key)} cannot be saved: {cause}"

    def _follow_remote_log(self, key: TopicIdPartition) -> None:
        """If a tiered partition's remote log has grown, rely on it: those segments may have left the leader's disk."""
        trail = self.trails[key]
        state = self._context.store.image.partition(key)
        if state is not None and state.head.start <= trail.start and state.head.end > trail.head.end:
            self._update(key, trail._replace(head=state.head))

    def _name_of(self, key: TopicIdPartition) -> str:
        return partition_name(self._context.store.image, key)


async def ask_for_repair(context: ControllerContext, key: TopicIdPartition) -> FollowerCopy | None:
    """Have a partition's leader upload again what the store has lost of its remote log, and return what its followers have.

    Raises ApiError.
    """
    state = context.store.image.partition(key)
    if state is None:
        return None
    request = SaveLogs(broker_id=context.live.file.node_id, generation=0, jobs=(repair_job(key),))
    response = await ask(context, state.leader, request, purpose="repairs")
    if not response.logs:
        raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, f"node {state.leader}: {response.problem}")
    row = response.logs[0]
    return None if row.problem is None else FollowerCopy(start=row.reach, remedy=row.problem)
