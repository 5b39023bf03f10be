"""AddPartitionsToTxn, AddOffsetsToTxn, EndTxn and WriteTxnMarkers."""

from __future__ import annotations

from functools import partial

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.pending import Outcome, Pending
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.rules.transactions.decide import next_producer
from raftkafka.coordinators.rules.transactions.transaction import TopicPartitionTuple
from raftkafka.coordinators.transactions.changes import Decided, converted
from raftkafka.coordinators.transactions.coordinator import TransactionCoordinator
from raftkafka.handlers.apis.marker_guard import MarkerGuard
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import transactions as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.model.topics import OFFSETS_TOPIC

_NONE = ErrorCode.NONE


class TransactionsHandler:
    def __init__(
        self,
        *,
        transactions: TransactionCoordinator,
        groups: GroupCoordinator,
        store: MetadataStore,
        guard: MarkerGuard,
    ) -> None:
        self._guard = guard
        self._transactions = transactions
        self._groups = groups
        self._store = store

    def add_partitions(self, _: RequestContext, request: api.AddPartitionsToTxn) -> Outcome:
        """All partitions are added, or none."""
        wanted, unknown = self._places(request)

        def response(code: ErrorCode) -> api.AddPartitionsToTxnResponse:
            missing = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            return request.answered(lambda *place: missing if place in unknown else code)

        if unknown:
            return response(ErrorCode.OPERATION_NOT_ATTEMPTED)
        try:
            shard = self._transactions.shard_of(request.transactional_id)
        except ApiError as error:
            return response(error.code)
        return converted((shard.verify if request.verify_only else shard.add)(request, wanted), response)

    def _places(
        self, request: api.AddPartitionsToTxn
    ) -> tuple[frozenset[TopicPartitionTuple], set[TopicPartitionTuple]]:
        """The partitions of the request, and those among them that do not exist."""
        image = self._store.image
        wanted: set[TopicPartitionTuple] = set()
        unknown: set[TopicPartitionTuple] = set()
        for topic in sliced_rows(request.topics):
            known = image.topic_by_name(topic.name)
            for each in sliced_rows(topic.partitions):
                wanted.add((topic.name, each))
                if known is None or not 0 <= each < len(known.partitions):
                    unknown.add((topic.name, each))
        return frozenset(wanted), unknown

    def add_offsets(self, _: RequestContext, request: api.AddOffsetsToTxn) -> Outcome:
        """Add the group's `__consumer_offsets` partition to the transaction."""
        if self._groups.topic.exists:
            return self._add_offsets(request)
        # A producer looks up the group coordinator only after this request, so the topic may not exist yet.
        return Pending.of(self._create_and_add_offsets(request))

    async def _create_and_add_offsets(self, request: api.AddOffsetsToTxn) -> api.AddOffsetsToTxnResponse:
        await self._groups.topic.create()
        outcome = self._add_offsets(request)
        return await outcome if isinstance(outcome, Pending) else outcome

    def _add_offsets(
        self, request: api.AddOffsetsToTxn
    ) -> api.AddOffsetsToTxnResponse | Pending[api.AddOffsetsToTxnResponse]:
        place = self._groups.topic.partition_of(request.group_id)
        if place is None:
            return api.AddOffsetsToTxnResponse(error_code=ErrorCode.COORDINATOR_NOT_AVAILABLE)
        try:
            shard = self._transactions.shard_of(request.transactional_id)
        except ApiError as error:
            return api.AddOffsetsToTxnResponse(error_code=error.code)
        addition = api.AddPartitionsToTxn(
            transactional_id=request.transactional_id,
            producer_id=request.producer_id,
            producer_epoch=request.producer_epoch,
            topics=(),
        )
        added = shard.add(addition, frozenset({(OFFSETS_TOPIC, place.partition)}))
        return converted(added, lambda code: api.AddOffsetsToTxnResponse(error_code=code))

    def end(self, context: RequestContext, request: api.EndTxn) -> Outcome:
        try:
            shard = self._transactions.shard_of(request.transactional_id)
        except ApiError as error:
            return api.EndTxnResponse(error_code=error.code)
        return converted(shard.end(request), partial(_ended, request, context.kafka_version < 0))

    async def write_markers(self, context: RequestContext, request: api.WriteTxnMarkers) -> api.WriteTxnMarkersResponse:
        if refusal := await self._guard.why_not(context, request):
            return await in_slices(request.refusal, refusal)
        response = await self._transactions.writer.write(request)
        if context.kafka_version < 0:
            return response

        def told(wanted: api.MarkedPartition, code: ErrorCode) -> ErrorCode:
            """An operator's tool would keep looking for the leader of a partition that does not exist."""
            exists = self._store.image.partition(TopicIdPartition(wanted.topic_id, wanted.partition)) is not None
            return code if exists or code is _NONE else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION

        def results() -> list[api.TxnMarkerResult]:
            return [
                api.TxnMarkerResult(
                    error_codes=tuple(map(told, sliced(marker.partitions), result.error_codes, strict=False))
                )
                for marker, result in sliced(zip(request.markers, response.markers, strict=True))
            ]

        return api.WriteTxnMarkersResponse(markers=tuple(await in_slices(results)))


def _ended(request: api.EndTxn, is_native: bool, decided: Decided) -> api.EndTxnResponse:
    code, transaction = decided
    is_stale = transaction is not None and transaction.producer_epoch != request.producer_epoch
    if code is ErrorCode.INVALID_TXN_STATE and is_stale and is_native:
        # The commit comes after a timeout. Programs expect the Python client to raise ProducerFencedError then.
        code = ErrorCode.PRODUCER_FENCED
    if code is not _NONE or transaction is None or request.transaction_version < EPOCH_PER_TRANSACTION:
        return api.EndTxnResponse(error_code=code)
    producer_id, epoch = next_producer(transaction)
    return api.EndTxnResponse(producer_id=producer_id, producer_epoch=epoch)


def routes(services: Services) -> Routes:
    handler = TransactionsHandler(
        transactions=services.transactions, groups=services.groups, store=services.store, guard=MarkerGuard(services)
    )
    return {
        api.AddPartitionsToTxn: handler.add_partitions,
        api.AddOffsetsToTxn: handler.add_offsets,
        api.EndTxn: handler.end,
        api.WriteTxnMarkers: handler.write_markers,
    }
