"""Keeps a worker from starting cancelled jobs.

Invariant: a job starts only if the worker knows all marks that were `FRESH_S` old when it had the job. So the worker reads
the marks of a queue at most once in that time, and not at all while it is idle.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Callable
from itertools import count
from math import inf
from random import Random
from time import monotonic
from typing import TYPE_CHECKING, Final

from raftkafka.client.admin.job_topics import is_refusal
from raftkafka.client.jobs.ids import key_of
from raftkafka.client.jobs.marks import FRESH_S, STOPS_JOB, Kind, Mark, MarkedKeys
from raftkafka.client.jobs.queue_view import QueueView
from raftkafka.client.jobs.sweeping import sweep
from raftkafka.client.types import ShareRecord, TopicPartition, WallClock
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.outputs import send_apart
from raftkafka.client.producer.producer import Producer

_log = logging.getLogger("raftkafka.tasks")

RETRY: Final = Backoff(first_s=0.2, max_s=30)
SWEEP_WITHIN_S: Final = 3_600.0


class _Queue:
    def __init__(self, view: QueueView) -> None:
        self.view = view
        self.cancelled = MarkedKeys(view.marks, STOPS_JOB)
        self.fresh_until = -inf
        self.reading = asyncio.Lock()


class Gate:
    """Of one worker. Make it on the event loop. It lets all jobs pass of a queue that it does not `watch`."""

    def __init__(self, admin: Admin, producer: Producer, group: str, clock: Callable[[], float] = monotonic) -> None:
        self._admin = admin
        self._producer = producer
        self._group = group
        self._clock = clock
        self._random = Random()
        self._loop = asyncio.get_running_loop()
        self._queues: dict[str, _Queue] = {}

    async def watch(self, topic: str) -> None:
        """Raises ApiError if this user may not create, read or write the marks."""
        queue = _Queue(QueueView(self._admin, topic, self._group))
        await queue.view.marks.provide()
        await self._producer.start()
        await queue.view.marks.write(self._producer, b"worker", None)
        await queue.cancelled.catch_up()
        self._queues[topic] = queue

    def is_open(self, topic: str, job_id: str) -> bool:
        """Whether the job may start without a call of `admits`. Any thread may ask."""
        if (queue := self._queues.get(topic)) is None:
            return True
        return self._clock() < queue.fresh_until and not ((keys := queue.cancelled.keys) and key_of(job_id) in keys)

    def admits_in_thread(self, record: ShareRecord, job_id: str) -> bool:
        return asyncio.run_coroutine_threadsafe(self.admits(record, job_id), self._loop).result()

    async def admits(self, record: ShareRecord, job_id: str) -> bool:
        """It waits until the marks are known, and notes a job that it does not admit."""
        queue, asked_at = self._queues[record.topic], self._clock()
        async with queue.reading:
            if asked_at >= queue.fresh_until:
                await self._read(queue)
        if (key := key_of(job_id)) not in queue.cancelled.keys:
            return True
        await self._note(queue, key, Mark(Kind.SKIPPED, TopicPartition(record.topic, record.partition), record.offset))
        return False

    async def _note(self, queue: _Queue, key: bytes, mark: Mark) -> None:
        """An error would use up the attempts of the cancelled job, and give it a dead letter."""
        for failures in count(1):
            try:
                return await queue.view.marks.write(self._producer, key, mark)
            except RaftKafkaError as error:
                _log.warning("cannot note in %s that a job is skipped: %s", queue.view.marks.place.topic, error)
                if isinstance(error, ApiError) and is_refusal(error):
                    break
                await sleep(RETRY.delay_s(failures, self._random))
        return None

    async def _read(self, queue: _Queue) -> None:
        for failures in count(1):
            began = self._clock()
            try:
                if failures > 1:
                    await queue.view.marks.provide()
                if not await queue.cancelled.catch_up():  # or the node that was asked has not heard of it yet
                    raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
            except RaftKafkaError as error:
                _log.warning(
                    "the jobs of %s wait until %s can be read: %s",
                    queue.view.topic,
                    queue.view.marks.place.topic,
                    error,
                )
                await sleep(RETRY.delay_s(failures, self._random))
            else:
                queue.fresh_until = began + FRESH_S
                return

    async def keep_sweeping(self) -> None:
        """Until it is cancelled."""
        send_apart()
        while True:
            await sleep(self._random.uniform(0, SWEEP_WITHIN_S))
            for queue in self._queues.values():
                try:
                    await sweep(queue.view, self._producer, WallClock().now_ms())
                except Exception as error:  # noqa: BLE001 - the marks stay, and the worker goes on
                    _log.warning("the old marks in %s are not removed yet: %s", queue.view.marks.place.topic, error)
