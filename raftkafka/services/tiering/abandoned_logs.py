"""Looks for a follower's records in this node's store, before the follower drops its log and starts again after it.

That happens to a follower that has fallen behind its leader's local start. Invariant (O4): the leader's word that
the records are uploaded is not enough. If the store has lost them since, this log may be their last copy.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from dataclasses import dataclass
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.backoff import Backoff
from raftkafka.model.ids import LeaderEpoch, Offset
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.tiering import stored_copies
from raftkafka.services.tiering.local_removal import WORKERS, Removal
from raftkafka.services.tiering.stored_copies import Finding

VALID_S: Final = 30.0
"""A search that has succeeded counts for this long. A long log is dropped in several steps."""
RETRIES: Final = Backoff(first_s=0.25, max_s=10.0)


@dataclass(slots=True, kw_only=True)
class _Search:
    """The search for the records of one log, which holds for one leader epoch and log end."""

    epoch: LeaderEpoch
    end: Offset
    is_running: bool = False
    has_found_all: bool = False
    failures: int = 0
    again_at: float = float("-inf")
    """When its outcome no longer counts, by the event loop's clock."""


class AbandonedLogs:
    """The followers that want to drop their logs, and the workers that search for their records."""

    def __init__(self, objects: Objects) -> None:
        self._objects = objects
        self._problems = node_problems()
        self._now = asyncio.get_running_loop().time
        self._searches: dict[Partition, _Search] = {}
        self._queue: OrderedDict[Partition, _Search] = OrderedDict()
        self._workers = [background.Single(TaskKind.TIER_PRESSURE, self._work) for _ in range(WORKERS)]

    def is_in_store(self, partition: Partition) -> bool:
        """Whether the store has just had all records of the log that are not deleted. If not, the caller asks again."""
        end = partition.log.log_end_offset
        if end <= _first_offset(partition):
            self.forget(partition)
            return True
        if end > partition.head.end:
            return False  # This node's metadata is behind the leader's.
        search = self._searches.get(partition)
        if search is None or (search.epoch, search.end) != (partition.leader_epoch, end):
            search = self._searches[partition] = _Search(epoch=partition.leader_epoch, end=end)
        if not search.is_running and self._now() >= search.again_at:
            search.is_running = True
            search.has_found_all = False
            self._queue[partition] = search
            for worker in self._workers:
                worker.start()
        return search.has_found_all

    def role_changed(self, partition: Partition) -> None:
        """End the search of a replica that has another leader, or whose records are deleted."""
        search = self._searches.get(partition)
        if search is not None and (search.epoch != partition.leader_epoch or search.end <= _first_offset(partition)):
            self.forget(partition)

    def forget(self, partition: Partition) -> None:
        """The replica no longer wants to drop its log, or is gone, offline or no longer tiered."""
        self._searches.pop(partition, None)
        self._queue.pop(partition, None)
        self._problems.forget(_problem_of(partition))

    async def stop(self) -> None:
        self._searches.clear()
        self._queue.clear()
        for worker in self._workers:
            await worker.stop()

    async def _work(self) -> None:
        """One worker. It ends when the queue is empty."""
        while self._queue:
            partition, search = self._queue.popitem(last=False)
            search.failures += 1
            try:
                with background.contained(TaskKind.TIER_PRESSURE, of=partition):
                    await self._search(partition, search)
            finally:
                search.is_running = False
                valid_s = VALID_S if search.has_found_all else RETRIES.delay_s(search.failures)
                search.again_at = self._now() + valid_s
            runner.progressed()

    async def _search(self, partition: Partition, search: _Search) -> None:
        offset = _first_offset(partition)
        while offset < search.end:
            if search.end > partition.head.end:
                return
            finding = await stored_copies.search(partition, self._objects, offset, search.end)
            if self._searches.get(partition) is not search:
                return
            if finding.error is not None:
                self._report(partition, finding)
                return
            offset = max(finding.end, _first_offset(partition))
        search.has_found_all = True
        search.failures = 0
        self._problems.solve(_problem_of(partition))

    def _report(self, partition: Partition, finding: Finding) -> None:
        cause = f"{finding.error}, so this replica keeps its log, and cannot catch up with its leader"
        if finding.loss is None:
            self._problems.note(_problem_of(partition), cause, grace_s=runner.GRACE_S)
            return
        remedy = (
            "all nodes need the same object.store.url, and a directory must be shared; if the object is lost, this "
            f"replica may have the last copy of the records from offset {finding.end}: see the runbook object-store"
        )
        self._problems.note(_problem_of(partition), f"{cause}; {remedy}")


def _first_offset(partition: Partition) -> Offset:
    """Of the log's records that are not deleted."""
    return max(partition.log.log_start_offset, partition.head.start)


def _problem_of(partition: Partition) -> ProblemKey:
    return ProblemKey(TaskKind.TIER_RETENTION, Removal(partition, is_whole=True))
