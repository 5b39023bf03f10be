"""What a handler may be, and what its result or its exception means for its record. Layer 3."""

from __future__ import annotations

import logging
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from inspect import (
    isasyncgen,
    isasyncgenfunction,
    isawaitable,
    iscoroutine,
    isgenerator,
    isgeneratorfunction,
    signature,
)

from raftkafka.client.share.errors import RejectRecord
from raftkafka.client.share.jobs import Job
from raftkafka.client.types import ShareRecord
from raftkafka.model.api.share_fetch import AcknowledgeType

_log = logging.getLogger("raftkafka.client")

Handler = Callable[[ShareRecord], object]


def check_handler(handler: Handler) -> None:
    """Raises TypeError."""
    if not callable(handler):
        raise TypeError(f"the handler must be a function, not {type(handler).__name__}")
    if isgeneratorfunction(handler) or isasyncgenfunction(handler):
        raise TypeError("the handler must not yield: calling a generator function does not run its body")
    with suppress(ValueError):  # some built-in functions have no signature
        try:
            signature(handler, follow_wrapped=False).bind(None)
        except TypeError as error:  # every record would fail, until its delivery limit
            raise TypeError(f"the handler must take one argument, the record: {error}") from None


def call(handler: Handler, record: ShareRecord) -> object:
    """Runs in a thread."""
    try:
        return handler(record)
    except StopIteration as error:  # a future of Python 3.11 refuses it, and would never end
        raise RuntimeError("the handler raised StopIteration") from error


async def complete(result: object) -> None:
    """A handler may return work that has not run yet, as a lambda that calls a coroutine function does."""
    while isawaitable(result):
        result = await result
    if isgenerator(result) or isasyncgen(result):
        raise TypeError("the handler returned a generator, which nothing runs")


def outcome_of(job: Job, thread: Future[object]) -> int:
    """The outcome of a thread that no task has waited for. Work that it has returned is not run."""
    if thread.cancelled():
        return AcknowledgeType.RETURN
    if (error := thread.exception()) is not None:
        return verdict_on(job, error)
    if iscoroutine(result := thread.result()):
        result.close()
    return (
        AcknowledgeType.RELEASE
        if isawaitable(result) or isgenerator(result) or isasyncgen(result)
        else AcknowledgeType.ACCEPT
    )


def verdict_on(job: Job, error: BaseException) -> int:
    place, record = job.lot.topic_partition, job.record
    if isinstance(error, RejectRecord):
        _log.info("%s: the handler rejects offset %d: %s", place, record.offset, error)
        return AcknowledgeType.REJECT
    text = (
        "%s: the handler failed on delivery %d of offset %d. The group retries a record only up to its delivery limit"
    )
    _log.warning(text, place, record.delivery_count, record.offset, exc_info=error)
    return AcknowledgeType.RELEASE
