"""Produce: append to the partitions that this broker leads, and respond once `acks` is satisfied.

Layer 3. acks=0: no response. acks=1: the leader has appended. acks=all: the high watermark has passed the batch, which
under `log.flush.policy=group` means synced on every in-sync replica (I1).
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.produce.checks import CheckingProduce
from raftkafka.broker.produce.commits import PendingProduce, PendingProduces
from raftkafka.broker.produce.rows import CheckedPartition, Unsettled
from raftkafka.broker.requests.pending import Pending
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.broker.transactions.producing import TransactionalProduce
from raftkafka.model.api.produce import Produce, ProducePartition, ProducePartitionResponse, ProduceResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode, StorageError
from raftkafka.model.ids import TimestampMs, TopicIdPartition
from raftkafka.model.slices import pause, sliced_rows
from raftkafka.ports.clock import Clock

ALL: Final = -1


class ProduceHandler:
    def __init__(
        self,
        *,
        replicas: ReplicaTable,
        store: MetadataStore,
        clock: Clock,
        has_lease: Callable[[], bool],
    ) -> None:
        self._find = replicas.find
        self._append_plain = replicas.append_plain
        self._store = store
        self._clock = clock
        self._has_lease = has_lease
        self._waiting = PendingProduces(has_lease)

    def __call__(self, context: RequestContext, request: Produce) -> ProduceResponse | Pending[ProduceResponse] | None:
        """Appends before it returns: the views in `request` are not touched afterwards."""
        acks, rows = request.acks, request.partitions
        if not ALL <= acks <= 1:
            return _invalid_acks(request)
        responses: list[ProducePartitionResponse] = []
        unsettled: list[Unsettled] = []
        pending = None
        done = 0
        while done < len(rows):
            if done:
                pause()
            # A step does not pause, so one look at the lease and at the clock serves all its rows.
            has_lease, now_ms, failure = self._has_lease(), self._clock.now_ms(), None
            try:
                if has_lease:
                    self._append_plain(rows, responses, unsettled, now_ms)
            except StorageError as error:
                failure = error
            while unsettled:
                partition, position, end = unsettled.pop(0)
                partition.announce()
                if acks == ALL:
                    pending = self._await_commit(partition, position, end, responses, pending)
            if failure is not None:
                responses.append(self._failed_write(rows[len(responses)], failure))
            elif len(responses) == done:
                appended_to = self._append_row(rows[done], acks == ALL, has_lease, now_ms, responses)
                if appended_to is not None and acks == ALL:
                    pending = self._await_commit(appended_to, done, appended_to.log.log_end_offset, responses, pending)
            done = len(responses)
        if not acks:
            context.unanswered = next((each.error_code for each in responses if each.error_code), ErrorCode.NONE)
            return None
        if pending is None:
            return ProduceResponse(partitions=tuple(responses))
        return pending.start(max(0, request.timeout_ms) / 1000)

    def _append_row(
        self,
        wanted: ProducePartition,
        needs_isr: bool,
        has_lease: bool,
        now_ms: TimestampMs,
        responses: list[ProducePartitionResponse],
    ) -> Partition | None:
        """Append a row of any kind and add its response. Return its partition, unless the row is refused."""
        partition = self._find((wanted.topic_id, wanted.partition))
        try:
            if partition is None or not has_lease or partition.is_read_only:
                raise _not_writable(partition, has_lease=has_lease)
            is_checked = False
            if type(wanted) is CheckedPartition:
                if isinstance(wanted.verdict, ApiError):
                    partition.check_leader(wanted.leader_epoch)
                    raise ApiError(wanted.verdict.code, wanted.verdict.message)
                is_checked = True
            appended = partition.append(wanted.records, wanted.leader_epoch, needs_isr, now_ms, is_checked)
        except ApiError as error:
            responses.append(self._refusal(TopicIdPartition(wanted.topic_id, wanted.partition), error))
            return None
        responses.append(
            ProducePartitionResponse(
                topic_id=wanted.topic_id,
                partition=wanted.partition,
                base_offset=appended.first_offset,
                log_append_time_ms=appended.log_append_time_ms,
                log_start_offset=partition.log.log_start_offset,
            )
        )
        return partition

    def _await_commit(
        self,
        partition: Partition,
        position: int,
        end: int,
        responses: list[ProducePartitionResponse],
        pending: PendingProduce | None,
    ) -> PendingProduce | None:
        """Call it before the next mark: during a pause the batch may be committed, or truncated by a new leader."""
        if (partition.leader or partition).high_watermark < end:
            pending = pending or PendingProduce(responses, self._waiting)
            pending.await_commit(partition, position, end)
        return pending

    def _failed_write(self, wanted: ProducePartition, error: StorageError) -> ProducePartitionResponse:
        key = TopicIdPartition(wanted.topic_id, wanted.partition)
        partition = self._find(key)
        assert partition is not None
        partition.log.note_failed_write(error)
        return self._refusal(key, partition.write_failed(error))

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


def _invalid_acks(request: Produce) -> ProduceResponse:
    return ProduceResponse(
        partitions=tuple(
            ProducePartitionResponse(
                topic_id=wanted.topic_id,
                partition=wanted.partition,
                error_code=ErrorCode.INVALID_REQUIRED_ACKS,
                error_message=f"acks must be -1, 0 or 1, not {request.acks}",
            )
            for wanted in sliced_rows(request.partitions)
        )
    )


def _not_writable(partition: Partition | None, *, has_lease: bool) -> ApiError:
    if partition is None:
        return ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    if not has_lease:
        return ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker has lost touch with the controller")
    if partition.mirror is not None:
        return partition.mirror_refusal()
    # Only the coordinator may write here, because its state must match the log.
    return ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"Cannot append to internal topic {partition.topic}")


def routes(services: Services) -> Routes:
    handler = ProduceHandler(
        replicas=services.replicas, store=services.store, clock=services.clock, has_lease=services.has_lease
    )
    # CPython calls a bound method faster than a callable object, and every Produce request passes all three.
    verified = TransactionalProduce(handler.__call__, replicas=services.replicas, verifier=services.verifier)
    return {Produce: CheckingProduce(verified.__call__, replicas=services.replicas, clock=services.clock).__call__}
