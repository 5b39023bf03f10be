"""Produce: append to the partitions that this broker leads, and respond once `acks` is satisfied.

Layer 3. acks=0: no response. acks=1: the leader has appended. acks=all: the high watermark has passed the batch, which
under `log.flush.policy=group` means synced on every in-sync replica (I1).
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Final

from raftkafka.broker.handlers.produce_checks import CheckedPartition, CheckingProduce
from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.purgatory import WAIT_MAX_S, CommitWait
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.requests.pending import Pending
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.broker.transactions.producing import TransactionalProduce
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.produce import Produce, ProducePartition, ProducePartitionResponse, ProduceResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import Offset, TopicIdPartition
from raftkafka.model.slices import sliced_rows
from raftkafka.ports.clock import Clock

ALL: Final = -1
UNKNOWN_OUTCOME: Final = "appended, but not known to be committed: the outcome is unknown"


class ProduceHandler:
    def __init__(
        self,
        *,
        replicas: ReplicaTable,
        store: MetadataStore,
        clock: Clock,
        has_lease: Callable[[], bool],
    ) -> None:
        self._replicas = replicas
        self._store = store
        self._clock = clock
        self._has_lease = has_lease

    def __call__(self, context: RequestContext, request: Produce) -> ProduceResponse | Pending[ProduceResponse] | None:
        """Appends before it returns: the views in `request` are not touched afterwards."""
        acks = request.acks
        if not ALL <= acks <= 1:
            return ProduceResponse(
                partitions=tuple(
                    ProducePartitionResponse(
                        topic_id=wanted.topic_id,
                        partition=wanted.partition,
                        error_code=ErrorCode.INVALID_REQUIRED_ACKS,
                        error_message=f"acks must be -1, 0 or 1, not {acks}",
                    )
                    for wanted in sliced_rows(request.partitions)
                )
            )
        responses: list[ProducePartitionResponse] = []
        pending = None
        for position, wanted in enumerate(sliced_rows(request.partitions)):
            try:
                partition = self._replicas.require(wanted.topic_id, wanted.partition)
                responses.append(self._append(partition, wanted, acks))
            except ApiError as error:
                responses.append(self._refusal(TopicIdPartition(wanted.topic_id, wanted.partition), error))
                continue
            if acks == ALL and partition.high_watermark < partition.log.log_end_offset:
                # Before the next mark: during a pause the batch may be committed, or truncated by a new leader.
                pending = pending or PendingProduce(responses, self._has_lease)
                pending.await_commit(partition, position, partition.log.log_end_offset)
        if acks == 0:
            context.unanswered = next((each.error_code for each in responses if each.error_code), ErrorCode.NONE)
            return None
        if pending is None:
            return ProduceResponse(partitions=tuple(responses))
        return pending.start(max(0, request.timeout_ms) / 1000)

    def _append(self, partition: Partition, wanted: ProducePartition, acks: int) -> ProducePartitionResponse:
        if not self._has_lease():
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker has lost touch with the controller")
        if partition.is_internal:
            # Only the coordinator may write here, because its state must match the log.
            raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"Cannot append to internal topic {partition.topic}")
        headers = None
        if type(wanted) is CheckedPartition:
            if isinstance(wanted.verdict, ApiError):
                partition.check_leader(wanted.leader_epoch)
                raise ApiError(wanted.verdict.code, wanted.verdict.message)
            headers = wanted.verdict
        appended = partition.append(
            wanted.records,
            epoch=wanted.leader_epoch,
            needs_isr=acks == ALL,
            now_ms=self._clock.now_ms(),
            headers=headers,
        )
        return ProducePartitionResponse(
            topic_id=wanted.topic_id,
            partition=wanted.partition,
            base_offset=appended.first_offset,
            log_append_time_ms=appended.log_append_time_ms,
            log_start_offset=partition.log.log_start_offset,
        )

    def _refusal(self, key: TopicIdPartition, error: ApiError) -> ProducePartitionResponse:
        """The error, with the leader as the image knows it when the client asked the wrong broker (KIP-951)."""
        code = error.code
        state = self._store.image.partition(key)
        if state is None and code is ErrorCode.NOT_LEADER_OR_FOLLOWER:
            code = ErrorCode.UNKNOWN_TOPIC_ID
        response = ProducePartitionResponse(
            topic_id=key.topic_id, partition=key.partition, error_code=code, error_message=error.message
        )
        if state is None or code not in (ErrorCode.NOT_LEADER_OR_FOLLOWER, ErrorCode.FENCED_LEADER_EPOCH):
            return response
        return ProducePartitionResponse(
            topic_id=key.topic_id,
            partition=key.partition,
            error_code=code,
            error_message=error.message,
            current_leader=state.leader,
            current_leader_epoch=state.leader_epoch,
        )


class PendingProduce:
    """The answer to one request while some of its batches wait for their commit."""

    __slots__ = ("_answer", "_has_lease", "_open", "_responses", "_timer")

    def __init__(self, responses: list[ProducePartitionResponse], has_lease: Callable[[], bool]) -> None:
        self._responses = responses
        self._has_lease = has_lease
        self._open: dict[int, tuple[Partition, CommitWait]] = {}
        self._answer: Pending[ProduceResponse] | None = None
        self._timer: asyncio.TimerHandle | None = None

    def await_commit(self, partition: Partition, position: int, end: Offset) -> None:
        """Wait for the high watermark of `partition` to reach `end`. It must still be below it."""
        wait = CommitWait(Offset(end - 1), partial(self._done, position))
        self._open[position] = (partition, wait)
        partition.waiting_commits.add(wait)

    def start(self, timeout_s: float) -> ProduceResponse | Pending[ProduceResponse]:
        if not self._open:
            return ProduceResponse(partitions=tuple(self._responses))
        loop = asyncio.get_running_loop()
        self._answer = Pending()
        self._timer = loop.call_later(min(timeout_s, WAIT_MAX_S), in_slices, self._expire)
        return self._answer

    def _done(self, position: int, code: ErrorCode) -> None:
        del self._open[position]
        if code is ErrorCode.NONE and not self._has_lease():
            # The lease expired while the batch waited for a sync: another broker may already lead (I2).
            code = ErrorCode.NOT_LEADER_OR_FOLLOWER
        if code is not ErrorCode.NONE:
            self._fail(position, code)
        if not self._open and self._answer is not None:
            assert self._timer is not None
            self._timer.cancel()
            self._answer.set_result(ProduceResponse(partitions=tuple(self._responses)))

    def _fail(self, position: int, code: ErrorCode) -> None:
        response = self._responses[position]
        self._responses[position] = ProducePartitionResponse(
            topic_id=response.topic_id, partition=response.partition, error_code=code, error_message=UNKNOWN_OUTCOME
        )

    def _expire(self) -> None:
        """Time out the request. The batches stay in the log and may still be committed, so the outcome is unknown
        (I18).
        """
        for position in sliced_rows(list(self._open)):
            if position in self._open:
                partition, wait = self._open[position]
                partition.waiting_commits.discard(wait)
                self._done(position, ErrorCode.REQUEST_TIMED_OUT)


def routes(services: Services) -> Routes:
    handler = ProduceHandler(
        replicas=services.replicas, store=services.store, clock=services.clock, has_lease=services.has_lease
    )
    # CPython calls a bound method faster than a callable object, and every Produce request passes all three.
    verified = TransactionalProduce(handler.__call__, replicas=services.replicas, verifier=services.verifier)
    return {Produce: CheckingProduce(verified.__call__, replicas=services.replicas, clock=services.clock).__call__}
