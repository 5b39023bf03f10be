"""The partitions that this node follows from one leader, and which of them the next fetch must list.

Fetches are incremental (KIP-227). Each examines only the partitions touched since the last one. Idle partitions
are checked in slow rounds: their log start may have moved, or they may be offline. A session grows by up to `ROWS_MAX`
partitions per request. Invariant: a partition with unsynced records stays touched, because the leader must learn when
they are synced.
"""

from __future__ import annotations

import asyncio
import logging
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from raftkafka.broker.fetch.throttle import ReplicaThrottle
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.disk_space import LOOK_S
from raftkafka.broker.partitions.fitness import waits_for_disk
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.replication.leader_connection import FETCH_GRACE_S
from raftkafka.model.api.fetch import FetchPartition
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ErrorCode, StorageError
from raftkafka.model.fetch_session import AskingSession
from raftkafka.model.ids import NO_EPOCH, NodeId, Offset, TopicIdPartition
from raftkafka.model.slices import FEW_ROWS, pause, sliced
from raftkafka.settings.values import ReplicaSettings
from raftkafka.storage.replica.pauses import Pauses
from raftkafka.storage.replica.rounds import Rounds

_log = logging.getLogger("raftkafka.fetcher")

ROWS_MAX: Final = 500
"""Maximum partitions listed in one request of a session: a few milliseconds of work on each side."""

NEW_LEADER_PAUSE_S: Final = 0.02
NEW_LEADER_PAUSES: Final = Backoff(first_s=NEW_LEADER_PAUSE_S, max_s=1024 * NEW_LEADER_PAUSE_S)

USUAL_REFUSALS: Final = 6
"""Every failover causes a few refusals in thousands of partitions. So many in a row stay out of the table of problems."""

THROTTLED_PAUSE_MAX_S: Final = 1.0
"""Then the throttle is asked again, because its rate may have been raised."""

RETRIES_PER_S: Final = 5_000
"""Partitions that the leader keeps refusing back off until they are asked for at about this rate in total."""


BEYOND_END: Final = Offset(1 << 62)
"""The fetch offset of a replica that lacks space. A leader of any release refuses it and names its log start. The
replica thus learns of deletions, but gets no records and cannot join the ISR.
"""

OFFER_BYTES: Final = 0
"""The `max_bytes` of a replica that offers its imported log to a leader that lacks it (`imports`)."""


class Followed:
    """`reports_syncs` is True if the leader counts only synced records (`log.flush.policy=group`)."""

    def __init__(
        self,
        *,
        node_id: NodeId,
        settings: ReplicaSettings,
        reports_syncs: bool,
        durable_start: Callable[[Partition], Offset],
    ) -> None:
        self._loop = asyncio.get_running_loop()
        self._node_id = node_id
        self._settings = settings
        self._durable_start = durable_start
        self.reports_syncs = reports_syncs
        self.throttle: ReplicaThrottle | None = None
        self.partitions: dict[TopicIdPartition, Partition] = {}
        self.session = AskingSession()
        self.touched: OrderedDict[TopicIdPartition, None] = OrderedDict()
        """Partitions to examine for the next requests, oldest first."""
        self.refusals: dict[TopicIdPartition, int] = {}
        """Consecutive errors per partition."""
        self._problem_keys: dict[TopicIdPartition, ProblemKey] = {}
        """The refused partitions that have an entry in the node's table of problems."""
        self.offered: set[TopicIdPartition] = set()
        self.uncompared: dict[TopicIdPartition, Offset] = {}
        """The imported logs that have yet to be compared with the leader's, each with the offset to ask for (`imports`)."""
        self.pausing = Pauses()
        self._rounds: Rounds[TopicIdPartition] = Rounds(now=0.0, longest_s=settings.lag_time_max_ms / 4000)
        self.rows: list[FetchPartition] = []
        """What the next request lists. This and the next two attributes are the result of `look`."""
        self.has_more = False
        """Whether more partitions changed than fit in one request."""
        self.has_unsynced = False
        self.owes_sync = False
        """Whether `flush.messages` demands a sync before the next fetch, which acknowledges the records."""

    def add(self, partition: Partition) -> None:
        self.partitions[partition.topic_partition] = partition
        self._start_afresh(partition.topic_partition)
        if partition.appender.high_watermark < partition.log.saved.imported_end:
            self.uncompared[partition.topic_partition] = Offset(0)

    def remove(self, key: TopicIdPartition) -> None:
        self.partitions.pop(key, None)
        self._start_afresh(key)

    def _start_afresh(self, key: TopicIdPartition) -> None:
        self.pausing.end(key)
        self.uncompared.pop(key, None)
        self.end_refusals(key)
        self.touched[key] = None

    def clear(self) -> None:
        """Stop following all partitions."""
        self.partitions.clear()
        for key in list(self._problem_keys):
            self._end_problem(key)

    def end_refusals(self, key: TopicIdPartition) -> None:
        """The partition has made progress, or starts afresh."""
        self.refusals.pop(key, None)
        self.offered.discard(key)
        self._end_problem(key)

    def _end_problem(self, key: TopicIdPartition) -> None:
        if key in self._problem_keys:
            node_problems().solve(self._problem_keys.pop(key))

    def follows(self, partition: Partition) -> bool:
        """False if the partition was removed, or has moved to another leader, since the request."""
        is_listed = self.partitions.get(partition.topic_partition) is partition
        return is_listed and partition.appender.leader is None and partition.appender.offline is None

    def is_in_sync(self, partition: Partition) -> bool:
        return partition.state is not None and self._node_id in partition.state.isr

    def is_moving_in(self, partition: Partition) -> bool:
        """Whether a reassignment adds this replica, and no write waits for it yet."""
        state = partition.state
        return state is not None and self._node_id in state.adding and self._node_id not in state.isr

    def has_little_to_examine(self) -> bool:
        """Whether the next `look` is so short that it needs no pause."""
        if len(self.touched) > FEW_ROWS or self.pausing or self.session.is_whole:
            return False
        return not self._rounds.is_due(self._loop.time())

    def look(self) -> None:
        """Update the session from the partitions. It may pause between two of them."""
        session, touched, now = self.session, self.touched, self._loop.time()
        if self.pausing:
            for key in sliced(self.pausing.take_ended(now)):
                touched[key] = None
        if due := list(self.partitions) if session.is_whole else self._rounds.due(self.partitions, now):
            for key in sliced(due):
                touched[key] = None
        rows = self.rows = []
        unsynced: list[TopicIdPartition] = []
        # A partition that is touched again during a pause goes behind these, into the next request.
        for count in range(1, len(touched) + 1):
            if len(rows) >= ROWS_MAX and not session.refused:
                break
            key = touched.popitem(False)[0]
            if self._examine(key, now):
                unsynced.append(key)
            if not count % FEW_ROWS:
                pause()
        self.has_more, self.has_unsynced = bool(touched), bool(unsynced)
        for key in unsynced:
            touched[key] = None

    def _examine(self, key: TopicIdPartition, now: float) -> bool:
        """List the partition in the next request if it has changed. Returns True if it has unsynced records."""
        session, partition = self.session, self.partitions.get(key)
        if partition is None or partition.appender.offline is not None or key in self.pausing:
            if key not in self.pausing:
                self._end_problem(key)  # The cluster's health reports an offline replica.
            session.forget(key)
            return False
        if waits_for_disk(partition):
            self.await_space(partition)
            return False
        if partition.lacks_space:
            probe = replace(self._position(partition), fetch_offset=BEYOND_END, last_fetched_epoch=NO_EPOCH)
            session.ask(key, probe)
            self.rows.append(probe)
            return False
        if self.uncompared and key in self.uncompared:
            # Without a leader epoch, the leader serves the row, but does not count it as progress.
            position = replace(self._position(partition), current_leader_epoch=NO_EPOCH, last_fetched_epoch=NO_EPOCH)
            probe = replace(position, fetch_offset=self.uncompared[key])
            session.ask(key, probe)
            self.rows.append(probe)
            return False
        if self.throttle is not None and (pause_s := self._held_up_s(partition)) > 0:
            self.pausing.begin(key, until=now + min(pause_s, THROTTLED_PAUSE_MAX_S))
            session.forget(key)
            return False
        # Without a session, the leader would answer each fetch at once with the log start that is not saved yet.
        awaits_save = session.refused and self._durable_start(partition) < partition.appender.log_start_offset
        awaits_space = self.is_moving_in(partition) and partition.space.holds_up_copies()
        if awaits_save or awaits_space or not _outlasts_process(partition):
            self.pausing.begin(key, until=now + LOOK_S)
            session.forget(key)
            return False
        log, row = partition.log, session.rows.get(key)
        if (
            row is None
            or row.fetch_offset != log.appender.log_end_offset
            or row.flushed_offset != log.appender.flushed_offset
            or row.log_start_offset != log.appender.log_start_offset
            or row.current_leader_epoch != partition.appender.leader_epoch
            or row.last_fetched_epoch != log.epochs.latest
        ):
            changed = self._position(partition)
            # A new log start counts only once it is saved.
            if changed.log_start_offset == log.appender.log_start_offset or changed != row:
                session.ask(key, changed)
                self.rows.append(changed)
        return self.reports_syncs and log.appender.flushed_offset < log.appender.log_end_offset

    def _position(self, partition: Partition) -> FetchPartition:
        log, (topic_id, index) = partition.log, partition.topic_partition
        is_offered = self.offered and partition.topic_partition in self.offered
        return FetchPartition(
            topic_id=topic_id,
            partition=index,
            current_leader_epoch=partition.appender.leader_epoch,
            fetch_offset=log.appender.log_end_offset,
            last_fetched_epoch=log.epochs.latest,
            log_start_offset=self._durable_start(partition),
            flushed_offset=log.appender.flushed_offset,
            max_bytes=OFFER_BYTES if is_offered else self._settings.fetch_max_bytes or 1,
        )

    def _held_up_s(self, partition: Partition) -> float:
        """Seconds for which this replica is throttled. ISR members are never throttled (KIP-73)."""
        assert self.throttle is not None
        state = partition.state
        if state is None or self._node_id in state.isr:
            return 0.0
        return self.throttle.pause_s(partition)

    def until_due(self, longest_s: float) -> float:
        """Seconds until the first paused partition may be fetched again."""
        return max(0.0, min(longest_s, self.pausing.next_end() - self._loop.time()))

    def await_space(self, partition: Partition) -> None:
        """Leave a partition whose disk is full or hangs out of the fetches, until it is time to look at it again."""
        key, pause_s = partition.topic_partition, max(LOOK_S, len(self.partitions) / ROWS_MAX)
        self._end_problem(key)  # The cluster's health reports the disk.
        self.session.forget(key)
        self.pausing.begin(key, until=self._loop.time() + pause_s)

    def back_off(self, partition: Partition, code: ErrorCode, *, cause: str | None = None) -> None:
        """Leave the partition out of the fetches for a while.

        `cause` says what is wrong with the leader's response. It is None if the replica waits for work of its own node.
        """
        _log.debug("%s: fetch answered %s", partition, code.name)
        key = partition.topic_partition
        # List the partition again after the pause; otherwise the leader would assume that the rejected request still
        # applies.
        self.session.forget(key)
        if code in (ErrorCode.KAFKA_STORAGE_ERROR, ErrorCode.CORRUPT_MESSAGE):
            partition.space.catching_up.discard(key)  # one damaged log must not hold up the moves to this disk
        refusals = self.refusals[key] = self.refusals.get(key, 0) + 1
        if cause is None:
            self._end_problem(key)
        elif refusals > USUAL_REFUSALS:
            self._problem_keys[key] = ProblemKey(TaskKind.FETCHER, str(partition))
            node_problems().note(self._problem_keys[key], cause, grace_s=FETCH_GRACE_S)
        pause_s = self._settings.fetch_backoff_ms / 1000
        if code in (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_LEADER_EPOCH, ErrorCode.UNKNOWN_TOPIC_ID):
            # A new leader learns of its partition within one Raft round, so retry soon: writes wait for this. Then back
            # off: frequent retries slow down a leader that is opening many logs.
            pause_s = max(pause_s, len(self.refusals) / RETRIES_PER_S)
            pause_s = min(pause_s, NEW_LEADER_PAUSES.delay_s(refusals))
        elif code is ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE:
            # Up to three downloads follow each other, and each begins with a retry.
            pause_s = min(max(pause_s, len(self.refusals) / RETRIES_PER_S), NEW_LEADER_PAUSE_S * (1 + refusals // 16))
        self.pausing.begin(key, until=self._loop.time() + pause_s)


def _outlasts_process(partition: Partition) -> bool:
    """Write the cached records that are not synced yet: a leader with another flush policy counts the fetch offset."""
    state = partition.appender
    try:
        if state.flushed_offset < state.log_end_offset:
            state.segment.tail.write_out()
    except StorageError:
        return False  # the next sweep or sync takes the directory offline
    return True
