"""The public consumer of a share group.

Invariant: only a handler that has returned, or a call of `acknowledge`, accepts a record. The application learns of each
acknowledgement that the broker has not confirmed.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from inspect import iscoroutinefunction
from operator import index
from random import Random
from types import TracebackType
from typing import Final, Self, Unpack
from uuid import UUID

from raftkafka.client.connection.address import parse_bootstrap, protocol_of
from raftkafka.client.connection.busy_polling import BUSY_POLL_US, busy_poll, checked_busy_poll
from raftkafka.client.connection.first_contact import FirstContact
from raftkafka.client.connection.pool import Connect
from raftkafka.client.connection.router import Router
from raftkafka.client.connection.security import SecurityOptions, client_security
from raftkafka.client.consumer.group.coordinator import Coordinator
from raftkafka.client.consumer.group.subscription import checked_topics
from raftkafka.client.handlers import check_handler, clean_forks
from raftkafka.client.share.errors import AcknowledgementFailedError, AcknowledgementFailure
from raftkafka.client.share.failure_log import Describe
from raftkafka.client.share.fetcher import ShareFetcher
from raftkafka.client.share.first_run import FirstRun
from raftkafka.client.share.holdings import VERDICTS
from raftkafka.client.share.later import LaterRetries
from raftkafka.client.share.member import ShareMember
from raftkafka.client.share.polls import Polls
from raftkafka.client.share.settings import REDELIVERY_DELAY_MS, CancelOverdue, ShareSettings
from raftkafka.client.share.verdicts import Handler
from raftkafka.client.share.workers import Running, Workers
from raftkafka.client.types import NothingToReadError, NotRunningError, ShareRecord
from raftkafka.model.api.share_fetch import AcknowledgeType
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode
from raftkafka.model.ids import GroupId, MemberId

_log = logging.getLogger("raftkafka.client")

FAILURES_MAX: Final = 1_000
"""How many failures the next `commit` reports. The callback gets all of them."""


class ShareConsumer:
    """A member of a share group (KIP-932). Use `async with ShareConsumer(...)`, or `start` and `stop`.

    After `subscribe`, either `run` a handler, or `poll`, `acknowledge` and `commit`. The consumer also reads the
    group's retry topics, whose records come with the topic, partition and offset of their first record. All calls but
    `drain` belong on its event loop. The arguments that are not described here are those of `Consumer`.

    `set_up_group` lets the first `run` give the group each of these configs that it does not set:

    - `share.auto.offset.reset=earliest` and `share.isolation.level=read_committed`.
    - `share.retry.backoff.ms=3000`, unless the brokers set a default or the program passes `redelivery_delay_ms`.
    - `errors.deadletterqueue.topic.name=dlq.GROUP`, whose topic is created. An empty value turns dead letters off.
    - `errors.deadletterqueue.copy.record.enable=true`, in a new group.

    `max_hold_ms` is how long the consumer renews a record's lock. If the group forbids renewals, a handler must finish
    within the lock duration. A handler is overdue after the hold time, which is `max_hold_ms` or the lock duration,
    whichever is longer. Its record is then released, and `cancel_overdue` decides on the handler:

    - "except_last" cancels it, except in the last attempt, which keeps its record for five hold times. A drain does
      cancel that attempt, and another worker repeats it. Without DESCRIBE_CONFIGS on the group, each attempt but the
      first is treated as the last.
    - "always" cancels it in every attempt.
    - "never" lets it run to its end, and a drain waits for it. The last attempt keeps its record for five hold times.

    A handler that cannot be cancelled counts toward `concurrency` for five hold times, also in a later `run`. It counts
    until its end with "never", or if 100 others are stuck.

    `redelivery_delay_ms` is how long `run` keeps a failed record locked before it releases it. The wait doubles up to
    ten times that value, takes no handler, and ends with the run. A consumer with 10,000 such records fetches no
    others. Prefer a back-off of the group, which outlasts the consumer. There is no such wait if the group sets
    `share.retry.backoff.ms`, or if the argument is left out and the brokers set `group.share.retry.backoff.ms`, as
    those of a test cluster do. Without DESCRIBE_CONFIGS on the group, the wait adds to the group's back-off: pass 0
    then.

    `on_acknowledgement_failed` is called on the event loop with each acknowledgement that the broker has not confirmed.
    Without it, the consumer logs a warning. Locks are lost when a leader changes or a connection breaks, and those
    records are delivered again. One consumer never runs a record twice at once. For the last 10,000 lost verdicts, the
    same `run` repeats only the acknowledgement.
    """

    def __init__(
        self,
        bootstrap_servers: str | Sequence[str] = "localhost:9092",
        *,
        group_id: str,
        client_id: str = "raftkafka-share-consumer",
        max_poll_records: int = 500,
        max_hold_ms: int = 3_600_000,
        cancel_overdue: CancelOverdue = "except_last",
        redelivery_delay_ms: int = REDELIVERY_DELAY_MS,
        set_up_group: bool = True,
        on_acknowledgement_failed: Callable[[AcknowledgementFailure], object] | None = None,
        fetch_min_bytes: int = 1,
        fetch_max_bytes: int = 52_428_800,
        fetch_max_wait_ms: int = 500,
        client_rack: str = "",
        check_crcs: bool = True,
        request_timeout_ms: int = 30_000,
        default_api_timeout_ms: int = 60_000,
        retry_backoff_ms: int = 20,
        retry_backoff_max_ms: int = 1_000,
        metadata_max_age_ms: int = 300_000,
        connect_timeout_ms: int = 10_000,
        allow_auto_create_topics: bool = True,
        busy_poll_us: int = BUSY_POLL_US,
        connect: Connect | None = None,
        random: Random | None = None,
        **options: Unpack[SecurityOptions],
    ) -> None:
        callback = on_acknowledgement_failed
        if callback is not None and (not callable(callback) or iscoroutinefunction(callback)):
            raise ConfigurationError("on_acknowledgement_failed must be a plain function")
        self._bootstrap = parse_bootstrap(bootstrap_servers)
        security = client_security(options, protocol=protocol_of(bootstrap_servers))
        self._contact = FirstContact(security, client_id, connect_timeout_ms)
        self._connect: Connect = connect or self._contact
        self._busy_poll_us = checked_busy_poll(busy_poll_us)
        self._random = random or Random()
        self._on_failure = callback
        self._api_timeout_s = default_api_timeout_ms / 1000
        self._metadata_max_age_s = metadata_max_age_ms / 1000
        self._allow_auto_create_topics = allow_auto_create_topics
        self._settings = ShareSettings(
            group_id=GroupId(group_id),
            client_rack=client_rack or "",
            fetch_min_bytes=fetch_min_bytes,
            fetch_max_bytes=fetch_max_bytes,
            fetch_max_wait_ms=fetch_max_wait_ms,
            max_poll_records=max_poll_records,
            max_hold_ms=max_hold_ms,
            cancel_overdue=cancel_overdue,
            redelivery_delay_ms=redelivery_delay_ms,
            check_crcs=check_crcs,
            request_timeout_s=request_timeout_ms / 1000,
            backoff=Backoff(first_s=retry_backoff_ms / 1000, max_s=retry_backoff_max_ms / 1000),
        )
        self._connection = {
            "bootstrap_servers": bootstrap_servers,
            "client_id": client_id,
            "connect": self._connect,
            "random": self._random,
            **options,
        }
        self._first_run = FirstRun(self._settings, self._connection, is_done=not set_up_group)
        self._failures: list[AcknowledgementFailure] = []
        self._workers: Workers | None = None
        self._handlers = Running()
        self._stopping: asyncio.Task[None] | None = None
        self._running = self._has_run = self._is_drained_early = self._is_entered = False

    async def start(self) -> None:
        if self._running:
            return
        await self.stop()  # an earlier stop may still be under way
        settings, random = self._settings, self._random
        member_id = MemberId(str(UUID(int=random.getrandbits(128), version=4)))
        self._contact.busy_poll = busy_poll(self._busy_poll_us)
        self._router = router = Router(
            bootstrap=self._bootstrap,
            connect=self._connect,
            random=random,
            metadata_max_age_s=self._metadata_max_age_s,
            allow_auto_topic_creation=self._allow_auto_create_topics,
            on_abandoned=self._abandoned,
        )
        coordinator = Coordinator(
            router=router,
            group_id=settings.group_id,
            backoff=settings.backoff,
            random=random,
            request_timeout_s=settings.request_timeout_s,
        )
        self._fetcher = fetcher = ShareFetcher(
            router=router, settings=settings, member_id=member_id, random=random, failed=self._failed
        )
        self._member = ShareMember(
            router=router, coordinator=coordinator, fetcher=fetcher, settings=settings, member_id=member_id
        )
        self._later = LaterRetries(settings.group_id, self._member, self._connection)
        self._polls = Polls(fetcher)
        self._running, self._stopping = True, None
        await router.start()

    async def stop(self) -> None:
        """Cancel the running handlers, confirm the finished work, release all other records and leave the group."""
        if self._running:
            self._router.thread.check()
            self._running = False
            # In a task of its own, because the caller may be one of the handlers.
            self._stopping = asyncio.get_running_loop().create_task(self._stop())
        if self._stopping is not None:
            await asyncio.shield(self._stopping)

    async def _stop(self) -> None:
        try:
            await self._router.start()  # `asyncio.run` may have cancelled its task
            self._polls.stop()
            await self._first_run.cancel()
            if self._workers is not None:
                await self._workers.cancel()
            with suppress(TimeoutError):
                async with asyncio.timeout(self._settings.request_timeout_s):
                    await self._fetcher.close()
            await self._member.leave()
        finally:
            await self._later.stop()
            await self._router.stop()
            self._fetcher.stop()

    def _abandoned(self) -> None:
        if self._is_entered or not self._running:
            return  # the loop is ending, but the stop still follows
        _log.warning(
            "a consumer of share group %r was not stopped: its last acknowledgements may be lost. Use `async with`, or "
            "await stop()",
            self._settings.group_id,
        )

    async def __aenter__(self) -> Self:
        await self.start()
        self._is_entered = True
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._is_entered = False
        await self.stop()

    # What to read

    def subscribe(self, topics: Iterable[str]) -> None:
        """Replace the subscription with these topics, and join the group."""
        self._check_running()
        if not (wanted := checked_topics(topics)):
            raise ValueError("subscribe to at least one topic")
        self._member.subscribe(wanted)

    async def unsubscribe(self) -> None:
        """Leave the group and give back the buffered records. Those that the application has can still be acknowledged."""
        self._check_running()
        await self._member.leave()
        await self._retreat()

    def subscription(self) -> list[str]:
        return list(self._member.topics) if self._running else []

    # With a handler

    async def run(self, handler: Handler, *, concurrency: int = 1, describe: Describe | None = None) -> None:
        """Call `handler` with each record, up to `concurrency` times at once, until `drain`, `stop` or a cancellation.

        A record is accepted if the handler returns, rejected if it raises `RejectRecord`, and released for another
        delivery if it raises anything else. After `RetryLater`, the record is accepted, and a copy of it comes after
        the delay. A job also fails if a record that its handler has sent fails, unless the handler has used that
        record's future.

        A handler that is not a coroutine function runs in a thread. Each job gets its own copy of the context
        variables. A job may use a `multiprocessing.Pool`, whose processes do not inherit the handler for SIGTERM.

        The logger `raftkafka.client.jobs` gets each failure once. A rejection or a last failure is an error, and so is
        any failure while the consumer does not know the delivery limit. `describe` returns a text for a record, such as
        an order's number, which these lines then have.

        A delivery counts only when its handler starts. With quick handlers, the consumer prefetches what they finish in
        0.1 s, up to twice `max_poll_records`. It gives those records back within 0.3 s if the handlers turn slow. A
        record that it cannot decode is released, and logged as an error.

        A serial job is cancelled once four fifths of its lock have passed without a confirmed renewal, which costs an
        attempt. An overdue one is released only after its handler has ended.

        Before `run` ends, it confirms the finished work, and gives back the records that have not started. The attempts
        that `stop` or a cancellation interrupts do count.

        A handler's own thread does not keep the process alive. Python does wait at its exit for other threads that a
        handler has started, and `asyncio.run` waits for a coroutine that ignores its cancellation.

        Raises:
            ApiError: the group or a topic refuses this consumer. The running handlers have finished first.
            SystemExit, KeyboardInterrupt: a handler has raised it. The other handlers are cancelled, which costs their
                records no attempt.
        """
        self._check_readable()
        check_handler(handler)
        if index(concurrency) < 1:
            raise ValueError(f"concurrency is {concurrency}, but it must be at least 1")
        fetcher = self._fetcher
        workers = Workers(
            self._router,
            fetcher,
            handler,
            concurrency=concurrency,
            running=self._handlers,
            later=self._later,
            describe=describe,
        )
        self._workers = workers
        is_first, self._has_run = not self._has_run, True
        if is_first and self._is_drained_early:
            workers.drain()
        try:
            await self._first_run.set_up(self._member, lambda: workers.is_draining)
            with clean_forks():
                await workers.run()
        finally:
            try:
                if self._running:
                    await self._router.start()  # as in `_stop`
                await self._retreat()
            finally:
                self._workers, fetcher.on_step = None, lambda: None
                fetcher.machine.read_by(fetcher.machine.polling)
        if workers.error is not None:
            fetcher.error = None
            raise workers.error

    def drain(self) -> None:
        """Make `run` take no more records, and return when its handlers have finished or are overdue.

        Any thread or signal handler may call it. A call before the first `run` counts for that run, because a signal may
        arrive while the program starts.
        """
        self._is_drained_early = True  # first, because another thread may be starting the run
        if (workers := self._workers) is not None:
            workers.drain()
            self._first_run.cancel_soon()

    async def _retreat(self) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(self._settings.request_timeout_s):
                await self._fetcher.retreat()

    # Without a handler

    async def poll(self, timeout_ms: int = 0, max_records: int | None = None) -> list[ShareRecord]:
        """Acquire up to `max_records` records (default `max_poll_records`), waiting up to `timeout_ms` for the first.

        Their deliveries count from here on, and the consumer renews their locks for up to `max_hold_ms`. Each of them
        must be passed to `acknowledge`, before or after the next poll.

        Raises:
            ApiError: the group or a topic refuses this consumer. The next poll retries.
        """
        self._check_readable()
        limit = self._settings.max_poll_records if max_records is None else index(max_records)
        if limit < 1:
            raise ValueError(f"max_records is {limit}, but it must be at least 1")
        return await self._polls.poll(timeout_ms / 1000, limit)

    def acknowledge(self, record: ShareRecord, kind: AcknowledgeType = AcknowledgeType.ACCEPT) -> None:
        """Accept, release or reject a record of `poll`. The consumer sends this soon, and `commit` waits for the outcome."""
        self._check_running()
        if kind not in VERDICTS:
            raise ValueError(f"a record is acknowledged with ACCEPT, RELEASE or REJECT, not {kind!r}")
        self._polls.acknowledge(record, kind)

    async def commit(self) -> None:
        """Wait until the broker has stored all acknowledgements so far.

        Raises:
            AcknowledgementFailedError: some acknowledgements since the last commit have failed. The others are stored.
            ApiError: REQUEST_TIMED_OUT after `default_api_timeout_ms`; the next commit reports the outcome.
        """
        self._check_running()
        try:
            async with asyncio.timeout(self._api_timeout_s):
                await self._fetcher.flush()
        except TimeoutError:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "the acknowledgements are not confirmed yet") from None
        failures, self._failures = self._failures, []
        if failures:
            raise AcknowledgementFailedError(failures)

    def _failed(self, failure: AcknowledgementFailure) -> None:
        if len(self._failures) < FAILURES_MAX:
            self._failures.append(failure)
        if self._on_failure is None:
            _log.warning("group %s: records may be delivered again: %s", self._settings.group_id, failure)
            return
        try:
            self._on_failure(failure)
        except Exception:  # noqa: BLE001 - the application's error must not break the session
            _log.exception("on_acknowledgement_failed has failed for %s", failure)

    def _check_running(self) -> None:
        if not self._running:
            raise NotRunningError("the consumer is not running: use `async with`, or start() it")
        self._router.thread.check()

    def _check_readable(self) -> None:
        self._check_running()
        if not self._member.topics:
            raise NothingToReadError("this consumer has nothing to read: subscribe() to topics first")
        if self._workers is not None or self._polls.is_polling:
            raise ValueError("another task is in run() or poll() of this consumer")
