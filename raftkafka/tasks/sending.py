"""Sends jobs to their queue in the cluster, or to the `InMemoryQueue` of a test.

Invariant: a job is sent only to a queue that this process has opened, so that its topic keeps it and obeys its rules.
"""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Generator, Iterator, Mapping, Sequence
from concurrent.futures import Future
from dataclasses import dataclass
from datetime import datetime
from functools import partial
from ssl import RAND_bytes
from typing import Any, Final
from weakref import WeakKeyDictionary

from raftkafka.client.jobs.calls import DEFAULT_GROUP, Call
from raftkafka.client.jobs.ids import new_id
from raftkafka.client.producer.blocking import BlockingProducer
from raftkafka.client.producer.due_times import Delay
from raftkafka.client.producer.receipt import Receipt
from raftkafka.client.types import Headers, RecordMetadata, TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.tasks.connection import client_settings, shared_producer
from raftkafka.tasks.diversions import DIVERSIONS
from raftkafka.tasks.job import Enqueued
from raftkafka.tasks.rules import KEYED_PARTITION, NO_RULES, Rules, configs_for

ENQUEUE_TIMEOUT_S: Final = 15.0
"""It outlasts a failover, and ends before a web server gives its request up."""
OPEN_FOR_S: Final = 600.0
"""A queue is opened again after this time, because its configs may have been removed."""
FLIGHT_BYTES: Final = 1 << 20


@dataclass(slots=True)
class _Opening:
    """A forked child does not get the outcome of its parent's attempt."""

    outcome: Future[None]
    pid: int
    until: float
    is_open: bool = False
    """Whether a caller has seen it succeed."""
    topic_id: bytes | None = None

    def is_outdated_by(self, topic_id: bytes | None) -> bool:
        """Note the id after a send. If the queue was deleted, that send has created a topic without its configs."""
        if self.topic_id is None:
            self.topic_id = topic_id
        elif topic_id is not None and topic_id != self.topic_id:
            self.until = 0
        return not self.until

    def may_succeed(self) -> bool:
        return self.outcome.exception() is None if self.outcome.done() else self.pid == os.getpid()


_openings: Final[WeakKeyDictionary[BlockingProducer, dict[tuple[object, ...], _Opening]]] = WeakKeyDictionary()


def new_call(task: str, args: Sequence[Any], kwargs: Mapping[str, Any], application: str) -> Call:
    """`os.urandom` would give the GIL away, which costs each job of a busy process a switch of threads."""
    now_ms = time.time_ns() // 1_000_000
    return Call(new_id(now_ms, RAND_bytes(10)), task, args, kwargs, application, now_ms)


class Sending:
    """Of the jobs of one task. They are all encoded at once, so none is sent if one of them is wrong.

    Its calls raise as `Task.enqueue` does. The timeout begins again with each job that is confirmed.
    """

    def __init__(
        self,
        calls: Sequence[Call],
        topic: str,
        *,
        delay: Delay | None = None,
        at: datetime | None = None,
        timeout_s: float = ENQUEUE_TIMEOUT_S,
        rules: Rules = NO_RULES,
        keys: Sequence[bytes | None] = (),
    ) -> None:
        self._topic = topic
        self._calls = calls
        self._delay = delay
        self._at = at
        self._timeout_s = timeout_s
        self._rules = rules
        self._keys = keys or [None] * len(calls)
        self._headers: Headers = rules.headers()
        self._values = [call.encoded(rules.added_bytes(key)) for call, key in zip(calls, self._keys, strict=True)]
        self._enqueued: list[Enqueued] = []

    def wait(self) -> list[Enqueued]:
        for future in self._futures():
            try:
                future.result(self._timeout_s)
            except TimeoutError:
                raise self._timed_out(future) from None
        return self._enqueued

    async def await_all(self) -> list[Enqueued]:
        for future in self._futures():
            try:
                if not future.done():
                    await asyncio.wait_for(asyncio.wrap_future(future), self._timeout_s)
            except TimeoutError:
                raise self._timed_out(future) from None
        return self._enqueued

    def _futures(self) -> Iterator[Future[Any]]:
        """The caller waits for each before it takes the next."""
        stored: list[RecordMetadata] = []
        if DIVERSIONS:
            stored += [
                DIVERSIONS[-1]._add(self._topic, each, self._delay, self._at, self._headers) for each in self._values
            ]
        elif self._calls:
            producer = shared_producer()
            opening = yield from self._opened(producer)
            if self._rules.unique is not None and not (self._delay is None and self._at is None):
                yield (asking := producer._run_beside(partial(self._note_end, client_settings())))
                asking.result()
            for flight in self._flights():
                for sent in [self._send(producer, each) for each in flight]:
                    yield sent
                    stored.append(sent.result())
            if opening.is_outdated_by(producer._topic_id(self._topic)):
                yield from self._opened(producer)
        self._enqueued = [
            Enqueued(call.id, each.topic, each.partition, each.offset)
            for call, each in zip(self._calls, stored, strict=True)
        ]

    def _opened(self, producer: BlockingProducer) -> Generator[Future[None], None, _Opening]:
        opening = _opening(producer, self._topic, self._calls[0].application or "", self._timeout_s, self._rules)
        if not opening.is_open:
            yield opening.outcome
            opening.outcome.result()
            opening.is_open = True
        return opening

    async def _note_end(self, settings: dict[str, Any]) -> None:
        """With the queue's present end, its leader can tell whether another job has started after this enqueue."""
        from raftkafka.client.admin.admin import Admin
        from raftkafka.model.api.offsets import LATEST

        place = TopicPartition(self._topic, KEYED_PARTITION)
        async with Admin(default_api_timeout_ms=round(self._timeout_s * 1000), **settings) as admin:
            self._headers = self._rules.headers((await admin.list_offsets({place: LATEST}))[place].offset)

    def _send(self, producer: BlockingProducer, index: int) -> Future[RecordMetadata]:
        """The public `send` has no timeout, neither for a full buffer nor in a process of a pool."""
        time_ms, partition = self._calls[index].enqueued_ms, KEYED_PARTITION if self._headers else None
        given = (self._keys[index], self._values[index], time_ms, self._headers, self._delay, self._at)
        return producer._send(self._topic, partition, given, self._timeout_s)

    def _flights(self) -> Iterator[range]:
        """A send that finds the producer's buffer full would block, also on an event loop and beyond the timeout."""
        start = size = 0
        for end, value in enumerate(self._values, 1):
            size += len(value)
            if size >= FLIGHT_BYTES or end == len(self._values):
                yield range(start, end)
                start, size = end, 0

    def _timed_out(self, future: Future[Any]) -> ApiError:
        outcome = "the job may still be stored" if isinstance(future, Receipt) else "nothing was enqueued"
        text = f"the cluster has not responded within {self._timeout_s:g} s (enqueue_timeout): {outcome}"
        return ApiError(ErrorCode.REQUEST_TIMED_OUT, text)


def _opening(producer: BlockingProducer, topic: str, application: str, timeout_s: float, rules: Rules) -> _Opening:
    """All threads share one attempt. One that has failed is repeated."""
    timeout_s = max(timeout_s, ENQUEUE_TIMEOUT_S)
    openings, key = _openings.setdefault(producer, {}), (topic, application, timeout_s, rules.is_keyed, rules.rate)
    last, now = openings.get(key), time.monotonic()
    if last is not None and now < last.until and (last.is_open or last.may_succeed()):
        return last
    from raftkafka.tasks.queues import check_known

    check_known(application, producer._bootstrap)
    outcome = producer._run_beside(partial(_open, client_settings(), topic, application, timeout_s, rules))
    opening = openings[key] = _Opening(outcome, os.getpid(), now + OPEN_FOR_S)
    return opening


async def _open(settings: dict[str, Any], topic: str, application: str, timeout_s: float, rules: Rules) -> None:
    """After a refusal, the send either works or says what is missing. The worker reports what it cannot set up."""
    from raftkafka.client.admin.admin import Admin
    from raftkafka.model.queues import GROUPS_CONFIG
    from raftkafka.tasks.queues import Queue

    async with Admin(default_api_timeout_ms=round(timeout_s * 1000), **settings) as admin:
        queue = Queue(admin, topic, DEFAULT_GROUP, application, configs_for([rules]))
        try:
            if not await queue.create() and (own := await queue.claim()) is not None and GROUPS_CONFIG not in own:
                await queue.keep(own)
        except ApiError as error:
            if error.code not in (ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED):
                raise
        await queue.require(replaces_rate=False)
