"""The implementation of `transaction_admin.TransactionAdministration`, imported on first use."""

from __future__ import annotations

import asyncio
import re
from asyncio.tasks import sleep
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from operator import attrgetter
from random import Random
from typing import Final

from raftkafka.client.admin.every_broker import OnOffline, ask_every_broker
from raftkafka.client.admin.many import AT_ONCE, ask_each
from raftkafka.client.admin.refusals import check
from raftkafka.client.admin.transaction_types import (
    AbortTransactionSpec,
    FencedProducer,
    TransactionDescription,
    TransactionListing,
)
from raftkafka.client.connection.router import Router
from raftkafka.client.offsets import ROWS_MAX, Row, ask_leaders
from raftkafka.client.types import TopicPartition
from raftkafka.model.api import Request, Response, producers, transactions
from raftkafka.model.api.groups import KEY_TYPE_TRANSACTION, FindCoordinator
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError, RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import LeaderEpoch, NodeId, ProducerId

_BACKOFF: Final = Backoff(first_s=0.05, max_s=1.0)
_DESCRIBED_AT_ONCE: Final = 500
_FENCE_TIMEOUT_MS: Final = 1_000
"""The transaction timeout of a fenced id until its next producer sets one."""


@frozen
class _Marked:
    error_code: ErrorCode


class Transactions:
    """See `Admin` for the documentation of each method."""

    def __init__(self, *, router: Router, random: Random, timeout_s: float) -> None:
        self._router = router
        self._random = random
        self._timeout_s = timeout_s

    async def list(
        self,
        *,
        states: Sequence[str],
        producer_ids: Sequence[int],
        duration_ms: int,
        pattern: str | None,
        on_offline: OnOffline | None,
    ) -> list[TransactionListing]:
        try:
            wanted = None if pattern is None else re.compile(pattern)
        except re.error as error:
            raise ValueError(f"{pattern!r} is not a valid regular expression: {error}") from error
        request = transactions.ListTransactions(
            state_filters=tuple(states),
            producer_id_filters=tuple([ProducerId(each) for each in producer_ids]),
            duration_filter_ms=max(-1, duration_ms),
        )
        answers = await ask_every_broker(
            self._router,
            request,
            what="transactions",
            on_offline=on_offline,
            random=self._random,
            timeout_s=self._timeout_s,
        )
        for answer in answers.values():
            if answer.unknown_state_filters:
                unknown = ", ".join(answer.unknown_state_filters)
                raise ApiError(ErrorCode.INVALID_REQUEST, f"no transaction can be in the state {unknown}")
        found: list[TransactionListing] = []
        for node, answer in answers.items():
            for at in range(0, len(answer.transactions), ROWS_MAX):
                found += [
                    TransactionListing(
                        transactional_id=each.transactional_id,
                        coordinator_id=node,
                        producer_id=each.producer_id,
                        state=each.transaction_state,
                    )
                    for each in answer.transactions[at : at + ROWS_MAX]
                    if wanted is None or wanted.fullmatch(each.transactional_id)
                ]
                await sleep(0)  # the console runs this on a node's event loop
        return sorted(found, key=attrgetter("transactional_id"))

    async def describe(self, transactional_ids: Iterable[str]) -> dict[str, TransactionDescription]:
        names = list(dict.fromkeys(transactional_ids))
        found: dict[str, TransactionDescription] = {}
        if len(names) > AT_ONCE:
            # The requests for single ids retry, and raise the errors.
            with suppress(RaftKafkaError):
                for at in range(0, len(names), _DESCRIBED_AT_ONCE):
                    found |= await self._describe_together(names[at : at + _DESCRIBED_AT_ONCE])
        left = [each for each in names if each not in found]
        found.update(zip(left, await ask_each(self._describe, left), strict=True))
        return {each: found[each] for each in names}

    async def _describe_together(self, names: Sequence[str]) -> dict[str, TransactionDescription]:
        """One request to each coordinator. Ids with an error are left out."""
        lookup = FindCoordinator(key_type=KEY_TYPE_TRANSACTION, coordinator_keys=tuple(names))
        places = (await self._router.ask_any(lookup, timeout_s=self._timeout_s)).coordinators
        by_node: dict[NodeId, list[str]] = {}
        for name, place in zip(names, places, strict=False):
            if place.error_code is ErrorCode.NONE:
                by_node.setdefault(place.node_id, []).append(name)
        found: dict[str, TransactionDescription] = {}
        for node, own in by_node.items():
            request = transactions.DescribeTransactions(transactional_ids=tuple(own))
            response = await (await self._router.channel(node)).request(request, timeout_s=self._timeout_s)
            found |= {
                each.transactional_id: _description(node, each) for each in response.transactions if not each.error_code
            }
        return found

    async def _describe(self, transactional_id: str) -> TransactionDescription:
        node, response = await self._ask_coordinator(
            transactional_id,
            transactions.DescribeTransactions(transactional_ids=(transactional_id,)),
            lambda answer: answer.transactions[0].error_code,
        )
        (found,) = response.transactions
        return _description(node, found)

    async def fence(self, transactional_ids: Iterable[str]) -> dict[str, FencedProducer]:
        names = list(dict.fromkeys(transactional_ids))
        found = await asyncio.gather(*(self._fence(name) for name in names))
        return dict(zip(names, found, strict=True))

    async def _fence(self, transactional_id: str) -> FencedProducer:
        """The coordinator returns CONCURRENT_TRANSACTIONS until the transaction is aborted in all partitions."""
        request = producers.InitProducerId(transactional_id=transactional_id, transaction_timeout_ms=_FENCE_TIMEOUT_MS)
        _, response = await self._ask_coordinator(transactional_id, request, lambda answer: answer.error_code)
        return FencedProducer(producer_id=response.producer_id, producer_epoch=response.producer_epoch)

    # Partitions

    async def describe_producers(
        self, partitions: Iterable[TopicPartition], broker_id: int | None
    ) -> dict[TopicPartition, tuple[producers.ActiveProducer, ...]]:
        def request(rows: Sequence[Row[int]]) -> producers.DescribeProducers:
            return producers.DescribeProducers(
                partitions=tuple([producers.ProducersPartition(topic_id=row[0], partition=row[1]) for row in rows])
            )

        def answers(response: producers.DescribeProducersResponse) -> tuple[producers.PartitionProducers, ...]:
            for each in response.partitions:
                if broker_id is not None and each.error_code is ErrorCode.NOT_LEADER_OR_FOLLOWER:
                    raise ApiError(each.error_code, f"broker {broker_id} has no replica of the partition")
            return response.partitions

        if broker_id is not None:
            await self._router.refreshed(timeout_s=self._timeout_s)
            if broker_id not in self._router.view.brokers:
                raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"there is no broker {broker_id}")

        found = await ask_leaders(
            self._router,
            dict.fromkeys(partitions, 0),
            request,
            answers,
            timeout_s=self._timeout_s,
            broker=None if broker_id is None else NodeId(broker_id),
        )
        return {place: answer.active_producers for place, answer in found.items()}

    async def end(self, spec: AbortTransactionSpec, *, commits: bool) -> None:
        """Never retried: a second marker could end the producer's next transaction."""

        def request(rows: Sequence[Row[int]]) -> transactions.WriteTxnMarkers:
            marker = transactions.TxnMarker(
                producer_id=ProducerId(spec.producer_id),
                producer_epoch=spec.producer_epoch,
                committed=commits,
                coordinator_epoch=LeaderEpoch(max(0, spec.coordinator_epoch)),
                partitions=tuple(
                    [
                        transactions.MarkedPartition(topic_id=row[0], partition=row[1], leader_epoch=row[2])
                        for row in rows
                    ]
                ),
            )
            return transactions.WriteTxnMarkers(markers=(marker,))

        def answers(response: transactions.WriteTxnMarkersResponse) -> tuple[_Marked, ...]:
            return tuple([_Marked(error_code=code) for code in response.markers[0].error_codes])

        await ask_leaders(
            self._router, {spec.topic_partition: 0}, request, answers, timeout_s=self._timeout_s, may_repeat=False
        )

    # Coordinators

    async def _ask_coordinator[Reply: Response](
        self, transactional_id: str, request: Request[Reply], code_of: Callable[[Reply], ErrorCode]
    ) -> tuple[NodeId, Reply]:
        """Retry until the coordinator responds. Each attempt looks it up again, because it may have moved.

        Raises:
            ApiError: the request is refused, or REQUEST_TIMED_OUT with the last error.
        """
        reason: RaftKafkaError | None = None
        failures = 0
        try:
            async with asyncio.timeout(self._timeout_s):
                while True:
                    try:
                        node = await self._find(transactional_id)
                        channel = await self._router.channel(node)
                        response = await channel.request(request, timeout_s=self._timeout_s)
                        code = code_of(response)
                        if code is ErrorCode.NONE:
                            return node, response
                        raise ApiError(code, _REASONS.get(code, "transactional id {!r}").format(transactional_id))
                    except ApiError as error:
                        if not error.code.retriable:
                            raise
                        reason = error
                    except ProtocolError:
                        raise
                    except RaftKafkaError as error:
                        reason = error
                    failures += 1
                    await sleep(_BACKOFF.delay_s(failures, self._random))
        except TimeoutError:
            text = f"no answer from the coordinator of transactional id {transactional_id!r}"
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, text + (f": {reason}" if reason else "")) from reason

    async def _find(self, transactional_id: str) -> NodeId:
        request = FindCoordinator(key_type=KEY_TYPE_TRANSACTION, coordinator_keys=(transactional_id,))
        response = await self._router.ask_any(request, timeout_s=self._timeout_s)
        if len(response.coordinators) != 1:
            raise ProtocolError("unexpected response to FindCoordinator")
        place = response.coordinators[0]
        check(place.error_code, place.error_message or f"transactional id {transactional_id!r}")
        if place.node_id not in self._router.view.brokers:
            await self._router.updated()
        return place.node_id


def _description(node: NodeId, found: transactions.DescribedTransaction) -> TransactionDescription:
    return TransactionDescription(
        coordinator_id=node,
        state=found.transaction_state,
        producer_id=found.producer_id,
        producer_epoch=found.producer_epoch,
        transaction_timeout_ms=found.transaction_timeout_ms,
        transaction_start_time_ms=found.transaction_start_time_ms if found.transaction_start_time_ms >= 0 else None,
        topic_partitions=tuple(
            [TopicPartition(topic.name, partition) for topic in found.topics for partition in topic.partitions]
        ),
    )


_REASONS: Final = {
    ErrorCode.TRANSACTIONAL_ID_NOT_FOUND: "there is no transactional id {!r}",
    ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED: "not authorized for transactional id {!r}",
}
