"""Markers of transactions: written to the partitions that this broker leads, and sent to the leaders of the others.

Invariant: a marker is acknowledged once it is committed, and repeated until every partition has acknowledged it.

A transaction is complete only when no partition holds records that wait for its marker. If a partition refuses the
marker, the coordinator logs a warning and retries, because the commit has been acknowledged.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections import OrderedDict
from collections.abc import Container
from functools import partial
from typing import Final, Protocol

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.transactions.transaction import TopicPartitionTuple, Transaction, TransactionState
from raftkafka.model.api.transactions import (
    MarkedPartition,
    TxnMarker,
    TxnMarkerResult,
    WriteTxnMarkers,
    WriteTxnMarkersResponse,
)
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.model.ids import NO_NODE, LeaderEpoch, NodeId, Offset, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced, sliced_rows, sliced_sort
from raftkafka.ports.clock import Clock
from raftkafka.ports.peer import Peers, PeerUnavailableError
from raftkafka.record.markers import Marker

RETRY_S: Final = 0.05
WAKES_MAX: Final = 50
"""How many transactions continue in one loop iteration, or retry in one RETRY_S. Each has a task, which runs outside the
slices.
"""
PURPOSE: Final = "markers"
"""Markers use a separate connection, so that requests waiting for a transaction to end cannot block them."""
MARKERS_MAX: Final = 1_000
"""Maximum number of markers per request."""
REMEMBERED_MAX: Final = 100_000
"""How many markers are remembered to detect duplicates by their number."""
_REFUSALS: Final = frozenset({ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.TRANSACTION_COORDINATOR_FENCED})
"""The partition has seen a newer producer or coordinator than the marker names."""
_Queued = tuple[TxnMarker, asyncio.Future[tuple[ErrorCode, ...]]]


class OnMarked(Protocol):
    """Called when a marker is committed in a partition."""

    def __call__(self, key: TopicIdPartition, producer_id: int, *, commits: bool) -> None: ...


class MarkerWriter:
    """Serves WriteTxnMarkers."""

    def __init__(self, *, replicas: ReplicaTable, clock: Clock, on_marked: OnMarked) -> None:
        self._replicas = replicas
        self._clock = clock
        self._on_marked = on_marked
        self._newest: OrderedDict[tuple[TopicIdPartition, LeaderEpoch, int], tuple[int, int]] = OrderedDict()
        """Coordinator epoch and number of the newest marker, by partition, leader epoch and producer id. An entry says
        nothing about a later leader epoch, because the marker may have been truncated in between. This need not be
        stored: a delayed request cannot survive a restart, which closes its connection.
        """

    def forget_topics(self, deleted: Container[TopicId]) -> None:
        """May pause."""
        for entry in sliced(list(dict.keys(self._newest))):  # copying them in order would hash each one
            if entry[0].topic_id in deleted:
                self._newest.pop(entry, None)

    async def write(self, request: WriteTxnMarkers) -> WriteTxnMarkersResponse:
        outcomes = await in_slices(self._write_all, request)
        return WriteTxnMarkersResponse(
            markers=tuple([TxnMarkerResult(error_codes=tuple([await each for each in row])) for row in outcomes])
        )

    def _write_all(self, request: WriteTxnMarkers) -> list[list[asyncio.Future[ErrorCode]]]:
        return [[self._write(marker, each) for each in sliced(marker.partitions)] for marker in sliced(request.markers)]

    def _write(self, request: TxnMarker, wanted: MarkedPartition) -> asyncio.Future[ErrorCode]:
        outcome: asyncio.Future[ErrorCode] = asyncio.get_running_loop().create_future()
        key = TopicIdPartition(wanted.topic_id, wanted.partition)

        try:
            partition = self._replicas.require(wanted.topic_id, wanted.partition)
            is_new = self._append(partition, request, wanted)
        except ApiError as error:
            outcome.set_result(error.code)
            return outcome

        def done(is_new: bool, code: ErrorCode) -> None:
            # A repeated marker must not end the offsets of the producer's next transaction.
            if code is ErrorCode.NONE and is_new:
                self._on_marked(key, request.producer_id, commits=request.committed)
            if not outcome.done():
                outcome.set_result(code)

        last_offset = Offset(partition.log.log_end_offset - 1)
        if partition.high_watermark > last_offset:
            done(is_new, ErrorCode.NONE)
        else:
            partition.waiting_commits.add(last_offset, done, is_new)
        return outcome

    def _append(self, partition: Partition, request: TxnMarker, wanted: MarkedPartition) -> bool:
        """Append the marker. Return False if the log has it already or does not need it."""
        producer = partition.topic_partition, partition.leader_epoch, request.producer_id
        number = request.coordinator_epoch, request.number
        by_operator = request.number < 0
        # A transaction of this cluster may name a mirrored partition, but it has no records there. It may have some in
        # a topic that a restore holds, whose marker is therefore refused until the hold is over.
        is_foreign = partition.mirror is not None and not partition.mirror.holds(wanted.topic_id)
        if not by_operator and (is_foreign or self._newest.get(producer, (-1, -1)) >= number):
            partition.check_leader(wanted.leader_epoch)
            return False
        try:
            partition.append_marker(
                Marker(request.committed, request.coordinator_epoch),
                producer_id=request.producer_id,
                producer_epoch=request.producer_epoch,
                epoch=wanted.leader_epoch,
                now_ms=self._clock.now_ms(),
                raises_epoch=request.transaction_version >= EPOCH_PER_TRANSACTION,
            )
        except ApiError as error:
            if error.code not in _REFUSALS or by_operator or partition.log.producers.has_open(request.producer_id):
                raise
            # The producer has no records here that wait for a marker.
            return False
        if not by_operator:
            self._newest.pop(producer, None)
            if len(self._newest) >= REMEMBERED_MAX:
                self._newest.popitem(last=False)
            self._newest[producer] = number
        return True


class MarkerSender:
    """Ends decided transactions in all their partitions, wherever their leaders are."""

    def __init__(
        self, *, node_id: NodeId, store: MetadataStore, peers: Peers, writer: MarkerWriter, timeout_s: float
    ) -> None:
        self._node_id = node_id
        self._store = store
        self._peers = peers
        self._writer = writer
        self._timeout_s = timeout_s
        self._outbox: dict[NodeId, list[_Queued]] = {}
        """Markers queued in this loop iteration, by destination leader. One sync decides many transactions at once."""
        self._tasks = background.Tasks()
        self._waking = asyncio.Lock()
        self._retrying = 0

    async def end(
        self, transaction: Transaction, *, coordinator_epoch: LeaderEpoch, number: int, raises_epoch: bool
    ) -> None:
        """Returns when every partition has its marker, or does not exist any more. `number`: see `TxnMarker`.

        Until then, the missing markers are the problem of the calling job.
        """
        left = set(transaction.partitions)
        while left:
            sent = []
            for leader, rows in (await in_slices(self._leaders, left)).items():
                marker = TxnMarker(
                    producer_id=transaction.producer_id,
                    producer_epoch=transaction.producer_epoch,
                    committed=transaction.state is TransactionState.PREPARE_COMMIT,
                    coordinator_epoch=coordinator_epoch,
                    partitions=tuple([each for _, each in rows]),
                    transaction_version=EPOCH_PER_TRANSACTION if raises_epoch else 0,
                    number=Offset(number),
                )
                sent.append((leader, rows, self._send(leader, marker)))
            cause = None
            grace_s = runner.GRACE_S
            for leader, rows, outcome in sent:
                codes = await outcome
                if not codes and cause is None:
                    cause = f"node {leader} does not confirm the transaction's markers"
                for ((topic, index), _), code in zip(rows, codes, strict=False):
                    if code is ErrorCode.NONE:
                        left.discard((topic, index))
                    elif cause is None or code in _REFUSALS:
                        cause = f"{topic}-{index} refuses the marker with {code.name}"
                    if code in _REFUSALS:
                        grace_s = 0.0  # Unlike a change of the leader, this is not a part of normal operation.
            if left:
                runner.failed(cause or _without_leader(left), grace_s=grace_s)
                await self._pause_before_retry()
        runner.succeeded()

    async def _pause_before_retry(self) -> None:
        """The more transactions retry, the longer each pauses, so that their total rate is bounded."""
        self._retrying += 1
        try:
            await runner.pause(RETRY_S * max(1, self._retrying / WAKES_MAX))
        finally:
            self._retrying -= 1

    def _leaders(
        self, left: set[TopicPartitionTuple]
    ) -> dict[NodeId, list[tuple[TopicPartitionTuple, MarkedPartition]]]:
        """Group the partitions by leader, and remove deleted ones from `left`."""
        leaders: dict[NodeId, list[tuple[TopicPartitionTuple, MarkedPartition]]] = {}
        for name, index in sliced_rows(sliced_sort(list(left))):
            topic = self._store.image.topic_by_name(name)
            if topic is None or index >= len(topic.partitions):
                left.discard((name, index))
                continue
            state = self._store.image.partition(TopicIdPartition(topic.topic_id, index))
            if state is not None and state.leader != NO_NODE:
                marked = MarkedPartition(topic_id=topic.topic_id, partition=index, leader_epoch=state.leader_epoch)
                leaders.setdefault(state.leader, []).append(((name, index), marked))
        return leaders

    def _send(self, leader: NodeId, marker: TxnMarker) -> asyncio.Future[tuple[ErrorCode, ...]]:
        loop = asyncio.get_running_loop()
        outcome: asyncio.Future[tuple[ErrorCode, ...]] = loop.create_future()
        waiting = self._outbox.setdefault(leader, [])
        if not waiting:
            loop.call_soon(self._flush, leader)
        waiting.append((marker, outcome))
        return outcome

    def _flush(self, leader: NodeId) -> None:
        waiting = self._outbox.pop(leader)
        for at in range(0, len(waiting), MARKERS_MAX):
            self._tasks.start(TaskKind.MARKERS, partial(self._deliver, leader, waiting[at : at + MARKERS_MAX]))

    async def _deliver(self, leader: NodeId, waiting: list[_Queued]) -> None:
        try:
            await self._ask(leader, waiting)
        except BaseException:
            _resolve(waiting, [])
            raise

    async def _ask(self, leader: NodeId, waiting: list[_Queued]) -> None:
        """Send a marker. An empty result means that the caller must retry."""
        request = WriteTxnMarkers(markers=tuple([marker for marker, _ in waiting]))
        codes: list[tuple[ErrorCode, ...]] = []
        try:
            if leader == self._node_id:
                async with asyncio.timeout(self._timeout_s):
                    answer = await self._writer.write(request)
            else:
                answer = await self._peers.request(leader, request, timeout_s=self._timeout_s, purpose=PURPOSE)
            codes = [each.error_codes for each in answer.markers]
        except TimeoutError, PeerUnavailableError, ApiError:
            pass
        async with self._waking:
            for at in range(0, len(waiting), WAKES_MAX):
                _resolve(waiting[at : at + WAKES_MAX], codes[at : at + WAKES_MAX])
                if len(waiting) > 1:
                    await sleep(0)


def _without_leader(partitions: set[TopicPartitionTuple]) -> str:
    topic, index = min(partitions)
    return f"{topic}-{index} has no leader that could write the transaction's marker"


def _resolve(waiting: list[_Queued], codes: list[tuple[ErrorCode, ...]]) -> None:
    for at, (_, outcome) in enumerate(waiting):
        if not outcome.done():
            outcome.set_result(codes[at] if at < len(codes) else ())
