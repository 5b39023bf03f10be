"""What operators see of this node's tiered storage. Layer 3. The methods have marks."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.tiering.problems import Work
from raftkafka.broker.tiering.tiering import Tiering
from raftkafka.model.api.tiers import DescribeTiersResponse, TieredPartition, TierProblem
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.ports.probe import TierStatistics


class Report:
    def __init__(self, tiering: Tiering, *, node_id: NodeId, clock: Clock) -> None:
        self._tiering = tiering
        self._node_id = node_id
        self._clock = clock
        self._now = asyncio.get_running_loop().time

    def describe(self, topics: Iterable[str] | None) -> DescribeTiersResponse:
        wanted = None if topics is None else set(sliced(topics))
        problems, works = [], set()
        # The oldest problem comes first, because a repeated one keeps its place.
        for (work, partition), each in sliced(self._tiering.problems.current.copy().items()):
            topic, index = (None, -1) if partition is None else (partition.topic, partition.topic_partition.partition)
            if wanted is None or topic in wanted or work not in works:
                works.add(work)
                age_ms = int((self._now() - each.since) * 1000)
                problems.append(
                    TierProblem(
                        node_id=self._node_id,
                        work=work.value,
                        text=each.text,
                        age_ms=age_ms,
                        topic=topic,
                        partition=index,
                    )
                )
        return DescribeTiersResponse(partitions=self._led(wanted), problems=tuple(problems))

    def statistics(self) -> TierStatistics:
        tiering, led = self._tiering, self._led(None)
        failing = [work for work, _ in sliced(list(tiering.problems.current))]
        return TierStatistics(
            local_bytes=sum([each.local_bytes for each in led]),
            remote_bytes=sum([each.remote_bytes for each in led]),
            upload_lag_bytes=sum([each.waiting_bytes for each in led]),
            upload_stall_seconds=max([each.waiting_ms for each in led], default=0) / 1000,
            works=tuple([(each.value, failing.count(each), tiering.problems.counts[each]) for each in Work]),
            uploaded_bytes=tiering.objects.uploaded.size_bytes,
            downloaded_bytes=tiering.objects.downloaded.size_bytes,
            cache_bytes=tiering.objects.blocks.size_bytes,
            freed_bytes=tiering.pressure.freed_bytes,
            deleted_objects=tiering.store.garbage_collector.deleted,
        )

    def _led(self, topics: set[str] | None) -> tuple[TieredPartition, ...]:
        here = sliced([each for of_disk in self._tiering.partitions.values() for each in of_disk])
        return tuple([self._row(each) for each in here if each.is_leader and (topics is None or each.topic in topics)])

    def _row(self, partition: Partition) -> TieredPartition:
        log, head, now = partition.log, partition.head, self._now()
        closed = log.cleanup.unsent(stable=partition.last_stable_offset, now_ms=self._clock.now_ms())
        return TieredPartition(
            topic=partition.topic,
            partition=partition.topic_partition.partition,
            start_offset=partition.earliest_offset,
            local_start_offset=max(partition.earliest_offset, log.log_start_offset),
            remote_end_offset=max(partition.earliest_offset, head.end),
            local_bytes=log.size_bytes,
            remote_bytes=head.size_bytes,
            total_bytes=head.size_bytes + log.cleanup.unsent_bytes(),
            waiting_bytes=sum([each.size for each in closed]) if log.config.uploads else 0,
            waiting_ms=int((now - self._tiering.leaders.waiting_since.get(partition, now)) * 1000),
        )
