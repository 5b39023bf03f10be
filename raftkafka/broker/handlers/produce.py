"""Produce: append to the partitions that this broker leads, and respond once `acks` is satisfied.

Layer 3. acks=0: no response. acks=1: the leader has appended, and synced if `flush.messages` demands it. acks=all: the high watermark has passed the batch, which
under `log.flush.policy=group` means synced on every in-sync replica (I1).
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.produce.checked_rows import CheckedPartition, early_verdict
from raftkafka.broker.produce.checks import CheckingProduce
from raftkafka.broker.produce.commits import PendingProduce, PendingProduces
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.transactions.producing import TransactionalProduce
from raftkafka.model.api.produce import Produce, ProducePartition, ProducePartitionResponse, ProduceResponse
from raftkafka.model.bad_records import BadRecordsError
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.refused_batches import start_of
from raftkafka.model.slices import pause, sliced_rows
from raftkafka.ports.clock import Clock
from raftkafka.replica.append_rules import check_writer

ALL: Final = -1


class ProduceHandler:
    def __init__(
        self, *, replicas: ReplicaTable, store: MetadataStore, clock: Clock, has_lease: Callable[[], bool]
    ) -> None:
        self._find = replicas.find
        self._store = store
        self._clock = clock
        self._has_lease = has_lease
        self._waiting = PendingProduces(has_lease)

    def __call__(self, context: RequestContext, request: Produce) -> ProduceResponse | Pending[ProduceResponse] | None:
        """Appends before it returns: the views in `request` are not touched afterwards."""
        acks, rows = request.acks, request.partitions
        if not ALL <= acks <= 1:
            return self._invalid_acks(context, request)
        responses: list[ProducePartitionResponse] = []
        pending = None
        for position, wanted in enumerate(rows):
            if position:
                pause()
            partition = self._append_row(context, wanted, acks == ALL, responses)
            # Before the next mark: during a pause the batch may be committed, or truncated by a new leader.
            if (
                acks == ALL
                and partition is not None
                and (state := partition.appender).high_watermark < state.log_end_offset
            ):
                pending = pending or PendingProduce(responses, self._waiting)
                pending.await_commit(partition, position, state.log_end_offset)
            elif acks == 1 and partition is not None and (state := partition.appender).wants_sync:
                pending = pending or PendingProduce(responses, self._waiting)
                pending.await_due_sync(partition, position, state.log_end_offset)
        if not acks:
            context.unanswered = next((each.error_code for each in responses if each.error_code), ErrorCode.NONE)
            return None
        if pending is None:
            return ProduceResponse(partitions=tuple(responses))
        return pending.start(max(0, request.timeout_ms) / 1000)

    def _invalid_acks(self, context: RequestContext, request: Produce) -> ProduceResponse:
        """As in Kafka, a missing partition and an early verdict come first."""
        invalid = ApiError(ErrorCode.INVALID_REQUIRED_ACKS, f"acks must be -1, 0 or 1, not {request.acks}")
        responses = []
        for row in sliced_rows(request.partitions):
            exists = self._store.image.partition(TopicIdPartition(row.topic_id, row.partition)) is not None
            error = early_verdict(row) or invalid if exists else ApiError(ErrorCode.UNKNOWN_TOPIC_ID)
            responses.append(self._refusal(context, row, None, error))
        return ProduceResponse(partitions=tuple(responses))

    def _append_row(
        self,
        context: RequestContext,
        wanted: ProducePartition,
        needs_isr: bool,
        responses: list[ProducePartitionResponse],
    ) -> Partition | None:
        """Append a row and add its response. Return its partition, unless the row is refused."""
        partition = self._find((wanted.topic_id, wanted.partition))
        try:
            if partition is None:
                raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            if not self._has_lease():
                raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker has lost touch with the controller")
            if type(wanted) is CheckedPartition and wanted.verdict is not None:
                partition.check_leader(wanted.leader_epoch)
                responses.append(self._refusal(context, wanted, partition, wanted.verdict))
                return None
            if context.refused_batches.behind or partition.behind_uncommitted:
                _check_batch_before(context, wanted, partition, needs_isr)
            now_ms, is_checked = self._clock.now_ms(), type(wanted) is CheckedPartition
            appended = partition.append(
                wanted.records, wanted.leader_epoch, needs_isr, now_ms, is_checked=is_checked, is_client=True
            )
        except ApiError as error:
            responses.append(self._refusal(context, wanted, partition, error))
            return None
        # Kafka gives the time of a repeated batch as its append time, whatever the topic's timestamp type.
        is_repeated = not appended.bytes and context.kafka_version >= 0
        responses.append(
            ProducePartitionResponse(
                topic_id=wanted.topic_id,
                partition=wanted.partition,
                base_offset=appended.first_offset,
                log_append_time_ms=appended.max_timestamp if is_repeated else appended.log_append_time_ms,
                log_start_offset=partition.earliest_offset,
            )
        )
        return partition

    def _refusal(
        self, context: RequestContext, wanted: ProducePartition, partition: Partition | None, error: ApiError
    ) -> ProducePartitionResponse:
        """The error, with the bad records of a batch (KIP-467), or with the leader that the image knows if the client asked
        the wrong broker (KIP-951).
        """
        key, code = TopicIdPartition(wanted.topic_id, wanted.partition), error.code
        state = self._store.image.partition(key)
        if state is None and code is ErrorCode.NOT_LEADER_OR_FOLLOWER:
            code = ErrorCode.UNKNOWN_TOPIC_ID
        context.refused_batches.note(wanted, code)
        response = ProducePartitionResponse(
            topic_id=key.topic_id, partition=key.partition, error_code=code, error_message=error.message
        )
        if isinstance(error, BadRecordsError) and partition is not None:
            bad_records = replace(error.records, topic=partition.topic)
            return replace(response, log_start_offset=partition.earliest_offset, bad_records=bad_records)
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


def _check_batch_before(
    context: RequestContext, wanted: ProducePartition, partition: Partition, needs_isr: bool
) -> None:
    """Raise the error of the producer's previous batch, if that was refused for a passing reason and is not in the log."""
    if (start := start_of(wanted)) is None:
        return
    check_writer(partition.appender, wanted.leader_epoch, needs_isr, True)
    code = context.refused_batches.take(partition.topic, wanted, start)
    if start in partition.behind_uncommitted:
        partition.behind_uncommitted.remove(start)
        code = code or ErrorCode.NOT_LEADER_OR_FOLLOWER
    if code is not None and partition.log.producers.lacks_batch_before(*start):
        raise ApiError(code, "the producer's previous batch was refused with this error, and must come first")


def routes(services: Services) -> Routes:
    handler = ProduceHandler(
        replicas=services.replicas, store=services.store, clock=services.clock, has_lease=services.has_lease
    )
    # CPython calls a bound method faster than a callable object, and every Produce request passes all three.
    verified = TransactionalProduce(handler.__call__, replicas=services.replicas, verifier=services.verifier)
    return {Produce: CheckingProduce(verified.__call__, replicas=services.replicas, clock=services.clock).__call__}
