"""A queue for tests, which needs neither a cluster nor a worker. Layer 5.

Jobs take the same encoding, dispatch and rules for later retries as in a worker. Any other exception reaches the test
at once, where a worker's group would try again.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from functools import partial
from heapq import heappop, heappush
from inspect import iscoroutine
from itertools import count, islice, takewhile
from typing import Any, Final, NamedTuple, Self

from raftkafka.client.handlers import HandlerThreads, complete, without_stop_iteration
from raftkafka.client.producer.due_times import Delay, due_ms_of
from raftkafka.client.retry_later import RetryLater, check_attempts, headers_of_copy, verdict_in
from raftkafka.client.types import Headers, RecordMetadata, ShareRecord, WallClock
from raftkafka.tasks.calls import call_in
from raftkafka.tasks.registry import REGISTRY
from raftkafka.tasks.running import run_job, time_limit
from raftkafka.tasks.sending import DIVERSIONS

JOBS_MAX: Final = 100_000
"""How many jobs one `run` may start. Tasks that enqueue each other without end then fail the test."""


class WaitingJob(NamedTuple):
    """A job of an `InMemoryQueue` that has not run yet. `delay` is the time that is left until it is due."""

    task: str
    args: list[Any]
    kwargs: dict[str, Any]
    delay: timedelta


class InMemoryQueue:
    """Within `with InMemoryQueue() as queue:`, all tasks of the process enqueue here, and only `run` runs them.

    Its clock stands at `now`, by default the time of its creation, until `run` advances it.
    """

    def __init__(self, now: datetime | None = None) -> None:
        self._now_ms: int = WallClock().now_ms() if now is None else due_ms_of(None, now, 0)
        self._ticked_ms = self._now_ms
        """The periodic jobs up to this time are enqueued."""
        self._offsets = count()
        self._waiting: list[tuple[int, int, ShareRecord]] = []
        """A heap by due time and offset."""

    def __enter__(self) -> Self:
        DIVERSIONS.append(self._add)
        return self

    def __exit__(self, *_: object) -> None:
        DIVERSIONS.remove(self._add)

    @property
    def now(self) -> datetime:
        return datetime.fromtimestamp(self._now_ms / 1000, UTC)

    @property
    def jobs(self) -> list[WaitingJob]:
        """The jobs that wait, in the order in which they will run."""
        calls = [(call_in(record.value), max(0, due_ms - self._now_ms)) for due_ms, _, record in sorted(self._waiting)]
        return [
            WaitingJob(call.task, list(call.args), dict(call.kwargs), timedelta(milliseconds=left_ms))
            for call, left_ms in calls
        ]

    def run(self, *, advance: Delay = 0) -> None:
        """Run the jobs that are due, or become due while the clock advances, and the jobs that they enqueue.

        Each async task gets an event loop of its own. An async test calls `arun` instead.

        Raises:
            Exception: that of a job, which is then gone from the queue. It is RejectRecord after the last `RetryLater`.
        """
        for record in self._due(advance):
            with self._retrying(record):
                result = run_job(record, _in_own_thread)
                if iscoroutine(result):
                    asyncio.run(complete(result))

    async def arun(self, *, advance: Delay = 0) -> None:
        """`run` on the caller's event loop. Plain tasks run in a thread, as in a worker."""
        for record in self._due(advance):
            with self._retrying(record):
                await complete(
                    await asyncio.to_thread(without_stop_iteration, partial(run_job, record, _in_own_thread))
                )

    def _add(
        self, topic: str, value: bytes | None, delay: Delay | None, at: datetime | None, headers: Headers = ()
    ) -> RecordMetadata:
        due_ms = self._now_ms if delay is None and at is None else due_ms_of(delay, at, self._now_ms)
        offset = next(self._offsets)
        heappush(self._waiting, (due_ms, offset, ShareRecord(topic, 0, offset, due_ms, None, value, headers, 1)))
        return RecordMetadata(topic, 0, offset, self._now_ms)

    def _due(self, advance: Delay) -> Iterator[ShareRecord]:
        """The clock stops at each job, so that the delays that a job asks for count from its own time."""
        end_ms = due_ms_of(advance, None, self._now_ms)
        if end_ms < self._now_ms:
            raise ValueError(f"advance is {advance}, but the clock cannot go back")
        for entry, cron in REGISTRY.periodic().items():
            ticks = takewhile((end_ms // 1000).__ge__, cron.ticks(after=self._ticked_ms // 1000))
            for tick in islice(ticks, JOBS_MAX):
                self._add(entry.topic, entry.call_at(tick).encoded(), None, datetime.fromtimestamp(tick, UTC))
        self._ticked_ms = max(self._ticked_ms, end_ms)
        for _ in range(JOBS_MAX):
            if not self._waiting or self._waiting[0][0] > end_ms:
                self._now_ms = end_ms
                return
            due_ms, _, record = heappop(self._waiting)
            self._now_ms = max(self._now_ms, due_ms)
            yield record
        raise RuntimeError(f"the queue still has due jobs after {JOBS_MAX} of them have run")

    @contextmanager
    def _retrying(self, record: ShareRecord) -> Iterator[None]:
        try:
            yield
        except (RetryLater, ExceptionGroup) as error:
            if not isinstance(retry := verdict_in(error), RetryLater):
                raise
            check_attempts(record, retry)
            self._add(record.topic, record.value, retry.delay, None, headers_of_copy(record, record.topic, "tests"))


async def _in_own_thread(record: ShareRecord, timeout_s: float | None) -> None:
    """Where a worker would kill a process, the thread is left behind. So the job sees the test's mocks."""
    threads = HandlerThreads()
    try:
        async with time_limit(timeout_s):
            await complete(await asyncio.wrap_future(threads.submit(run_job, record)))
    finally:
        threads.close()
