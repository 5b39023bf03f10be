"""The public consumer, with manually assigned partitions or as a member of a group.

Invariant: a partition's position is the offset after the last record returned, unless a `seek` or a reset moved it.
Leader changes are invisible to the application. Commits cover only done records (`current`, `dispatch`) whose
outputs are acknowledged (`client.outputs`). Only a seek goes behind a commit.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from math import inf
from operator import index
from random import Random
from types import TracebackType
from typing import TYPE_CHECKING, Final, Self, Unpack

from raftkafka.client import losses
from raftkafka.client.connection.address import parse_bootstrap, protocol_of
from raftkafka.client.connection.busy_polling import BUSY_POLL_US, busy_poll, checked_busy_poll
from raftkafka.client.connection.first_contact import FirstContact
from raftkafka.client.connection.pool import Connect
from raftkafka.client.connection.router import Router
from raftkafka.client.connection.security import SecurityOptions, client_security
from raftkafka.client.consumer.call_site import CallSite, notes_call_site
from raftkafka.client.consumer.fetcher import Fetcher, FetchSettings
from raftkafka.client.consumer.reading import Reading
from raftkafka.client.consumer.slices import Slices
from raftkafka.client.outputs import Outputs
from raftkafka.client.transaction_outcome import TransactionOutcome
from raftkafka.client.types import (
    OffsetAndMetadata,
    RecordsLostError,
    TopicPartition,
    TransactionalWriter,
)
from raftkafka.client.validation import checked_topic
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.ids import GroupId, TimestampMs

if TYPE_CHECKING:
    # Group support is imported only with a `group_id`: most consumers that commands start have none.
    from raftkafka.client.consumer.current import Current
    from raftkafka.client.consumer.dispatch import Dispatch
    from raftkafka.client.consumer.fetch_state import PartitionFetch
    from raftkafka.client.consumer.group.assignment import Participation
    from raftkafka.client.consumer.group.assignors.values import Assignor
    from raftkafka.client.consumer.group.listener import ConsumerRebalanceListener
    from raftkafka.client.consumer.group.settings import GroupSettings

_log = logging.getLogger("raftkafka.client")

DEFAULT_STRATEGY: Final = ("range", "cooperative-sticky")
"""Kafka's default. To switch a group to the cooperative protocol, remove "range" from one member at a time."""
_RESETS: Final[Mapping[str, TimestampMs | None]] = {"latest": LATEST, "earliest": EARLIEST, "none": None}
_ISOLATION_LEVELS: Final[Mapping[str, int]] = {"read_uncommitted": 0, "read_committed": 1}


class Consumer(Reading):
    """An asyncio consumer. Use `async with Consumer(...)`, or `start` and `stop`, inside a running event loop.

    With a `group_id`, the consumer can `subscribe` and share the topics' partitions with the other members. With
    `assign`, the group only stores its offsets. One task reads at a time. A reader lets the event loop run every 2 ms,
    so commits, rebalances and sends go on during a backlog.

    A record is *done* when the code that received it comes back without an exception: its handler returns, its `batch`
    block ends, or the same `async for` asks for the next record. Only done records are committed.

    The consumer's *outputs* are the sends of its reading task, of its handlers, and of the tasks and threads that inherit
    their context. A send without a consumer in its context, as under `run_in_executor`, is an output of every consumer
    and job of the process that has records at that moment. A cancelled `send_and_wait` remains an output.

    No commit passes a record until its outputs are acknowledged, or the program has seen their failure through the
    future and has gone on without an exception. After a lost output, the next read begins at the last commit. A `seek`
    replaces that point if it goes behind it, or if nothing was read since.

    Most settings have Kafka's names and defaults, and sizes are in bytes. Those that `Producer` has too mean the same.

    - `auto_offset_reset` is "earliest", "latest" or "none". "latest" applies if the group has no offset, after a `seek`
      outside the log, and to a position beyond its end. If retention has deleted the next record, or the topic was
      created again without a committed offset, the consumer reads from the first record that is left, and logs a warning.
    - `isolation_level="read_committed"` hides open and aborted transactions.
    - `enable_auto_commit` commits the done records every `auto_commit_interval_ms`, and when the consumer stops.
    - `max_poll_records` limits a `poll` or `batch`.
    - The broker waits up to `fetch_max_wait_ms` for `fetch_min_bytes`. `fetch_max_bytes` limits a fetch, and
      `max_partition_fetch_bytes` each of its partitions. `check_crcs` verifies the checksums.
    - `default_api_timeout_ms` limits a call such as `commit` or `end_offsets`.
    - The group removes a member that sends no heartbeat for `session_timeout_ms`. It sends one every
      `heartbeat_interval_ms`, from a thread if your code blocks the event loop. The consumer leaves the group if it
      does not read for `max_poll_interval_ms`.
    - `group_instance_id` makes the member static, so that a restart causes no rebalance.
    - `partition_assignment_strategy` names "range", "roundrobin", "sticky" or "cooperative-sticky", in order of preference.
    - With `group_protocol="consumer"` (KIP-848), the coordinator assigns the partitions instead, with
      `group_remote_assignor` ("uniform" or "range"). It also sets the session timeout and the heartbeat interval.
    - If `client_rack` matches a `broker.rack` and the brokers have a `replica.selector.class`, the consumer reads from
      the replica in that rack (KIP-392). All assignors except "roundrobin" prefer partitions with a replica in the
      member's rack, as long as the assignment stays balanced (KIP-881).
    - `exclude_internal_topics` keeps internal topics out of a subscription by pattern.
    """

    def __init__(
        self,
        bootstrap_servers: str | Sequence[str] = "localhost:9092",
        *,
        client_id: str = "raftkafka-consumer",
        fetch_min_bytes: int = 1,
        fetch_max_bytes: int = 52_428_800,
        fetch_max_wait_ms: int = 500,
        max_partition_fetch_bytes: int = 1_048_576,
        max_poll_records: int = 500,
        auto_offset_reset: str = "latest",
        client_rack: str = "",
        check_crcs: bool = True,
        request_timeout_ms: int = 30_000,
        default_api_timeout_ms: int = 60_000,
        retry_backoff_ms: int = 20,
        retry_backoff_max_ms: int = 1_000,
        metadata_max_age_ms: int = 300_000,
        connect_timeout_ms: int = 10_000,
        allow_auto_create_topics: bool = True,
        isolation_level: str = "read_uncommitted",
        group_id: str | None = None,
        group_instance_id: str | None = None,
        group_protocol: str = "classic",
        group_remote_assignor: str | None = None,
        partition_assignment_strategy: str | Sequence[str | Assignor] = DEFAULT_STRATEGY,
        session_timeout_ms: int = 45_000,
        heartbeat_interval_ms: int = 3_000,
        max_poll_interval_ms: int = 300_000,
        enable_auto_commit: bool = True,
        auto_commit_interval_ms: int = 5_000,
        exclude_internal_topics: bool = True,
        busy_poll_us: int = BUSY_POLL_US,
        connect: Connect | None = None,
        random: Random | None = None,
        **options: Unpack[SecurityOptions],
    ) -> None:
        if auto_offset_reset not in _RESETS:
            raise ConfigurationError(f"auto_offset_reset must be latest, earliest or none, not {auto_offset_reset!r}")
        if isolation_level not in _ISOLATION_LEVELS:
            raise ConfigurationError(
                f"isolation_level must be {' or '.join(_ISOLATION_LEVELS)}, not {isolation_level!r}"
            )
        if group_id is None and group_instance_id is not None:
            raise ConfigurationError("group_instance_id is set without a group_id")

        self._bootstrap = parse_bootstrap(bootstrap_servers)
        security = client_security(options, protocol=protocol_of(bootstrap_servers))
        self._contact = FirstContact(security, client_id, connect_timeout_ms)
        self._connect: Connect = connect or self._contact
        self._has_sockets = connect is None
        self._busy_poll_us = checked_busy_poll(busy_poll_us)
        self._random = random or Random()
        super().__init__(max_poll_records=max_poll_records, max_poll_interval_ms=max_poll_interval_ms)
        self._api_timeout_s = default_api_timeout_ms / 1000
        self._metadata_max_age_s = metadata_max_age_ms / 1000
        self._allow_auto_create_topics = allow_auto_create_topics
        self._isolation_level = _ISOLATION_LEVELS[isolation_level]
        self._client_rack = client_rack
        backoff = Backoff(first_s=retry_backoff_ms / 1000, max_s=retry_backoff_max_ms / 1000)
        self._settings = FetchSettings(
            fetch_min_bytes=fetch_min_bytes,
            fetch_max_bytes=fetch_max_bytes,
            fetch_max_wait_ms=fetch_max_wait_ms,
            max_partition_fetch_bytes=max_partition_fetch_bytes,
            check_crcs=check_crcs,
            auto_offset_reset=_RESETS[auto_offset_reset],
            request_timeout_s=request_timeout_ms / 1000,
            lookup_timeout_s=default_api_timeout_ms / 1000,
            backoff=backoff,
            client_rack=client_rack,
            preferred_for_s=metadata_max_age_ms / 1000,
            isolation_level=self._isolation_level,
        )
        self._group_settings: GroupSettings | None = None
        if group_id is not None:
            from raftkafka.client.consumer.group.assignors import assignors_of
            from raftkafka.client.consumer.group.settings import GroupSettings

            self._group_settings = GroupSettings(
                group_id=GroupId(group_id),
                group_instance_id=group_instance_id,
                assignors=assignors_of(partition_assignment_strategy),
                session_timeout_ms=session_timeout_ms,
                heartbeat_interval_ms=heartbeat_interval_ms,
                max_poll_interval_ms=max_poll_interval_ms,
                enable_auto_commit=enable_auto_commit,
                auto_commit_interval_ms=auto_commit_interval_ms,
                exclude_internal_topics=exclude_internal_topics,
                metadata_max_age_s=metadata_max_age_ms / 1000,
                request_timeout_s=request_timeout_ms / 1000,
                api_timeout_s=default_api_timeout_ms / 1000,
                backoff=backoff,
                security=security,
                protocol=str(group_protocol).lower(),
                remote_assignor=group_remote_assignor,
            )
        self._is_entered = False

    async def start(self) -> None:
        if self._running:
            return
        self._loop = asyncio.get_running_loop()
        self._contact.busy_poll = busy_poll(self._busy_poll_us)
        self._router = Router(
            bootstrap=self._bootstrap,
            connect=self._connect,
            random=self._random,
            metadata_max_age_s=self._metadata_max_age_s,
            allow_auto_topic_creation=self._allow_auto_create_topics,
            on_abandoned=self._abandoned,
        )
        self._fetcher = Fetcher(router=self._router, settings=self._settings, random=self._random)
        self._slices = Slices()
        self._outputs = Outputs()
        if self._group_settings is not None:
            from raftkafka.client.consumer.group.assignment import Participation

            self._group = Participation(
                router=self._router,
                fetcher=self._fetcher,
                settings=self._group_settings,
                random=self._random,
                outputs=self._outputs,
                reader=self,
                client_rack=self._client_rack,
                may_block=self._has_sockets,
            )
        self._running, self._is_stopping = True, False
        await self._router.start()

    @notes_call_site
    async def stop(self) -> None:
        """Commit the done records if auto-commit is on, then leave the group."""
        await self._stop(self._take_call_site(), commit_limit_s=inf)

    async def _stop(self, site: CallSite, *, commit_limit_s: float) -> None:
        if not self._running:
            return
        self._router.thread.check()
        self._end_reading(site)
        self._is_stopping = True
        try:
            if self._dispatch is not None:
                await self._dispatch.close()
            if self._group is not None and self._running:
                await self._router.start()
                await self._group.close(commit_limit_s)
        finally:
            if self._running:
                self._running, self._current = False, None
                self._outputs.close()
                await self._fetcher.stop()
                await self._router.stop()
                self._fetcher.arrived.set()  # wake waiting readers

    def _end_reading(self, site: CallSite) -> None:
        if self._current is not None and self._current.end(site):
            self._has_failed = True
        if self._group is not None:
            self._group.committer.is_failing = self._has_failed or self._is_failing(site) or self._dispatch is not None

    def _abandoned(self) -> None:
        self._outputs.end_work()
        if self._group_settings is not None and not self._is_entered and not self._is_stopping:
            _log.warning(
                "a consumer of group %r was not stopped: its last offsets are not committed, and its partitions stay idle until its "
                "session ends. Use `async with`, or await stop()",
                self._group_settings.group_id,
            )

    async def __aenter__(self) -> Self:
        await self.start()
        self._is_entered = True
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Leaving `async with` calls `stop`. After an exception, the last commit may take at most 10 s."""
        self._is_entered = False
        try:
            site = CallSite.here()._replace(exception=error)
            await self._stop(site, commit_limit_s=inf if error is None else losses.ENDING_TIMEOUT_S)
        except RecordsLostError as loss:  # from the commit of a listener
            if error is None:
                raise
            losses.note_loss(error, loss)

    # What to read

    def assign(self, partitions: Iterable[TopicPartition]) -> None:
        """Read exactly these partitions.

        Unless the caller seeks, a new partition starts at the group's committed offset, or else at `auto_offset_reset`.
        """
        self._check_running()
        wanted = [TopicPartition(checked_topic(topic), index(partition)) for topic, partition in partitions]
        self._has_choice = True
        if self._group is None:
            self._fetcher.assign(wanted)
        elif self._group.subscribed:
            raise ValueError("this consumer has subscribed; unsubscribe() before assigning partitions manually")
        else:
            self._group.assign(wanted)

    def subscribe(
        self,
        topics: Iterable[str] = (),
        *,
        pattern: str | re.Pattern[str] | None = None,
        listener: ConsumerRebalanceListener | None = None,
    ) -> None:
        """Replace the subscription with these topics. The next poll joins the group.

        `pattern` selects all topics whose whole name matches the regular expression. New topics are noticed within
        `metadata_max_age_ms`.
        """
        from raftkafka.client.consumer.group.subscription import checked_topics, pattern_of

        self._check_running()
        group = self._needed_group("subscribe")
        if not group.subscribed and self._fetcher.states:
            raise ValueError("partitions are assigned manually; unsubscribe() before subscribing to topics")
        wanted = checked_topics(topics)
        if bool(wanted) == (pattern is not None):
            raise ValueError("subscribe to topics, or to a pattern")
        self._has_choice = True
        group.subscribe(wanted if pattern is None else pattern_of(pattern), listener)

    @notes_call_site
    async def unsubscribe(self) -> None:
        """Leave the group, after a final auto-commit as in `stop`, or drop the manual assignment."""
        site = self._take_call_site()
        self._check_running()
        self._end_reading(site)
        try:
            if self._group is not None and self._group.subscribed:
                await self._group.unsubscribe()
            else:
                self._fetcher.assign(())
        finally:
            if self._group is not None:
                self._group.committer.is_failing = False

    def subscription(self) -> list[str]:
        """The subscribed topics; for a pattern, the topics that currently match."""
        return [] if self._group is None else list(self._group.topics)

    def assignment(self) -> list[TopicPartition]:
        """The partitions that this consumer reads now."""
        return list(self._fetcher.states)

    def enforce_rebalance(self, reason: str = "enforced by the application") -> None:
        """Trigger a rebalance of the group at the next poll (KIP-568)."""
        group = self._needed_group("enforce_rebalance")
        self._router.thread.check()
        group.rejoin(reason)

    # Commits

    @notes_call_site
    async def commit(self, offsets: Mapping[TopicPartition, int | OffsetAndMetadata] | None = None) -> None:
        """Commit these offsets, by default those after the done records of all assigned partitions.

        If the code that has received the current records calls this, they become done. In an `except` or `finally`
        block that handles an exception, and in a task or thread that this code has started, they are committed only if
        they become done later. So are records whose outputs are in an open transaction. A call through
        `asyncio.shield` or `wait_for` counts as the receiver's own. A loop's last record stays current after the loop,
        but those of a failed handler or block do not. A periodic commit in another task covers only done records.

        Offsets that you pass are stored even during an exception. To skip failed records, commit the last one's offset
        plus one, or `seek` there.

        The commit is final, even if its outcome is unknown: only a seek, or offsets that you pass, go behind it.
        A refused commit is not final. A commit that waits during a rebalance leaves out the partitions that were revoked.
        Records that a commit has to leave out are committed once they are done: at the end of the handler or block, at
        the next read, or when the consumer stops.

        Raises:
            RecordsLostError: records that the reader has sent have failed, and no future has passed that on.
            CommitFailedError: the group has rebalanced without this consumer.
            RebalanceInProgressError: poll, then commit again.
            FencedInstanceIdError: another consumer has this `group_instance_id`.
            ApiError: the commit is refused, or its outcome is unknown (REQUEST_TIMED_OUT after
                `default_api_timeout_ms`).
        """
        site = self._take_call_site()
        self._check_running()
        committer = self._needed_group("commit").committer
        work, is_failing = self._work(), self._is_failing(site)
        if offsets is not None:
            pending, may_pass_current = committer.given(_places(offsets)), True
        else:
            pending = committer.positions(including=() if work is None else work.of_caller())
            may_pass_current = work is not None and not is_failing and work.is_receiver(site)
        if is_failing or self._has_failed:
            pending.accepts_seen_failures = False
        await committer.commit(pending, may_pass_current=may_pass_current, timeout_s=self._api_timeout_s)

    def _work(self) -> Dispatch | Current | None:
        """What has the current records."""
        return self._dispatch or self._current

    def _is_failing(self, site: CallSite) -> bool:
        work = self._work()
        return site.is_failing(None if work is None else work.earlier_exception)

    def _of_handler(self) -> Collection[PartitionFetch]:
        dispatch = self._dispatch
        return () if dispatch is None else dispatch.of_caller()

    def _reopen(self, state: PartitionFetch) -> None:
        if self._current is not None:
            self._current.reopen(state)

    async def _commit_in_transaction(
        self,
        offsets: Mapping[TopicPartition, int | OffsetAndMetadata] | None,
        writer: TransactionalWriter,
        outcome: TransactionOutcome,
        *,
        timeout_s: float,
    ) -> bool:
        """Like `commit`, but the offsets take effect when the transaction of `writer` commits.

        Called by `Transaction.send_offsets`. Returns False if there was nothing to commit.
        """
        self._check_running()
        group = self._needed_group("a transaction with offsets")
        if self._group_settings is not None and self._group_settings.enable_auto_commit:
            raise ConfigurationError(
                "offsets in a transaction need a consumer with enable_auto_commit=False: otherwise they are also committed outside the transaction"
            )
        if offsets is None:
            own = set() if (work := self._work()) is None else set(work.of_caller())
            if self._dispatch is None:  # the transaction may repeat an aborted one
                own.update(each for each in self._fetcher.states.values() if each.is_aborted)
            # Another handler may have its record in another transaction, which this one must not overwrite.
            others = self._dispatch.busy if own and self._dispatch is not None else ()
            partitions = [each for each, state in self._fetcher.states.items() if state in own or state not in others]
            pending = group.committer.positions(own, partitions)
        else:
            pending = group.committer.given(_places(offsets))
        may_pass_current = offsets is not None or not self._is_failing(CallSite.here())
        return await group.committer.commit_in(
            outcome, pending, may_pass_current=may_pass_current, writer=writer, timeout_s=timeout_s
        )

    async def seek_to_committed(self, *partitions: TopicPartition) -> None:
        """Seek these partitions (default: all assigned) to their committed offsets.

        A partition without a committed offset returns to where reading started. Raises ApiError.
        """
        self._check_running()
        committer = self._needed_group("seek_to_committed").committer
        await committer.commit_postponed()
        places = await self.committed(partitions or self.assignment())
        for each, place in places.items():
            state = self._fetcher.states.get(each)
            if state is None:
                continue  # no longer assigned
            state.unsettle()
            if place is not None:
                state.seek(place.offset)
                state.buffered.epoch = place.leader_epoch
            elif state.began_at >= 0:
                state.seek(state.began_at)  # "latest" would skip what has been read and not committed
            else:
                self._fetcher.resets.lose_position(state, f"the group no longer has a committed offset for {each}")
        self._fetcher.found()

    async def committed(self, partitions: Iterable[TopicPartition]) -> dict[TopicPartition, OffsetAndMetadata | None]:
        """Return each partition's committed offset, or None. The partitions need not be assigned. Raises ApiError.

        An offset comes with its metadata, but not with the time of its commit.
        """
        self._check_running()
        group = self._needed_group("committed")
        wanted = [TopicPartition(*each) for each in partitions]
        return await group.commits.committed(wanted, timeout_s=self._api_timeout_s)

    def _needed_group(self, what: str) -> Participation:
        if self._group is None:
            raise ConfigurationError(f"{what} needs a group_id" if self._group_settings is None else "not started yet")
        return self._group


def _places(offsets: Mapping[TopicPartition, int | OffsetAndMetadata]) -> dict[TopicPartition, OffsetAndMetadata]:
    places = {
        TopicPartition(*each): place if isinstance(place, OffsetAndMetadata) else OffsetAndMetadata(place)
        for each, place in offsets.items()
    }
    for each, place in places.items():
        if place.offset < 0:
            raise ValueError(f"{each}: offset {place.offset} is negative")
    return places
