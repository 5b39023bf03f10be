"""Logs the failures of handlers: as warnings if the job is retried, and otherwise as errors.

Error trackers get only errors, so each job that fails for good must cause one. Invariant: each failure is logged once,
at the latest when its run ends. It is a warning only if the group's delivery limit is known to allow another attempt.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from typing import Final, NamedTuple

from raftkafka.client.retry_later import RetryLater
from raftkafka.client.retry_origin import at_origin
from raftkafka.client.share.errors import RejectRecord
from raftkafka.client.share.job import Job
from raftkafka.client.share.rules_lookup import RulesLookup
from raftkafka.client.share.verdicts import failure_of
from raftkafka.client.types import ShareRecord, TopicPartition

_log = logging.getLogger("raftkafka.client.jobs")

WAIT_MAX_S: Final = 1.0
"""How long a line waits for the group's delivery limit."""
DESCRIPTION_MAX_CHARS: Final = 500
ERROR_MAX_CHARS: Final = 20_000

Describe = Callable[[ShareRecord], str]


class _Line(NamedTuple):
    """`layout` is the same for all jobs, because error trackers group events by it."""

    delivery_count: int
    layout: str
    values: tuple[object, ...]
    error: BaseException | None


class FailureLog:
    """It is used for one `run`. The owner calls `flush` when the `lookup` has ended, and when the run ends."""

    def __init__(self, lookup: RulesLookup, group: str, describe: Describe | None) -> None:
        self._lookup = lookup
        self._group = group
        self._describe = describe
        self._waiting: list[_Line] = []
        self._timer: asyncio.TimerHandle | None = None

    def raised(self, job: Job, error: BaseException) -> None:
        (place, offset), count = self._names(job), job.record.delivery_count
        if isinstance(error, RejectRecord):
            _write(
                logging.ERROR, "%s: the handler rejects offset %s: %s", (place, offset, failure_of(error).text), error
            )
        elif isinstance(error, Exception | asyncio.CancelledError):
            self._add(_Line(count, "%s: the handler failed on delivery %d of offset %s", (place, count, offset), error))
        else:
            text = "%s: the handler ends the worker on delivery %d of offset %s"
            _write(logging.ERROR, text, (place, count, offset), error)

    def retried(self, job: Job, retry: RetryLater) -> None:
        if _log.isEnabledFor(logging.INFO):
            text = "%s: the handler of offset %s has asked for a retry (delay=%s)"
            _write(logging.INFO, text, (*self._names(job), retry.delay), None)

    def overdue(self, job: Job, hold_s: float) -> None:
        text = (
            "%s: the handler of offset %s has run for more than %g s (max_hold_ms). It %s, and its record is released"
        )
        values = (*self._names(job), hold_s, "is cancelled" if job.is_cancelled else "goes on")
        if job.is_charged:
            self._add(_Line(job.record.delivery_count, text, values, None))
        else:
            _write(logging.WARNING, text, values, None)

    def lapsed(self, job: Job) -> None:
        text = "%s: the lock of offset %s could not be renewed. Its handler is cancelled, because the job is serial"
        self._add(_Line(job.record.delivery_count, text, self._names(job), None))

    def _names(self, job: Job) -> tuple[TopicPartition, str]:
        """The partition of the job's record, and its offset with the application's description."""
        place, offset = job.lot.topic_partition, job.record.offset
        if self._describe is not None:
            with suppress(Exception):  # the record may be what has failed the job
                return place, f"{offset} ({self._describe(at_origin(self._group, job.record))[:DESCRIPTION_MAX_CHARS]})"
        return place, str(offset)

    def _add(self, line: _Line) -> None:
        self._waiting.append(line)
        self._lookup.refresh()
        if not self._lookup.is_reading:
            self.flush()
        elif self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(WAIT_MAX_S, self.flush)

    def flush(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        lines, self._waiting, self._timer = self._waiting, [], None
        limit = self._lookup.rules.limit
        for count, layout, values, error in lines:
            if limit is None:
                _write(logging.ERROR, f"{layout}. This may have been its last attempt", values, error)
            elif count >= limit:
                _write(logging.ERROR, f"{layout}. This was its last attempt", values, error)
            else:
                _write(logging.WARNING, f"{layout}. The job is retried", values, error)


def _write(level: int, layout: str, values: tuple[object, ...], error: BaseException | None) -> None:
    # By default, `dictConfig` and `fileConfig` disable all loggers that exist when they run. An application that does
    # not want these lines sets the level of this logger or of a parent.
    _log.disabled = False
    _log.log(level, layout, *values, exc_info=None if error is None else shortened(error))


def shortened(error: BaseException) -> BaseException:
    """An exception may quote a whole record. Its stand-in has the same traceback."""
    with suppress(Exception):  # `__str__` is the application's code
        if len(str(error)) > ERROR_MAX_CHARS:
            failure = failure_of(error)
            return Exception(f"{failure.type}: {failure.text}").with_traceback(error.__traceback__)
    return error
