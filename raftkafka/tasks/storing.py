"""Stores what a task has returned.

Invariant: a job is accepted only after its result is acknowledged, as with every record that a job sends.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from inspect import isawaitable

from raftkafka.client.jobs.calls import Call
from raftkafka.client.jobs.ids import key_of
from raftkafka.client.share.errors import RejectRecord
from raftkafka.model.queues import results_topic
from raftkafka.tasks.connection import shared_producer
from raftkafka.tasks.diversions import DIVERSIONS


def run_and_store(function: Callable[..., object], call: Call, topic: str) -> Awaitable[None] | None:
    """Runs a job of the queue with this topic. A value that is not JSON rejects it, since a retry would not help."""
    returned = function(*call.args, **call.kwargs)
    if isawaitable(returned):
        return _store_later(topic, call.id, returned)
    _store_value(topic, call.id, returned)
    return None


def store(topic: str, job_id: str, result: bytes, *, waits: bool = False) -> None:
    """If it `waits`, it raises a failure as RaftKafkaError, and the job may go on."""
    if DIVERSIONS:
        DIVERSIONS[-1]._store(topic, job_id, result)
    else:
        producer = shared_producer()
        (producer.send_and_wait if waits else producer.send)(results_topic(topic), result, key=key_of(job_id))


async def _store_later(topic: str, job_id: str, work: Awaitable[object]) -> None:
    _store_value(topic, job_id, await work)


def _store_value(topic: str, job_id: str, value: object) -> None:
    from raftkafka.client.jobs.results import encoded_result

    try:
        result = encoded_result(job_id, value)
    except TypeError as error:
        raise RejectRecord(f"TypeError: {error}") from None
    store(topic, job_id, result)
