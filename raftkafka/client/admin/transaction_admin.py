"""Transaction administration: list, describe, end.

The implementation is imported on first use: most `rk` commands need only topics.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from random import Random
from typing import TYPE_CHECKING

from raftkafka.client.connection.router import Router
from raftkafka.client.types import TopicPartition

if TYPE_CHECKING:
    from raftkafka.client.admin.transaction_types import (
        AbortTransactionSpec,
        FencedProducer,
        TransactionDescription,
        TransactionListing,
    )
    from raftkafka.client.admin.transactions import Transactions
    from raftkafka.model.api.producers import ActiveProducer
    from raftkafka.model.errors import ApiError


class TransactionAdministration:
    """The part of `Admin` that concerns transactions. Names and results are those of Kafka's Admin (KIP-664)."""

    _router: Router
    _random: Random
    _timeout_s: float

    @property
    def _transactions(self) -> Transactions:
        from raftkafka.client.admin.transactions import Transactions

        return Transactions(router=self._router, random=self._random, timeout_s=self._timeout_s)

    async def list_transactions(
        self,
        *,
        states: Iterable[str] = (),
        producer_ids: Iterable[int] = (),
        duration_ms: int = -1,
        transactional_id_pattern: str | None = None,
        on_offline: Callable[[ApiError], object] | None = None,
    ) -> list[TransactionListing]:
        """Return the transactional ids of all coordinators, sorted. All filters are optional.

        See `TransactionListing` for `states`. `duration_ms` selects transactions that have been open for longer.
        `transactional_id_pattern` is a regular expression that must match the whole id. `on_offline` is as in `list_groups`.
        With only `producer_ids`, an id that the user may not describe is listed with an empty name and state.

        Raises:
            ApiError: INVALID_REQUEST for an unknown state; REQUEST_TIMED_OUT if a broker does not respond, or
                COORDINATOR_NOT_AVAILABLE if a coordinator's partition has no leader, since the list would be incomplete.
            ValueError: the pattern is not a valid regular expression.
        """
        return await self._transactions.list(
            states=tuple(states),
            producer_ids=tuple(producer_ids),
            duration_ms=duration_ms,
            on_offline=on_offline,
            pattern=transactional_id_pattern,
        )

    async def describe_transactions(self, transactional_ids: Iterable[str]) -> dict[str, TransactionDescription]:
        """Ask the coordinators for the state, producer and partitions of these transactional ids.

        Raises:
            ApiError: TRANSACTIONAL_ID_NOT_FOUND, TRANSACTIONAL_ID_AUTHORIZATION_FAILED, ... for the first refused id.
        """
        return await self._transactions.describe(transactional_ids)

    async def describe_producers(
        self, partitions: Iterable[TopicPartition], *, broker_id: int | None = None
    ) -> dict[TopicPartition, tuple[ActiveProducer, ...]]:
        """Return the producer state of these partitions, from their leaders or from the replicas on `broker_id`.

        Raises:
            ApiError: UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER (the broker has no replica),
                TOPIC_AUTHORIZATION_FAILED, ...
        """
        return await self._transactions.describe_producers(partitions, broker_id)

    async def abort_transaction(self, spec: AbortTransactionSpec) -> None:
        """End the open transaction of a producer in one partition, for a transaction that its coordinator does not know.

        If the coordinator knows it, use `fence_producers`: this would abort part of a transaction that may still be committed.

        Raises:
            ApiError: INVALID_PRODUCER_EPOCH, TRANSACTION_COORDINATOR_FENCED, TRANSACTIONAL_ID_AUTHORIZATION_FAILED if the producer
                has an id that the user may not describe, ..., or REQUEST_TIMED_OUT where the answer is lost and the outcome is not known.
        """
        await self._transactions.end(spec, commits=False)

    async def commit_transaction(self, spec: AbortTransactionSpec) -> None:
        """Like `abort_transaction`, but `read_committed` consumers get the records. Kafka's Admin has no such method.

        Use it only if the producer's commit was acknowledged. The errors are those of `abort_transaction`.
        """
        await self._transactions.end(spec, commits=True)

    async def fence_producers(self, transactional_ids: Iterable[str]) -> dict[str, FencedProducer]:
        """Abort the open transactions of these ids, and refuse all later requests of their producers. An id that does not exist is created.

        Raises:
            ApiError: TRANSACTIONAL_ID_AUTHORIZATION_FAILED, REQUEST_TIMED_OUT, ... of the first id that is refused; the others may be fenced.
        """
        return await self._transactions.fence(transactional_ids)
