"""InitProducerId: an id for an idempotent producer, and the next epoch for a transactional one; DescribeProducers."""

from __future__ import annotations

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.coordinators.transactions.coordinator import TransactionCoordinator
from raftkafka.coordinators.transactions.producer_ids import ProducerIds
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import producers as api
from raftkafka.model.context import RequestContext
from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_PRODUCER_ID, LeaderEpoch, Offset, ProducerId, TimestampMs, TopicIdPartition
from raftkafka.model.slices import sliced


class ProducersHandler:
    def __init__(
        self, *, ids: ProducerIds, transactions: TransactionCoordinator, replicas: ReplicaTable, store: MetadataStore
    ) -> None:
        self._store = store
        self._ids = ids
        self._replicas = replicas
        self._transactions = transactions

    async def init_producer_id(self, _: RequestContext, request: api.InitProducerId) -> api.InitProducerIdResponse:
        """Any broker answers an idempotent producer, with a new id each time; a transactional one asks its coordinator."""
        try:
            if (request.producer_id == NO_PRODUCER_ID) != (request.producer_epoch == -1):
                raise ApiError(ErrorCode.INVALID_REQUEST, "give both the producer id and its epoch, or neither")
            if request.transactional_id is not None:
                return await self._begin(request.transactional_id, request)
            return api.InitProducerIdResponse(producer_id=await self._ids.take(), producer_epoch=0)
        except ApiError as error:
            return api.InitProducerIdResponse(error_code=error.code, error_message=error.message)

    async def _begin(self, transactional_id: str, request: api.InitProducerId) -> api.InitProducerIdResponse:
        if not transactional_id:
            raise ApiError(ErrorCode.INVALID_REQUEST, "the transactional id is empty")
        if len(transactional_id.encode()) > STRING_MAX_BYTES:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"a transactional id has at most {STRING_MAX_BYTES} bytes")
        if not 0 < request.transaction_timeout_ms <= self._transactions.settings.max_timeout_ms:
            raise ApiError(
                ErrorCode.INVALID_TRANSACTION_TIMEOUT,
                f"the timeout must be at most transaction.max.timeout.ms={self._transactions.settings.max_timeout_ms}",
            )
        shard = self._transactions.shard_of(transactional_id)
        code, transaction = await shard.begin(
            transactional_id,
            timeout_ms=request.transaction_timeout_ms,
            asked=(request.producer_id, request.producer_epoch),
        )
        if code is not ErrorCode.NONE or transaction is None:
            return api.InitProducerIdResponse(error_code=code)
        return api.InitProducerIdResponse(
            producer_id=transaction.producer_id, producer_epoch=transaction.producer_epoch
        )

    def describe(self, _: RequestContext, request: api.DescribeProducers) -> api.DescribeProducersResponse:
        return api.DescribeProducersResponse(
            partitions=tuple([self._describe(each) for each in sliced(request.partitions)])
        )

    def _describe(self, wanted: api.ProducersPartition) -> api.PartitionProducers:
        try:
            partition = self._replicas.require(wanted.topic_id, wanted.partition)
        except ApiError as error:
            exists = self._store.image.partition(TopicIdPartition(wanted.topic_id, wanted.partition)) is not None
            code = error.code if exists else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
            return api.PartitionProducers(topic_id=wanted.topic_id, partition=wanted.partition, error_code=code)
        return api.PartitionProducers(
            topic_id=wanted.topic_id,
            partition=wanted.partition,
            active_producers=tuple(
                [
                    api.ActiveProducer(
                        producer_id=ProducerId(producer_id),
                        producer_epoch=entry.epoch,
                        last_sequence=entry.last_sequence,
                        last_timestamp=TimestampMs(entry.timestamp_ms),
                        coordinator_epoch=LeaderEpoch(entry.coordinator_epoch),
                        current_txn_start_offset=Offset(entry.open_from),
                    )
                    for producer_id, entry in sliced(partition.log.producers.entries.copy().items())
                ]
            ),
        )


def routes(services: Services) -> Routes:
    handler = ProducersHandler(
        ids=services.producer_ids, transactions=services.transactions, replicas=services.replicas, store=services.store
    )
    return {api.InitProducerId: handler.init_producer_id, api.DescribeProducers: handler.describe}
