"""Replica fetching: one loop per leader broker fetches all partitions followed from it in one request.

Layer 3. `replica.follower` decides how to handle a response (append, truncate, restart at another offset). This module
sends the requests, carries out those decisions, and reports the log end and flushed offset in the next request.
Truncation uses only leader epochs, never the high watermark (KIP-101).

Fetches are incremental (KIP-227). Each examines only the partitions touched since the last one. Idle partitions are
checked in slow rounds: their log start may have moved, or they may be offline. A session grows by up to `ROWS_MAX`
partitions per request, and the next request of a session interrupts ("calls back") a waiting one, so adding partitions
never needs a full fetch. Building a request and applying a response may pause between two partitions or appends.
"""

from __future__ import annotations

import asyncio
import logging
from collections import OrderedDict
from collections.abc import Callable, Iterator
from dataclasses import replace
from math import ceil
from typing import Final

from raftkafka.broker import background
from raftkafka.broker.logs.flusher import Flusher
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.replication.throttle import ReplicaThrottle
from raftkafka.broker.replication.truncations import Truncations
from raftkafka.broker.turns import in_reserved_slices
from raftkafka.model.api.fetch import EpochEndOffset, Fetch, FetchPartition, FetchPartitionResponse, FetchResponse
from raftkafka.model.errors import ApiError, CorruptionError, DiskFullError, ErrorCode, StorageError
from raftkafka.model.ids import BrokerEpoch, NodeId, Offset, TimestampMs, TopicIdPartition
from raftkafka.model.settings.values import FlushPolicy, ReplicaSettings
from raftkafka.model.slices import pause, sliced
from raftkafka.ports.peer import Peers, PeerUnavailableError
from raftkafka.record.header import HEADER_BYTES
from raftkafka.replica import follower
from raftkafka.replica.fetch_session import AskingSession, next_epoch
from raftkafka.replica.pauses import Pauses
from raftkafka.replica.rounds import Rounds
from raftkafka.storage.batches import walk

_log = logging.getLogger("raftkafka.fetcher")

ROWS_MAX: Final = 500
"""Maximum partitions listed in one request of a session: a few milliseconds of work on each side."""

CALL_BACK_S: Final = 1.0
"""How long an interrupted fetch may take before its connection is considered broken. A large session gets this time
once more for every PATIENT_ROWS partitions, because it is expensive to build again.
"""
PATIENT_ROWS: Final = 2_000

CONNECTIONS: Final = 8
"""Without a session, a changed set of partitions is fetched on another connection: responses arrive in order, and the
previous request may wait at the leader for `replica.fetch.wait.max.ms`.
"""

NEW_LEADER_PAUSE_S: Final = 0.02

_ASK_WHOLE: Final = frozenset({ErrorCode.FETCH_SESSION_ID_NOT_FOUND, ErrorCode.INVALID_FETCH_SESSION_EPOCH})

RETRIES_PER_S: Final = 5_000
"""Partitions that the leader keeps refusing back off until they are asked for at about this rate in total."""

APPEND_BYTES: Final = 1 << 20
APPEND_BATCHES: Final = 1_000
"""The records of a partition are appended in pieces that end at one of these limits."""


class LeaderFetcher:
    """Follows one leader broker."""

    def __init__(
        self,
        *,
        node_id: NodeId,
        leader_id: NodeId,
        broker_epoch: Callable[[], BrokerEpoch],
        peers: Peers,
        settings: ReplicaSettings,
        flush_policy: FlushPolicy,
        flusher_of: Callable[[Partition], Flusher],
        now_ms: Callable[[], TimestampMs],
        throttle: ReplicaThrottle | None = None,
    ) -> None:
        self.throttle = throttle
        self._node_id = node_id
        self._leader_id = leader_id
        self._broker_epoch = broker_epoch
        self._peers = peers
        self._settings = settings
        self._group = flush_policy is FlushPolicy.GROUP
        self._flusher_of = flusher_of
        self._now_ms = now_ms
        self._partitions: dict[TopicIdPartition, Partition] = {}
        self._pausing = Pauses()
        self._refusals: dict[TopicIdPartition, int] = {}  # consecutive errors per partition
        self._truncations = Truncations()
        self._session = AskingSession()
        self._touched: OrderedDict[TopicIdPartition, None] = OrderedDict()
        """Partitions to examine for the next requests, oldest first."""
        self._rounds: Rounds[TopicIdPartition] = Rounds(now=0.0, longest_s=settings.lag_time_max_ms / 4000)
        self._rows: list[FetchPartition] = []
        self._has_more = False
        """Whether more partitions changed than fit in one request."""
        self._changed = asyncio.Event()
        self._connection_number = 0
        self._task: asyncio.Task[None] | None = None

    @property
    def empty(self) -> bool:
        return not self._partitions

    def add(self, partition: Partition) -> None:
        """Follow `partition` from its log end, at once."""
        self._partitions[partition.topic_partition] = partition
        self._pausing.end(partition.topic_partition)
        self._refusals.pop(partition.topic_partition, None)
        self._touched[partition.topic_partition] = None
        self._changed.set()
        if self._task is None:
            self._task = background.start(self._run(), name=f"fetcher of node {self._leader_id}")

    def remove(self, key: TopicIdPartition) -> None:
        self._partitions.pop(key, None)
        self._pausing.end(key)
        self._refusals.pop(key, None)
        self._touched[key] = None

    def stop(self) -> None:
        self._partitions.clear()
        self._truncations.stop()
        if self._task is not None:
            self._task.cancel()
            self._task = None

    # The loop

    async def _run(self) -> None:
        backoff_s = self._settings.fetch_backoff_ms / 1000
        while True:
            self._changed.clear()
            unsynced = await in_reserved_slices(self._look)
            if not self._session.rows:
                if not self._has_more:
                    await self._sleep(self._until_due(backoff_s))
                continue
            # Do not long-poll while a sync or more partitions remain to be reported, or before there is a session in
            # which the fetch can be interrupted.
            begins = self._session.is_whole and not self._session.refused
            question = self._question(wait=not (unsynced or self._has_more or begins))
            rows = self._session.rows
            answers = await self._ask(question)
            if not answers:
                await self._sleep(backoff_s)
                continue
            appended = 0
            for answer in answers:
                if not self._session.answered(answer):
                    _log.debug("node %d: %s, sending a full fetch", self._leader_id, answer.error_code.name)
                    break
                appended += await in_reserved_slices(self._take, rows, answer)
            # A large response suggests a backlog: fetch again at once, in parallel with the sync.
            if appended < self._settings.fetch_max_bytes // 2 and (appended or unsynced) and not self._has_more:
                await self._synced()

    async def _sleep(self, seconds: float) -> None:
        """Sleep, but wake up if the set of partitions changes."""
        try:
            async with asyncio.timeout(seconds):
                await self._changed.wait()
        except TimeoutError:
            return

    def _look(self) -> bool:
        """Update the session from the partitions. Returns True if any has unsynced records.

        Such partitions stay touched, because the leader must learn when they are synced.
        """
        session, now = self._session, asyncio.get_running_loop().time()
        touched = self._touched
        if self._pausing:
            for key in sliced(self._pausing.take_ended(now)):
                touched[key] = None
        for key in sliced(list(self._partitions) if session.is_whole else self._rounds.due(self._partitions, now)):
            touched[key] = None
        self._rows = []
        unsynced: list[TopicIdPartition] = []
        # A partition that is touched again during a pause goes behind these, into the next request.
        for _ in sliced(range(len(touched))):
            if len(self._rows) >= ROWS_MAX and not session.refused:
                break
            key, _ = touched.popitem(last=False)
            if self._examine(key, now):
                unsynced.append(key)
        self._has_more = bool(touched)
        for key in unsynced:
            touched[key] = None
        return bool(unsynced)

    def _examine(self, key: TopicIdPartition, now: float) -> bool:
        """List the partition in the next request if it has changed. Returns True if it has unsynced records."""
        session, partition = self._session, self._partitions.get(key)
        if partition is None or partition.offline is not None or partition.lacks_space or key in self._pausing:
            session.forget(key)
            return False
        if self.throttle is not None and (pause_s := self._held_up_s(partition)) > 0:
            self._pausing.begin(key, until=now + pause_s)
            session.forget(key)
            return False
        log, row = partition.log, session.rows.get(key)
        if (
            row is None
            or row.fetch_offset != log.log_end_offset
            or row.flushed_offset != log.flushed_offset
            or row.log_start_offset != log.log_start_offset
            or row.current_leader_epoch != partition.leader_epoch
            or row.last_fetched_epoch != log.epochs.latest
        ):
            changed = self._position(partition)
            session.ask(key, changed)
            self._rows.append(changed)
        return self._group and log.flushed_offset < log.log_end_offset

    def _held_up_s(self, partition: Partition) -> float:
        """Seconds for which this replica is throttled. ISR members are never throttled (KIP-73)."""
        assert self.throttle is not None
        state = partition.state
        if state is None or self._node_id in state.isr:
            return 0.0
        return self.throttle.pause_s(partition)

    def _until_due(self, longest_s: float) -> float:
        """Seconds until the first paused partition may be fetched again."""
        return max(0.0, min(longest_s, self._pausing.next_end() - asyncio.get_running_loop().time()))

    def _question(self, *, wait: bool) -> Fetch:
        settings = self._settings
        wait_ms = settings.fetch_wait_max_ms if wait else 0
        if self._pausing:
            # A paused partition must not wait for the long poll of the others.
            wait_ms = min(wait_ms, ceil(1000 * self._until_due(settings.fetch_backoff_ms / 1000)))
        return Fetch(
            replica_id=self._node_id,
            replica_epoch=self._broker_epoch(),
            max_wait_ms=wait_ms,
            min_bytes=settings.fetch_min_bytes,
            max_bytes=settings.fetch_response_max_bytes,
            session_id=self._session.session_id,
            session_epoch=self._session.epoch,
            partitions=tuple(self._rows),
            forgotten=self._session.take_forgotten(),
        )

    async def _ask(self, question: Fetch) -> list[FetchResponse]:
        """Send a fetch and return the responses; empty on failure.

        If the set of partitions changes meanwhile, a second request interrupts the fetch and adds a second response.
        Without a session, the fetch is abandoned.
        """
        settings = self._settings
        timeout_s = settings.fetch_wait_max_ms / 1000 + settings.lag_time_max_ms / 2000
        asked = [self._send(question, timeout_s)]
        changed = asyncio.ensure_future(self._changed.wait())
        try:
            await asyncio.wait({asked[0], changed}, return_when=asyncio.FIRST_COMPLETED)
            if not asked[0].done() and not (self._session.is_whole and question.max_wait_ms):
                if question.max_wait_ms:
                    asked.append(self._send(self._call_back(question), timeout_s))
                await asyncio.wait(asked, timeout=CALL_BACK_S * (1 + len(self._session.rows) // PATIENT_ROWS))
            if not all(each.done() for each in asked):
                self._connection_number += 1
                self._session.lost()
                return []
            answers = [each.result() for each in asked]
        except (PeerUnavailableError, ApiError) as error:
            _log.debug("fetch from node %d: %s", self._leader_id, error)
            self._session.lost()
            return []
        finally:
            changed.cancel()
            for each in asked:
                each.cancel()
        for answer in answers:
            if answer.error_code not in _ASK_WHOLE and answer.error_code is not ErrorCode.NONE:
                # A restarted node has a stale epoch until its registration is complete.
                level = logging.DEBUG if answer.error_code is ErrorCode.STALE_BROKER_EPOCH else logging.INFO
                _log.log(level, "node %d refuses our fetch: %s", self._leader_id, answer.error_code.name)
                self._session.lost()
                return []
        return answers

    def _send(self, question: Fetch, timeout_s: float) -> asyncio.Task[FetchResponse]:
        async def ask() -> FetchResponse:
            answer = await self._peers.request(
                self._leader_id, question, timeout_s=timeout_s, purpose=f"fetch-{self._connection_number % CONNECTIONS}"
            )
            assert isinstance(answer, FetchResponse)
            return answer

        task = asyncio.ensure_future(ask())
        # Always retrieve the exception: this task may be cancelled in the iteration in which the fetch fails.
        task.add_done_callback(lambda done: done.cancelled() or done.exception())
        return task

    def _call_back(self, question: Fetch) -> Fetch:
        """An empty next request of the session, which makes the leader complete the waiting one."""
        return replace(
            question,
            max_wait_ms=0,
            max_bytes=0,
            session_epoch=next_epoch(question.session_epoch),
            partitions=(),
            forgotten=(),
        )

    def _position(self, partition: Partition) -> FetchPartition:
        log = partition.log
        return FetchPartition(
            topic_id=partition.topic_partition.topic_id,
            partition=partition.topic_partition.partition,
            current_leader_epoch=partition.leader_epoch,
            fetch_offset=log.log_end_offset,
            last_fetched_epoch=log.epochs.latest,
            log_start_offset=log.log_start_offset,
            flushed_offset=log.flushed_offset,
            max_bytes=self._settings.fetch_max_bytes,
        )

    # Answers

    def _take(self, rows: dict[TopicIdPartition, FetchPartition], answer: FetchResponse) -> int:
        """Apply a response and return the bytes appended. `rows` has all requested partitions."""
        appended = 0
        for response in sliced(answer.partitions):
            key = TopicIdPartition(response.topic_id, response.partition)
            partition, wanted = self._partitions.get(key), rows.get(key)
            if partition is None or wanted is None or not self._follows(partition):
                continue
            self._touched[key] = None
            try:
                count = self._take_partition(partition, wanted, response)
            except CorruptionError as error:
                partition.take_offline(error)
                continue
            except StorageError as error:
                if not isinstance(error, DiskFullError) or partition.log.offline is not None:
                    partition.device_failed(error)
                    continue
                # The refused append changed nothing: the follower falls behind until there is space again.
                partition.disk_is_full(error)
                self._pause(partition, ErrorCode.KAFKA_STORAGE_ERROR)
                continue
            if count and key in self._partitions:
                # A full fetch is served in request order, so move served partitions to the end.
                self._partitions[key] = self._partitions.pop(key)
            appended += count
        return appended

    def _follows(self, partition: Partition) -> bool:
        """False if the partition was removed, or has moved to another leader, since the request."""
        is_listed = self._partitions.get(partition.topic_partition) is partition
        return is_listed and not partition.is_leader and partition.offline is None

    def _take_partition(self, partition: Partition, wanted: FetchPartition, response: FetchPartitionResponse) -> int:
        log = partition.log
        if (wanted.current_leader_epoch, wanted.fetch_offset) != (partition.leader_epoch, log.log_end_offset):
            # The response is stale: the leader or the log end has changed since the request.
            return 0
        if response.error_code is ErrorCode.OFFSET_OUT_OF_RANGE:
            self._start_again(partition, response)
        elif response.error_code is not ErrorCode.NONE:
            self._pause(partition, response.error_code)
        elif response.diverging_epoch is not None:
            self._truncate(partition, response.diverging_epoch)
        else:
            return self._append(partition, response)
        return 0

    def _append(self, partition: Partition, response: FetchPartitionResponse) -> int:
        appended, epoch, log = 0, partition.leader_epoch, partition.log
        for piece in _pieces(response.records):
            if appended:
                end = log.log_end_offset
                pause()
                is_same = partition.log is log and (partition.leader_epoch, log.log_end_offset) == (epoch, end)
                if not is_same or not self._follows(partition):
                    return appended
            try:
                if log.log_start_offset == log.log_end_offset:
                    _begin_with_batch(partition, piece)
                count = log.append_as_follower(piece, now_ms=self._now_ms()).bytes
            except ApiError as error:
                # The records do not continue this log: fetch again from the log end.
                _log.warning("%s: the leader's response does not continue the log: %s", partition, error)
                self._pause(partition, error.code)
                return appended
            appended += count
            if self.throttle is not None:
                self.throttle.record(partition, count)
            if self._group or log.wants_sync:
                self._flusher_of(partition).request(partition)
        if self._refusals:
            self._refusals.pop(partition.topic_partition, None)
        partition.set_follower_watermark(response.high_watermark)
        partition.log.advance_log_start(response.log_start_offset)
        return appended

    def _truncate(self, partition: Partition, diverging: EpochEndOffset) -> None:
        log = partition.log
        cut = follower.truncation_offset(epochs=log.epochs, log_end_offset=log.log_end_offset, diverging=diverging)
        if not self._truncations.is_ready(partition, cut):
            self._pause(partition, ErrorCode.NOT_LEADER_OR_FOLLOWER)  # asks again soon, then less often
            return
        _log.info("%s: diverges from the leader, truncating from offset %d to %d", partition, log.log_end_offset, cut)
        if cut < log.log_start_offset:
            log.truncate_fully_and_start_at(cut)
        else:
            log.truncate_to(cut)
        partition.truncated()

    def _start_again(self, partition: Partition, response: FetchPartitionResponse) -> None:
        log = partition.log
        start = follower.restart_offset(
            log_start_offset=log.log_start_offset,
            log_end_offset=log.log_end_offset,
            leader_log_start_offset=response.log_start_offset,
        )
        if start is None:
            self._pause(partition, ErrorCode.OFFSET_OUT_OF_RANGE)
            return
        _log.warning(
            "%s: the leader no longer has offset %d, starting again at %d", partition, log.log_end_offset, start
        )
        log.truncate_fully_and_start_at(start)
        partition.truncated()

    def _pause(self, partition: Partition, code: ErrorCode) -> None:
        _log.debug("%s: fetch answered %s", partition, code.name)
        key = partition.topic_partition
        # List the partition again after the pause; otherwise the leader would assume that the rejected request still
        # applies.
        self._session.forget(key)
        refusals = self._refusals[key] = self._refusals.get(key, 0) + 1
        pause_s = self._settings.fetch_backoff_ms / 1000
        if code in (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.UNKNOWN_LEADER_EPOCH, ErrorCode.UNKNOWN_TOPIC_ID):
            # A new leader learns of its partition within one Raft round, so retry soon: writes wait for this. Then back
            # off: frequent retries slow down a leader that is opening many logs.
            pause_s = max(pause_s, len(self._refusals) / RETRIES_PER_S)
            pause_s = min(pause_s, NEW_LEADER_PAUSE_S * 2 ** min(refusals - 1, 10))
        self._pausing.begin(key, until=asyncio.get_running_loop().time() + pause_s)

    async def _synced(self) -> None:
        """Wait until the appended records are durable, so that the next fetch can report that."""
        if self._group:
            # A partition that was deleted while the fetch was in flight has no flusher any more.
            touched = [each for key in self._touched if (each := self._partitions.get(key)) is not None]
            for flusher in dict.fromkeys(map(self._flusher_of, touched)):
                await flusher.next_sync()


def _pieces(records: bytes | memoryview) -> Iterator[bytes | memoryview]:
    """Split the records between batches. Bytes that are not a batch stay in the last piece, whose append rejects them."""
    start = 0
    if len(records) > APPEND_BATCHES * HEADER_BYTES:
        view, batches = memoryview(records), 0
        for batch in walk(view):
            if batches >= APPEND_BATCHES or batch.position - start >= APPEND_BYTES:
                yield view[start : batch.position]
                start, batches = batch.position, 0
            batches += 1
    if start < len(records):
        yield memoryview(records)[start:] if start else records


def _begin_with_batch(partition: Partition, records: bytes | memoryview) -> None:
    """Let an empty log begin where the first batch does: the leader's log start may lie within it (DeleteRecords, KAFKA-6975)."""
    log, first = partition.log, next(walk(records), None)
    if first is not None and first.base_offset < log.log_end_offset <= first.last_offset:
        log.truncate_fully_and_start_at(Offset(first.base_offset))
        partition.truncated()


class Fetchers:
    """All leaders that this broker follows."""

    def __init__(self, make: Callable[[NodeId], LeaderFetcher]) -> None:
        self._make = make
        self._by_leader: dict[NodeId, LeaderFetcher] = {}
        self._leader_of: dict[TopicIdPartition, NodeId] = {}

    def set_throttle(self, throttle: ReplicaThrottle | None) -> None:
        """Share `throttle` (None for no limit) among the running fetchers. Later fetchers get it when they are created."""
        for fetcher in self._by_leader.values():
            fetcher.throttle = throttle

    def follow(self, partition: Partition, leader_id: NodeId) -> None:
        """Fetch `partition` from `leader_id` instead of its previous leader."""
        if self._leader_of.get(partition.topic_partition) != leader_id:
            self.forget(partition.topic_partition)
        self._leader_of[partition.topic_partition] = leader_id
        fetcher = self._by_leader.get(leader_id)
        if fetcher is None:
            fetcher = self._by_leader[leader_id] = self._make(leader_id)
        fetcher.add(partition)

    def forget(self, key: TopicIdPartition) -> None:
        """Stop fetching this partition."""
        leader_id = self._leader_of.pop(key, None)
        if leader_id is None:
            return
        fetcher = self._by_leader[leader_id]
        fetcher.remove(key)
        if fetcher.empty:
            fetcher.stop()
            del self._by_leader[leader_id]

    def stop(self) -> None:
        for fetcher in self._by_leader.values():
            fetcher.stop()
        self._by_leader.clear()
        self._leader_of.clear()
