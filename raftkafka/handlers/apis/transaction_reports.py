"""ListTransactions and DescribeTransactions."""

from __future__ import annotations

from typing import Final

from raftkafka.coordinators.rules.transactions.transaction import Transaction, TransactionState, by_topic
from raftkafka.coordinators.transactions.coordinator import TransactionCoordinator
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import transactions as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock

ANSWER_MAX_BYTES: Final = 8 << 20
"""Approximate size limit of the partitions in a response, because a request may name a large transaction many times."""

_STATES = {each.told: each for each in TransactionState}


class TransactionReports:
    def __init__(self, *, node_id: NodeId, transactions: TransactionCoordinator, clock: Clock) -> None:
        self._transactions = transactions
        self._node_id = node_id
        self._clock = clock

    def list_transactions(self, context: RequestContext, request: api.ListTransactions) -> api.ListTransactionsResponse:
        shards = list(self._transactions)
        unopened = len(shards) < self._transactions.topic.count_led_by(self._node_id)
        # Without its lease, a coordinator cannot tell whether its transactions are current.
        if unopened or any(not (shard.is_loaded and shard.log.is_led) for shard in shards):
            return api.ListTransactionsResponse(error_code=ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
        unknown = tuple([each for each in request.state_filters if each not in _STATES])
        states = {_STATES[each] for each in request.state_filters if each in _STATES}
        producer_ids = set(request.producer_id_filters)
        now_ms = self._clock.now_ms()

        def is_wanted(each: Transaction) -> bool:
            open_ms = now_ms - each.started_ms if each.started_ms >= 0 else -1
            return (
                (not request.state_filters or each.state in states)
                and (not producer_ids or each.producer_id in producer_ids)
                and (request.duration_filter_ms < 0 or open_ms > request.duration_filter_ms)
            )

        known = [each for shard in shards for each in shard]
        return api.ListTransactionsResponse(
            error_code=self._transactions.topic.listing_code(),
            unknown_state_filters=unknown,
            transactions=tuple(
                [
                    api.ListedTransaction(
                        transactional_id=each.transactional_id,
                        producer_id=each.producer_id,
                        transaction_state=each.state.told,
                    )
                    for each in sliced(known)
                    if is_wanted(each)
                ]
            ),
        )

    def describe(self, _: RequestContext, request: api.DescribeTransactions) -> api.DescribeTransactionsResponse:
        transactions: list[api.DescribedTransaction] = []
        left_bytes = ANSWER_MAX_BYTES
        for name in sliced(request.transactional_ids):
            if left_bytes <= 0:
                transactions.append(
                    api.DescribedTransaction(transactional_id=name, error_code=ErrorCode.MESSAGE_TOO_LARGE)
                )
                continue
            transactions.append(described := self._describe(name))
            left_bytes -= sum([len(each.name) + 4 * len(each.partitions) for each in described.topics])
        return api.DescribeTransactionsResponse(transactions=tuple(transactions))

    def _describe(self, transactional_id: str) -> api.DescribedTransaction:
        try:
            known = self._transactions.shard_of(transactional_id).get(transactional_id)
        except ApiError as error:
            return api.DescribedTransaction(transactional_id=transactional_id, error_code=error.code)
        if known is None:
            return api.DescribedTransaction(
                transactional_id=transactional_id, error_code=ErrorCode.TRANSACTIONAL_ID_NOT_FOUND
            )
        topics = [api.TxnTopic(name=name, partitions=rows) for name, rows in sliced(by_topic(known.partitions))]
        return api.DescribedTransaction(
            transactional_id=transactional_id,
            transaction_state=known.state.told,
            transaction_timeout_ms=known.timeout_ms,
            transaction_start_time_ms=known.started_ms,
            producer_id=known.producer_id,
            producer_epoch=known.producer_epoch,
            topics=tuple(topics),
        )


def routes(services: Services) -> Routes:
    handler = TransactionReports(
        node_id=services.settings.node_id, transactions=services.transactions, clock=services.clock
    )
    return {api.ListTransactions: handler.list_transactions, api.DescribeTransactions: handler.describe}
