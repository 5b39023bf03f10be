"""Which queue the records of one topic go to."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from operator import index

from raftkafka.client.connection.cluster_view import TopicView
from raftkafka.client.producer.accumulator import Accumulator
from raftkafka.client.producer.appending import Admit, Appender
from raftkafka.client.producer.batch import PartitionQueue, ProducerBatch
from raftkafka.client.producer.partitioner import Partitioner, StickyChoice, partition_by_key
from raftkafka.client.types import TopicPartition


class Route:
    """Valid until the view changes. `partitions` is the partition count."""

    __slots__ = (
        "_accumulator",
        "_partitioner",
        "_queues",
        "_sticky",
        "_view",
        "_waiting",
        "append",
        "partitions",
        "take",
    )

    def __init__(
        self,
        view: TopicView,
        accumulator: Accumulator,
        sticky: StickyChoice,
        partitioner: Partitioner,
        *,
        now_ms: Callable[[], int] | None,
        admit: Admit,
    ) -> None:
        self.partitions = len(view.partitions)
        self._view = view
        self._accumulator = accumulator
        self._sticky = sticky
        self._partitioner = partitioner
        self._queues: dict[int, PartitionQueue] = {}
        self._waiting: list[deque[ProducerBatch] | None] = [None] * self.partitions
        appender = Appender(
            queues=self._waiting,
            room=accumulator,
            sticky=sticky,
            hashes_keys=partitioner is partition_by_key,
            batch_size=accumulator.batch_size,
            now_ms=now_ms,
            admit=admit,
        )
        self.append, self.take = appender.append, appender.take

    def queue(self, key: bytes | None, size_bytes: int) -> PartitionQueue:
        """Choose the queue by key, or the sticky partition for a keyless record."""
        if key is None:
            return self.lane_of(self._sticky.choose(size_bytes, self.partitions, self._view.led_partitions))
        return self.lane_of(self._partitioner(key, self.partitions))

    def lane_of(self, partition: int) -> PartitionQueue:
        """Return a partition's queue. If the partition does not exist yet, its records wait for it or time out.

        Raises:
            TypeError: the partition is no integer. Its queue would stand in for that of an equal integer.
            ValueError: the partition is negative.
        """
        queue = self._queues.get(partition)
        if queue is None:
            if index(partition) < 0:
                raise ValueError(f"partition {partition} is negative")
            queue = self._queues[partition] = self._accumulator.queue(TopicPartition(self._view.name, partition))
            if partition < self.partitions:
                self._waiting[partition] = queue.waiting
        return queue
