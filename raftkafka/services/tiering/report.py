"""What operators see of this node's tiered storage: the response to DescribeTiers, and the figures for the metrics.

It keeps no state. The problems come from the node's table, under the public names of `WORKS`.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Iterable
from typing import Final

from raftkafka.broker.jobs.problems import Problem, Symptom, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.tiers import DescribeTiersResponse, TieredPartition, TierProblem
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.ports.probe import TierStatistics
from raftkafka.services.tiering.local_removal import Removal
from raftkafka.services.tiering.service import Tiering

WORKS: Final = {
    TaskKind.TIER_PROBE: "probe",
    TaskKind.TIER_CLAIM: "claim",
    TaskKind.TIER_UPLOAD: "upload",
    TaskKind.TIER_COMMITS: "upload",
    TaskKind.TIER_RETENTION: "retention",
    TaskKind.TIER_DOWNLOAD: "read",
    TaskKind.TIER_SWEEP: "sweep",
    TaskKind.BACKUP_ROUNDS: "backup",
}
"""The value of `work` for each kind of task, in DescribeTiers and in the labels of the metrics.

- `probe`: the node has not been able to write a test object since its start. As the controller, it deletes no object
  until it can.
- `claim`: the controller cannot confirm that this cluster owns its objects. Uploads wait, and no object is deleted.
- `upload`, `retention`: a leader cannot upload segments, or cannot find out which have expired. Or a replica keeps
  segments that it cannot find in the store.
- `read`: the node cannot read an object. The problem ends a minute after the last failed read.
- `sweep`: the controller cannot delete some unused objects, which only cost space.
- `backup`: this also fails for causes outside the object store, so it has an alert of its own.
"""


class Report:
    """A read-only view of one node's `Tiering` and of its problems with the object store."""

    def __init__(self, tiering: Tiering, *, node_id: NodeId, clock: Clock) -> None:
        self._tiering = tiering
        self._node_id = node_id
        self._clock = clock
        self._problems = node_problems()
        self._now = asyncio.get_running_loop().time

    def describe(self, topics: Iterable[str] | None) -> DescribeTiersResponse:
        """The partitions of `topics` that this node leads, and their problems. None stands for all topics. May pause.

        The oldest problem of each work is listed whatever its topic, so a caller learns of a failing store without
        asking for every partition.
        """
        wanted = None if topics is None else set(sliced(topics))
        rows: list[TierProblem] = []
        listed_works: set[str] = set()
        for problem in sliced(self._errors()):
            row = self._problem_row(problem)
            if wanted is None or row.topic in wanted or row.work not in listed_works:
                listed_works.add(row.work)
                rows.append(row)
        return DescribeTiersResponse(partitions=self._led_partitions(wanted), problems=tuple(rows))

    def statistics(self) -> TierStatistics:
        """The figures for the metrics. Only the leader counts a partition, so the nodes' figures add up. May pause."""
        tiering = self._tiering
        led = self._led_partitions(None)
        return TierStatistics(
            local_bytes=sum([each.local_bytes for each in led]),
            remote_bytes=sum([each.remote_bytes for each in led]),
            upload_lag_bytes=sum([each.waiting_bytes for each in led]),
            upload_stall_seconds=max([each.waiting_ms for each in led], default=0) / 1000,
            works=self._counts_by_work(),
            uploaded_bytes=tiering.objects.uploaded.size_bytes,
            downloaded_bytes=tiering.objects.downloaded.size_bytes,
            cache_bytes=tiering.objects.blocks.size_bytes,
            freed_bytes=tiering.pressure.freed_bytes,
            deleted_objects=tiering.store.garbage_collector.deleted,
        )

    def _errors(self) -> list[Problem]:
        """The expected failures, oldest first. Stalls and exceptions are left out: they need not be the store's fault."""
        return [each for each in sliced(self._problems.current(*WORKS)) if each.key.symptom is Symptom.ERROR]

    def _counts_by_work(self) -> tuple[tuple[str, int, int], ...]:
        """Each work, the number of its current problems, and the number of its failures since the node's start."""
        current = Counter([WORKS[each.key.kind] for each in sliced(self._errors())])
        return tuple(
            (work, current[work], self._problems.failures[kind])
            for kind, work in WORKS.items()
            # Every change of the controller fails some commits. One that times out counts as a failure of its caller.
            if kind is not TaskKind.TIER_COMMITS
        )

    def _problem_row(self, problem: Problem) -> TierProblem:
        topic: str | None = None
        index = -1
        subject = problem.key.subject
        if isinstance(subject, Removal):
            subject = subject.partition
        if isinstance(subject, Partition):
            topic = subject.topic
            index = subject.topic_partition.partition
        return TierProblem(
            node_id=self._node_id,
            work=WORKS[problem.key.kind],
            text="; ".join(problem.causes),
            age_ms=int((self._problems.now() - problem.since) * 1000),
            topic=topic,
            partition=index,
        )

    def _led_partitions(self, topics: set[str] | None) -> tuple[TieredPartition, ...]:
        rows = [
            self._partition_row(partition)
            for partition in sliced(self._tiering.all_partitions())
            if partition.is_leader and (topics is None or partition.topic in topics)
        ]
        return tuple(rows)

    def _partition_row(self, partition: Partition) -> TieredPartition:
        log = partition.log
        head = partition.head  # What the metadata says that the store has of this partition.
        waiting_bytes = 0
        if log.config.uploads:
            closed = log.cleanup.unsent(stable=partition.last_stable_offset, now_ms=self._clock.now_ms())
            waiting_bytes = sum([each.size for each in closed])
        now = self._now()
        waiting_since = self._tiering.leader_work.waiting_since.get(partition, now)
        return TieredPartition(
            topic=partition.topic,
            partition=partition.topic_partition.partition,
            start_offset=partition.earliest_offset,
            local_start_offset=max(partition.earliest_offset, log.log_start_offset),
            remote_end_offset=max(partition.earliest_offset, head.end),
            local_bytes=log.size_bytes,
            remote_bytes=head.size_bytes,
            total_bytes=head.size_bytes + log.cleanup.unsent_bytes(),
            waiting_bytes=waiting_bytes,
            waiting_ms=int((now - waiting_since) * 1000),
        )
