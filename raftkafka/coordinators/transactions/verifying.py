"""Before a transaction's first batch in a partition, the leader asks the coordinator whether the transaction includes
that partition (KIP-890).

Without that, a delayed request could open a transaction that its producer has ended already, and hold
consumers back until it times out.

A marker that arrives between the confirmation and the append cancels the confirmation.

The confirmation needs no task if the same node coordinates the transaction, and has stored the partition already
(`Verifier.admit_at_once`).
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.transactions.transaction import TopicPartitionTuple, by_topic
from raftkafka.coordinators.transactions.coordinator import TransactionCoordinator
from raftkafka.model.api.transactions import AddPartitionsToTxn, TxnTopic
from raftkafka.model.encoding.shape import STRING_MAX_CHARS
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import EPOCH_PER_TRANSACTION
from raftkafka.model.ids import NO_PRODUCER_ID, NodeId, ProducerId
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.ports.peer import Peers, PeerUnavailableError

ATTEMPTS_MAX: Final = 3
AT_ONCE_MAX: Final = 16
"""The most partitions that are verified without a pause."""
PURPOSE: Final = "transactions"
_NONE: Final = ErrorCode.NONE
_BUSY: Final = ErrorCode.CONCURRENT_TRANSACTIONS
"""Only clients that let the leader add partitions retry a produce request after this error."""


class Verifier:
    def __init__(
        self,
        *,
        node_id: NodeId,
        store: MetadataStore,
        peers: Peers,
        transactions: TransactionCoordinator,
        timeout_s: float,
    ) -> None:
        self._node_id = node_id
        self._store = store
        self._peers = peers
        self._transactions = transactions
        self._timeout_s = timeout_s

    def admit_at_once(self, partitions: Sequence[Partition], transactional_id: str, producer: tuple[int, int]) -> bool:
        """As `admit`, if this broker is the coordinator and the transaction has the partitions already. Never pauses.

        False decides nothing and changes nothing: the caller then awaits `admit`.
        """
        if len(partitions) > AT_ONCE_MAX:
            return False
        closed = [each for each in partitions if not each.log.producers.is_open(*producer)]
        if closed and not self._is_confirmed(transactional_id, producer, closed):
            return False
        for each in closed:
            each.log.producers.allow(*producer)
        return True

    def _is_confirmed(self, transactional_id: str, producer: tuple[int, int], partitions: Sequence[Partition]) -> bool:
        """Whether this broker is the coordinator, and the open transaction has these partitions. It changes nothing."""
        try:
            shard = self._transactions.shard_of(transactional_id)
        except ApiError:
            return False
        places = frozenset([(each.topic, each.topic_partition.partition) for each in partitions])
        return shard.has(transactional_id, producer, places)

    async def admit(
        self, partitions: Sequence[Partition], transactional_id: str, producer: tuple[int, int], *, adds: bool
    ) -> ErrorCode:
        """NONE once the producer, given by its id and epoch, may write to its transaction in all of `partitions`, which this broker leads.

        `adds`: the coordinator adds them to the transaction. After a success the caller appends, and then calls `dismiss`.
        With several partitions it calls `dismiss` after a failure too.
        """
        for _ in range(ATTEMPTS_MAX):
            before = await in_slices(_closed, partitions, producer)
            closed = list(before)
            code = await self._ask(closed, transactional_id, producer, adds=adds) if closed else _NONE
            if code is not _NONE and not self._transactions.has_lease():
                # Another node may lead by now, and only this error makes the client look for it.
                return ErrorCode.NOT_LEADER_OR_FOLLOWER
            if code is not _NONE:
                return code if adds and code is _BUSY else _TOLD.get(code, code)
            # For one partition, nothing pauses between this and the caller's append.
            if _allow(before, producer) if len(before) <= 1 else await in_slices(_allow, before, producer):
                return _NONE
            # A marker arrived meanwhile, so the response may refer to the transaction that just ended.
        return _BUSY if adds else _TOLD[_BUSY]

    @staticmethod
    def dismiss(partitions: Sequence[Partition], producer_id: int) -> None:
        """Discard the verification, used or not. The next transaction needs a new one."""
        for each in partitions:
            each.log.producers.disallow(producer_id)

    async def _ask(
        self, partitions: Sequence[Partition], transactional_id: str, producer: tuple[int, int], *, adds: bool
    ) -> ErrorCode:
        if producer[0] < NO_PRODUCER_ID or len(transactional_id) > STRING_MAX_CHARS:
            # No producer has such an id, and the coordinator would close the connection that all verifications share.
            return ErrorCode.INVALID_PRODUCER_ID_MAPPING
        key = self._transactions.topic.partition_of(transactional_id)
        state = None if key is None else self._store.image.partition(key)
        if state is None:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE
        request, places = await in_slices(_request, partitions, transactional_id, producer, adds=adds)
        try:
            if state.leader == self._node_id:
                shard = self._transactions.shard_of(transactional_id)
                return await (shard.add if adds else shard.verify)(request, places)
            answer = await self._peers.request(state.leader, request, timeout_s=self._timeout_s, purpose=PURPOSE)
            return answer.topics[0].partitions[0].error_code
        except PeerUnavailableError:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE
        except ApiError as error:
            return error.code


def _closed(partitions: Sequence[Partition], producer: tuple[int, int]) -> dict[Partition, object]:
    """The partitions in which the transaction is not open yet, each with what it knows about the producer."""
    return {
        each: each.log.producers.packed.get(producer[0])
        for each in sliced_rows(partitions)
        if not each.log.producers.is_open(*producer)
    }


def _allow(before: dict[Partition, object], producer: tuple[int, int]) -> bool:
    """Let the producer open its transaction. False at the first partition that has changed since `_closed`.

    A marker that arrives during a pause withdraws what its partition was allowed.
    """
    for each, was in sliced(before.items()):
        if each.log.producers.packed.get(producer[0]) is not was:
            return False
        each.log.producers.allow(*producer)
    return True


def _request(
    partitions: Sequence[Partition], transactional_id: str, producer: tuple[int, int], *, adds: bool
) -> tuple[AddPartitionsToTxn, frozenset[TopicPartitionTuple]]:
    places = frozenset([(each.topic, each.topic_partition.partition) for each in sliced_rows(partitions)])
    request = AddPartitionsToTxn(
        transactional_id=transactional_id,
        producer_id=ProducerId(producer[0]),
        producer_epoch=producer[1],
        topics=tuple([TxnTopic(name=name, partitions=indexes) for name, indexes in sliced_rows(by_topic(places))]),
        verify_only=not adds,
        transaction_version=EPOCH_PER_TRANSACTION if adds else 0,
    )
    return request, places


_TOLD: Final = {
    # Map these to an error that the producer retries.
    ErrorCode.NOT_COORDINATOR: ErrorCode.NOT_ENOUGH_REPLICAS,
    ErrorCode.COORDINATOR_NOT_AVAILABLE: ErrorCode.NOT_ENOUGH_REPLICAS,
    ErrorCode.COORDINATOR_LOAD_IN_PROGRESS: ErrorCode.NOT_ENOUGH_REPLICAS,
    ErrorCode.CONCURRENT_TRANSACTIONS: ErrorCode.NOT_ENOUGH_REPLICAS,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: ErrorCode.NOT_ENOUGH_REPLICAS,
    ErrorCode.OPERATION_NOT_ATTEMPTED: ErrorCode.NOT_ENOUGH_REPLICAS,
    ErrorCode.PRODUCER_FENCED: ErrorCode.INVALID_PRODUCER_EPOCH,
    ErrorCode.INVALID_TXN_STATE: ErrorCode.TRANSACTION_ABORTABLE,
}
