"""Records whose topic is not known yet, in the order they came.

Invariant: a record waits at most `max_block_s` here, and none overtakes another of its topic.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Sequence
from typing import NamedTuple

from raftkafka.client.losses import Losses
from raftkafka.client.outputs import Outputs
from raftkafka.client.producer.futures import Delivery, Outcome, Waiter
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.layout import RecordFields

Route = Callable[[str, int | None, RecordFields, int, Waiter], None]
Settle = Callable[[str, bool], bool | ApiError]
"""`(topic, final)` returns True if records can be routed, an error if not, or False to keep waiting (unless final)."""


class _Waiting(NamedTuple):
    partition: int | None
    record: RecordFields
    size_bytes: int
    future: Waiter
    deadline: float


class AwaitingMetadata:
    """Call `look` after every refresh. The caller reserves memory for each record; `drop` releases it."""

    def __init__(
        self,
        *,
        settle: Settle,
        route: Route,
        drop: Callable[[int], None],
        request_update: Callable[[], None],
        max_block_s: float,
        losses: Losses,
        on_failure: Callable[[Exception], Exception] | None = None,
    ) -> None:
        """`on_failure` is called when records fail here; it gives the error for their futures."""
        self.empty = asyncio.Event()
        self.empty.set()
        self._has_changed = asyncio.Event()
        self._settle = settle
        self._route = route
        self._drop = drop
        self._request_update = request_update
        self._max_block_s = max_block_s
        self._losses = losses
        self._on_failure = on_failure
        self._queues: dict[str, deque[_Waiting]] = {}
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None

    def __contains__(self, topic: str) -> bool:
        return topic in self._queues

    def __len__(self) -> int:
        return sum(map(len, self._queues.values()))

    async def wait_for(self, outputs: Outputs) -> None:
        """Wait until the records that belong to `outputs` have left. Later ones do not prolong the wait."""
        for topic, queue in list(self._queues.items()):
            futures = [each.future for each in queue if isinstance(each.future, Delivery)]
            own = [each for each in futures if outputs in each.outcome.outputs]
            # The records of a topic leave in their order, each for the outcome of a batch.
            while own and topic in self._queues and not isinstance(own[-1].outcome, Outcome):
                self._has_changed.clear()
                await self._has_changed.wait()

    def add(
        self,
        topic: str,
        partition: int | None,
        record: RecordFields,
        size_bytes: int,
        future: Waiter,
    ) -> None:
        deadline = self._loop.time() + self._max_block_s
        self._queues.setdefault(topic, deque()).append(_Waiting(partition, record, size_bytes, future, deadline))
        self.empty.clear()
        if self._timer is None:
            self._timer = self._loop.call_at(deadline, self._expire)

    def look(self) -> None:
        """Recheck the waiting records after a metadata update."""
        for topic in list(self._queues):
            outcome = self._settle(topic, False)
            if isinstance(outcome, ApiError):
                self._fail(topic, outcome)
            elif outcome:
                for waiting in self._queues.pop(topic):
                    self._route_one(topic, waiting)
            else:
                self._request_update()
        self._note_change()

    def stop(self) -> None:
        """Fail all waiting records because the producer has stopped."""
        if self._timer is not None:
            self._timer.cancel()
        self.give_up(ApiError(ErrorCode.REQUEST_TIMED_OUT, "the producer was stopped; not sent"))

    def give_up(self, error: ApiError) -> None:
        """Fail all waiting records with `error`."""
        for topic in list(self._queues):
            self._fail(topic, error)
        self._note_change()

    def _route_one(self, topic: str, waiting: _Waiting) -> None:
        try:
            self._route(topic, waiting.partition, waiting.record, waiting.size_bytes, waiting.future)
        except Exception as error:  # noqa: BLE001 - a custom partitioner raised: fail only this record
            self._fail_together([waiting], error)

    def _expire(self) -> None:
        self._timer = None
        now = self._loop.time()
        for topic in list(self._queues):
            outcome = self._settle(topic, True)
            if isinstance(outcome, ApiError):
                self._fail(topic, outcome, until=now)
        self._note_change()
        if self._queues:
            earliest = min(queue[0].deadline for queue in self._queues.values())
            self._timer = self._loop.call_at(earliest, self._expire)

    def _fail(self, topic: str, error: ApiError, *, until: float | None = None) -> None:
        queue, failed = self._queues[topic], []
        while queue and (until is None or queue[0].deadline <= until):
            failed.append(queue.popleft())
        if not queue:
            del self._queues[topic]
        if failed:
            self._fail_together(failed, error)

    def _fail_together(self, failed: Sequence[_Waiting], error: Exception) -> None:
        outcome = Outcome(self._loop)
        for index, waiting in enumerate(failed):
            outcome.adopt(index, waiting.future)
        if self._on_failure is None:
            outcome.fail(error, len(failed), self._losses)
        else:
            outcome.fail(self._on_failure(error), len(failed), None)
        self._drop(sum([each.size_bytes for each in failed]))  # last: another thread takes free memory for the end

    def _note_change(self) -> None:
        self._has_changed.set()
        if not self._queues:
            self.empty.set()
