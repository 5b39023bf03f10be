"""One share group's view of one partition that this broker leads: its timer, its waiting members and its dead letters.

Members that have found nothing sleep in a queue. New work wakes only the first of them, and that one wakes the
next if it has left any. Invariant: while a member sleeps, every change that may bring work ends in `offer`.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Coroutine
from dataclasses import field
from functools import partial
from math import inf
from typing import Any, Final, NamedTuple, Protocol
from weakref import WeakValueDictionary
from zlib import crc32

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.problems import ProblemKey, Problems, Symptom, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.common.timers import Timers
from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.delivery import Delivery
from raftkafka.coordinators.rules.shares.losses import Loss
from raftkafka.coordinators.rules.shares.portions import Pace
from raftkafka.coordinators.rules.shares.spans import Span
from raftkafka.coordinators.shares.accounted import AccountedDeliveries
from raftkafka.coordinators.shares.open_batches import OpenBatches
from raftkafka.coordinators.shares.outcomes import Outcomes
from raftkafka.coordinators.shares.state_exchange import StateLink
from raftkafka.metadata.group_configs import reset_age_ms
from raftkafka.metadata.image import Topic
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import GroupId, MemberId, Offset, TimestampMs, TopicId
from raftkafka.model.queues import KEYS_CONFIG, RATE_CONFIG
from raftkafka.model.rates import rate_in
from raftkafka.ports.clock import Clock
from raftkafka.settings.values import ShareGroupSettings
from raftkafka.storage.log import LogChangedError

SCAN_GAP_S: Final = 0.000_01
"""For each span, the least time between two searches for what is due."""
CRASH_PAUSE_MAX: Final = 0.1
"""The longest pause of a record that has crashed again, as a part of the lock duration."""


class Sleeper(Protocol):
    def wake(self) -> bool:
        """Returns whether a fetch will look at the partition now, and call `offer` afterwards."""
        ...


class Oldest(NamedTuple):
    """`offset` was the first waiting one at `measured_ms`. `since_ms` is None if no record was found from there on."""

    offset: int
    since_ms: int | None
    measured_ms: int


@mutable
class ShareContext:
    """What all share-partitions of a node have in common. A test cluster moves their time forward with `skew_s`, and
    follows their records with `watch`.
    """

    link: StateLink
    clock: Clock
    timers: Timers[str]
    settings_of: Callable[[GroupId], ShareGroupSettings]
    topic_of: Callable[[TopicId], Topic | None]
    write_dead_letters: Callable[[SharePartition], Coroutine[Any, Any, None]]
    loop_time: Callable[[], float]
    counts: Outcomes
    skew_s: float = 0.0
    watch: Callable[[SharePartition, str, Span], None] | None = None
    paces: WeakValueDictionary[GroupId, Pace] = field(default_factory=WeakValueDictionary)
    open_batches: OpenBatches = field(default_factory=OpenBatches)
    problems: Problems = field(default_factory=node_problems)

    @property
    def outcomes(self) -> Counter[str]:
        """The present counts of all groups together."""
        return self.counts.total()

    def now_s(self) -> float:
        return self.loop_time() + self.skew_s


def name_of(group_id: GroupId, partition: Partition) -> str:
    topic_id, index = partition.topic_partition
    return f"{topic_id.hex()}:{index}:{group_id}"


class SharePartition:
    """The delivery state of one group in one partition. `sessions` counts the sessions that use it.

    Unless `is_queue`, the state only keeps a position in the log, and its records neither wait nor expire.
    """

    def __init__(
        self, group_id: GroupId, partition: Partition, context: ShareContext, *, is_queue: bool = True
    ) -> None:
        self.group_id = group_id
        self.partition = partition
        self.name = name_of(group_id, partition)
        self.stored = AccountedDeliveries(
            *(group_id, partition, context.link, self._loaded_or_closed),
            counts=context.counts,
            clock=context.clock,
        )
        self.oldest: Oldest | None = None
        self.sessions = 0
        self.pace = context.paces.setdefault(group_id, Pace())
        self.used_at_s = context.now_s()
        self.record_bytes, self.batch_bytes = 1_000.0, 0
        """The recent sizes of a record and a batch, by which a read is sized."""
        self._context = context
        self._expiry = Loss.DELETED if is_queue else None
        self._obeyed: Topic | None = None
        """The topic as it was when its configs were last applied."""
        self._asleep: dict[Sleeper, None] = {}
        self._dead_letters: asyncio.Task[None] | None = None
        self._search: asyncio.Task[None] | None = None
        self._search_errors: list[ApiError] = []

    @property
    def settings(self) -> ShareGroupSettings:
        return self._context.settings_of(self.group_id)

    @property
    def obstacle(self) -> str | None:
        """Why the dead letters cannot be written. Unlike the cluster's health, this shows a failure at once."""
        if self._dead_letters is None or self._dead_letters.done():
            return None
        for symptom in (Symptom.ERROR, Symptom.EXCEPTION):
            problem = self._context.problems.get(self._problem_key(symptom))
            if problem is not None:
                return problem.causes[0]
        return None

    def dead_letters_written(self) -> None:
        """An exception would otherwise remain the obstacle until it expires."""
        self._context.problems.solve(self._problem_key(Symptom.EXCEPTION))

    def _problem_key(self, symptom: Symptom) -> ProblemKey:
        return ProblemKey(TaskKind.DEAD_LETTERS, self._subject, symptom)

    @property
    def _subject(self) -> str:
        """Names this share-partition for operators."""
        return f"{self.partition}, group {self.group_id}"

    @property
    def is_idle(self) -> bool:
        """Whether nothing would be lost without this object."""
        deliveries = self.stored.deliveries
        is_quiet = deliveries is None or (deliveries.due_s == inf and not deliveries.letters_due)
        return is_quiet and not self.sessions and self.stored.is_at_rest

    @property
    def has_backlog(self) -> bool:
        """Whether the log has records that the group has not finished."""
        deliveries = self.stored.deliveries
        is_queue = self._expiry is not None
        return is_queue and deliveries is not None and deliveries.start_offset < self.partition.high_watermark

    def first_waiting(self) -> int | None:
        """The first offset that waits for a member, or for the end of its back-off."""
        deliveries = self.stored.deliveries
        if deliveries is None or not self.stored.is_open() or not self.has_backlog:
            return None
        return deliveries.first_waiting(self.end_offset(self.settings))

    def end_offset(self, settings: ShareGroupSettings) -> Offset:
        """Records below it may be delivered (S5)."""
        partition = self.partition
        return (
            partition.last_stable_offset if settings.isolation_level == "read_committed" else partition.high_watermark
        )

    def ready(self) -> Deliveries | None:
        """The state, if records may be delivered now. It has dropped the records that the log has deleted."""
        if self.stored.deliveries is None and self.stored.awaits_store():
            return None
        deliveries, leader = self.stored.deliveries, self.partition.leader
        if not self.stored.is_open() or deliveries is None or leader is None or not leader.hw_serves_consumers():
            return None
        self.stored.drop_deleted(deliveries, self._expiry)
        topic = self._context.topic_of(self.partition.topic_partition.topic_id)
        if topic is not self._obeyed and topic is not None:
            self._obey(topic, deliveries)
        return deliveries

    def _obey(self, topic: Topic, deliveries: Deliveries) -> None:
        self._obeyed, now_s = topic, self._context.now_s()
        deliveries.obey_keys(self.settings, now_s, is_enabled=topic.configs.get(KEYS_CONFIG) == "true")
        if (rate := rate_in(topic.configs.get(RATE_CONFIG, ""))) is not None:
            rate = rate.part(self.partition.topic_partition.partition, len(topic.partitions)).spread()
        deliveries.obey_rate(rate, now_s)
        self._set_timer(deliveries)

    def find_start(self) -> bool:
        """Apply `share.auto.offset.reset` if the state has no start offset. False if that must be repeated. May pause.

        Raises:
            ApiError, CorruptionError, StorageError: as `Log.offset_for_timestamp`.
        """
        stored, settings, leader = self.stored, self.settings, self.partition.leader
        if not (stored.is_loaded and stored.deliveries is None and leader is not None and leader.hw_serves_consumers()):
            return False
        if stored.awaits_store() or stored.deliveries is not None:
            return stored.deliveries is not None
        if self._search is not None and not self._search.done():
            return False
        if self._search_errors:
            raise self._search_errors.pop()
        # With read_committed, an open transaction belongs to the future.
        partition, start = self.partition, int(self.end_offset(settings))
        # A topic that names the group has kept its records for it.
        if settings.auto_offset_reset == "earliest" or self.group_id in partition.log.config.holding_groups:
            start = partition.earliest_offset
        elif settings.auto_offset_reset != "latest":
            since_ms = max(0, self._context.clock.now_ms() - reset_age_ms(settings.auto_offset_reset))
            try:
                found = partition.log.reads.offset_for_timestamp(TimestampMs(since_ms), end=Offset(start))
            except LogChangedError:
                return False
            start = start if found is None else found[1]
            if partition.is_remote(partition.head.start) and partition.head.max_timestamp >= since_ms:
                search = partial(self._search_store, since_ms, Offset(start))
                self._search = background.start(TaskKind.TIER_DOWNLOAD, search, of=self._subject)
                return False
        self._begin_at(start)
        return stored.deliveries is not None

    async def _search_store(self, since_ms: int, local_start: Offset) -> None:
        """No fetch waits for this, because its member may have other partitions (O7)."""
        try:
            found = await self.partition.remote_tier().find(self.partition, since_ms, end=local_start)
        except ApiError as error:
            self._search_errors.append(ApiError(ErrorCode.KAFKA_STORAGE_ERROR, error.message))
        else:
            self._begin_at(max(local_start if found is None else found[1], self.partition.earliest_offset))

    def _begin_at(self, start: int) -> None:
        if self.stored.is_open() and self.stored.deliveries is None:
            self.stored.begin_at(start)
            self.stored.store_changes()
            self.changed()

    # Waiting members

    def sleep(self, sleeper: Sleeper) -> None:
        self._asleep[sleeper] = None
        self.partition.waiting_fetches.join(self, follower=False)

    def forget(self, sleeper: Sleeper) -> None:
        self._asleep.pop(sleeper, None)

    def news(self, *, urgent: bool) -> None:
        """The high watermark, the log start or the role of the partition has changed."""
        if not urgent:
            return  # the partition may be in the middle of a change
        self.stored.is_open()
        self.offer()

    def offer(self) -> None:
        asleep = self._asleep
        if asleep and (deliveries := self.ready()) is not None:
            settings = self.settings
            if deliveries.wanted(0, self.end_offset(settings), settings) is not None:
                while asleep:
                    del asleep[sleeper := next(iter(asleep))]
                    if sleeper.wake():
                        self.pace.is_contested |= bool(asleep)
                        break
        if asleep:
            self.partition.waiting_fetches.join(self, follower=False)

    # Changes

    def changed(self) -> None:
        """Follows each change of the state. The caller sees to it that the change is stored."""
        if (deliveries := self.stored.deliveries) is None:
            return
        self.stored.count_outcomes(deliveries, has_members=self.sessions > 0)
        if self._context.watch is not None and deliveries.watch is None:
            deliveries.watch = partial(self._context.watch, self)
        self._set_timer(deliveries)
        if deliveries.letters_due and (self._dead_letters is None or self._dead_letters.done()):
            write = partial(self._context.write_dead_letters, self)
            self._dead_letters = background.start(TaskKind.DEAD_LETTERS, write, of=self._subject)
        self.offer()

    def _set_timer(self, deliveries: Deliveries) -> None:
        if deliveries.due_s < inf:
            self._context.timers.set(self.name, deliveries.due_s - self._context.skew_s)

    def restart_locks(self, delivery: Delivery, lock_s: float) -> None:
        """The records leave for their member now."""
        if (deliveries := self.stored.deliveries) is not None:
            deliveries.lock_until(delivery, (now_s := self._context.now_s()) + lock_s)
            deliveries.note_left(delivery, now_s)
            self._set_timer(deliveries)

    def release_all(self, member_id: MemberId, *, is_crash: bool, scatters: bool) -> None:
        """`scatters`: the member's client cannot keep suspects from different brokers apart."""
        if (deliveries := self.stored.deliveries) is not None:
            settings, now_s = self.settings, self._context.now_s()
            part = crc32(f"{member_id}{self.partition}{now_s}".encode()) / (1 << 32) if scatters else 0.0
            pause_s = part * CRASH_PAUSE_MAX * settings.record_lock_duration_ms / 1000
            deliveries.release_all(member_id, settings, now_s, is_crash=is_crash, pause_s=pause_s)
            self.stored.store_changes()
            self.changed()

    def time_is_up(self) -> None:
        if (deliveries := self.stored.deliveries) is not None:
            deliveries.expire(self.settings, now_s := self._context.now_s())
            deliveries.due_s = max(deliveries.due_s, now_s + SCAN_GAP_S * len(deliveries.spans))
            self.stored.store_changes()
            self.changed()

    def _loaded_or_closed(self) -> None:
        if self.stored.error is ErrorCode.NONE:
            self.changed()
            return
        self.partition.waiting_fetches.leave(self)
        self._context.open_batches.drop(self)
        for task in filter(None, (self._dead_letters, self._search)):
            task.cancel()
        asleep, self._asleep = self._asleep, {}
        for sleeper in asleep:
            sleeper.wake()
