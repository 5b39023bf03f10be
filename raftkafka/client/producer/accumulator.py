"""Buffers unsent records in one queue per partition, under a shared memory limit.

Invariant: incomplete batches use at most `memory_max_bytes`, except for the header of a newly opened batch and for a
single batch that exceeds the limit alone, and for what the handlers of a consumer overdraw.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from typing import Final

from raftkafka.client.losses import Losses
from raftkafka.client.outputs import Outputs
from raftkafka.client.producer.appending import Room
from raftkafka.client.producer.batch import PartitionQueue, ProducerBatch
from raftkafka.client.producer.bulk import BulkDelivery
from raftkafka.client.producer.futures import Waiter
from raftkafka.client.types import BufferFullError, TopicPartition
from raftkafka.model.errors import ApiError
from raftkafka.record.header import HEADER_BYTES, NO_COMPRESSION
from raftkafka.record.layout import RecordFields


class Accumulator(Room):
    """All queues of one producer, and the memory that they share."""

    def __init__(
        self,
        *,
        batch_size: int,
        memory_max_bytes: int,
        delivery_timeout_s: float,
        losses: Losses,
        compression: int = NO_COMPRESSION,
    ) -> None:
        super().__init__(memory_max_bytes)
        self.queues: dict[TopicPartition, PartitionQueue] = {}
        self._losses = losses
        self.batch_size: Final = batch_size
        self._delivery_timeout_s = delivery_timeout_s
        self._compression = compression
        self._incomplete: dict[ProducerBatch, None] = {}
        self.on_failure: Callable[[ApiError], ApiError] | None = None
        """Maps each batch failure to the error for its records. If set, the application may ignore their futures."""
        self._loop = asyncio.get_running_loop()

    def queue(self, topic_partition: TopicPartition) -> PartitionQueue:
        queue = self.queues.get(topic_partition)
        if queue is None:
            queue = self.queues[topic_partition] = PartitionQueue(topic_partition)
        return queue

    # Memory

    @property
    def is_crowded(self) -> bool:
        return 2 * self.used_bytes > self.max_bytes

    def overdraw(self, size_bytes: int) -> None:
        """Reserve `size_bytes`, although they do not fit."""
        self.used_bytes += size_bytes

    def reserve(self, size_bytes: int) -> None:
        """Reserve `size_bytes` of buffer memory.

        Raises:
            BufferFullError: the bytes do not fit, or other callers are already waiting; nothing was reserved.
        """
        if not self.reserve_now(size_bytes):
            raise BufferFullError(
                f"{self.used_bytes} of {self.max_bytes} bytes wait to be acknowledged; "
                "wait for ready() before sending more, or raise buffer_memory"
            )

    async def reserve_when_free(self, size_bytes: int) -> None:
        """Wait in FIFO order until `size_bytes` fit, then reserve them."""
        if self.reserve_now(size_bytes):
            return
        waiter = (size_bytes, self._loop.create_future())
        self.waiters.append(waiter)
        try:
            await waiter[1]
        except asyncio.CancelledError:
            if waiter in self.waiters:
                self.waiters.remove(waiter)
            else:
                self.release(size_bytes)
            raise

    def release(self, size_bytes: int) -> None:
        self.used_bytes -= size_bytes
        while self.waiters and self.fits(self.waiters[0][0]):
            granted_bytes, waiter = self.waiters.popleft()
            self.used_bytes += granted_bytes
            if waiter.done():  # just cancelled: the waiter releases its own reservation
                continue
            waiter.set_result(None)

    # Batches

    def append(self, queue: PartitionQueue, record: RecordFields, size_bytes: int, future: Waiter) -> bool:
        """Add a record whose bytes are reserved. Return True if a batch was opened or filled, to wake the sender."""
        waiting = queue.waiting
        batch = waiting[-1] if waiting else None
        opened = batch is None or not batch.takes(size_bytes, self.batch_size)
        if batch is None or opened:
            self.used_bytes += HEADER_BYTES
            batch = self._new_batch(queue)
        batch.outcome.adopt(batch.add(record, size_bytes), future)
        return opened or batch.size_bytes >= self.batch_size

    def append_encoded(self, queue: PartitionQueue, encoded: bytearray, record_count: int, bulk: BulkDelivery) -> None:
        """Add a batch that is ready to be sent, its bytes reserved already."""
        batch = self._new_batch(queue)
        batch.hold(encoded, record_count, bulk.part(record_count))
        batch.outcome.outputs = bulk.outputs

    def _new_batch(self, queue: PartitionQueue) -> ProducerBatch:
        now = self._loop.time()
        batch = ProducerBatch(
            created=now, deadline=now + self._delivery_timeout_s, compression=self._compression, loop=self._loop
        )
        self._incomplete[batch] = None
        queue.waiting.append(batch)
        return batch

    def acknowledge(
        self, queue: PartitionQueue, batch: ProducerBatch, base_offset: int, log_append_time_ms: int
    ) -> None:
        batch.succeed(queue.topic_partition, base_offset, log_append_time_ms)
        self._forget(batch)

    def fail(self, batch: ProducerBatch, error: ApiError) -> None:
        if self.on_failure is None:
            batch.fail(error, self._losses)
        else:
            batch.fail(self.on_failure(error), None)
        self._forget(batch)

    def _forget(self, batch: ProducerBatch) -> None:
        del self._incomplete[batch]
        self.release(batch.size_bytes)

    @property
    def has_one(self) -> bool:
        """True when a single batch is neither acknowledged nor failed."""
        return len(self._incomplete) == 1

    @property
    def incomplete_records(self) -> int:
        """Records that are neither acknowledged nor failed."""
        return sum(batch.record_count for batch in self._incomplete)

    def incomplete(self, outputs: Outputs | None = None) -> Sequence[asyncio.Future[None]]:
        """One future for each batch that is neither acknowledged nor failed. `outputs` selects those with its records."""
        return [batch.finished() for batch in self._incomplete if outputs is None or outputs in batch.outcome.outputs]

    def forget_numbers(self) -> None:
        """Reset all queues, so that they use the producer id and epoch of the next transaction."""
        for queue in self.queues.values():
            queue.forget_numbers()

    def fail_everything(self, error: ApiError) -> None:
        """Fail all incomplete batches. Late responses are ignored."""
        for queue in self.queues.values():
            queue.waiting.clear()
            queue.flights.clear()
        for batch in list(self._incomplete):
            self.fail(batch, error)
