"""What the result or the exception of a handler means for its record. Layer 3."""

from __future__ import annotations

import logging
from collections.abc import Callable
from concurrent.futures import Future
from inspect import isasyncgen, isawaitable, iscoroutine, isgenerator

from raftkafka.client.share.errors import RejectRecord
from raftkafka.client.share.job import Job
from raftkafka.client.types import ShareRecord
from raftkafka.model.api.share_fetch import AcknowledgeType

_log = logging.getLogger("raftkafka.client")

Handler = Callable[[ShareRecord], object]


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
