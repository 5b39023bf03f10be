"""Which queue the records of one topic go to. Layer 3."""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.client.connection.cluster_view import TopicView
from raftkafka.client.producer.accumulator import Accumulator
from raftkafka.client.producer.batch import PartitionQueue, ProducerBatch
from raftkafka.client.producer.compiled import Appender
from raftkafka.client.producer.futures import Delivery
from raftkafka.client.producer.partitioner import Partitioner, StickyChoice
from raftkafka.client.types import TopicPartition


class Route:
    """Valid until the view changes. `partitions` is the partition count."""

    __slots__ = (
        "_accumulator",
        "_now_ms",
        "_partitioner",
        "_queues",
        "_sticky",
        "_view",
        "appender",
        "appenders",
        "partitions",
    )

    def __init__(
        self,
        view: TopicView,
        accumulator: Accumulator,
        sticky: StickyChoice,
        partitioner: Partitioner,
        now_ms: Callable[[], int] | None,
    ) -> None:
        self.partitions = len(view.partitions)
        self._view = view
        self._accumulator = accumulator
        self._sticky = sticky
        self._partitioner = partitioner
        self._now_ms = now_ms
        self._queues: dict[int, PartitionQueue] = {}
        self.appender: Appender[ProducerBatch] | None = None
        """The fast path for the current sticky partition."""
        self.appenders: dict[int, Appender[ProducerBatch]] = {}
        """The fast paths for partitions that the application chose."""

    def take_plain(self, partition: int | None) -> None:
        """Create an appender after a plain value took the slow path, since more are likely to follow."""
        if partition is None:
            self.appender = self._appender(self.lane_of(self._sticky.current), self._sticky)
        elif partition not in self.appenders:
            self.appenders[partition] = self._appender(self.lane_of(partition), None)

    def _appender(self, queue: PartitionQueue, sticky: StickyChoice | None) -> Appender[ProducerBatch]:
        accumulator, partition = self._accumulator, queue.topic_partition.partition
        return Appender(queue.waiting, accumulator, sticky, partition, accumulator.batch_size, Delivery, self._now_ms)

    def queue(self, key: bytes | None, size_bytes: int) -> PartitionQueue:
        """Choose the queue by key, or the sticky partition for a keyless record."""
        if key is None:
            return self.lane_of(self._sticky.choose(size_bytes, self.partitions, self._view.led_partitions))
        return self.lane_of(self._partitioner(key, self.partitions))

    def lane_of(self, partition: int) -> PartitionQueue:
        """Return a partition's queue. If the partition does not exist yet, its records wait for it or time out.

        Raises:
            ValueError: the partition is negative.
        """
        queue = self._queues.get(partition)
        if queue is None:
            if partition < 0:
                raise ValueError(f"partition {partition} is negative")
            queue = self._queues[partition] = self._accumulator.queue(TopicPartition(self._view.name, partition))
        return queue
