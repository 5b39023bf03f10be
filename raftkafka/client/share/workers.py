"""Runs the handler for each job that `Jobs` starts, in a fixed number of tasks.

Invariant: a job is finished once, when its handler has really ended. A thread cannot be interrupted, so its job may
outlive its task and its run. It keeps its place among the `concurrency` handlers, also in the consumer's next run,
until it is detached.

`sys.exit` in a task that a handler has started stops asyncio's loop. `asyncio.run` then cancels the run, whereas
`rk worker` drains.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections import deque
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextlib import suppress
from typing import Final, cast

from raftkafka.client.connection.router import Router
from raftkafka.client.handlers import HandlerThreads, complete, in_own_context, is_async
from raftkafka.client.outputs import Outputs
from raftkafka.client.retry_later import Requeue, RetryLater, verdict_in
from raftkafka.client.retry_origin import at_origin
from raftkafka.client.share.errors import AcknowledgementFailure
from raftkafka.client.share.failure_log import Describe, FailureLog
from raftkafka.client.share.fetcher import ShareFetcher
from raftkafka.client.share.job import Job
from raftkafka.client.share.jobs import Jobs
from raftkafka.client.share.later import LaterRetries
from raftkafka.client.share.rules import GroupRules
from raftkafka.client.share.rules_lookup import RulesLookup
from raftkafka.client.share.verdicts import Handler, failure_of, verdict_on, verdict_on_result
from raftkafka.client.types import ShareRecord
from raftkafka.model.api.share_fetch import AcknowledgeType, Failure
from raftkafka.model.errors import ApiError, ErrorCode

_log = logging.getLogger("raftkafka.client")

SLICE_S: Final = 0.002
"""Handlers that never wait give the loop a turn this often."""
GRACE_S: Final = 1.0
"""How long an overdue coroutine has to end after its cancellation."""
_ACCEPT, _RELEASE = int(AcknowledgeType.ACCEPT), int(AcknowledgeType.RELEASE)
_REJECT, _RETURN = int(AcknowledgeType.REJECT), int(AcknowledgeType.RETURN)
_STOPPED: Final = Failure(type="CancelledError", text="the worker was stopped while the handler ran")

_AsyncHandler = Callable[[ShareRecord], Awaitable[object]]
_Task = asyncio.Task[None]


class Running:
    """The handlers of one consumer, over all its runs. `strays` are the threads that no task waits for."""

    def __init__(self) -> None:
        self.tasks: dict[Job, _Task] = {}
        self.strays: dict[Job, Future[object]] = {}


class Workers:
    """It is used for one `run`, which ends early with an `error`: that of the fetcher, or a handler's request to exit."""

    def __init__(
        self,
        router: Router,
        fetcher: ShareFetcher,
        handler: Handler,
        *,
        concurrency: int,
        running: Running,
        later: LaterRetries,
        describe: Describe | None,
    ) -> None:
        self.error: BaseException | None = None
        self._fetcher = fetcher
        self._handler = handler
        self._concurrency = concurrency
        self._later = later
        self._group = fetcher.settings.group_id
        self._jobs = Jobs(fetcher.machine.buffer, fetcher.settings, concurrency, running.tasks)
        self._lookup = RulesLookup(router, fetcher.settings, self._learn)
        self._failures = FailureLog(self._lookup, fetcher.settings.group_id, describe)
        self._strays = running.strays
        self._loop = asyncio.get_running_loop()
        self._threads = None if is_async(handler) else HandlerThreads()
        self._tasks: set[_Task] = set()
        self._detached: set[_Task] = set()
        self._idle: deque[asyncio.Future[None]] = deque()
        self._news = asyncio.Event()
        self._slice_ends_s = 0.0
        self._is_resting = self._is_cancelled = self._has_ended = False
        self._is_exiting = False
        """A handler has ended the run. That is no fault of the other jobs, so their attempts do not count."""

    # For the consumer

    async def run(self) -> None:
        """Returns when all handlers have ended or are overdue, after `drain`, `cancel` or an error of the fetcher."""
        jobs = self._jobs
        if jobs.running:
            _log.warning("%d handlers of an earlier run have not ended, and count as running", len(jobs.running))
        for job, task in jobs.running.items():
            self._strays.get(job, task).add_done_callback(self._stray_ended)
        self._fetcher.machine.read_by(jobs)
        self._fetcher.on_step = self._stepped
        self._fetcher.wake()
        try:
            while not self._has_ended:
                # A task ends with a handler that was cancelled, by the application or because it was overdue.
                while len(self._tasks) < self._concurrency and not jobs.is_draining:
                    self._tasks.add(task := self._loop.create_task(self._work()))
                    task.add_done_callback(lambda _: self._news.set())
                await self._news.wait()
                self._news.clear()
                for task in [each for each in (*self._tasks, *self._detached) if each.done()]:
                    self._tasks.discard(task)
                    self._detached.discard(task)
                    if not task.cancelled():
                        task.result()
        finally:
            await self.cancel()

    @property
    def is_draining(self) -> bool:
        return self._jobs.is_draining

    def drain(self) -> None:
        """Any thread may call it, and so may a signal handler that has interrupted a step."""
        self._jobs.is_draining = True
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._fetcher.wake)

    async def cancel(self) -> None:
        running, tasks = self._jobs.running, self._tasks | self._detached
        # These are cleaning up, or ignore their cancellation.
        cancelled = {task for job, task in running.items() if job.is_cancelled} & tasks
        overdue = {task for job, task in running.items() if job.is_overdue and not task.done()} & tasks
        others = [task for task in tasks if task not in overdue]
        if not self._is_cancelled:
            self._is_cancelled = True
            self._jobs.drain()
            self._fetcher.wake()
            self._lookup.stop()
            self._failures.flush()
            for task in tasks - cancelled:
                task.cancel()
            if self._threads is not None:
                self._threads.close()
        if others:
            await asyncio.wait(others)
        if overdue:
            for task in (await asyncio.wait(overdue, timeout=GRACE_S))[1]:
                task.cancel()
        self._finish_strays()  # a thread may have returned just before its task was cancelled
        for job in running:
            job.is_cancelled = True
            job.release(_STOPPED, counts=not self._is_exiting)
        self._end()

    def _end(self) -> None:
        self._has_ended = True
        self._news.set()

    def _learn(self, rules: GroupRules) -> None:
        self._jobs.retries.learn(rules)
        self._failures.flush()
        self._fetcher.wake()

    # After a step of the machine

    def _stepped(self) -> None:
        jobs = self._jobs
        if self._fetcher.error is not None and not jobs.is_draining:
            self.drain()
        self.error = self.error or self._fetcher.error
        while jobs.deadlines.overdue:
            self._interrupt(jobs.deadlines.overdue.pop())
        while jobs.deadlines.lapsed:
            self._failures.lapsed(job := jobs.deadlines.lapsed.pop())
            self._cancel(job)
        while jobs.deadlines.detached:
            self._detach(jobs.deadlines.detached.pop())
        if jobs.needs_rules:
            jobs.needs_rules = False
            self._lookup.refresh()
        for _ in range(min(jobs.startable, len(self._idle))):
            if not (idle := self._idle.popleft()).done():
                idle.set_result(None)
        if jobs.is_drained:
            self._end()

    def _interrupt(self, job: Job) -> None:
        self._failures.overdue(job, self._jobs.deadlines.hold_s(job))
        if job.is_cancelled:
            self._cancel(job)

    def _cancel(self, job: Job) -> None:
        self._jobs.running[job].cancel()
        self._loop.call_later(0 if self._threads else GRACE_S, self._check_ended, job)

    def _detach(self, job: Job) -> None:
        text = "%s: the overdue handler of offset %d still runs, and no longer counts toward the concurrency"
        _log.warning(text, job.lot.topic_partition, job.record.offset)
        if (task := self._jobs.running[job]) in self._tasks:
            self._tasks.remove(task)
            self._detached.add(task)
            self._news.set()

    def _check_ended(self, job: Job) -> None:
        if job in self._jobs.running and not job.is_detached:
            text = "%s: the overdue handler of offset %d cannot be stopped. It takes one of the %d places (concurrency)"
            _log.error(text, job.lot.topic_partition, job.record.offset, self._concurrency)

    # One task

    async def _work(self) -> None:
        jobs, wake, time, task = self._jobs, self._fetcher.wake, self._loop.time, cast(_Task, asyncio.current_task())
        handler = cast(_AsyncHandler, self._handler) if self._threads is None else None
        now, outputs = time(), new_outputs()
        while not jobs.is_draining:
            job = jobs.take(now, task)
            wake()
            if job is None:
                self._idle.append(idle := self._loop.create_future())
                await idle
                now = time()
                continue
            kind, failure = _RELEASE, None
            outputs.begin_work()
            try:
                while True:
                    record = at_origin(self._group, job.record) if job.record.headers else job.record
                    try:
                        if not record.headers or self._later.may_run(job.record, record):
                            await in_own_context(complete(handler(record) if handler else self._in_thread(job, record)))
                    except (RetryLater, ExceptionGroup) as error:
                        await self._retry_later(job, record, error, outputs)
                    if outputs.has_any:
                        await confirm_outputs(outputs)
                        outputs = new_outputs(outputs)
                        outputs.begin_work()
                    if (now := time()) > self._slice_ends_s or not jobs.accept_and_take(job, now):
                        break
                    wake()
                kind = _ACCEPT
            except (Exception, asyncio.CancelledError) as error:
                # A handler also gets CancelledError from awaiting something else that was cancelled.
                if isinstance(error, asyncio.CancelledError) and task.cancelling():
                    # An overdue attempt is counted already.
                    kind, failure = (_RETURN, None) if job.is_cancelled or self._is_exiting else (_RELEASE, _STOPPED)
                    raise
                kind, failure = self._failed(job, error)
                if kind == _RELEASE and self._is_exiting and task.cancelling():
                    kind = _RETURN  # the handler has turned its cancellation into another error
            except GeneratorExit:
                raise  # the loop has ended, and this coroutine is being closed
            except BaseException as error:  # noqa: BLE001 - `run` raises it
                # From a task, SystemExit would stop the loop before the finished work is confirmed.
                kind, failure = self._failed(job, error)
                self._exit(error)
            finally:
                outputs.end_work()
                now = time()
                if job not in self._strays:
                    jobs.finish(job, kind, now, failure)
                wake()
            if outputs.has_any:  # of a job that has failed
                outputs = new_outputs(outputs)
            if job.is_overdue:
                self._report_late(job, kind)
                return  # the task may be detached, or have a swallowed cancellation that would confuse the next handler
            if now > self._slice_ends_s:
                await self._rest()
                now = time()

    async def _retry_later(self, job: Job, record: ShareRecord, error: Exception, outputs: Outputs) -> None:
        """A record that is delivered again gets no copy, since both would then run."""
        if not isinstance(retry := verdict_in(error), RetryLater):
            raise error
        await confirm_outputs(outputs)
        if job.is_released:
            raise retry
        if isinstance(retry, Requeue):
            await self._later.requeue(record)
            return
        await self._later.schedule(record, retry)
        self._failures.retried(job, retry)

    def _failed(self, job: Job, error: BaseException) -> tuple[int, Failure | None]:
        error = verdict_in(error)
        self._failures.raised(job, error)
        return verdict_on(error), failure_of(error)

    def _exit(self, error: BaseException) -> None:
        self.error, self._is_exiting = error, True
        self._jobs.drain()
        self._end()

    def _report_late(self, job: Job, kind: int) -> None:
        if job.is_released and job.is_overdue and kind in (_ACCEPT, _REJECT):
            error = ApiError(ErrorCode.INVALID_RECORD_STATE, "the handler has ended after max_hold_ms")
            self._fetcher.failed(AcknowledgementFailure(job.lot.topic_partition, (job.record.offset,), error))

    async def _rest(self) -> None:
        """All tasks share one slice, so that the turn is short at any concurrency."""
        if not self._is_resting:
            self._is_resting = True
            self._loop.call_soon(self._begin_slice)
        await sleep(0)

    def _begin_slice(self) -> None:
        self._is_resting, self._slice_ends_s = False, self._loop.time() + SLICE_S

    # Threads

    async def _in_thread(self, job: Job, record: ShareRecord) -> object:
        assert self._threads is not None
        future = self._threads.submit(self._handler, record)
        try:
            return await asyncio.wrap_future(future)
        except asyncio.CancelledError:
            if cast(_Task, asyncio.current_task()).cancelling():
                self._strays[job] = future
                future.add_done_callback(self._stray_ended)
            raise

    def _stray_ended(self, _: object) -> None:
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._finish_strays)

    def _finish_strays(self) -> None:
        for job, future in [each for each in self._strays.items() if each[1].done()]:
            del self._strays[job]
            kind, failure = self._outcome_of(job, future)
            job.is_cancelled = False  # a thread does not notice its cancellation
            self._jobs.finish(job, kind, self._loop.time(), failure)
            self._report_late(job, kind)
        self._fetcher.wake()

    def _outcome_of(self, job: Job, thread: Future[object]) -> tuple[int, Failure | None]:
        if thread.cancelled():
            return _RETURN, None
        if (error := thread.exception()) is not None:
            return self._failed(job, error)
        return verdict_on_result(thread.result()), None


def new_outputs(last: Outputs | None = None) -> Outputs:
    """They get what the next jobs of this task send. Most jobs send nothing, and can share them."""
    if last is not None:
        last.close()
    outputs = Outputs()
    outputs.watch_this_context()
    return outputs


async def confirm_outputs(outputs: Outputs) -> None:
    """A job is done only when its records are acknowledged. Raises RecordsLostError, so that the job is retried."""
    try:
        await outputs.confirm()
    finally:
        outputs.losses.report()
