"""Runs the task that a record names. Layer 5.

Invariant: a job that this worker cannot run as it was meant waits for one that can, as during a rolling deploy.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable
from contextvars import ContextVar
from inspect import isawaitable, signature, unwrap
from traceback import walk_tb
from types import TracebackType
from typing import Final, NamedTuple

from raftkafka.client.retry_later import RetryLater
from raftkafka.client.share.verdicts import failure_of
from raftkafka.client.types import ShareRecord
from raftkafka.model.topics import NAME_MAX_CHARS
from raftkafka.tasks.calls import Call, call_in
from raftkafka.tasks.registry import REGISTRY, Entry

_log = logging.getLogger("raftkafka.tasks")

UNKNOWN_FIRST_S: Final = 5
UNKNOWN_MAX_S: Final = 3_600
UNKNOWN_ATTEMPTS: Final = 34
"""The wait of an unknown task doubles up to `UNKNOWN_MAX_S`, so these attempts span a day."""


class RunningJob(NamedTuple):
    """`id` is the same in all attempts. `attempt` begins at 1, and counts failures and `RetryLater` alike."""

    id: str
    task: str
    attempt: int


_JOB: Final[ContextVar[RunningJob]] = ContextVar("raftkafka.tasks.job")


def current_job() -> RunningJob:
    """The job that the calling task works on. Raises LookupError if the task was called directly."""
    try:
        return _JOB.get()
    except LookupError:
        raise LookupError("no job is running: enqueue the task, and run it in a worker or an InMemoryQueue") from None


def run_job(record: ShareRecord) -> object:
    """The handler of a worker for tasks. It runs in a thread, and returns the work of an async task to the event loop."""
    call = call_in(record.value)
    entry = REGISTRY.find(call.task)
    if entry is None:
        raise _for_another_worker(call, record, f"has not imported a task named {call.task[:NAME_MAX_CHARS]!r}")
    if call.application not in (None, entry.application):
        why = f"belongs to the application {entry.application!r}, and not to {str(call.application)[:NAME_MAX_CHARS]!r}"
        raise _for_another_worker(call, record, why)
    with _Attempt(call, entry, record):
        result = entry.run(call)
    return _finish(_Attempt(call, entry, record), result) if isawaitable(result) else result


def describe_job(record: ShareRecord) -> str:
    """For the lines about a job's failures. Raises RejectRecord."""
    return str(call_in(record.value))


async def _finish(attempt: _Attempt, work: Awaitable[object]) -> object:
    with attempt:
        return await work


class _Attempt:
    """Within its block, the job is the current one."""

    def __init__(self, call: Call, entry: Entry, record: ShareRecord) -> None:
        self._call = call
        self._entry = entry
        self._record = record

    def __enter__(self) -> None:
        self._token = _JOB.set(RunningJob(self._call.id, self._call.task, self._record.attempt))

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        _JOB.reset(self._token)
        if isinstance(error, TypeError) and _is_misfit(self._call, self._entry, trace):
            why = f"has a version of the task that does not take the arguments ({failure_of(error).text})"
            raise _for_another_worker(self._call, self._record, why)


def _is_misfit(call: Call, entry: Entry, trace: TracebackType | None) -> bool:
    """Whether a TypeError is that of the call itself. Binding each job first would slow down those that fit."""
    function = unwrap(entry.function)
    if any(frame.f_code is getattr(function, "__code__", None) for frame, _ in walk_tb(trace)):
        return False
    try:
        signature(function).bind(*call.args, **call.kwargs)
    except TypeError:
        return True
    return False


def _for_another_worker(call: Call, record: ShareRecord, why: str) -> RetryLater:
    _log.warning("this worker %s, so %s is left for another one", why, call)
    wait_s = min(UNKNOWN_FIRST_S << min(record.attempt - 1, UNKNOWN_ATTEMPTS), UNKNOWN_MAX_S)
    retry = RetryLater(wait_s, attempts=UNKNOWN_ATTEMPTS)
    retry.__cause__ = LookupError(f"this worker {why}")
    return retry
