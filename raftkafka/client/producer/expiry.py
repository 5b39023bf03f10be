"""Fails queued batches when `delivery.timeout.ms` expires.

The message says whether the batch was ever sent: if it was, the outcome is unknown (I18).
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from raftkafka.client.producer.accumulator import Accumulator
from raftkafka.client.producer.batch import PartitionQueue, ProducerBatch
from raftkafka.model.errors import ApiError, ErrorCode


class Deadlines:
    """One timer for all queues. Deadlines increase within a queue, and a new batch has a later deadline than all
    waiting batches.
    """

    def __init__(self, *, accumulator: Accumulator, cause: Callable[[], BaseException | None]) -> None:
        self._accumulator = accumulator
        self._cause = cause
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None

    def watch(self) -> None:
        """Arm the timer if needed; call after adding a batch."""
        if self._timer is None:
            waiting = [queue.waiting[0].deadline for queue in self._accumulator.queues.values() if queue.waiting]
            if waiting:
                self._timer = self._loop.call_at(min(waiting), self._expire_all)

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def expire(self, queue: PartitionQueue) -> None:
        """Fail the expired batches that wait in this queue."""
        now = self._loop.time()
        numbered = False
        while queue.waiting and queue.waiting[0].deadline <= now:
            batch = queue.waiting.popleft()
            numbered = numbered or batch.numbers is not None
            self._accumulator.fail(batch, self._error(queue, batch))
        if numbered:
            queue.begin_epoch()

    def _expire_all(self) -> None:
        self._timer = None
        for queue in self._accumulator.queues.values():
            self.expire(queue)
        self.watch()

    def _error(self, queue: PartitionQueue, batch: ProducerBatch) -> ApiError:
        cause = queue.last_error or self._cause()
        reason = f" (last error: {cause})" if cause else ""
        fate = "sent, but the outcome is unknown" if batch.sent else "not sent"
        return ApiError(
            ErrorCode.REQUEST_TIMED_OUT,
            f"{queue.topic_partition}: delivery.timeout.ms passed for a batch of {batch.record_count} records, "
            f"{fate}{reason}",
        )
